package status

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/compat"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestCompat_Status(t *testing.T) {
	lines := compat.JSON("GET /status returns JSON: ", reflect.TypeFor[Status]())
	for _, line := range compat.JSON("status prints JSON: ", reflect.TypeFor[Survey]()) {
		if !strings.Contains(line, ".others[].status.") { // the same as .here
			lines = append(lines, line)
		}
	}
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	add("GET /status has the version %d", API)
	for _, path := range []string{"/", "/healthz", "/readyz", "/status", "/metrics"} {
		response := httptest.NewRecorder()
		board().Handler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		kind, _, _ := strings.Cut(response.Header().Get("Content-Type"), ";")
		add("GET %s responds with %d and %s", path, response.Code, kind)
	}
	for _, code := range states.Codes() {
		add("report %s", code)
	}
	for _, state := range states.States() {
		add("state %s", state)
	}
	for _, rule := range alerts(t) {
		add("alert %s", rule.Alert)
	}
	families, err := board().Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), namespace) {
			continue
		}
		add("metric %s is a %s", f.GetName(), f.GetType())
		for _, label := range f.GetMetric()[0].GetLabel() {
			add("metric %s has the label %s", f.GetName(), label.GetName())
		}
	}
	compat.Check(t, "status", lines)
}
