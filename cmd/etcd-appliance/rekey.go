package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/tlschange"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

func newRekeyCommand() *cobra.Command {
	var f tlschange.Flags
	var newKey string
	var closeOld bool
	cmd := command.New(&cobra.Command{
		Use:   "rekey",
		Short: "rotate the CA key and invalidate all old certificates",
		Long: `Rotate the CA key of an encrypted cluster without downtime, and wait for
completion.

The members restart one at a time, leader last: first to trust the new key, then
to use certificates signed by it. Clients are not affected.

Once your clients have new certificates, run the command again with --close-old.
The members restart once more and reject all certificates signed by the old key,
so clients that still use them lose access. Do this immediately if the old key
or a certificate is compromised.

Requires permissions to describe the group and its instances, tag the group and
read the public keys, and kms:Sign unless it runs as root on an instance or
through Systems Manager. If you interrupt the command, run it again to resume.
With --cancel, the same command takes a step back that no member has begun.`,
		Example: "  etcd-appliance rekey prod --new-key 1234abcd-12ab-34cd-56ef-1234567890ab\n" +
			"  etcd-appliance rekey prod --new-key 1234abcd-12ab-34cd-56ef-1234567890ab --close-old",
	}, command.Spec{Needs: command.Members, Credentials: command.Observer, Changes: command.AfterPrompt}, func(ctx context.Context, c *command.Call) error {
		return f.Rekey(ctx, c, newKey, closeOld)
	})
	flags := cmd.Flags()
	config.AddSetting(flags, "new-key", &newKey, "", config.Optional(config.ParseKey)).Usage = "alias, ARN or ID of the new KMS `key`"
	flags.BoolVar(&closeOld, "close-old", false, "reject certificates signed by the old key")
	cli.Public.Set(flags, "new-key")
	cli.Selects.Set(flags, "new-key")
	f.Add(flags)
	return cmd
}
