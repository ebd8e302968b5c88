package livefit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/internal/base/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
)

// indexFile lists the finished runs in the folder of a measurement. Each run is in a subfolder named after its load.
const indexFile = stored.FitIndexFile

// runIndex is the content of indexFile.
type runIndex struct {
	Server Server `json:"server"`
	// Outputs is the server's count of output tokens after the last run. Started is when its process started, or 0.
	Outputs int64   `json:"output_tokens_counted"`
	Started float64 `json:"process_start_time_seconds,omitempty"`
	// Uncounted is set if nothing has shown how many instances answered.
	Uncounted bool        `json:"instances_uncounted,omitempty"`
	Batch     burstResult `json:"batch,omitzero"`
	// RefusedClients is the number of clients from which loads are left out, because requests failed. It may be 0.
	RefusedClients int `json:"refused_clients,omitempty"`
	// GuessedContext replaces the context that the server does not report, once longer requests have failed. It may be 0.
	GuessedContext int        `json:"guessed_context,omitempty"`
	Planned        int        `json:"planned_loads,omitempty"` // see [runIndex.numPlanned]
	Runs           []savedRun `json:"runs"`
}

// numPlanned returns how many runs the finished measurement has. Up to Reprise 0.20.0 it always had five.
func (r *runIndex) numPlanned() int { return cmp.Or(r.Planned, 5) }

type savedRun struct {
	Load
	AsText bool `json:"as_text,omitempty"` // the prompts were text, because the server did not accept token ids
	// LagMs is the p90 of how late the client sent its requests.
	LagMs float64 `json:"p90_lag_ms"`
	// Disturbed is a clause on what else the server did meanwhile, or "".
	Disturbed string `json:"disturbed,omitempty"`
}

// readIndex returns an empty index for a folder that is new or empty, and refuses one with other files.
func readIndex(dir string) (index runIndex, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0) {
		return index, nil
	}

	text, err := os.ReadFile(filepath.Join(dir, indexFile))
	if err != nil || json.Unmarshal(text, &index) != nil || index.Server.URL == "" {
		return index, usererr.New("%s already exists, and was not written by reprise fit --target", dir).
			Remedy("Choose another --out.")
	}

	for _, r := range index.Runs {
		if !filepath.IsLocal(r.Name) || r.Clients < 1 {
			return index, usererr.New("the run %q of %d clients is not one that reprise fit --target writes",
				r.Name, r.Clients).
				At(filepath.Join(dir, indexFile)).
				Remedy("Restore the file, or measure again with --target and another --out.")
		}
	}
	return index, nil
}

func (r *runIndex) write(dir string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	return atomicfile.WriteJSON(filepath.Join(dir, indexFile), r)
}

// isCurrent reports whether the server has done nothing since the last run. If its token counter has any other value,
// the server may have been restarted with other settings.
func (r *runIndex) isCurrent(activity serverinfo.Activity) bool {
	return activity.Outputs > 0 && activity.Outputs == r.Outputs && activity.Started == r.Started
}

// matchesServer reports whether s reports the same settings as the server on which the runs were measured.
func (r *runIndex) matchesServer(s *Server) bool {
	saved, _ := json.Marshal(r.Server) // cannot fail: the raw values in both servers came from JSON
	current, _ := json.Marshal(s)
	return bytes.Equal(saved, current)
}
