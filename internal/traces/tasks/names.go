package tasks

import "strings"

// Suffixes of generated names. A number follows each.
const (
	RoundMark = "~round" // a task, session or node of a trace that is played again
	PrimeMark = "~prime" // a call that primes the cache for a snapshot
)

// Original returns a name without its round suffix.
func Original(name string) string {
	original, _, _ := strings.Cut(name, RoundMark)
	return original
}
