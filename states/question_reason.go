package states

// reason is why something does not happen yet, or why it does. Rules branch on the cause, and never
// on the text.
type reason struct {
	cause cause
	text  string
}

type cause uint8

const (
	unblocked cause = iota
	otherCause
	unreachableCluster // the members of the claim may still have their data
	archiveForbids     // see [turn.firstClusterBlocked]
	awaitsAWS          // the claim or the group must be read first
)

func obstacle(text string) reason { return reason{otherCause, text} }

func unblockedIf(text string, isUnblocked bool) reason {
	if isUnblocked {
		return reason{unblocked, text}
	}
	return obstacle(text)
}
