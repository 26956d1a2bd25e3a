package lifecycle

import (
	"context"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The parameter Authentication applies only to a cluster that starts empty. Any other has the state
// of its data, which only the daemons know.

const allKeys = "every client can read and write all keys"

// source returns where a new cluster gets its data; an empty string if it starts empty. An archive
// that exists may lack a backup, so that source is not certain.
func (p parameters) source() (name string, isCertain bool) {
	switch {
	case p[paramJoin] != "":
		return "the cluster that it joins", true
	case strings.HasPrefix(p[paramRestoreFrom], "s3://"):
		return "the backup", true
	case p.mayContinueArchive():
		return "the backup", false
	}
	return "", false
}

func (p parameters) mayContinueArchive() bool {
	return p[paramArchiveBucket] != "" && p[paramArchiveBucket] != "none" && p[paramRestoreFrom] == ""
}

// authentication returns whether a cluster that starts empty gets it, and the reason if that is
// another parameter. Variables in Settings override the template's.
func (p parameters) authentication() (isOn bool, because string) {
	variables := variablesOf(p[paramSettings])
	isWanted := p[paramAuthentication] == "on"
	if value, isSet := variables["ETCD_APPLIANCE_AUTHENTICATION"]; isSet {
		isWanted = configWith("authentication", plain(value)).TLS.Authentication
	}
	minor, _, _ := states.ParseWanted(p[paramEtcdVersion]) // the template allows only versions
	switch {
	case p[paramTLS] == "off" && variables["ETCD_APPLIANCE_AUTHORITY_KEY"] == "":
		return false, ", because Tls is off"
	case !minor.CountsAuthChanges():
		return false, ", because etcd is older than 3.5"
	}
	return isWanted, ""
}

// access describes who can use which keys of a new cluster.
func (p parameters) access() string {
	ifEmpty := "authentication is on: each application can use only the keys that you admit it to"
	if isOn, because := p.authentication(); !isOn {
		ifEmpty = "authentication is off" + because + ": " + allKeys
	}
	source, isCertain := p.source()
	if source == "" {
		return ifEmpty
	}
	if _, point := config.SplitCopy(p[paramRestoreFrom]); point.Cluster != 0 {
		return "none of the original's users, roles or passwords; authentication stays as in the backup"
	}
	kept := "authentication and users stay as in " + source
	if isCertain {
		return kept
	}
	return kept + ", if there is one. Otherwise " + ifEmpty
}

// showAccess prints the next steps. It suggests a prefix without a condition only if etcd enforces it.
func (s *Session) showAccess(k *stack) {
	p := k.parameters
	s.outputEndpoints(k)
	s.say("Clients in %s connect to %s", p.clients(), k.output("Endpoint"))
	if http := k.output("HttpEndpoint"); http != k.output("Endpoint") {
		s.say("Clients that use HTTP and not gRPC connect to %s", http)
	}
	if s.isPart {
		return
	}
	prefix := "--prefix /app/ "
	source, _ := p.source()
	switch isOn, _ := p.authentication(); {
	case source != "" || k.is("UPDATE_"): // an update can have changed the parameter
		s.say("Applications are kept to their keys only if authentication is on. If it is off, status says so.")
	case !isOn:
		s.say("The cluster starts without authentication, so %s.", allKeys)
		prefix = ""
	}
	if p[paramTLS] == "on" {
		s.say("To give an application access:")
		s.say("  etcd-appliance admit app %s--role ARN-OF-ITS-IAM-ROLE", prefix)
	}
	s.say("To check the cluster:")
	s.say("  etcd-appliance status")
}

func (s *Session) outputEndpoints(k *stack) {
	s.Output("endpoint", k.output("Endpoint"))
	if http := k.output("HttpEndpoint"); http != k.output("Endpoint") {
		s.Output("http_endpoint", http)
	}
}

// checkAuthentication lets the parameter follow the cluster, but not lead it. It also refuses the
// value that the stack has, because "Nothing to change" would confirm a state that may not hold.
func (u *update) checkAuthentication(context.Context) error {
	value, isAsked := u.asked[paramAuthentication]
	if !isAsked || u.showsAuthentication(value == "on") {
		return nil
	}
	hint := "enable it with etcd-appliance admit NAME --prefix PREFIX --enforce"
	if value == "off" {
		hint = "disable it with etcd-appliance etcdctl auth disable"
	}
	return refuse(hint, "Authentication applies only to a new cluster, so an update cannot turn it %s", value)
}

// showsAuthentication reports whether a daemon has seen this state, and none the other.
func (u *update) showsAuthentication(isOn bool) bool {
	if u.seen == nil {
		return false
	}
	shows := func(state bool) bool {
		return slices.ContainsFunc(u.seen.Statuses(), func(s *status.Status) bool {
			return s.Authentication != nil && *s.Authentication == state
		})
	}
	return shows(isOn) && !shows(!isOn)
}
