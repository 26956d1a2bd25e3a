package templates

import (
	"regexp"
	"strings"
)

// CloudFormation accepts 51,200 bytes without a bucket, and EC2 16,384 bytes of user data. So
// comments and line breaks that only explain the files in text/ stay there.

// withoutComments keeps #! and #cloud-config.
func withoutComments(text string) string {
	return regexp.MustCompile(`(?m)^ *#( .*)?\n`).ReplaceAllString(text, "")
}

// statementPerLine joins the lines of each statement of a policy.
func statementPerLine(policy string) string {
	joined := regexp.MustCompile(`\n(?: {5,}| {4}(\}))`).ReplaceAllString(policy, " $1")
	return strings.NewReplacer("{ ", "{", " }", "}", "[ ", "[", " ]", "]", `, "`, `,"`).Replace(joined)
}
