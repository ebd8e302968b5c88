package ui

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/latency/fit"
)

const (
	maxUploadBytes   = 64 << 20
	maxUploadsBytes  = 256 << 20 // of all uploads, each of which counts as at least leastUploadBytes
	leastUploadBytes = 1 << 20
	maxSearches      = 8
)

// The kinds of uploads. Each is also the name of the field that holds the id of one.
const (
	logFile       = "log" // or a recording, or any other trace
	benchmarkFile = "benchmark"
	fittedFile    = "fitted"
)

var fileKinds = []string{logFile, benchmarkFile, fittedFile}

// benchmarkFormats are the formats of traces that benchmark tools write as their results.
var benchmarkFormats = []string{"vllm-bench", "guidellm", "aiperf-profile"}

// upload is a file of the user. Its path has nothing of its name, not even the ending: the program
// knows formats by their content, but takes a name that ends in .yaml for a configuration.
type upload struct {
	kind, name, path string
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
		u.kind, err = s.kindOf(r.Context(), u, text)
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

// kindOf asks the program what a file is. For a file that it cannot read, it returns what is wrong with it as a log.
func (s *Server) kindOf(ctx context.Context, u upload, text []byte) (string, error) {
	if gjson.GetBytes(text, "schema").Str == fit.CardSchema {
		return fittedFile, nil
	}
	c := command{files: []upload{u}}
	var trace struct{ Format string }
	err := s.program.ask(ctx, c.with("trace", "validate", u.path), &trace, nil)
	switch {
	case err == nil && !slices.Contains(benchmarkFormats, trace.Format):
		return logFile, nil
	case err == nil || s.program.ask(ctx, c.with("explain", u.path), &struct{}{}, nil) == nil:
		return benchmarkFile, nil
	}
	return "", err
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
