//go:build ruleguard

// Package habits has the rules that gocritic applies to new lines. Only the linter reads this file.
package habits

import "github.com/quasilyte/go-ruleguard/dsl"

func workInsideIf(m dsl.Matcher) {
	m.Match(
		`if $init; $_ { $*_ }`,
		`if $init; $_ { $*_ } else { $*_ }`,
		`if $init; $_ { $*_ } else if $*_ { $*_ }`,
		`if $init; $_ { $*_ } else if $*_ { $*_ } else { $*_ }`,
	).
		Where(!m["init"].Text.Matches(`^[\w, ]+ :=`)).
		Report(`give "$init" its own line, so that the if only decides`)
}

func fourTerms(m dsl.Matcher) {
	m.Match(`$_ && $_`, `$_ || $_`).
		Where(m["$$"].Text.Matches(`(?s)((&&|\|\|).*){3}`)).
		Report(`this condition has four terms or more: name a part of it, or return early`)
}
