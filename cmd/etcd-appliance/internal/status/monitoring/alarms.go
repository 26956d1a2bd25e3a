package monitoring

// Alarm is a CloudWatch alarm. It fires when a metric of status.Vitals is beyond a threshold for some minutes.
type Alarm struct {
	ID, Name, Says     string
	Statistic, Metric  string
	Comparison         string
	Threshold, Minutes int
	SilenceFires       bool
	NeedsArchive       bool
}

// The names of the alarms whose reasons the daemons complete.
const (
	CertificateAlarm = "certificate-expires"
	ReportAlarm      = "standing-report"
)

// Alarms returns the alarms of the templates.
func Alarms() []Alarm {
	return []Alarm{
		{"NoQuorumAlarm", "no-quorum", "Clients cannot write, or no daemon can confirm that they can", "Maximum", "Serving", "Less", 1, 2, true, false},
		{"ArchiveAlarm", "archive-stale", "The archive lacks the last minutes", "Minimum", "ArchiveAge", "Greater", 120, 5, true, true},
		{"ReportAlarm", ReportAlarm, "A problem has lasted for 10 minutes", "Maximum", "Problems", "Greater", 0, 10, false, false},
		{"RestoreAlarm", "restored", "The cluster was restored, and may lack its last writes", "Maximum", "Restored", "Greater", 0, 1, false, false},
		{"FillingAlarm", "database-filling", "The database will be full soon, and etcd-appliance status names the application", "Maximum", "Filling", "Greater", 0, 1, false, false},
		{"CertificateAlarm", CertificateAlarm, "An application needs a new certificate, and etcd-appliance status names it", "Maximum", "Expiring", "Greater", 0, 1, false, false},
	}
}
