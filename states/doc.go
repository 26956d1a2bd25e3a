// Package states decides what the daemon does next. It is pure: the same observations in the same order give the same
// decisions. It does no I/O, reads no clock, starts no goroutine, uses no random number and writes no log.
//
// A turn of the daemon has three steps: observe the world ([Observation]), decide ([Machine.Step] returns a
// [Decision]), and execute the commands of the decision ([Command]). Package agent runs the turn. Package effects
// observes and executes. Package sim does both with fakes. All of them run the same Step.
//
// Decisions are level-triggered: in every turn the function of the current state derives the commands from the facts of
// that turn. Nothing waits for the result of a command. A later observation shows the result, and a command that failed
// is derived again.
//
// The name of each file starts with its layer: quorum, fact, memory, question, action, state, duty,
// machine. A file uses only its own layer and earlier ones. States and duties are the rules, and no
// rule uses another (docs/dev/rules.md).
//
// Start with machine_transitions.go, the table of states and edges. Then read state_discovering.go,
// the first state of every daemon.
package states
