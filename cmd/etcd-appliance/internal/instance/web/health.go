package web

import (
	"context"
	"net/http"

	"github.com/rs/zerolog"
)

// ServeHealth responds to every request at an address with nothing but 200 or 503, until ctx ends.
func (b *Server) ServeHealth(ctx context.Context, address string, log zerolog.Logger) {
	serve(ctx, address, http.HandlerFunc(b.health), log, again, healthMessages)
}

func (b *Server) health(w http.ResponseWriter, _ *http.Request) {
	if !b.Latest().TakesClients(b.Now()) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

var healthMessages = messages{
	serving: "serving the health check",
	failed:  "cannot serve the health check of the load balancer; retrying. Free the address, or choose another one with --health-address",
}
