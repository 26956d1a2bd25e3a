package templates

import "strings"

// Renewal has the flags of the command cert, which a timer repeats.
type Renewal struct {
	Name                                           string // of the units
	User, Dir, From, AuthorityKey, ClusterName, CA string
	Restart                                        string // a unit that reads its files only at startup
}

// Files returns the service and its timer, by name. A certificate outlasts at least one missed renewal.
func (r *Renewal) Files() map[string]string {
	flags := []string{"--no-user"}
	if r.User != "" {
		flags = []string{"--user=" + r.User}
	}
	for _, flag := range [][2]string{{"dir", r.Dir}, {"from", r.From}, {"authority-key", r.AuthorityKey}, {"cluster-name", r.ClusterName}, {"trusted-ca-file", r.CA}} {
		if flag[1] != "" {
			flags = append(flags, "--"+flag[0]+"="+flag[1])
		}
	}
	fields := map[string]string{"Name": r.Name, "Dir": r.Dir, "Flags": strings.Join(flags, " "), "Restart": r.Restart, "Calendar": "weekly"}
	if r.From != "" {
		fields["Calendar"] = "00/8:00"
	}
	return map[string]string{r.Name + ".service": render("renewal.service", fields), r.Name + ".timer": render("renewal.timer", fields)}
}
