package awsfake

// Answers settle what Auto Scaling's documentation leaves open. Each field names its row in
// docs/dev/assumptions.md. The zero value is no more likely than any other.
type Answers struct {
	// Unhealthy is unhealthy-without-replacement and several-unhealthy.
	Unhealthy Unhealthy `json:"unhealthy,omitempty"`
	// ChecksLaunches is health-in-launch-hook: an instance that fails there is terminated.
	ChecksLaunches bool `json:"checks_launches,omitempty"`
	// RationsMarks is rationed-marks: the group marks a running instance only while no other
	// running instance in service has the mark.
	RationsMarks bool `json:"rations_marks,omitempty"`
	// RefreshesNewest is refresh-order: the newest of the old instances goes first, not the oldest.
	RefreshesNewest bool `json:"refreshes_newest,omitempty"`
	// IgnoresLateProtection is protection-in-refresh: a refresh waits only for the instances that
	// were protected at its start.
	IgnoresLateProtection bool `json:"ignores_late_protection,omitempty"`
}

// Unhealthy is how a group that launches before it terminates replaces unhealthy instances that run.
type Unhealthy string

const (
	// InTurn counts them towards the maximum percentage, and terminates one to make room for the
	// next replacement.
	InTurn Unhealthy = ""
	// Together launches all replacements that the maximum size permits, and terminates nothing
	// before the minimum percentage is healthy again.
	Together Unhealthy = "together"
	// Immediately does not wait for a replacement, as a group does without a maintenance policy.
	Immediately Unhealthy = "immediately"
)

// SetAnswers replaces Options.Answers.
func (c *Cloud) SetAnswers(a Answers) { c.opt.Answers = a }

// SetScaleInAwaitsLaunch replaces the option of that name.
func (c *Cloud) SetScaleInAwaitsLaunch(awaits bool) { c.opt.ScaleInAwaitsLaunch = awaits }
