package ui

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/study"
	timing "github.com/reprise-sim/reprise/latency"
)

const (
	maxUploadBytes   = 64 << 20
	maxUploadsBytes  = 256 << 20 // of all uploads, each of which counts as at least leastUploadBytes
	leastUploadBytes = 1 << 20
	maxSearches      = 8
	maxLinesBytes    = 16 << 20 // likewise, of all launch lines
	leastLineBytes   = 1 << 10
)

// upload is a file of the user. Its path has nothing of its name, not even the ending: the program
// knows formats by their content, but takes a name that ends in .yaml for a configuration.
type upload struct {
	kind, name, path string
	sum              [sha256.Size]byte

	tasks, calls     int               // of a log
	untimed          bool              // a log has no known times
	columns, unknown []string          // a log's columns if some are not recognized, and what those must hold
	hasLabels        bool              // a log is an answer of Prometheus
	hasRequests      bool              // an engine's log can be the traffic
	model, gpu       string            // of a correction
	server           timing.Deployment // likewise
	isDoubted        bool              // its fit has doubted the description of that server
	missesTTFT       bool              // its fit has not reproduced what was measured
	origin           *command          // which has written it, unless the user has uploaded it
	script           string
	settings         study.Object
}

// upload stores a file, and answers with its kind and its id.
func (s *Server) upload(w http.ResponseWriter, r *http.Request) {
	s.uploading.Lock()
	defer s.uploading.Unlock()
	id := rand.Text()
	u := upload{name: path.Base(r.URL.Query().Get("name")), path: filepath.Join(s.dir, id)}
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxUploadBytes))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		http.Error(w, fmt.Sprintf("%s is larger than %d MiB. Compress it, cut it with reprise trace slice, or use the command line.", u.name, maxUploadBytes>>20), http.StatusRequestEntityTooLarge)
		return
	}
	if err == nil {
		err = os.WriteFile(u.path, text, 0o600)
	}
	if err == nil {
		u.sum = sha256.Sum256(text)
		err = s.identify(r.Context(), &u)
	}
	if err != nil {
		os.Remove(u.path)
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	s.uploads.put(id, u, max(len(text), leastUploadBytes))
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"kind": u.kind, "id": id}) // it fails only if the browser has left
}

// run is a folder that the command line has named.
type run struct{ id, name, path string }

// addRun refuses a path that has no report.
func (s *Server) addRun(ctx context.Context, name string) error {
	path, err := filepath.Abs(name) // so that it cannot be a flag
	if err == nil {
		_, err = s.program.output(ctx, command{args: []string{"report", path}}, nil)
	}
	s.runs = append(s.runs, run{rand.Text(), name, path})
	return err
}

// report sends the report of a named folder or of a search.
func (s *Server) report(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	folder, known := s.searches.get(id)
	if i := slices.IndexFunc(s.runs, func(r run) bool { return r.id == id }); i >= 0 {
		folder = s.runs[i].path
	} else if !known {
		http.Error(w, "This report is no longer here.", http.StatusNotFound)
		return
	}
	file := filepath.Join(s.dir, rand.Text()+".html")
	defer os.Remove(file)
	if _, err := s.program.output(r.Context(), command{args: []string{"report", folder, "--html=" + file}}, nil); err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	w.Header().Set("Content-Security-Policy", reportPolicy)
	http.ServeFile(w, r, file)
}
