// Package operation contains the commands with which an operator changes the data or the members of a cluster:
// restore, recover, revert and migrate, and the wait after a removal of access. The program and the
// simulator run the same code, with other ports.
//
// Each command takes these steps:
//
//   - observe: through the ports. What could not be read is unknown, not absent.
//   - plan: a value that says what is restored, and what is lost or unknown.
//   - stage: everything that can fail, while the cluster is untouched.
//   - confirm: by a person, or in advance.
//   - apply: only if the plan still holds. Applying it again changes nothing.
//   - verify: success is observed, never assumed.
//
// Time comes from a port, and work runs in parallel only through one.
package operation
