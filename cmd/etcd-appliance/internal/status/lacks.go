package status

import (
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// lacks returns a note for each protection that the cluster runs without, and for a shared port. They are not problems,
// because an operator may have chosen that. The note on TLS waits until the cluster has no problem,
// because secure needs that, and its link would compete with the remedy.
func (v *Survey) lacks() (notes []string) {
	if v.lacksTLS() && len(v.found) == 0 {
		notes = append(notes, "the cluster has no TLS, so its connections are not encrypted: "+
			docs.Pages+"security.md#encrypt-a-running-cluster")
	}
	if v.lacksAuthentication() {
		notes = append(notes, "authentication is disabled, so every client can read and write all keys: "+
			docs.Pages+"clients.md#enable-authentication")
	}
	if v.lacksArchive() {
		notes = append(notes, "the cluster has no archive, so nothing backs up its data continuously: "+
			docs.Pages+"backups.md#use-your-own-bucket")
	}
	if v.sharesPort() && len(v.found) == 0 {
		notes = append(notes, "gRPC shares its port with HTTP. On separate ports, etcd serves nearly twice the reads: "+
			docs.Pages+"clients.md#separate-the-ports")
	}
	return notes
}

// separatePorts is nil for a server that would gain nothing.
func (s *Snapshot) separatePorts() *bool {
	p := &s.Facts.Process
	if p.Running != states.Yes || !strings.HasPrefix(p.Clients, "https://") || p.Minor.Less(states.FirstSeparable) {
		return nil
	}
	return new(p.HTTP != "")
}

// sharesPort is false as soon as one member has separate ports, as during the update that does that.
func (v *Survey) sharesPort() bool {
	return v.allSay(false, func(s *Status) *bool { return s.SeparatePorts })
}

// allSay reports whether some daemon knows a fact, and all that do have this value.
func (v *Survey) allSay(value bool, fact func(*Status) *bool) bool {
	says := func(value bool) bool {
		return slices.ContainsFunc(v.Statuses(), func(s *Status) bool { return fact(s) != nil && *fact(s) == value })
	}
	return says(value) && !says(!value)
}

// lacksTLS goes by what the members publish, because a daemon can have certificates while its
// cluster is still unencrypted. It is false while secure switches one member after another.
func (v *Survey) lacksTLS() bool {
	endpoints := v.endpoints()
	return endpoints != "" && !strings.Contains(endpoints, "https://")
}

// lacksArchive is false as soon as one daemon has an archive, as during the update that adds it.
func (v *Survey) lacksArchive() bool {
	isArchived := slices.ContainsFunc(v.Statuses(), func(s *Status) bool { return s.Archived })
	return len(v.Members) > 0 && !isArchived
}

// authentication returns whether that is enabled; nil if it is unknown.
func (s *Snapshot) authentication() *bool {
	if is := s.Facts.Access.Handled.IsEnforced; is != states.Unknown {
		return new(is == states.Yes)
	}
	return nil
}

// lacksAuthentication is false as soon as one daemon has seen it enabled.
func (v *Survey) lacksAuthentication() bool {
	return v.allSay(false, func(s *Status) *bool { return s.Authentication })
}
