# The habits that make code easy to read. They apply to the lines that are new since this commit.
version: "2"

run:
  modules-download-mode: readonly
  relative-path-mode: gomod

linters:
  default: none
  enable: [gocritic, lll]
  settings:
    lll:
      line-length: 120
      tab-width: 4
    gocritic:
      disable-all: true
      enabled-checks: [ruleguard]
      settings:
        ruleguard:
          failOn: all
          rules: ${base-path}/cmd/internal/habits/rules.go

issues:
  new-from-rev: "69965600"
  max-issues-per-linter: 0
  max-same-issues: 0
