// Package docs contains the pages that the daemon shows itself: an operator needs them when the network is down too.
package docs

import (
	_ "embed" // the page
	"strings"
)

const (
	repository = "https://github.com/etcd-appliance/etcd-appliance/blob/"
	newest     = repository + "main/docs/"
)

// Pages is the address of this version's manual, for readers without a checkout.
var Pages = repository + refOf(Version) + "/docs/"

// Reports is the address of the newest runbook. Alarms and alerts outlive the program that has printed
// them, so they link to it, and its headings never change.
const Reports = newest + "reports.md"

//go:embed reports.md
var reports string

// Report returns the section about a report, in Markdown: what it means and what to do. It is empty if there is none.
func Report(code string) string {
	_, section, _ := strings.Cut(reports, "\n### "+code+"\n")
	section, _, _ = strings.Cut(section, "\n##") // the next heading, of any level
	return strings.TrimSpace(section)
}
