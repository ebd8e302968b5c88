// Package agentlog reads the session logs of the coding agents Claude Code and Codex.
//
// One pass over the rows collects agents, calls and tools, without any text. It spans all files,
// because a fork repeats its parent's rows and a sub-agent has its own file. A session with its
// sub-agents and forks is a task.
//
// In Claude Code's logs, a call is the rows with one message.id, of which the last usage counts. A tool
// runs from tool_use to tool_result. The rows of a sub-agent have isSidechain, a fork repeats another
// session's messages, and compact_boundary marks a compaction.
//
// In Codex's logs, a call is a token_count event whose total has changed, or a token_usage_record. A tool
// runs from a call item to the output with its call_id. The file of a sub-agent names a parent thread, that
// of a fork has forked_from_id, and compacted marks a compaction.
package agentlog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// agent is a session, a sub-agent or a fork. Its calls follow each other.
type agent struct {
	name   string
	parent *agent // the agent that started it, or that it was forked from
	calls  []*call

	fork      bool  // it continues its parent's conversation, and owes it no answer
	spawnedBy *tool // nil unless a result of the tool names the agent
}

// call is one request to a model. Times are ms since 1970.
type call struct {
	agent          *agent
	previous       *call // the call whose conversation it continues
	model          string
	tools          []*tool
	answers        []string // ids of the background tasks whose end it was told of
	startMs, endMs float64
	line           int32
	tokens         usage.Tokens
	afterPerson    bool // a person's message came before it
	rewritten      bool // the history was compacted or rolled back before it
	dropped        bool // it is a copy of previous, or has no counts
	goesOn         bool // another run of a model follows in the same response
}

// isAnswer reports whether the call ends its agent's turn.
func (c *call) isAnswer() bool { return len(c.tools) == 0 && !c.goesOn }

// tool is a tool run. endMs is NaN until its result is logged.
type tool struct {
	id             uint64
	name           string
	startMs, endMs float64
	call           *call
	spawned        bool // its result names a new sub-agent
}

// spawn records that the tool's result names a sub-agent. A later one resumes it. t may be nil.
func (t *tool) spawn(a *agent) {
	if t != nil && a.spawnedBy == nil {
		a.spawnedBy = t
		t.spawned = true
	}
}

// dialect reads the rows of one agent program.
type dialect interface {
	// begin starts a file.
	begin()
	// row reads a row of the given type and reports whether the type is known.
	row(kind string, v jsonrow.Value) bool
	// finish runs after the last row of all files.
	finish()
}

// log collects the agents of all files. It is the [trace.RowFormat] of the pass.
type log struct {
	format  string
	dialect dialect
	tree    jsonrow.Tree
	at      trace.Place
	torn    tornRows

	agents  []*agent
	byName  map[string]*agent
	words   map[string]string // names of models and tools, stored once
	running map[uint64]*tool  // by id, until the result

	unknown      map[string]int   // rows by type
	unknownUsage int              // such rows with token counts
	unread       readerkit.Unread // counts in usage objects
	usages       int
	compactions  int
	report       trace.Report // takes notes and rows left out
}

// includedCounts matches the fields of a usage that other counts include.
var includedCounts = regexp.MustCompile(`^(cache_write_input_tokens|claude_cache_creation_\w+)$`)

func newLog(format string) *log {
	return &log{format: format, unread: readerkit.Unread{Known: includedCounts},
		byName: map[string]*agent{}, words: map[string]string{}, running: map[uint64]*tool{}, unknown: map[string]int{}}
}

// read reads all rows and returns their trace.
func (l *log) read(inputs []*trace.Input, d dialect) (trace.Trace, error) {
	l.dialect = d
	rows, err := trace.OpenRows(inputs, l)
	if err != nil {
		return nil, err
	}
	if err := l.torn.finish(rows.Report().Rows); err != nil {
		return nil, err
	}
	if l.torn.inside > 0 {
		l.report.LeftOut = append(l.report.LeftOut, trace.LeftOut{Reason: "torn line", Rows: l.torn.inside})
	}
	d.finish()
	l.report.Files = rows.Report().Files
	l.report.Rows = rows.Report().Rows
	sessions := l.sessions()
	if len(sessions) == 0 {
		where := inputs[0].Name()
		if len(inputs) > 1 {
			where += " and " + human.Plural(len(inputs)-1, "other file")
		}
		return nil, usererr.New("the log has %w", trace.ErrNoRequests).
			Because("there is no model call with token counts in its %s", human.Plural(l.report.Rows, "row")).At(where)
	}
	l.remarks()
	return newTrace(rows.Header(), l.report, sessions), nil
}

func (l *log) Name() string                                     { return l.format }
func (l *log) Begin([]byte, trace.Place) (bool, error)          { return false, nil }
func (l *log) NewReader() trace.RowReader[struct{}]             { return l }
func (l *log) Label(*struct{}) trace.Label                      { return trace.Label{} }
func (l *log) Build([]struct{}, *trace.Task, *trace.Slab) error { return nil }
func (l *log) Describe(*trace.Header, *trace.Report) error      { return nil }

// Parse reads a row.
func (l *log) Parse(line []byte, at trace.Place, _ *struct{}, _ *trace.Slab) error {
	l.torn.settle(at.File == l.at.File)
	if at.File != l.at.File {
		l.dialect.begin()
	}
	l.at = at
	if fault := l.row(line); fault != nil {
		return fault
	}
	return nil
}

func (l *log) row(line []byte) *trace.Fault {
	v := l.tree.Parse(line)
	if faults := l.tree.Faults(); len(faults) > 0 {
		broken := faults[0]
		broken.Value = "other text" // an excerpt could show a prompt
		fault := l.at.Fault(broken.Field, "broken JSON", broken.Want).Worded(broken.Wording())
		if json.Valid(line) { // it is whole, but in another encoding or too deep
			return fault
		}
		l.torn.add(fault)
		return nil
	}
	kind := strings.ToLower(strings.TrimSpace(object(v).Opt("type").Text()))
	if !l.dialect.row(kind, v) {
		l.unknown[cmp.Or(kind, "none")]++
		if bytes.Contains(line, []byte(`"output_tokens"`)) {
			l.unknownUsage++
		}
	}
	if faults := l.tree.Faults(); len(faults) > 0 {
		return l.at.Fault(faults[0].Field, faults[0].Value, faults[0].Want).Worded(faults[0].Wording())
	}
	return nil
}

// tornRows counts the rows that are no JSON. A program that is stopped while it writes leaves one at the
// end of a file, and inside it once the session is resumed.
type tornRows struct {
	first        *trace.Fault
	pending      bool // the latest row is one
	inside, last int
}

func (t *tornRows) add(fault *trace.Fault) {
	t.first = cmp.Or(t.first, fault)
	t.pending = true
}

// settle counts the latest row, once it is known whether its file goes on.
func (t *tornRows) settle(goesOn bool) {
	if t.pending && goesOn {
		t.inside++
	} else if t.pending {
		t.last++
	}
	t.pending = false
}

// finish refuses logs of which most rows are no JSON, since no interruption explains that.
func (t *tornRows) finish(rows int) error {
	t.settle(false)
	if 2*t.inside >= rows {
		return &trace.Refusal{Faults: []*trace.Fault{t.first}, More: t.inside + t.last - 1}
	}
	return nil
}

// object returns v. If v is another type, the fault does not quote it, since it could be a prompt.
func object(v jsonrow.Value) jsonrow.Value {
	if v.Exists() && !v.IsObject() {
		v.Found("another kind of value", "a JSON object in {}")
	}
	return v
}

// agent returns the agent of a name, which need not have appeared yet.
func (l *log) agent(name string) *agent {
	a := l.byName[name]
	if a == nil {
		a = &agent{name: name}
		l.byName[name] = a
		l.agents = append(l.agents, a)
	}
	return a
}

// word interns the name of a model or a tool.
func (l *log) word(v jsonrow.Value) string {
	word := v.Text()
	if l.words[word] == "" {
		l.words[word] = word
	}
	return l.words[word]
}

// startTool adds a tool run to a call, unless a copy of the row has done so.
func (l *log) startTool(c *call, id uint64, name string, ms float64) {
	if !slices.ContainsFunc(c.tools, func(t *tool) bool { return t.id == id }) {
		t := &tool{id: id, name: name, startMs: ms, endMs: math.NaN(), call: c}
		l.running[id] = t
		c.tools = append(c.tools, t)
	}
}

// endTool ends a tool run and returns it, or nil if it is not running.
func (l *log) endTool(id uint64, ms float64) *tool {
	t := l.running[id]
	if t != nil {
		t.endMs = max(ms, t.startMs)
		delete(l.running, id)
	}
	return t
}

// count is a field of a usage object and its meaning.
type count struct {
	name  string
	field usage.Field
}

// tokens applies the usage rules to the counts in v. An absent count is 0.
func (l *log) tokens(v jsonrow.Value, counts []count) usage.Tokens {
	if readerkit.InSample(l.usages) {
		for key, value := range gjson.ParseBytes(v.Raw()).ForEach {
			if value.Type == gjson.Number && !slices.ContainsFunc(counts, func(c count) bool { return c.name == key.Str }) {
				l.unread.See(key.Str, []byte(value.Raw))
			}
		}
	}
	l.usages++
	var r usage.Report
	for _, c := range counts {
		r.Set(c.field, v.Opt(c.name).Count())
	}
	return r.Tokens()
}

// checkLengths refuses the usage v of a call that no model can have served.
func checkLengths(v jsonrow.Value, t usage.Tokens) {
	if most := max(t.Prompt, t.Output); most > jsonrow.MaxTokens {
		v.Found(human.Plural(most, "token"), jsonrow.WantFewerTokens)
	}
}

// leaveOut counts a request that cannot be replayed.
func (l *log) leaveOut(reason string) {
	i := slices.IndexFunc(l.report.LeftOut, func(o trace.LeftOut) bool { return o.Reason == reason })
	if i < 0 {
		i = len(l.report.LeftOut)
		l.report.LeftOut = append(l.report.LeftOut, trace.LeftOut{Reason: reason})
	}
	l.report.LeftOut[i].Rows++
}

// warn adds a note about n things that change the load, if there are any.
func (l *log) warn(n int, noun, rest string) {
	if n > 0 {
		l.report.Notes = append(l.report.Notes, human.Plural(n, noun)+rest)
	}
}

// remark is like [log.warn] for a note that decides no result.
func (l *log) remark(n int, noun, rest string) {
	before := len(l.report.Notes)
	l.warn(n, noun, rest)
	l.report.Minor = append(l.report.Minor, l.report.Notes[before:]...)
}

// missingLog ends the note on sub-agents that are known only from their parent's rows.
const missingLog = " without a log, whose calls are missing: give the whole folder"

// remarks adds the notes that both dialects share.
func (l *log) remarks() {
	const mostTypes = 5
	rows, names := 0, []string{}
	for i, kind := range slices.Sorted(maps.Keys(l.unknown)) {
		rows += l.unknown[kind]
		if i < mostTypes {
			names = append(names, human.Printable(jsonrow.Excerpt([]byte(kind))))
		} else if i == mostTypes {
			names = append(names, "…")
		}
	}
	l.remark(rows, "row", " of an unknown type skipped: "+strings.Join(names, ", "))
	l.warn(l.unknownUsage, "row", " of an unknown type with token counts: calls may be missing")
	for _, note := range l.unread.Notes(l.format, readerkit.SplitByModel) {
		l.report.AddNote(note)
	}
	l.remark(l.torn.last, "half-written last line", " skipped")
	l.remark(l.compactions, "compaction", ": a call that wrote a summary counts only if the log has its usage")
}
