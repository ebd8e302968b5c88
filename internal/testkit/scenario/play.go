// Package scenario runs data-driven tests: text files of commands and expected outputs
// (github.com/cockroachdb/datadriven).
//
// The package under test defines a [Language], and [Play] runs the files. Only tests may import
// this package.
package scenario

import (
	"path/filepath"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// Language maps each command to a function that applies it to the state S and returns its output.
type Language[S any] map[string]func(S, *testing.T, *datadriven.TestData) string

// Checked is a state with invariants, which are checked after every command.
type Checked interface {
	Check() error
}

// Play runs each file that matches pattern as a subtest, on a fresh state from newState. It fails if
// no file matches. The flag -rewrite updates the expected outputs.
func Play[S any](t *testing.T, pattern string, language Language[S], newState func() S) {
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scenarios match %s: %v", pattern, err)
	}

	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			state := newState()
			datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
				run, known := language[td.Cmd]
				if !known {
					td.Fatalf(t, "unknown command %q", td.Cmd)
				}

				output := run(state, t, td)
				if c, ok := any(state).(Checked); ok {
					if err := c.Check(); err != nil {
						td.Fatalf(t, "%v", err)
					}
				}
				return output
			})
		})
	}
}
