// Package run assembles and runs a simulation. Every command and test that simulates a service goes
// through it.
//
// A [Plan] is a resolved configuration. [New] joins it with a trace, [NewServer] with calls from
// outside, and [Rows] runs it for callers that need only the requests. A [Result] has the summary
// with its findings. The package knows the names of keys, but not where the user wrote them.
package run
