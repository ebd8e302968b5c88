package runs

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/rundir"
)

// unfinished says which part of the replay in a folder is missing and how to recover it. It returns
// nil for a complete replay and for anything else.
func unfinished(dir string) *usererr.Error {
	const resume = "repeat the replay command with --resume"
	entries, _ := os.ReadDir(dir) // Find reports the error
	planned, complete := 0, 0
	var killed []string
	for _, e := range entries {
		if !rundir.IsRepetition(e) {
			continue
		}
		one := filepath.Join(dir, e.Name())
		info, live := peek(one, rundir.InfoFile), peek(one, rundir.LiveFile)
		planned = max(planned, int(info.Get("live.repetitions").Int()))
		if rundir.HasJournal(one) {
			killed = append(killed, e.Name())
		} else if info.Exists() && !info.Get("interrupted").Bool() && !live.Get("failures.servers_gone").Exists() {
			complete++
		}
	}
	counted := fmt.Sprintf("%d of %d repetitions are complete", complete, planned)
	switch {
	case complete == 1:
		counted = fmt.Sprintf("1 of %d repetitions is complete", planned)
	case planned == 0:
		counted = "no repetition is complete"
	}
	switch {
	case killed != nil:
		return usererr.New("%s", counted).
			Remedy("Run \"reprise replay finish %s\" to recover the calls of %s.", dir, usererr.And(killed)).
			Remedy("To run the rest, %s.", resume)
	case complete < planned:
		return usererr.New("%s", counted).Remedy("To run the rest, %s.", resume)
	case rundir.HasJournal(dir):
		return usererr.New("the folder holds an unfinished replay").
			Remedy("Run \"reprise replay finish %s\" to recover its calls.", dir).
			Remedy("To run it again, %s.", resume)
	}
	return nil
}

// peek reads a JSON file of a run. The result does not exist if it cannot be read.
func peek(dir, name string) gjson.Result {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	return gjson.ParseBytes(text)
}
