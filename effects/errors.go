package effects

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// Answers that decisions depend on. Adapters wrap these errors; after any other error the outcome is unknown.
var (
	// ErrRefused means that nothing listens at the address.
	ErrRefused = errors.New("connection refused")
	// ErrTLS means that a server listens there, but no TLS connection is possible: a certificate is missing or not trusted, or only one side uses
	// TLS. That does not pass by itself.
	ErrTLS = errors.New("no TLS connection")
	// ErrUnhealthy means that etcd refuses to change its membership now (not enough started members, or a voter connected for less than 5 s). A
	// later attempt may succeed.
	ErrUnhealthy = errors.New("etcd refuses a membership change while the cluster is unhealthy")
	// ErrTooManyLearners means that another learner is joining.
	ErrTooManyLearners = errors.New("etcd has as many learners as it allows")
	// ErrNotFound means that there is no such member.
	ErrNotFound = errors.New("no such member")
	// ErrExists means that a member with this peer URL exists already.
	ErrExists = errors.New("a member with this peer URL exists")
	// ErrNotLearner means that the member is a voter already.
	ErrNotLearner = errors.New("the member is not a learner")
	// ErrNotInSync means that the learner lags too far behind to be promoted.
	ErrNotInSync = errors.New("the learner is not in sync with the leader")
	// ErrUser means that etcd requires a user, since its authentication is on.
	ErrUser = errors.New("authentication is on, and this needs the user root: use a client certificate with that common name")
	// ErrNotLeader means that the server is not the leader.
	ErrNotLeader = errors.New("not the leader")
	// ErrChanged means that a compare-and-set found another value than expected.
	ErrChanged = errors.New("it was changed by someone else")
)

// MarkTLS wraps an error from package crypto/tls in [ErrTLS]. It recognizes the text "tls: ": gRPC keeps nothing else, and not all of the types are
// exported.
func MarkTLS(err error) error {
	if err != nil && (strings.Contains(err.Error(), "tls: ") || errors.Is(err, http.ErrSchemeMismatch)) {
		return fmt.Errorf("%w: %s", ErrTLS, currentTime.ReplaceAllString(err.Error(), "now is $1"))
	}
	return err
}

// currentTime is the time of day in the error about an expired certificate. With it each error would differ from the last one, and be logged again.
var currentTime = regexp.MustCompile(`current time \S+ is (after|before)`)
