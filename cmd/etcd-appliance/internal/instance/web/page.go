package web

import (
	"crypto/sha256"
	_ "embed" // the page
	"encoding/base64"
	"net/http"
	"strings"
)

// pageText is the static page. Its script reads GET /view every few seconds.
var pageText = strings.Replace(pageFile, "<!-- states -->", picture(), 1)

//go:embed page.html
var pageFile string

// policy allows the page to run only its own script, and to connect only to this daemon.
var policy = "default-src 'none'; style-src 'unsafe-inline'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; script-src 'sha256-" + scriptHash() + "'"

func scriptHash() string {
	_, script, _ := strings.Cut(pageText, "<script>")
	script, _, _ = strings.Cut(script, "</script>")
	sum := sha256.Sum256([]byte(script))
	return base64.StdEncoding.EncodeToString(sum[:])
}

func servePage(w http.ResponseWriter, _ *http.Request) {
	plain(w)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	_, _ = w.Write([]byte(pageText))
}
