package web

import (
	"flag"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

var screenshots = flag.String("screenshots", "", "write status.svg and page.png to this directory")

// `make screenshots` runs this test to render the pictures in the docs.
func TestScreenshots_ShowAHealthyCluster(t *testing.T) {
	o := leading()
	o.Name, o.DNS.Zone, o.DNS.Records[0].Name = "prod", "etcd-prod.internal.", "prod.etcd-prod.internal." // as in the manual
	o.Speeds[0].RoundTrip = 0                                                                             // the leader itself
	for i := range o.Cluster.Members {
		m := &o.Cluster.Members[i]
		m.ClientURL = "https://" + m.Address + ":2379"
		m.Name = []string{"i-0c4ca37b7f8ad8aff", "i-0808475f02ee37363", "i-01120b3d00955f032"}[i]
		o.Group.Instances[i].ID = m.Name
	}
	o.Self.ID = o.Cluster.Members[0].Name
	elected := *wonLeadership
	elected.Reports, elected.Commands = nil, nil
	b := newBoard()
	b.Version, b.Recorder.Version = "v0.1.0", "v0.1.0"
	b.turn(o, &elected)
	b.Certified([]status.Certificate{{Setting: status.AuthorityKey, Expiry: tlsfiles.Expiry{NotAfter: noon.AddDate(0, 0, 7)}}})
	screen := b.Survey(t.Context(), b.Latest()).Screen(noon.Add(time.Second))
	if !strings.HasPrefix(screen, "Healthy.") {
		t.Fatalf("the example cluster is not healthy:\n%s", screen)
	}
	if *screenshots == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(*screenshots, "status.svg"), terminal("$ etcd-appliance status\n"+screen), 0o644); err != nil {
		t.Fatal(err)
	}
	dom(t, b, "--window-size=1100,884", "--hide-scrollbars", "--screenshot="+filepath.Join(*screenshots, "page.png"))
}

// terminal renders text as SVG. It uses no-break spaces, because SVG collapses ordinary ones.
func terminal(text string) []byte {
	const row, column = 18, 8.5 // pixels
	var lines strings.Builder
	width, y := 0, row/2
	for line := range strings.Lines(strings.ReplaceAll(text, " ", "\u00a0")) {
		width, y = max(width, utf8.RuneCountInString(line)), y+row
		fmt.Fprintf(&lines, "<text x=\"%d\" y=\"%d\">%s</text>\n", row, y, html.EscapeString(strings.TrimSuffix(line, "\n")))
	}
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" viewBox="0 0 %.0[1]f %[2]d" role="img" aria-label="Status of a healthy cluster">
<style>text { font: 14px ui-monospace, Menlo, Consolas, "Liberation Mono", monospace; fill: #e4e9ee }</style>
<rect width="100%%" height="100%%" rx="8" fill="#12171d"/>
%[3]s</svg>
`, float64(width)*column+2*row, y+row, lines.String())
}
