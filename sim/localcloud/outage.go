package localcloud

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Outage is how a service treats the requests of instances.
type Outage int

// The kinds of outage.
const (
	NoOutage    Outage = iota
	Unavailable        // it responds with the status 503
	Hanging            // it never responds
)

// SetOutage starts or ends the outage of one service: autoscaling, ec2, kms, logs, route53, s3 or sts. It
// affects only the API, and only instances, so that a test can still watch and act as an operator.
func (s *Server) SetOutage(service string, outage Outage) { s.outages.Store(service, outage) }

// failInOutage reports whether an outage has consumed the request.
func (s *Server) failInOutage(w http.ResponseWriter, r *http.Request, caller, service string) bool {
	outage, _ := s.outages.Load(service)
	if outage == nil || outage == NoOutage || !strings.HasPrefix(caller, "i-") {
		return false
	}
	const code, message = "ServiceUnavailable", "Service is unavailable"
	err := awsfake.Error(code, message)
	switch {
	case outage == Hanging:
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client gives up
		<-r.Context().Done()
	case service == "ec2":
		ec2Error(w, "", err)
	case service == "s3":
		s3Error(w, r, err)
	case service == "kms", service == "logs":
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(map[string]string{"__type": code, "message": message})
	default:
		errorResponse(w, "", err)
	}
	return true
}
