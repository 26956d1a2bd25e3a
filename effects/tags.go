package effects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// VersionTag is the tag of the auto-scaling group with the etcd version for all its instances. It
// overrides the configuration of each instance, so that one place drives the upgrade of the whole
// group.
const VersionTag = "etcd-version"

// RetaggedKey exists for a minute after a command has changed the tags of the group. Daemons read etcd
// every few seconds, and an idle group only every few minutes.
const RetaggedKey = KeyPrefix + "retagged"

// AnnounceTags asks the daemons to read the tags of their group soon. If it fails, they read them at
// their usual interval.
func AnnounceTags(ctx context.Context, etcd Etcd, endpoints []string) error {
	_, err := etcd.HoldLock(ctx, endpoints, RetaggedKey, "operator", time.Minute)
	return err
}

// tagInterval returns how often the group is read for its tags. After an announcement one read is
// not enough, because Auto Scaling is eventually consistent.
func (e *Effects) tagInterval() time.Duration {
	if e.Now().Sub(e.retagged) < 2*listMaxAge {
		return soonest(e.TagEvery, listMaxAge)
	}
	return e.TagEvery
}

// wantedVersion is a minor and, if a certain patch is wanted, the exact version.
type wantedVersion struct {
	minor states.MinorVersion
	exact states.Version
}

// Want changes the version that the configuration of this instance wants.
func (e *Effects) Want(minor states.MinorVersion, exact states.Version) {
	e.configured = wantedVersion{minor, exact}
	e.updateWanted(0)
}

// applyVersionTag applies the tag of the group. An invalid tag changes nothing: the last valid one
// stays in force.
func (e *Effects) applyVersionTag(tags []asgtypes.TagDescription) {
	i := slices.IndexFunc(tags, func(t asgtypes.TagDescription) bool { return aws.ToString(t.Key) == VersionTag })
	tagged := wantedVersion{}
	var err error
	if i >= 0 {
		tagged.minor, tagged.exact, err = states.ParseWanted(aws.ToString(tags[i].Value))
		if err == nil && !slices.Contains(e.facts.Servers, tagged.minor) {
			err = fmt.Errorf("etcd %s is not installed on this instance", tagged.minor)
		}
	}
	if err != nil {
		err = fmt.Errorf("ignored: %w", err)
	} else {
		e.tagged = tagged
		e.updateWanted(e.TagEvery)
	}
	e.note(states.TagInvalid, "tag "+VersionTag+" of the group", err, false)
}

// updateWanted decides between the tag and the configuration. spread is how much later another
// instance may see the change.
func (e *Effects) updateWanted(spread time.Duration) {
	w := e.configured
	if e.tagged.minor.Known() {
		w = e.tagged
	}
	if e.facts.Wanted != w.minor || e.facts.Exact != w.exact {
		e.facts.Wanted = w.minor
		e.facts.Exact = w.exact
		e.facts.WantedSince = e.Now()
		e.facts.WantedWithin = spread
		e.Log.Info().Str("wanted", w.minor.String()).Bool("tagged", e.tagged.minor.Known()).Msg("desired etcd version changed")
	}
}

const (
	// KeyTag is the tag of the auto-scaling group with the authority keys of its cluster: usually
	// one, and two with a space between them while it changes its key. The first signs. So one
	// place encrypts a running cluster, or changes its key, and new instances know the keys too.
	KeyTag = "etcd-authority-key"
	// PlainHTTPTag says whether clients can use plain HTTP in a cluster that was encrypted while it
	// ran: one of the two values below.
	PlainHTTPTag = "etcd-plain-http"
	// PlainHTTPAllowed and PlainHTTPClosed are the values of PlainHTTPTag.
	PlainHTTPAllowed, PlainHTTPClosed = "allowed", "closed"
)

// applyEncryptionTags applies the tags of the group for TLS. An invalid tag changes nothing. The
// other members may read a change later.
func (e *Effects) applyEncryptionTags(tags []asgtypes.TagDescription) {
	keysBefore, plainBefore := e.keys, e.facts.PlainHTTP
	e.note(states.TagInvalid, "tag "+KeyTag+" of the group", e.applyKey(tagOf(tags, KeyTag)), false)
	var err error
	switch value := tagOf(tags, PlainHTTPTag); value {
	case "":
		e.facts.PlainHTTP = states.Unknown
	case PlainHTTPAllowed, PlainHTTPClosed:
		e.facts.PlainHTTP = states.Is(value == PlainHTTPAllowed)
	default:
		err = fmt.Errorf("ignored: %q is neither %s nor %s", value, PlainHTTPAllowed, PlainHTTPClosed)
	}
	if e.keys != keysBefore || e.facts.PlainHTTP != plainBefore {
		e.facts.WantedSince, e.facts.WantedWithin = e.Now(), e.TagEvery
	}
	e.note(states.TagInvalid, "tag "+PlainHTTPTag+" of the group", err, false)
}

func (e *Effects) applyKey(names string) error {
	e.keys = ""
	if names == "" || names == e.Key {
		return nil
	}
	if e.Key == "" && (e.ClientTLS || e.PeerTLS) {
		return errors.New("ignored: this instance has certificate files")
	}
	if err := e.KeyFits(names); err != nil {
		return fmt.Errorf("ignored: %q %w", names, err)
	}
	if e.Key == "" {
		e.facts.NewKey = names
	} else {
		e.keys = names
	}
	return nil
}

// NewKey returns the authority keys with which the daemon is to start again; empty if there are
// none.
func (e *Effects) NewKey() string { return e.facts.NewKey }

func tagOf(tags []asgtypes.TagDescription, key string) string {
	for _, t := range tags {
		if aws.ToString(t.Key) == key {
			return aws.ToString(t.Value)
		}
	}
	return ""
}
