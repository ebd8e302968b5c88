package record

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record/internal/journal"
)

// maxMarks limits the size of a marks request. Tool results can be long.
const maxMarks = 64 << 20

// serveOwn serves the recorder's own endpoints: POST marks and GET status.
func (r *Recorder) serveOwn(w http.ResponseWriter, req *http.Request, path string) {
	switch {
	case path == "marks" && req.Method == http.MethodPost:
		ms := r.now()
		body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxMarks))
		if err == nil {
			r.journal.Hide(secretsOf(req)...)
			err = r.mark(body, ms)
		}
		if err != nil {
			reply(w, http.StatusBadRequest, map[string]string{"error": usererr.Of(err).OneLine()})
			return
		}
		w.WriteHeader(http.StatusNoContent)
	case path == "status" && req.Method == http.MethodGet:
		reply(w, http.StatusOK, r.Counts())
	default:
		unknown := usererr.New("the recorder has no such endpoint").Remedy("Use POST %smarks or GET %[1]sstatus.", ownPaths)
		reply(w, http.StatusNotFound, map[string]string{"error": unknown.OneLine()})
	}
}

// reply writes a JSON response.
func reply(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // the client may have disconnected
}

// mark writes one mark or a list of them, all or none. A mark is an event that the agent reports, such as a tool's
// start.
func (r *Recorder) mark(body []byte, ms float64) error {
	body = bytes.TrimSpace(body)
	if len(body) == 0 || body[0] != '[' {
		body = append(append([]byte{'['}, body...), ']')
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	var marks []journal.Mark
	if err := d.Decode(&marks); err != nil {
		return usererr.New("the marks cannot be read: %w", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return usererr.New("the request has more text after its marks").Remedy("Send one mark, or one list of them.")
	}
	for i := range marks {
		if err := checkMark(&marks[i]); err != nil {
			return fmt.Errorf("mark %d: %w", i, err)
		}
	}
	for i := range marks {
		m := &marks[i]
		m.Ms = ms
		if r.opts.Redact {
			m.Args, m.Result = nil, nil
		}
		r.append(&journal.Entry{Mark: m})
	}
	r.count(func(c *Counts) { c.Marks += len(marks) })
	return nil
}

// checkMark checks a mark's required fields.
func checkMark(m *journal.Mark) error {
	want := ""
	switch m.Kind {
	case journal.Invocation:
		want = missing("call", m.Call)
	case journal.ToolStart, journal.ToolEnd:
		want = missing("tool", m.Tool)
	case journal.Spawn:
		want = missing("session", m.Session)
	case journal.Join:
		want = missing("session", m.Session)
		if len(m.Of) == 0 {
			want = "of"
		}
	default:
		kinds := []string{journal.Invocation, journal.ToolStart, journal.ToolEnd, journal.Spawn, journal.Join}
		return usererr.Unknown("", "mark", m.Kind, kinds)
	}
	if want != "" {
		return usererr.New("the mark %s needs the field '%s'", m.Kind, want)
	}
	return nil
}

// missing returns field if value is empty, and "" otherwise.
func missing(field, value string) string {
	if value == "" {
		return field
	}
	return ""
}
