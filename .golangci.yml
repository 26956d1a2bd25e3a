# A linter is here because its finding would be a bug in a daemon that runs unattended.
# cmd/internal/habits has the rules for new lines, and cmd/etcd-appliance/architecture_test.go checks
# the imports.
version: "2"

run:
  modules-download-mode: readonly

linters:
  default: none
  enable:
    - bodyclose     # a leaked response body ends in a daemon without sockets
    - errcheck      # an error dropped is a fact read wrongly
    - errorlint     # AWS and etcd wrap their errors: == and type switches miss
    - gosec         # certificates not verified, files that others can read
    - exhaustive    # a new State or Event must be decided on everywhere
    - govet
    - ineffassign
    - makezero      # append to a slice made with a length
    - misspell
    - nilerr        # returning nil although err is not: unknown read as absent
    - noctx         # every call outside has a deadline
    - staticcheck
    - unconvert
    - unused
  settings:
    staticcheck: # the defaults of the program staticcheck
      checks: [all, -QF*, -SA9003, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023]
    exhaustive:
      # A default is a decision too, and the only way to refuse the unknown.
      default-signifies-exhaustive: true
      # Other people's enums grow with every release of theirs.
      ignore-types: ['^(reflect|google\.golang\.org/|github\.com/aws/)']
    gosec:
      excludes:
        - G104 # errors: errcheck looks for them, and knows which may be dropped
        - G204 # a daemon that runs servers starts the programs of its configuration
        - G304 # and reads the files of its configuration
        - G703
    errcheck:
      exclude-functions:
        # A server's peer that hung up does not want the answer.
        - (net/http.ResponseWriter).Write
        - (github.com/miekg/dns.ResponseWriter).WriteMsg
        - io.WriteString
        - encoding/xml.EscapeText
  exclusions:
    generated: lax
    presets:
      - std-error-handling # Close and Fprint: nothing can be done about them
    rules:
      # etcd must outlive the daemon, so its process has no context.
      - {linters: [noctx], text: os/exec.Command must not be called}
      # A listener ends when it is closed; its start does not wait.
      - {linters: [noctx], text: net.Listen}
      # What makes clusters up, plays, measures and draws is run by hand or by
      # a test, with its own files and its own random numbers.
      - {linters: [gosec], path: '_test\.go|^sim/|^cmd/planted-bugs/|^cmd/dev/|^cmd/etcd-appliance/template|^cmd/internal/config/configtest/'}
      # The fakes have the texts of AWS, and name their errors like faults: etcdfake.DiskFull.
      - {linters: [staticcheck], text: ST1005, path: ^sim/localcloud/stack/}
      - {linters: [staticcheck], text: ST1012, path: ^sim/etcdfake/}
      # What a test drops or leaves without a deadline ends with the test.
      - {linters: [errcheck, noctx], path: _test\.go}

issues:
  # Show all, not the first few of each kind.
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
