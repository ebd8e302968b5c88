package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record/internal/cassette"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
	"github.com/reprise-sim/reprise/trace/formats"
)

// Player serves recorded responses in place of a server. Identical requests get their responses in
// recorded order. Outside tool results, a date within a day of the recording equals one within a day of
// now. Any other request gets an error that says how it differs.
type Player struct {
	// Pauses reproduces each chunk's recorded delay since the request.
	Pauses bool
	// Tolerant also answers a request that differs from a recorded one at the same position: with the same
	// task, the same answers so far and results for the same tool calls. Ids and paths that have changed
	// are replaced in the response.
	Tolerant bool
	// Log, if set, receives a line for each request without a recorded response, and for each tolerated difference.
	Log func(line string)

	cassette                *cassette.Cassette
	notes                   []string
	played, missed, inexact atomic.Int64
}

// NewPlayer loads the recording at path, using its call log if that has the responses.
func NewPlayer(path string) (*Player, error) {
	if f, err := os.Open(path + CallsSuffix); err == nil {
		defer f.Close()
		c, err := cassette.FromCalls(f)
		if err != nil {
			return nil, invalid.InFile(f.Name(), err)
		}
		if c.Len() > 0 && c.Altered != "" {
			return &Player{cassette: c, notes: []string{f.Name() + " " + c.Altered}}, nil
		} else if c.Len() > 0 {
			return &Player{cassette: c}, nil
		}
	}
	t, err := formats.Open([]string{path}, formats.Options{})
	if err != nil {
		return nil, err
	}
	c, err := cassette.FromTrace(t)
	if err != nil {
		return nil, err
	}
	if c.Len() == 0 {
		return nil, usererr.New("no call in %s has its text, so there is nothing to answer with", path).
			Remedy("Use a recording that reprise record made without --redact.")
	}
	return &Player{cassette: c, notes: t.Report().Notes}, nil
}

// Notes returns warnings about the recording, such as that it was cut.
func (p *Player) Notes() []string { return p.notes }

// Rebuilt reports whether responses are rebuilt from the trace's text, without the original chunks.
func (p *Player) Rebuilt() bool { return p.cassette.FromTrace }

// Counts returns the numbers of recorded responses, played responses and unmatched requests.
func (p *Player) Counts() (answers, played, missed int) {
	return p.cassette.Len(), int(p.played.Load()), int(p.missed.Load())
}

// FirstUnplayed returns the name of the earliest recorded call that has not been played, or "".
func (p *Player) FirstUnplayed() string { return p.cassette.FirstUnplayed() }

// Tolerated returns the number of played responses whose requests differed from the recorded ones.
func (p *Player) Tolerated() int { return int(p.inexact.Load()) }

// ServeHTTP implements [http.Handler].
func (p *Player) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	who, _ := identify(req.Header, takeSession(req.URL))
	switch api, path := wire.Of(req.Method, req.URL.Path), req.URL.Path; {
	case api != "":
		p.call(w, req, api, who.Session)
	case path == ownPaths+"marks":
		w.WriteHeader(http.StatusNoContent)
	case path == ownPaths+"status" || path == "/health":
		answers, played, missed := p.Counts()
		reply(w, http.StatusOK, map[string]int{"answers": answers, "played": played, "missed": missed})
	case strings.HasSuffix(path, "/models"):
		var models []map[string]string
		for _, name := range p.cassette.Models() {
			models = append(models, map[string]string{"id": name, "object": "model"})
		}
		reply(w, http.StatusOK, map[string]any{"object": "list", "data": models})
	default:
		p.refuse(w, http.StatusNotFound, fmt.Errorf("%s %s cannot be answered, because a recording has only calls to models", req.Method, path))
	}
}

// call answers an inference request with its recorded response, or with an error that says why there is none.
func (p *Player) call(w http.ResponseWriter, req *http.Request, api wire.API, session string) {
	began := time.Now()
	a, err := p.find(req, api, session)
	if err != nil {
		p.missed.Add(1)
		p.refuse(w, http.StatusBadRequest, err)
		return
	}
	p.played.Add(1)
	if a.Inexact {
		p.inexact.Add(1)
	}
	for _, line := range a.Differences {
		p.log(line)
	}
	keepOrder(req.Context(), a)
	w.Header().Set("Content-Type", a.Tape.Type)
	setRetry(w.Header(), a.Tape.Retry)
	w.WriteHeader(a.Status)
	for ms, piece := range a.Tape.All {
		if p.Pauses {
			select {
			case <-time.After(time.Duration((ms-a.StartMs)*1e6) - time.Since(began)):
			case <-req.Context().Done():
			}
		}
		if _, err := w.Write(piece); err != nil || http.NewResponseController(w).Flush() != nil {
			return // the client disconnected
		}
	}
}

// keepOrder holds a response back until the agent has sent the calls that overlapped with it in the recording, but no
// longer than the recorded call took. An agent's next request depends on the order in which its sub-agents end.
func keepOrder(ctx context.Context, m *cassette.Match) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration((m.EndMs-m.StartMs)*1e6))
	defer cancel()
	for _, asked := range m.Beside {
		select {
		case <-asked:
		case <-ctx.Done():
		}
	}
}

func (p *Player) log(line string) {
	if p.Log != nil {
		p.Log(line)
	}
}

// find takes the recorded response to a request. The request's secrets are masked first, as they were in the recording.
func (p *Player) find(req *http.Request, api wire.API, session string) (*cassette.Match, error) {
	const most = inFlightShare * DefaultMaxCallBytes
	body, err := io.ReadAll(http.MaxBytesReader(nil, req.Body, most))
	if err == nil {
		body, err = decoded(body, codingOf(req.Header), most)
	}
	if err != nil {
		return nil, err
	}
	q := wire.ParseRequest(api, journal.Mask(body, secretsOf(req)), 0)
	if q.Broken {
		return nil, errors.New("the request is not a JSON object")
	}
	return p.cassette.Take(q, cmp.Or(session, q.Session), p.Tolerant, time.Now())
}

// refuse sends an error that the OpenAI and Anthropic clients display and do not retry.
func (p *Player) refuse(w http.ResponseWriter, status int, why error) {
	p.log(why.Error())
	reply(w, status, map[string]any{"type": "error", "error": map[string]string{
		"type": "invalid_request_error", "code": "not_in_recording", "message": "reprise record play: " + why.Error()}})
}
