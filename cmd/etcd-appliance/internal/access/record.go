package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// Record returns what the cluster is to know of a certificate that an operator has signed.
func (f *Certificate) Record(c *x509.Certificate) issued.Certificate {
	record := issued.Certificate{User: f.User, NoUser: f.commonName() == "", Issued: time.Now(), NotAfter: c.NotAfter, Key: issued.KeyID(authority.SignerOf(c)), EtcdUser: f.etcdUser}
	if f.User == "" {
		record.User = issued.Nameless
	}
	return record
}

// Recording returns the query that stores a record.
func Recording(record *issued.Certificate, c *cluster.Cluster) relay.Query[struct{}] {
	text, _ := json.Marshal(record) // it has no value that can fail
	line := []string{cluster.Observe, "--issued=" + base64.StdEncoding.EncodeToString(text)}
	return relay.Query[struct{}]{Name: "issued", Line: line, Run: func(ctx context.Context) (struct{}, error) {
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return struct{}{}, err
		}
		records, err := etcd.Records(ctx, etcd.Endpoints)
		if err != nil {
			return struct{}{}, err
		}
		record.EtcdUser = cmp.Or(record.EtcdUser, records.UserFor(record.User))
		return struct{}{}, etcd.Certificates().Add(ctx, *record)
	}}
}

// RemarkOnRecord says whether the cluster will warn of a certificate's expiry. A failure to record
// it is no error, because the certificate may be needed while the cluster is down.
func RemarkOnRecord(out io.Writer, failure error) {
	if failure == nil {
		remark(out, "The cluster warns before this certificate expires.")
		return
	}
	remark(out, fmt.Sprintf("warning: the cluster does not know this certificate, and cannot warn before it expires: %v", failure))
	if hint := cli.HintOf(failure); hint != "" {
		remark(out, hint)
	}
}
