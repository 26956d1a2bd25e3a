package main

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/diagnose/drill"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// newDrillClientCommand is the application of make aws-test. The drill's host has no other program.
func newDrillClientCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "drill-client ENDPOINT DIR USER SOCKET",
		Short:  "write below /USER/ with the certificate in DIR, and report lost writes on a Unix socket",
		Hidden: true,
		Args:   cobra.ExactArgs(4),
		RunE: func(cmd *cobra.Command, args []string) error {
			endpoint, dir, user, socket := args[0], args[1], args[2], args[3]
			identity, err := tlsfiles.Open(tlsfiles.Files{
				CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, user+".pem"), Key: filepath.Join(dir, user+".key"),
			})
			if err != nil {
				return err
			}
			listener, err := net.Listen("unix", socket)
			if err != nil {
				return err
			}
			application := drill.NewApplication(endpoint, "/"+user+"/"+drill.Prefix, identity.Client(""))
			defer application.Close()
			server := &http.Server{Handler: application, ReadHeaderTimeout: 10 * time.Second}
			defer context.AfterFunc(cmd.Context(), func() { _ = server.Close() })()
			if err := server.Serve(listener); cmd.Context().Err() == nil {
				return err
			}
			return nil
		},
	}
}
