package instance

import (
	"context"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/web"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// service runs beside the control loop until its context ends. A service answers requests or reports
// outward. It neither writes to etcd nor touches the server.
type service struct {
	component string // in the log
	isWanted  bool
	run       func(context.Context, zerolog.Logger)
}

func servicesOf(c *config.Config, server *web.Server, own *renewal, samples *sampler, noteIssued func(issued.Certificate)) []service {
	board := server.Board
	return []service{
		{"status", c.StatusAddress != "", func(ctx context.Context, log zerolog.Logger) { server.Serve(ctx, c.StatusAddress, log) }},
		{"status", c.HealthAddress != "", func(ctx context.Context, log zerolog.Logger) { server.ServeHealth(ctx, c.HealthAddress, log) }},
		{"certificates", c.HasAuthority(), func(ctx context.Context, log zerolog.Logger) { explainAlarm(ctx, c, board, log) }},
		{"cloudwatch", c.LogGroup != "", func(ctx context.Context, log zerolog.Logger) { announceProblems(ctx, board, log) }},
		{"cloudwatch", c.LogGroup != "", func(ctx context.Context, _ zerolog.Logger) { samples.run(ctx) }},
		{"stack", c.SignalStack != "", func(ctx context.Context, log zerolog.Logger) {
			signalStack(ctx, c.SignalStack, c.LogGroup != "", board, log)
		}},
		{"certificates", c.TLS.CertificatePort != 0 && c.HasAuthority(), func(ctx context.Context, log zerolog.Logger) {
			own.whenReady(ctx, func() { issueCertificates(ctx, c, &awsclient.Clients{Called: server.Called}, noteIssued, log) })
		}},
	}
}

func startServices(ctx context.Context, services []service, log zerolog.Logger) {
	for _, s := range services {
		if s.isWanted {
			go s.run(ctx, log.With().Str("component", s.component).Logger())
		}
	}
}
