package cli

import (
	"encoding/json"
	"io"
	"sync"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// events writes the progress of a study as lines of JSON. Its zero value writes nothing. Goroutines may share it.
type events struct {
	mu     sync.Mutex
	to     io.Writer
	trials int
}

func (e *events) add(cmd *cobra.Command) {
	cmd.Flags().Func("progress", "write each trial and each result so far to standard error, in this `FORMAT`: json", func(format string) error {
		if format != "json" {
			return usererr.Invalid(usererr.This, format, "json")
		}
		e.to = cmd.ErrOrStderr()
		return nil
	})
	complete(cmd, "progress", oneOf("json"))
}

// on reports whether --progress is given. The events then replace the bar and the remarks on progress.
func (e *events) on() bool { return e.to != nil }

func (e *events) tell(event study.Event) {
	if !e.on() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if event.Event == study.EventTrial {
		e.trials++
	}
	event.Trials = e.trials
	_ = json.NewEncoder(e.to).Encode(event) // the result does not depend on it
}

// ofFleet returns the function that tells of a fleet.
func (e *events) ofFleet(kind string) func(*study.Fleet) {
	return func(fleet *study.Fleet) { e.tell(study.Event{Event: kind, Fleet: fleet}) }
}
