package roll

import (
	"context"
	"fmt"
)

// Changes reports whether a roll would set the tag or terminate an instance. With an error, it may.
func Changes(ctx context.Context, o *Options) (bool, error) {
	now := o.look(ctx)
	if len(now.Errors) > 0 {
		return true, fmt.Errorf("which version the instances run: %w", now.Errors[0])
	}
	return len(now.InService()) == 0 || len(now.notRunning(o.To)) > 0 || o.IsTaggedOtherwise, nil
}
