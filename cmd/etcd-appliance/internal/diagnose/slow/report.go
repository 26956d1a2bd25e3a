package slow

// Report is what slow --json prints.
type Report struct {
	// The likely causes, the likeliest first.
	Causes []Cause `json:"causes"`
	// What was measured on each member.
	Members []Measured `json:"members"`
}

// Measured is the speed of one member.
type Measured struct {
	// Its name, which is the ID of its instance.
	Name string `json:"name"`
	// Whether it is the leader.
	Leader bool `json:"leader"`
	// Why it was not measured.
	Error string `json:"error,omitempty"`
	// The mean time of a write to its disk, in seconds.
	Write float64 `json:"write_seconds"`
	// The mean round trip to the leader, in seconds.
	RoundTrip float64 `json:"round_trip_seconds"`
	// Its read requests per second.
	Reads float64 `json:"reads_per_second"`
	// The bytes per second that it sends to clients.
	Sent float64 `json:"sent_bytes_per_second"`
}

// ReportOf returns the result as a value.
func ReportOf(members []Member, host Host) Report {
	causes, _ := Causes(members, host)
	r := Report{Causes: append([]Cause{}, causes...)}
	for i := range members {
		m := &members[i]
		one := Measured{Name: m.Name, Leader: m.Leader, Write: m.Write.Seconds(), RoundTrip: m.RoundTrip.Seconds(), Reads: m.Reads, Sent: m.Sent}
		if m.Err != nil {
			one.Error = m.Err.Error()
		}
		r.Members = append(r.Members, one)
	}
	return r
}
