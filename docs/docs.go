// Package docs contains the pages that the daemon shows itself: an operator needs them when the network is down too.
package docs

import (
	_ "embed" // the page
	"strings"
)

// Pages is the address of the manual, for readers without a checkout.
const Pages = "https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/"

// Reports is the address of the page about all reports.
const Reports = Pages + "reports.md"

//go:embed reports.md
var reports string

// Report returns the section about a report, in Markdown: what it means and what to do. It is empty if there is none.
func Report(code string) string {
	_, section, _ := strings.Cut(reports, "\n### "+code+"\n")
	section, _, _ = strings.Cut(section, "\n##") // the next heading, of any level
	return strings.TrimSpace(section)
}
