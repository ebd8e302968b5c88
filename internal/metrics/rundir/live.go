package rundir

import (
	"encoding/json"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// KindLive is the value of [Info].Kind for a run on real servers.
const KindLive = "live"

// JournalFile holds the events of a live run until its other files are complete.
const JournalFile = stored.JournalFile

// Live holds the fields of run.json that only live runs have.
type Live struct {
	Run         string   `json:"run"`   // run id, used in request ids and cache salts
	Force       string   `json:"force"` // how the servers were made to repeat the recorded output
	Level       int      `json:"level"` // fidelity level, 4 to 0
	Experts     string   `json:"experts"`
	Targets     []Target `json:"targets"`
	Repetition  int      `json:"repetition"` // from 1
	Repetitions int      `json:"repetitions"`
	WarmupTasks int      `json:"warmup_tasks"` // replayed before the measurement
	// Reading holds the settings by which the trace was read, such as trace.sharing. It is nil if they
	// are unknown, as in the runs of older versions.
	Reading map[string]string `json:"reading,omitzero"`
	// PromptSalt says which calls got the same made-up ids for the same content: those of a "task" or of a "run", or
	// with "none" those of all runs. It is "" in a run started by version 0.11.0 or earlier.
	PromptSalt string `json:"prompt_salt,omitempty"`
	// Workload holds the configuration sections that reproduce the run's requests. It is nil in a run started by
	// version 0.10.0 or earlier.
	Workload json.RawMessage `json:"workload,omitempty"`
	// MadeUpPrompts is set if most prompts were made up, because the trace lacks their tokens or the servers could
	// not be sent them. Version 0.11.0 and earlier did not record that.
	MadeUpPrompts bool `json:"made_up_prompts,omitempty"`
	// SendsText is set if the prompts go out as text, and not as token ids.
	SendsText bool `json:"-"`
	// Models lists the LoRA adapters and the models among which the calls were divided. It is nil if all went to the
	// model of the targets.
	Models []string `json:"models,omitempty"`
}

// Target holds a server's probe results.
type Target struct {
	URL         string `json:"url"`
	Server      string `json:"server,omitempty"`
	Model       string `json:"model"`
	MaxModelLen int    `json:"max_model_len,omitempty"`
	// RoutesAsText is set for a simulated server that chooses experts as for text, whatever its prompts are.
	RoutesAsText bool `json:"routes_as_text,omitempty"`
}

// Verdict says whether a call's output matched the recording.
type Verdict uint8

const (
	Unverified Verdict = iota // the output was not forced, or the call ended early
	Faithful
	Unfaithful
)

var verdictNames = [...]string{Unverified: "", Faithful: "true", Unfaithful: "false"}

// LiveCall holds the extra columns of a live call. Times and durations are in ms, or NaN if
// unknown.
type LiveCall struct {
	Target   string
	Attempts int32
	// LagMs is the delay from the call's due time to its first attempt.
	LagMs float64
	// WrittenMs is when the request's last byte was written, and FirstByteMs when the response's
	// first byte arrived.
	WrittenMs, FirstByteMs float64
	// Chunks counts the stream chunks that held tokens. Token times within a chunk are unknown.
	Chunks int32
	// Server-reported durations: until scheduled, then to the first token, then to the last.
	ServerQueueMs, ServerPrefillMs, ServerDecodeMs float64
	// ModelMs is server prefill plus decode time or, if unreported, the time from sending to the last
	// token.
	ModelMs  float64
	Faithful Verdict
}

// liveColumns follow the common columns in live runs.
var liveColumns = []column{
	{"target", func(r *Record) any { return &r.Live.Target }},
	{"attempts", func(r *Record) any { return &r.Live.Attempts }},
	{"lag_ms", func(r *Record) any { return &r.Live.LagMs }},
	{"written_ms", func(r *Record) any { return &r.Live.WrittenMs }},
	{"first_byte_ms", func(r *Record) any { return &r.Live.FirstByteMs }},
	{"chunks", func(r *Record) any { return &r.Live.Chunks }},
	{"server_queue_ms", func(r *Record) any { return &r.Live.ServerQueueMs }},
	{"server_prefill_ms", func(r *Record) any { return &r.Live.ServerPrefillMs }},
	{"server_decode_ms", func(r *Record) any { return &r.Live.ServerDecodeMs }},
	{"model_ms", func(r *Record) any { return &r.Live.ModelMs }},
	{"faithful", func(r *Record) any { return &r.Live.Faithful }},
}

// LiveColumns returns the names of the columns that only live runs have.
func LiveColumns() (names []string) {
	for i := range liveColumns {
		names = append(names, liveColumns[i].name)
	}
	return names
}

// LiveRequests starts per_request.csv with the columns of a live run.
func (d *Draft) LiveRequests(routing Routing) (*Requests, error) {
	columns := slices.Concat(commonColumns, liveColumns)
	if routing.Fleet { // a client knows only the wait in its own router
		columns = append(columns, fleetColumns[0])
	}
	if routing.Adapters { // a client cannot see the wait for a slot
		columns = append(columns, adapterColumns[0])
	}
	return d.startRequests(routing, append(columns, ceilingColumn))
}

// AddLive writes a row of a live run. It copies r but retains call.
func (w *Requests) AddLive(r *metrics.Row, call *LiveCall) error { return w.add(r, call) }
