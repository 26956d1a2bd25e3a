package states

import "time"

// abandonAfter returns how long a launch that cannot succeed is kept before it is abandoned. The cause may pass, but
// a rollout with wrong settings is undone only after a launch has failed. A wrong decision costs one more launch.
func (t *turn) abandonAfter() time.Duration {
	if len(t.Existing) > 0 { // the operator of a migration needs the instance to find what blocks it
		return 15 * time.Minute
	}
	return 2 * time.Minute
}
