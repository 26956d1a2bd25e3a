package etcdv3

import (
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

var errNoEndpoint = errors.New("no endpoint to query")

// meanings maps the errors of etcd to those that decisions depend on. rpctypes recognizes them by text and not by gRPC code, since some codes differ
// between versions (3.0 has Internal where later ones have FailedPrecondition).
var meanings = map[error]error{
	rpctypes.ErrMemberNotEnoughStarted: effects.ErrUnhealthy,
	rpctypes.ErrUnhealthy:              effects.ErrUnhealthy,
	rpctypes.ErrTooManyLearners:        effects.ErrTooManyLearners,
	rpctypes.ErrMemberNotFound:         effects.ErrNotFound,
	rpctypes.ErrMemberExist:            effects.ErrExists,
	rpctypes.ErrPeerURLExist:           effects.ErrExists,
	rpctypes.ErrMemberNotLearner:       effects.ErrNotLearner,
	rpctypes.ErrMemberLearnerNotReady:  effects.ErrNotInSync,
	rpctypes.ErrNotLeader:              effects.ErrNotLeader,
	rpctypes.ErrCompacted:              effects.ErrIncomparable,
	rpctypes.ErrUserEmpty:              effects.ErrUser,
	rpctypes.ErrPermissionDenied:       effects.ErrUser,
}

// errLearner is the answer of a learner to almost every request (isRPCSupportedForLearner, 3.4 to 3.7).
var errLearner = rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)

// explain wraps the error of a server in its meaning.
func explain(endpoint string, err error) error {
	if err == nil {
		return nil
	}
	answer := rpctypes.Error(err)
	var known rpctypes.EtcdError
	if errors.As(answer, &known) {
		if meaning, ok := meanings[known]; ok {
			return fmt.Errorf("%s: %w: %w", endpoint, meaning, answer)
		}
	}
	return fmt.Errorf("%s: %w", endpoint, answer)
}

func refusedByLearner(err error) bool { return errors.Is(err, errLearner) }
