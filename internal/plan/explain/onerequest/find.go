package onerequest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/text/spelling"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/trace"
)

// Story is a request's routing decision and its outcome.
type Story struct {
	Decision routing.Decision
	// Record is the request's line of per_request.csv; nil if the run wrote none.
	Record *rundir.Record

	decisionLine []byte // the decision's raw log line
	settings     runSettings

	// Later holds the request's later decisions: in the other pool of a prefill/decode pair, and after crashes.
	Later          []routing.Decision
	laterLines     []json.RawMessage
	fromRecordOnly bool // Decision was built from per_request.csv alone
}

// runSettings are the configuration keys that an explanation needs.
type runSettings struct {
	Engine  engineSettings `json:"engine"`
	Cluster struct {
		Router          routing.Settings       `json:"router"`
		GlobalRouter    routing.GlobalSettings `json:"global_router"`
		Cache           struct{ Storage *struct{} }
		Prefill, Decode *layerSettings
		Buckets         []layerSettings
	} `json:"cluster"`
	Router *routing.Settings `json:"router"` // the router of a replay
}

// engineSettings are the keys of an engine that an explanation needs.
type engineSettings struct {
	BlockSize int32 `json:"block_size"`
	DCP       int32 `json:"decode_context_parallel_size"` // a block spans DCP × BlockSize tokens
}

// Find looks up a request in a run folder.
func Find(dir, request string) (*Story, error) {
	run, err := rundir.Open(dir)
	if err != nil {
		return nil, err
	}

	s := &Story{}
	if err := s.findDecision(run, request); err != nil {
		recordErr := s.findRecord(run, request)
		noLog := errors.Is(err, errNoLog)
		if noLog && recordErr != nil {
			return nil, recordErr
		}

		// Fall back on the request's record if the run has no routing log. If the log exists but gave no decision, the
		// record is used only if it shows more than a single, immediate placement.
		hasRecord := recordErr == nil && s.Record != nil
		recordSuffices := hasRecord && (noLog || hasRoutingEvents(s.Record))
		if !recordSuffices {
			return nil, err
		}

		r := s.Record
		s.Decision = routing.Decision{
			RequestID:   r.Request,
			SessionID:   r.Session,
			TimeMs:      r.ArrivalMs,
			InputLength: r.InputTokens,
		}
		s.fromRecordOnly = true
	}

	s.Decision.Outside = run.Info.Kind == rundir.KindLive
	if err := jsonfield.UnmarshalText(run.Info.Config, &s.settings); err != nil {
		return nil, usererr.New("the run's config cannot be read, because %w", err).
			At(filepath.Join(dir, rundir.InfoFile))
	}

	if s.fromRecordOnly {
		return s, nil
	}
	if err := s.findRecord(run, s.Decision.RequestID); err != nil {
		return nil, err
	}
	return s, s.findLaterDecisions(run)
}

var errNoLog = errors.New("no " + rundir.RoutingFile)

// findDecision scans the routing log for a request's first decision.
func (s *Story) findDecision(run *rundir.Run, request string) error {
	dir := run.Dir
	path := filepath.Join(dir, rundir.RoutingFile)
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return usererr.New("the run %s has %w and no %s, so it does not show single requests",
			dir, errNoLog, rundir.RequestsFile).
			Remedy("Repeat the run with --set output.per_request=true")
	}
	if err != nil {
		return err
	}
	defer f.Close()

	s.decisionLine, err = searchLog(f, request, &s.Decision)
	switch {
	case errors.As(err, new(*notFoundError)):
		return fmt.Errorf("%s: %w", dir, err)
	case err != nil:
		return fmt.Errorf("%s:%w", path, err)
	}
	return nil
}

// findRecord scans per_request.csv for a request. Record stays nil if the file is missing.
func (s *Story) findRecord(run *rundir.Run, request string) error {
	rows, err := run.Requests()
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer rows.Close()

	// With a logged decision, the id comes from the log and must match exactly. Otherwise the id is the user's, so
	// collect similar ones for the error.
	notFound, hasDecision := &notFoundError{request: request}, s.decisionLine != nil
	for {
		r := &rundir.Record{}
		switch err := rows.Next(r); {
		case err == io.EOF && !hasDecision:
			return fmt.Errorf("%s: %w", run.Dir, notFound)
		case err == io.EOF:
			return usererr.New("the request %q is missing, although %s has it", request, rundir.RoutingFile).
				At(filepath.Join(run.Dir, rundir.RequestsFile)).
				Remedy("Restore the file, or repeat the run.")
		case err != nil:
			return err
		}

		if r.Request == request || (!hasDecision && trace.CurrentID(r.Request) == trace.CurrentID(request)) {
			s.Record = r
			return nil
		}
		if !hasDecision {
			notFound.addIfSimilar(r.Request)
		}
	}
}

// maxSuggestions limits the number of similar request ids that a [notFoundError] lists.
const maxSuggestions = 3

// notFoundError is the error for a request that is missing from the routing log or from per_request.csv.
type notFoundError struct {
	request    string
	similarIDs []string
}

// addIfSimilar keeps an id if it is among the most similar so far.
func (e *notFoundError) addIfSimilar(id string) {
	near := slices.Compact(spelling.Nearest(e.request, append(e.similarIDs, id)))
	e.similarIDs = near[:min(len(near), maxSuggestions)]
}

func (e *notFoundError) Error() string {
	if len(e.similarIDs) == 0 {
		return fmt.Sprintf("the run has no request %q, because no request was routed.", e.request)
	}
	return fmt.Sprintf("the run has no request %q. %s", e.request, usererr.DidYouMean(e.similarIDs...))
}

// searchLog decodes a request's first decision into d and returns the raw line. For speed, its first pass parses only
// the lines that contain the request's id. Errors in reading or parsing a line start with the line number.
func searchLog(log io.ReadSeeker, request string, d *routing.Decision) ([]byte, error) {
	quotedID, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}

	line, err := findLine(log, func(line []byte) (bool, error) {
		if !bytes.Contains(line, quotedID) {
			return false, nil
		}
		*d = routing.Decision{}
		return jsonfield.UnmarshalText(line, d) == nil && d.RequestID == request, nil
	})
	if line != nil || err != nil {
		return line, err
	}

	// No line has the exact id. The second pass also accepts the ids of older runs,
	// and collects similar ids for the error.
	if _, err := log.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	notFound := &notFoundError{request: request}
	line, err = findLine(log, func(line []byte) (bool, error) {
		*d = routing.Decision{}
		if err := jsonfield.UnmarshalText(line, d); err != nil {
			return false, usererr.New("the line is not a routing decision, because %w", err)
		}
		notFound.addIfSimilar(d.RequestID)
		return trace.CurrentID(d.RequestID) == trace.CurrentID(request), nil
	})
	if line != nil || err != nil {
		return line, err
	}
	return nil, notFound
}

// findLine returns the first non-blank line that matches, or nil.
func findLine(r io.Reader, match func(line []byte) (bool, error)) ([]byte, error) {
	lines := bufio.NewReader(r)
	for lineNum := 1; ; lineNum++ {
		line, readErr := lines.ReadBytes('\n')
		line = bytes.TrimSpace(line)
		if len(line) > 0 {
			found, err := match(line)
			if err != nil {
				return nil, fmt.Errorf("%d: %w", lineNum, err)
			}
			if found {
				return line, nil
			}
		}

		switch {
		case readErr == io.EOF:
			return nil, nil
		case readErr != nil:
			return nil, fmt.Errorf("%d: %w", lineNum, readErr)
		}
	}
}

// MarshalJSON encodes the raw logged decisions and the request's record.
func (s *Story) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Decision json.RawMessage   `json:"decision"`
		Request  *rundir.Record    `json:"request"`
		Later    []json.RawMessage `json:"later_decisions,omitempty"`
	}{s.decisionLine, s.Record, s.laterLines})
}
