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

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/linefile"
)

// rowTrace is a validated row-based trace.
type rowTrace[R any] struct {
	format RowFormat[R]
	inputs []*Input
	header Header
	report Report
	index  *index // nil if the files can be streamed sequentially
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
		in.number = i
		if err := t.begin(in); err != nil {
			return nil, err
		}
	}
	s, err := t.validate()
	if err != nil {
		return nil, err
	}
	built := s.tally
	if s.disordered() {
		t.index, err = t.buildIndex()
		if err != nil {
			return nil, err
		}
		built, err = t.assemble(s.ids.seen != nil)
		if err != nil {
			return nil, err
		}
	}
	return t, t.describe(s, built)
}

// begin reads the header of a file.
func (t *rowTrace[R]) begin(in *Input) error {
	if err := t.chooseCut(in); err != nil {
		return err
	}
	r, err := in.file.Read(nil)
	if err != nil {
		return err
	}
	defer r.Close()
	in.first = 0
	lines := linefile.NewRows(r, in.cut)
	defer lines.Release()
	line, err := lines.Next()
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%v: %w", Place{in, lines.Number()}, err)
	}
	header, err := t.format.Begin(line.Text, Place{in, line.Number})
	if header {
		in.first = line.Offset + 1
	}
	return err
}

// describe fills in header and report.
func (t *rowTrace[R]) describe(s *validation[R], built *tally[R]) error {
	t.header = Header{Format: t.format.Name(), Source: Origin{Format: t.format.Name(), Digest: t.digest()}}
	t.report = built.report
	slices.SortFunc(s.leftOut, func(a, b LeftOut) int { return strings.Compare(a.Reason, b.Reason) })
	t.report.Rows = s.rows
	t.report.LeftOut = s.leftOut
	t.report.OutOfOrder = s.outOfOrder
	for _, in := range t.inputs {
		t.report.Files = append(t.report.Files, File{Path: in.Path(), Digest: in.digest, Bytes: in.file.Size()})
	}
	return built.reader.Describe(&t.header, &t.report)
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

// names lists the inputs for messages.
func (t *rowTrace[R]) names() string {
	names := make([]string, len(t.inputs))
	for i, in := range t.inputs {
		names[i] = in.Name()
	}
	return strings.Join(names, ", ")
}

func (t *rowTrace[R]) Header() Header  { return t.Report().complete(t.header) }
func (t *rowTrace[R]) Report() *Report { return &t.report }

// tally counts the tasks that a reader builds.
type tally[R any] struct {
	reader RowReader[R]
	report Report
	ids    idSet
	faults Refusal
}

func newTally[R any](reader RowReader[R]) *tally[R] {
	return &tally[R]{reader: reader, report: Report{Independent: true}}
}

// add counts the task built from g. It returns false if building failed with err or an id is
// duplicated.
func (y *tally[R]) add(t *Task, err error, g *group[R]) bool {
	if err == nil {
		err = checkLengths(t, g.places)
	}
	if err == nil {
		err = y.ids.unique(&g.label, g.places, t)
	}
	if err != nil {
		y.faults.add(asFault(err, g.places[0].Place))
		return false
	}
	y.count(t)
	for i := range t.Nodes {
		if d := t.Nodes[i].Details; d != nil && d.DPRank != nil && *d.DPRank > y.report.MaxDPRank {
			y.report.MaxDPRank, y.report.MaxDPRankAt = *d.DPRank, placeOf(&t.Nodes[i], g.places).String()
		}
	}
	return true
}

// checkLengths refuses a call that no model can have served. Runs take memory by the token.
func checkLengths(t *Task, places []position) error {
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

// noteSeveralAnswers notes the calls of a task whose parameter n asked for more answers than the one that they hold.
func (r *Report) noteSeveralAnswers(t *Task) {
	for i := range t.Nodes {
		n := &t.Nodes[i]
		if n.Details == nil || n.Details.Sampling == nil {
			continue
		}
		others := int64(min(gjson.GetBytes(n.Details.Sampling, "n").Num, math.MaxInt16)) - 1
		if others <= 0 {
			continue
		}
		tokens := others * int64(n.OutputTokens)
		if recorded := n.Details.Recorded; recorded != nil && recorded.AllOutputTokens > n.OutputTokens {
			tokens = int64(recorded.AllOutputTokens - n.OutputTokens)
		}
		r.OtherChoices += others
		r.OtherChoiceTokens += tokens
		r.NoteOnRows(1, "some calls asked for several outputs (n), but only the first of each is replayed, so their real cost is higher")
	}
}

// count adds a task to the report.
func (y *tally[R]) count(t *Task) {
	r := &y.report
	r.Tasks++
	r.fingerprints.add(t)
	r.countClasses(t)
	r.noteSeveralAnswers(t)
	if math.IsNaN(t.ReleaseMs) {
		r.Untimed++
	} else {
		if r.Tasks-r.Untimed == 1 {
			r.FirstMs, r.LastMs = t.ReleaseMs, t.ReleaseMs
		}
		r.FirstMs = min(r.FirstMs, t.ReleaseMs)
		r.LastMs = max(r.LastMs, t.ReleaseMs)
	}
	for i := range t.Nodes {
		if n := &t.Nodes[i]; n.Kind == LLM {
			r.Calls++
			r.countDetails(n)
			r.InputTokens += int64(n.InputTokens)
			r.OutputTokens += int64(n.OutputTokens)
		}
	}
	if len(t.Nodes) != 1 || t.Nodes[0].Kind != LLM {
		r.Independent = false
	}
}

// tooManyTokens refuses the length of an input or an output.
func tooManyTokens(at Place, part string, numTokens int32) *Fault {
	message := usererr.Invalid("the "+part, numTokens, jsonrow.WantFewerTokens)
	return at.Fault(part+" tokens", fmt.Sprint(numTokens), jsonrow.WantFewerTokens).Worded(message)
}
