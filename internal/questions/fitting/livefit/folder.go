package livefit

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/internal/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// indexFile lists the finished runs in the folder of a measurement. Each lies beside it, under its load's name.
const indexFile = "measured.json"

// index is the content of indexFile.
type index struct {
	Server Server `json:"server"`
	// Outputs is the server's count of output tokens after the last run. Started is when its process started, or 0.
	Outputs int64   `json:"output_tokens_counted"`
	Started float64 `json:"process_start_time_seconds,omitempty"`
	// Uncounted is set if nothing has shown how many instances answered.
	Uncounted bool       `json:"instances_uncounted,omitempty"`
	Batch     batch      `json:"batch,omitzero"`
	Runs      []savedRun `json:"runs"`
}

// savedRun is a finished run.
type savedRun struct {
	Load
	AsText bool `json:"as_text,omitempty"` // the server took no token ids
	// LagMs is the p90 of how late the client sent its requests.
	LagMs float64 `json:"p90_lag_ms"`
	// Disturbed is a clause on what else the server did meanwhile, or "".
	Disturbed string `json:"disturbed,omitempty"`
}

// IsFolder reports whether a path holds the runs of a measurement.
func IsFolder(path string) bool {
	return input.Exists(filepath.Join(path, indexFile))
}

// readIndex returns an empty index for a folder that is new or empty, and refuses one with other files.
func readIndex(dir string) (x index, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
		return x, nil
	}
	text, err := os.ReadFile(filepath.Join(dir, indexFile))
	if err != nil || json.Unmarshal(text, &x) != nil || x.Server.URL == "" {
		return x, usererr.New("%s already exists, and was not written by reprise fit --target", dir).Remedy("Choose another --out.")
	}
	for _, r := range x.Runs {
		if !filepath.IsLocal(r.Name) || r.Clients < 1 {
			return x, usererr.New("the run %q of %d clients is not one that reprise fit --target writes", r.Name, r.Clients).
				At(filepath.Join(dir, indexFile)).
				Remedy("Restore the file, or measure again with --target and another --out.")
		}
	}
	return x, nil
}

func (x *index) write(dir string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	return atomicfile.WriteJSON(filepath.Join(dir, indexFile), x)
}

// isCurrent reports whether the server has done nothing since the last run. Any other count of tokens may be that of
// a server that was restarted with other settings.
func (x *index) isCurrent(activity serverinfo.Activity) bool {
	return activity.Outputs > 0 && activity.Outputs == x.Outputs && activity.Started == x.Started
}

// describes reports whether the runs are of a server that says the same of itself.
func (x *index) describes(s *Server) bool {
	was, _ := json.Marshal(x.Server) // both have been JSON
	is, _ := json.Marshal(s)
	return bytes.Equal(was, is)
}
