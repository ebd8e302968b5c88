package logruns

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
)

// holdsAgentLogs reports whether one of a folder's first files is the session log of a coding agent. Such a folder is
// one log, because sub-agents have files of their own.
func holdsAgentLogs(folder string) (found bool) {
	const maxEntries = 200
	numEntries := 0
	_ = fs.WalkDir(os.DirFS(folder), ".", func(name string, entry fs.DirEntry, err error) error {
		isCandidate := err == nil && entry.Type().IsRegular() && filepath.Ext(name) == ".jsonl"
		found = isCandidate && isAgentLog(filepath.Join(folder, name))

		numEntries++
		if found || numEntries == maxEntries {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

func isAgentLog(path string) bool {
	in, err := trace.OpenInput(path)
	if err != nil {
		return false
	}

	head, _ := in.Head() // empty after an error
	return slices.ContainsFunc(formats.All(), func(format formats.Format) bool {
		return measurement.IsAgentLog(format.Name) && format.Sniff(head)
	})
}
