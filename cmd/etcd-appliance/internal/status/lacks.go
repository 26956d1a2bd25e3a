package status

import (
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// lacks returns a note for each protection that the cluster runs without. They are not problems,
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
	return notes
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
	says := func(isEnforced bool) bool {
		return slices.ContainsFunc(v.Statuses(), func(s *Status) bool { return s.Authentication != nil && *s.Authentication == isEnforced })
	}
	return says(false) && !says(true)
}
