package sheet

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// count is a column of tokens beside those of input and output.
type count struct {
	column int
	field  usage.Field
}

// findCounts finds the columns that the rules of package usage apply to.
func (c *columns) findCounts() {
	c.counts = nil
	c.cachedParts = nil
	c.parts = [roles][]int{input: c.findParts(input), output: c.findParts(output)}
	for _, m := range []meaning{cacheRead, cacheWrite, reasoning, total} {
		for _, i := range c.means[m] {
			switch isPart := slices.Contains(c.parts[input], i) || slices.Contains(c.parts[output], i); {
			case !isPart:
				c.counts = append(c.counts, count{i, usageField(m, c.Keys[i])})
			case m == cacheRead:
				c.cachedParts = append(c.cachedParts, i)
			}
		}
	}
	c.inputField = wholePrompt
	if c.has(input) && c.parts[input] == nil {
		c.inputField = inputField(c.Keys[c.at(input)])
	}
}

var (
	wholePrompt = usage.Named("promptTokenCount") // a plain count, whose name implies no rule
	outputField = usage.Named("completion_tokens")
)

// inputField returns the provider's field that a column of input tokens is named after.
func inputField(key string) usage.Field {
	switch {
	case strings.Contains(key, "genai"): // OpenTelemetry's count includes cached tokens
	case strings.HasSuffix(key, "prompttokens"):
		return usage.Named("prompt_tokens")
	case strings.HasSuffix(key, "inputtokens"), strings.HasSuffix(key, "inputtokencount"):
		return usage.Named("input_tokens")
	}
	return wholePrompt
}

// usageField is [inputField] for the other counts. Unless a name is that of a provider that counts
// apart, it follows OpenAI's rules.
func usageField(m meaning, key string) usage.Field {
	apart := strings.Contains(key, "cachereadinput") || strings.Contains(key, "cachecreationinput") || strings.Contains(key, "cachewriteinput")
	switch {
	case m == cacheRead && apart:
		return usage.Named("cache_read_input_tokens")
	case m == cacheRead:
		return usage.Named("prompt_tokens_details.cached_tokens")
	case m == cacheWrite && apart:
		return usage.Named("cache_creation_input_tokens")
	case m == cacheWrite:
		return usage.Named("prompt_tokens_details.cache_write_tokens")
	case m == reasoning && strings.Contains(key, "thoughts"):
		return usage.Named("thoughtsTokenCount")
	case m == reasoning:
		return usage.Named("completion_tokens_details.reasoning_tokens")
	}
	return usage.Named("total_tokens")
}

// lengths reads a row's token counts. They are 0 if it has none, which hasCounts reports.
func (r *reader) lengths(f *fileLayout, w *row) (hasCounts bool, err error) {
	w.cached = -1
	in, out := f.filled(input, r.cells), f.filled(output, r.cells)
	if isMissing(r.cells[in]) && isMissing(r.cells[out]) {
		return false, nil
	}
	lenient := !f.isCallKind(r.cells) // such as an embedding, which has no output
	w.input, err = r.length(f, input, in, w.at)
	if err != nil && !lenient {
		return true, err
	}
	w.output, err = r.length(f, output, out, w.at)
	if err != nil && !lenient {
		return true, err
	}
	r.dropOverlap(f, w)
	if f.counts != nil {
		if err := r.applyUsage(f, w); err != nil {
			return true, err
		}
	}
	if f.cachedParts != nil {
		cached, err := r.sum(f, f.cachedParts, w.at)
		w.cached = max(w.cached, cached)
		return true, err
	}
	return true, nil
}

// filled returns the column of a role in one row. An exporter may leave its best column empty.
func (c *columns) filled(r role, cells []string) int {
	if c.exporter != general {
		for _, columns := range [...][]int{c.fits[r], c.parts[r]} {
			if at := slices.IndexFunc(columns, func(i int) bool { return !isMissing(cells[i]) }); at >= 0 {
				return columns[at]
			}
		}
	}
	return c.at(r)
}

// length reads the prompt or the output of a row, from one column or from its parts.
func (r *reader) length(f *fileLayout, what role, column int, at trace.Place) (int32, error) {
	if f.parts[what] != nil {
		return r.sum(f, f.parts[what], at)
	}
	if f.options.guesses() && isEmpty(r.cells[column]) {
		return 0, nil
	}
	return r.tokens(f, column, at)
}

// isEmpty reports whether a cell is a null as databases and access logs write it. NaN and N/A are text.
func isEmpty(cell string) bool {
	return slices.Contains([]string{"", "null", "NULL", "None", `\N`, "-"}, cell)
}

// sum adds up cells of tokens, which may be empty.
func (r *reader) sum(f *fileLayout, columns []int, at trace.Place) (int32, error) {
	var sum int64
	for _, i := range columns {
		if isUnknown(r.cells[i]) {
			continue
		}
		n, err := r.tokens(f, i, at)
		if err != nil {
			return 0, err
		}
		sum += int64(n)
	}
	return int32(min(sum, math.MaxInt32)), nil
}

func isUnknown(count string) bool { return count == "-1" || isMissing(count) }

// applyUsage reads a row's cached and reasoning tokens, and adds them where the provider counts them
// apart.
func (r *reader) applyUsage(f *fileLayout, w *row) error {
	report := usage.Report{CacheApart: r.format.cacheApart[w.model]}
	lacksPrompt := f.parts[input] == nil && isMissing(r.cells[f.filled(input, r.cells)])
	if lacksPrompt && f.options.guesses() { // the other counts would pass for it
		return nil
	}
	report.Set(f.inputField, w.input)
	report.Set(outputField, w.output)
	for _, c := range f.counts {
		if isUnknown(r.cells[c.column]) {
			continue
		}
		n, err := r.tokens(f, c.column, w.at)
		if err != nil {
			return err
		}
		report.Set(c.field, n)
	}
	t := report.Tokens()
	w.cached = t.Cached
	if !r.format.options.Plain {
		w.evidence = report.Evidence()
		w.moreInput = t.Prompt > w.input && w.evidence.Cached == 0
		w.moreOutput = t.Output > w.output
		w.fromTotal = w.moreOutput && !f.says(reasoning)
		w.input = t.Prompt
		w.output = t.Output
	}
	return nil
}

// readRuns reads the runs of a response that has several, in place of the counts that sum them.
func (r *reader) readRuns(f *fileLayout, w *row) {
	for _, run := range usage.Runs(gjson.Parse(f.textOf(runs, r.cells))) {
		run.Model = cmp.Or(run.Model, w.model)
		w.runs = append(w.runs, run)
	}
}

// checkLengths leaves out a row without a prompt or an output, and refuses one that no model can have served.
func (r *reader) checkLengths(f *fileLayout, w *row) error {
	longest, what := max(w.input, w.output), input
	if w.output > w.input {
		what = output
	}
	if w.runs != nil {
		longest = 0
		for _, run := range w.runs {
			longest = max(longest, run.Prompt, run.Output)
		}
	}
	switch absurd := longest > jsonrow.MaxTokens; {
	case absurd && w.labelled:
		return trace.LeaveOut(rowOfTotals)
	case absurd && f.says(parentID) && r.format.spans.sums == nil: // the next pass knows whether it is a sum
		r.format.reread = true
		return trace.LeaveOut(rowOfTotals)
	case absurd:
		return w.at.Fault(r.largest(f, what), strconv.Itoa(int(longest)), jsonrow.WantFewerTokens)
	case w.unsized:
	case w.input == 0 && w.output == 0:
		return trace.LeaveOut("no input tokens")
	case w.input == 0:
		return w.at.Fault(f.name(input), "0", "at least 1 in a row with output tokens")
	case w.output == 0:
		return trace.LeaveOut("no output tokens")
	}
	return nil
}

// largest names the column that adds most to a row's prompt or output.
func (r *reader) largest(f *fileLayout, what role) string {
	others := [roles][]int{input: slices.Concat(f.means[cacheRead], f.means[cacheWrite]), output: f.means[reasoning]}
	size := func(i int) int64 {
		n, _ := f.Whole(r.cells[i], i)
		return n
	}
	bySize := func(a, b int) int { return cmp.Compare(size(a), size(b)) }
	column := slices.MaxFunc(slices.Concat(f.fits[what][:1], f.parts[what], others[what]), bySize)
	return human.Printable(f.Names[column])
}

// findThousands gives a table that shows no decimal mark one way to write numbers. The mark in a count such as
// 4.668 separates thousands, and so does that in a column of milliseconds such as 470 and 4.933.
func (c *columns) findThousands(head []byte) {
	if c.Decimal != 0 || c.options.Logged {
		return
	}
	isWhole := map[int]bool{c.at(input): true, c.at(output): true}
	marks := make([]byte, len(c.ownFields))
	for _, cells := range c.Rows(head) {
		for i, cell := range cells {
			if c.Ambiguous(cell, i) {
				marks[i] = cell[len(cell)-len(".000")]
			} else if len(cell) == len("470") && strings.Trim(cell, "0123456789") == "" {
				isWhole[i] = true
			}
		}
	}
	for i, mark := range marks {
		what, _, stated := measureOf(c.Keys[i])
		isMs := stated == milliseconds && what != tpot && c.Separator == ';'
		isRead := i == c.at(input) || i == c.at(output) || isMs
		if mark != 0 && isWhole[i] && isRead {
			c.Decimal = map[byte]byte{'.': ',', ',': '.'}[mark]
			return
		}
	}
}

// tokens reads a cell of tokens.
func (r *reader) tokens(f *fileLayout, column int, at trace.Place) (int32, error) {
	text := r.cells[column]
	n, ok := f.Whole(text, column)
	if ok && n >= 0 && n <= math.MaxInt32 {
		return int32(n), nil
	}
	want := "a whole number of tokens from 0 to 2,147,483,647"
	if mark := strings.LastIndexAny(text, ".,"); mark > 0 && mark == len(text)-4 {
		want = "a whole number of tokens without a thousands separator, from 0 to 2147483647"
	}
	return 0, at.Fault(human.Printable(f.Names[column]), quote(text), want)
}
