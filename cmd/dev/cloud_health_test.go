package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestCheckVerdict_WaitsUnlessPageIsGoodOrAbsent(t *testing.T) {
	for _, c := range []struct {
		code  int
		body  string
		waits bool
	}{
		{http.StatusOK, `{"verdict": {"grade": "good"}}`, false},
		{http.StatusOK, `{"verdict": {"grade": "warn", "cause": "DNS is out of date"}}`, true},
		{http.StatusServiceUnavailable, "starting", true},
		{http.StatusNotFound, "", false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.code)
			_, _ = io.WriteString(w, c.body)
		}))
		if err := checkVerdict(t.Context(), server.Listener.Addr().String()); (err != nil) != c.waits {
			t.Errorf("%d %s: %v", c.code, c.body, err)
		}
		server.Close()
	}
}
