// Package agentlog reads the session logs of the coding agents Claude Code and Codex.
//
// One pass over the rows collects agents, calls and tools, without any text. It spans all files,
// because a fork repeats its parent's rows and a sub-agent has its own file. A session with its
// sub-agents and forks is a task.
//
// In Claude Code's logs, the rows with the same message.id form a call, and the last of them has its usage. A tool runs
// from tool_use to tool_result. The rows of a sub-agent have isSidechain, a fork repeats another session's messages,
// and compact_boundary marks a compaction.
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
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/internal/trace/usage"
)

// agent is a session, a sub-agent or a fork. Its calls follow each other.
type agent struct {
	name   string
	parent *agent // the agent that started it, or that it was forked from
	calls  []*modelCall

	isFork    bool     // it continues its parent's conversation, and returns no answer to the parent
	spawnedBy *toolRun // nil unless a result of the tool names the agent
}

// modelCall is one request to a model. Times are ms since 1970.
type modelCall struct {
	agent            *agent
	prevCall         *modelCall // the call whose conversation it continues
	model            string
	tools            []*toolRun
	endedTaskIDs     []string // background tasks whose end was announced in the call's input
	startMs, endMs   float64
	line             int32
	tokens           usage.Tokens
	afterPerson      bool // a person's message came before it
	historyRewritten bool // the history was compacted or rolled back before it
	isDropped        bool // it is a copy of prevCall, or has no counts
	hasNextRun       bool // another run of a model follows in the same response
}

// isAnswer reports whether the call ends its agent's turn.
func (c *modelCall) isAnswer() bool { return len(c.tools) == 0 && !c.hasNextRun }

// toolRun is one invocation of a tool. endMs is NaN until its result is logged.
type toolRun struct {
	id             uint64
	name           string
	startMs, endMs float64
	call           *modelCall
	spawnedAgent   bool // its result names a new sub-agent
}

// recordSpawn records that the tool started a sub-agent. Only the first tool whose result names the sub-agent counts,
// because later tools resume it. t may be nil.
func (t *toolRun) recordSpawn(a *agent) {
	if t != nil && a.spawnedBy == nil {
		a.spawnedBy = t
		t.spawnedAgent = true
	}
}

// rowParser reads the rows of one agent program.
type rowParser interface {
	// beginFile resets the per-file state.
	beginFile()
	// parseRow reads a row of the given type and reports whether the type is known.
	parseRow(kind string, v jsonrow.Value) bool
	// finish runs after the last row of all files.
	finish()
}

// logReader collects the agents of all files. It is the [trace.RowFormat] of the pass.
type logReader struct {
	format string
	parser rowParser
	tree   jsonrow.Tree
	place  trace.Place
	torn   tornRows

	agents        []*agent
	agentByName   map[string]*agent
	internedNames map[string]string   // names of models and tools, stored once
	runningTools  map[uint64]*toolRun // by id, until the result

	unknownRowsByType    map[string]int
	unknownRowsWithUsage int                    // rows of an unknown type that have token counts
	unread               readerkit.UnreadFields // counts in usage objects
	numUsages            int
	numCompactions       int
	report               trace.Report // collects the notes and the rows left out
}

// includedCounts matches the usage fields that are already part of other counts.
var includedCounts = lazyregexp.New(`^(cache_write_input_tokens|claude_cache_creation_\w+)$`)

func newLogReader(format string) *logReader {
	return &logReader{
		format:            format,
		unread:            readerkit.UnreadFields{Known: includedCounts},
		agentByName:       map[string]*agent{},
		internedNames:     map[string]string{},
		runningTools:      map[uint64]*toolRun{},
		unknownRowsByType: map[string]int{},
	}
}

func (l *logReader) readTrace(inputs []*trace.Input, parser rowParser) (trace.Trace, error) {
	l.parser = parser
	rowTrace, err := trace.OpenRows(inputs, l)
	if err != nil {
		return nil, err
	}

	if err := l.torn.finish(rowTrace.Report().Rows); err != nil {
		return nil, err
	}
	if l.torn.numMidFile > 0 {
		l.report.LeftOut = append(l.report.LeftOut, trace.LeftOut{
			Reason: "torn line",
			Rows:   l.torn.numMidFile,
		})
	}

	parser.finish()
	l.report.Files = rowTrace.Report().Files
	l.report.Rows = rowTrace.Report().Rows

	sessions := l.groupSessions()
	if len(sessions) == 0 {
		where := inputs[0].Name()
		if len(inputs) > 1 {
			where += " and " + human.Counted(len(inputs)-1, "other file")
		}
		return nil, usererr.New("the log has %w", trace.ErrNoRequests).
			Because("there is no model call with token counts in its %s", human.Counted(l.report.Rows, "row")).At(where)
	}

	l.addCommonNotes()
	return newTrace(rowTrace.Header(), l.report, sessions), nil
}

func (l *logReader) Name() string                                     { return l.format }
func (l *logReader) Begin([]byte, trace.Place) (bool, error)          { return false, nil }
func (l *logReader) NewReader() trace.RowReader[struct{}]             { return l }
func (l *logReader) Label(*struct{}) trace.Label                      { return trace.Label{} }
func (l *logReader) Build([]struct{}, *trace.Task, *trace.Slab) error { return nil }
func (l *logReader) Describe(*trace.Header, *trace.Report) error      { return nil }

// Parse implements [trace.RowReader]. It collects agents and calls in l, and produces no row.
func (l *logReader) Parse(line []byte, place trace.Place, _ *struct{}, _ *trace.Slab) error {
	l.torn.countLastRow(place.File == l.place.File)
	if place.File != l.place.File {
		l.parser.beginFile()
	}
	l.place = place
	if fault := l.parseLine(line); fault != nil {
		return fault
	}
	return nil
}

func (l *logReader) parseLine(line []byte) *trace.Fault {
	v := l.tree.Parse(line)
	if faults := l.tree.Faults(); len(faults) > 0 {
		broken := faults[0]
		broken.Value = "other text" // an excerpt could show a prompt
		fault := l.place.Fault(broken.Field, "broken JSON", broken.Want).Worded(broken.Wording())

		// Valid JSON is not a torn row: it is in another encoding, or nested too deeply.
		if json.Valid(line) {
			return fault
		}
		l.torn.add(fault)
		return nil
	}

	kind := strings.ToLower(strings.TrimSpace(expectObject(v).Opt("type").Text()))
	if !l.parser.parseRow(kind, v) {
		l.unknownRowsByType[cmp.Or(kind, "none")]++
		if bytes.Contains(line, []byte(`"output_tokens"`)) {
			l.unknownRowsWithUsage++
		}
	}

	if faults := l.tree.Faults(); len(faults) > 0 {
		return l.place.Fault(faults[0].Field, faults[0].Value, faults[0].Want).Worded(faults[0].Wording())
	}
	return nil
}

// tornRows counts the rows that are not valid JSON. A program that is stopped while it writes leaves such a row at the
// end of its file. If the session is resumed, the row ends up in the middle of the file.
type tornRows struct {
	firstFault               *trace.Fault
	lastRowIsTorn            bool
	numMidFile, numAtFileEnd int
}

func (t *tornRows) add(fault *trace.Fault) {
	t.firstFault = cmp.Or(t.firstFault, fault)
	t.lastRowIsTorn = true
}

// countLastRow counts the latest row if it was torn. It is called once it is known whether the row's file goes on.
func (t *tornRows) countLastRow(fileContinues bool) {
	if t.lastRowIsTorn && fileContinues {
		t.numMidFile++
	} else if t.lastRowIsTorn {
		t.numAtFileEnd++
	}
	t.lastRowIsTorn = false
}

// finish rejects the logs if half or more of their rows are torn in mid-file, since no interruption explains that.
func (t *tornRows) finish(numRows int) error {
	t.countLastRow(false)
	if 2*t.numMidFile >= numRows {
		return &trace.Refusal{
			Faults: []*trace.Fault{t.firstFault},
			More:   t.numMidFile + t.numAtFileEnd - 1,
		}
	}
	return nil
}

// expectObject returns v, and records a fault if v is present but not an object. The fault does not quote v, since it
// could be a prompt.
func expectObject(v jsonrow.Value) jsonrow.Value {
	if v.Exists() && !v.IsObject() {
		v.Found("another kind of value", "a JSON object in {}")
	}
	return v
}

// agentNamed returns the agent with the given name, and creates it if needed.
func (l *logReader) agentNamed(name string) *agent {
	a := l.agentByName[name]
	if a == nil {
		a = &agent{name: name}
		l.agentByName[name] = a
		l.agents = append(l.agents, a)
	}
	return a
}

// internName returns the text of v, with one shared copy for each name of a model or a tool.
func (l *logReader) internName(v jsonrow.Value) string {
	name := v.Text()
	if l.internedNames[name] == "" {
		l.internedNames[name] = name
	}
	return l.internedNames[name]
}

// startTool adds a tool run to a call, unless a copy of the row has done so.
func (l *logReader) startTool(c *modelCall, id uint64, name string, ms float64) {
	if !slices.ContainsFunc(c.tools, func(t *toolRun) bool { return t.id == id }) {
		t := &toolRun{id: id, name: name, startMs: ms, endMs: math.NaN(), call: c}
		l.runningTools[id] = t
		c.tools = append(c.tools, t)
	}
}

// endTool ends a tool run and returns it, or nil if it is not running.
func (l *logReader) endTool(id uint64, ms float64) *toolRun {
	t := l.runningTools[id]
	if t != nil {
		t.endMs = max(ms, t.startMs)
		delete(l.runningTools, id)
	}
	return t
}

type usageField struct {
	name  string
	field usage.Field
}

// readTokenCounts applies the usage rules to the counts in v. An absent count is 0.
func (l *logReader) readTokenCounts(v jsonrow.Value, fields []usageField) usage.Tokens {
	if readerkit.InSample(l.numUsages) {
		for key, value := range laxjson.Parse(v.Raw()).ForEach {
			if (value.Type == gjson.Number || laxjson.IsNaN(value)) &&
				!slices.ContainsFunc(fields, func(f usageField) bool { return f.name == key.Str }) {
				l.unread.See(key.Str, []byte(laxjson.Original(value.Raw)))
			}
		}
	}
	l.numUsages++

	var r usage.Report
	for _, f := range fields {
		r.Set(f.field, v.Opt(f.name).Count())
	}
	return r.Tokens()
}

// checkLengths records a fault in the usage object v if the prompt or the output is longer than any model's context.
func checkLengths(v jsonrow.Value, t usage.Tokens) {
	if longest := max(t.Prompt, t.Output); longest > jsonrow.MaxTokens {
		v.Found(human.Counted(longest, "token"), jsonrow.WantFewerTokens)
	}
}

// leaveOut counts a request that cannot be replayed.
func (l *logReader) leaveOut(reason string) {
	i := slices.IndexFunc(l.report.LeftOut, func(o trace.LeftOut) bool { return o.Reason == reason })
	if i < 0 {
		i = len(l.report.LeftOut)
		l.report.LeftOut = append(l.report.LeftOut, trace.LeftOut{Reason: reason})
	}
	l.report.LeftOut[i].Rows++
}

// warn adds a note about n things that change the load, if there are any.
func (l *logReader) warn(n int, noun, suffix string) {
	if n > 0 {
		l.report.Notes = append(l.report.Notes, human.Counted(n, noun)+suffix)
	}
}

// noteMinor is like [logReader.warn] for a note that affects no result.
func (l *logReader) noteMinor(n int, noun, suffix string) {
	numBefore := len(l.report.Notes)
	l.warn(n, noun, suffix)
	l.report.Minor = append(l.report.Minor, l.report.Notes[numBefore:]...)
}

// missingLogNote ends the note on sub-agents that are known only from their parent's rows.
const missingLogNote = " without a log, whose calls are missing: give the whole folder"

// addCommonNotes adds the notes that apply to both Claude Code and Codex.
func (l *logReader) addCommonNotes() {
	const maxTypes = 5
	numRows, names := 0, []string{}
	for i, kind := range slices.Sorted(maps.Keys(l.unknownRowsByType)) {
		numRows += l.unknownRowsByType[kind]
		if i < maxTypes {
			names = append(names, human.Printable(jsonrow.Excerpt([]byte(kind))))
		} else if i == maxTypes {
			names = append(names, "…")
		}
	}

	l.noteMinor(numRows, "row", " of an unknown type skipped: "+strings.Join(names, ", "))
	l.warn(l.unknownRowsWithUsage, "row", " of an unknown type with token counts: calls may be missing")
	for _, note := range l.unread.Notes(l.format, readerkit.SplitByModel) {
		l.report.AddNote(note)
	}
	l.noteMinor(l.torn.numAtFileEnd, "half-written last line", " skipped")
	l.noteMinor(l.numCompactions, "compaction", ": a call that wrote a summary counts only if the log has its usage")
}
