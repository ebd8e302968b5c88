package trace

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/internal/linefile"
)

// rowTrace is a validated row-based trace.
type rowTrace[R any] struct {
	format RowFormat[R]
	inputs []*Input
	header Header
	report Report
	index  *taskIndex // nil if the files can be streamed sequentially
}

// OpenRows validates all rows of the inputs and returns their trace. It returns a [*Refusal] for
// bad rows and [ErrNoRequests] for empty input.
//
// If a file's tasks are sorted and contiguous, each pass streams it from the start and keeps
// nothing in memory. Otherwise OpenRows indexes every row, and unpacks a compressed file into a
// temporary one.
func OpenRows[R any](inputs []*Input, format RowFormat[R]) (Trace, error) {
	t := &rowTrace[R]{format: format, inputs: inputs}
	for i, in := range inputs {
		in.fileIndex = i
		if err := t.readFileHeader(in); err != nil {
			return nil, err
		}
	}

	pass, err := t.validate()
	if err != nil {
		return nil, err
	}

	// If the tasks are scattered or unsorted, they are built and counted again through an index.
	counter := pass.taskCounter
	if pass.needsIndex() {
		t.index, err = t.buildIndex()
		if err != nil {
			return nil, err
		}
		counter, err = t.validateAndSortTasks(pass.ids.firstUses != nil)
		if err != nil {
			return nil, err
		}
	}

	return t, t.fillHeaderAndReport(pass, counter)
}

// readFileHeader decides how a file is split into rows, and passes the first row to the format,
// which may take it as a header.
func (t *rowTrace[R]) readFileHeader(in *Input) error {
	if err := t.chooseCut(in); err != nil {
		return err
	}

	r, err := in.file.Read(nil)
	if err != nil {
		return err
	}
	defer r.Close()

	in.dataOffset = 0
	lines := linefile.NewRows(r, in.rowCut)
	defer lines.Release()
	line, err := lines.Next()
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%v: %w", Place{in, lines.Number()}, err)
	}

	// Passes skip the lines that start before dataOffset, so one byte past the start of the header is enough.
	isHeader, err := t.format.Begin(line.Text, Place{in, line.Number})
	if isHeader {
		in.dataOffset = line.Offset + 1
	}
	return err
}

func (t *rowTrace[R]) fillHeaderAndReport(pass *validationPass[R], counter *taskCounter[R]) error {
	t.header = Header{
		Format: t.format.Name(),
		Source: Origin{Format: t.format.Name(), Digest: t.digest()},
	}
	t.report = counter.report

	slices.SortFunc(pass.leftOut, func(a, b LeftOut) int {
		return strings.Compare(a.Reason, b.Reason)
	})
	t.report.Rows = pass.numRows
	t.report.LeftOut = pass.leftOut
	t.report.OutOfOrder = pass.outOfOrder
	t.report.ClockRestarts = pass.clockRestarts
	for _, in := range t.inputs {
		t.report.Files = append(t.report.Files, File{
			Path:   in.Path(),
			Digest: in.digest,
			Bytes:  in.file.Size(),
		})
	}

	return counter.reader.Describe(&t.header, &t.report)
}

// digest returns the digest of the trace's only file, or else a hash of all file digests, one per line.
func (t *rowTrace[R]) digest() string {
	if len(t.inputs) == 1 {
		return t.inputs[0].digest
	}
	sum := sha256.New()
	for _, in := range t.inputs {
		fmt.Fprintln(sum, in.digest)
	}
	return digestText(sum)
}

func digestText(sum hash.Hash) string { return "sha256:" + hex.EncodeToString(sum.Sum(nil)) }

func (t *rowTrace[R]) inputNames() string {
	names := make([]string, len(t.inputs))
	for i, in := range t.inputs {
		names[i] = in.Name()
	}
	return strings.Join(names, ", ")
}

func (t *rowTrace[R]) Header() Header  { return t.Report().completeHeader(t.header) }
func (t *rowTrace[R]) Report() *Report { return &t.report }

type taskCounter[R any] struct {
	reader     RowReader[R]
	report     Report
	ids        idSet
	taskFaults Refusal
}

func newTaskCounter[R any](reader RowReader[R]) *taskCounter[R] {
	return &taskCounter[R]{reader: reader, report: Report{Independent: true}}
}

// checkAndCount counts the task built from group. err is the error from building it. If err is set, a call is too long
// or an id is duplicated, it records a fault instead and returns false.
func (c *taskCounter[R]) checkAndCount(t *Task, err error, group *rowGroup[R]) bool {
	if err == nil {
		err = checkLengths(t, group.places)
	}
	if err == nil {
		err = c.ids.addUnique(&group.label, group.places, t)
	}
	if err != nil {
		c.taskFaults.add(asFault(err, group.places[0].Place))
		return false
	}

	c.countTask(t)
	for i := range t.Nodes {
		if d := t.Nodes[i].Details; d != nil && d.DPRank != nil && *d.DPRank > c.report.MaxDPRank {
			c.report.MaxDPRank, c.report.MaxDPRankAt = *d.DPRank, placeOf(&t.Nodes[i], group.places).String()
		}
	}
	return true
}

// checkLengths rejects a call that is longer than any model's context, because a run needs memory for each token.
func checkLengths(t *Task, places []rowPosition) error {
	for i := range t.Nodes {
		switch n := &t.Nodes[i]; {
		case n.InputTokens > jsonrow.MaxTokens:
			return tooManyTokens(placeOf(n, places), "input", n.InputTokens)
		case n.OutputTokens > jsonrow.MaxTokens:
			return tooManyTokens(placeOf(n, places), "output", n.OutputTokens)
		}
	}
	return nil
}

// noteExtraChoices counts and notes the calls whose parameter n asked for several outputs. A trace holds only the first
// output of each.
func (r *Report) noteExtraChoices(t *Task) {
	for i := range t.Nodes {
		n := &t.Nodes[i]
		if n.Details == nil || n.Details.Sampling == nil {
			continue
		}
		extraChoices := int64(min(gjson.GetBytes(n.Details.Sampling, "n").Num, math.MaxInt16)) - 1
		if extraChoices <= 0 {
			continue
		}

		// Without a recorded total, each extra choice is assumed to be as long as the first.
		tokens := extraChoices * int64(n.OutputTokens)
		if recorded := n.Details.Recorded; recorded != nil && recorded.AllOutputTokens > n.OutputTokens {
			tokens = int64(recorded.AllOutputTokens - n.OutputTokens)
		}

		r.OtherChoices += extraChoices
		r.OtherChoiceTokens += tokens
		r.NoteOnRows(1, "some calls asked for several outputs (n), but only the first of each is replayed, so their real cost is higher")
	}
}

func (c *taskCounter[R]) countTask(t *Task) {
	report := &c.report
	report.Tasks++
	report.fingerprints.add(t)
	report.countClasses(t)
	report.noteExtraChoices(t)

	if math.IsNaN(t.ReleaseMs) {
		report.Untimed++
	} else {
		if report.Tasks-report.Untimed == 1 {
			report.FirstMs, report.LastMs = t.ReleaseMs, t.ReleaseMs
		}
		report.FirstMs = min(report.FirstMs, t.ReleaseMs)
		report.LastMs = max(report.LastMs, t.ReleaseMs)
	}

	for i := range t.Nodes {
		if n := &t.Nodes[i]; n.Kind == LLM {
			report.Calls++
			report.countDetails(n)
			report.InputTokens += int64(n.InputTokens)
			report.OutputTokens += int64(n.OutputTokens)
		}
	}

	if len(t.Nodes) != 1 || t.Nodes[0].Kind != LLM {
		report.Independent = false
	}
}

func tooManyTokens(place Place, part string, numTokens int32) *Fault {
	message := usererr.Invalid("the "+part, numTokens, jsonrow.WantFewerTokens)
	return place.Fault(part+" tokens", fmt.Sprint(numTokens), jsonrow.WantFewerTokens).Worded(message)
}
