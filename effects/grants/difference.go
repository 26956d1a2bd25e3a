package grants

import (
	"fmt"
	"slices"
	"strings"
)

// Differences returns a sentence for each way in which access would change from one state to another.
func Differences(from, to *State, quote func([]byte) string) []string {
	var sentences []string
	switch {
	case from.IsEnforced && !to.IsEnforced:
		sentences = append(sentences, "authentication is disabled, so every certificate gets all keys")
	case to.IsEnforced && !from.IsEnforced:
		sentences = append(sentences, "authentication is enabled")
	}
	before, after := from.Applications(), to.Applications()
	for _, a := range after {
		i := slices.IndexFunc(before, func(b Application) bool { return b.User == a.User })
		user, access := quote([]byte(a.User)), a.Describe(quote)
		switch {
		case i < 0:
			sentences = append(sentences, fmt.Sprintf("%s is added: it %s", user, access))
		case before[i].Describe(quote) != access:
			sentences = append(sentences, fmt.Sprintf("%s %s; today it %s", user, access, before[i].Describe(quote)))
		}
	}
	for _, b := range before {
		if !slices.ContainsFunc(after, func(a Application) bool { return a.User == b.User }) {
			sentences = append(sentences, quote([]byte(b.User))+" is removed, and cannot renew its certificates")
		}
	}
	return sentences
}

// Describe returns the keys and the IAM roles of an application, as a phrase that follows its name.
func (a *Application) Describe(quote func([]byte) string) string {
	text := "may " + Describe(a.Permissions, quote)
	if a.IsRoot {
		text = "has the root role"
	}
	if len(a.IAMRoles) > 0 {
		text += ", through " + quote([]byte(strings.Join(a.IAMRoles, ", ")))
	}
	return text
}
