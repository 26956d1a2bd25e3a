package connect

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
)

func TestArchive_WritesToBucketThatEnforcesKey(t *testing.T) {
	instancetest.AtDesk(t)
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Amz-Server-Side-Encryption") != "aws:kms" || r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != "alias/a" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer bucket.Close()
	t.Setenv("AWS_ENDPOINT_URL", bucket.URL)
	for _, key := range []string{"", "alias/a"} {
		if err := LateArchive("s3://backups/a", key).Create(t.Context(), "x", strings.NewReader("x")); (err == nil) != (key != "") {
			t.Errorf("with the key %q: %v", key, err)
		}
	}
}
