package sheet

import (
	"bytes"
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// Gateways often log a streamed answer with missing or zero counts. Such a row was load all the same, so it
// keeps its arrival and borrows the lengths that it lacks.

// noGeneration matches the methods, paths and call types of the rows that no model answers with tokens.
var noGeneration = regexp.MustCompile(`(?i)^(get|head|options|delete)\b|health|metrics|/models/?$|embed|rerank|moderation|mcp|tokenize|count_?tokens|image|audio|speech|transcription`)

// requestLine matches a whole field that holds the method and the path of an HTTP request, as nginx's $request does.
var requestLine = regexp.MustCompile(`(?:^|[^\\]"|[,;\t|] ?)([A-Z]{3,7} \\?/\S*) HTTP\\?/[\d.]+(?:[",;\t|]|\s*$)`)

// isOtherCall reports whether a row names a method, a path or a call type that generates nothing.
func (r *reader) isOtherCall(f *fileLayout, line []byte) bool {
	if m := requestLine.FindSubmatch(line); m != nil && noGeneration.Match(m[1]) {
		return true
	}
	return slices.ContainsFunc(f.means[endpoint], func(i int) bool { return noGeneration.MatchString(r.cells[i]) })
}

// borrows reports whether the rows of a file may borrow lengths. Published traces and the results of runs
// mean their zeros.
func (f *format) borrows(one *fileLayout) bool {
	return f.options.guesses() && !f.options.Seconds && one.id < 0 && !f.lenders.none
}

// isUnsized reports whether a row that lacks a count, and did not fail, is a request that was served.
func (r *reader) isUnsized(f *fileLayout, w *row, line []byte) bool {
	if !r.format.borrows(f) || w.runs != nil {
		return false
	}
	needsModel := f.says(model) || f.says(parentID) // the rows of tools and of messages name none
	lacksModel := needsModel && w.model == "" && w.input == 0 && w.output == 0
	if w.labelled || lacksModel || r.isOtherCall(f, line) {
		return false
	}
	wasAnswered := f.measuring.mentions(r.cells, status, succeeded, ttft, firstToken)
	isBlank := func(what role) bool { return isUnknown(r.cells[f.filled(what, r.cells)]) }
	switch {
	case w.input > 0 && r.format.lenders.silent[w.model]:
		return false
	case w.input > 0: // without a model, an output of 0 may be that of an embedding
		return isBlank(output) || wasAnswered && w.model != ""
	case wasAnswered:
		return true
	}
	isOtherLine := f.root != nil && w.model == "" &&
		!bytes.Contains(bytes.ToLower(line), []byte("token")) && !f.measuring.mentions(r.cells, latency, end)
	return isBlank(input) && (w.output > 0 || !isOtherLine)
}

// size holds the token counts of a row. Its cached tokens are -1 if they are unknown.
type size struct{ input, output, cached int32 }

// peers are the rows that resemble each other. The zero value stands for all rows.
type peers struct {
	model, class string
	isLaterTurn  bool
	isSubset     bool
}

// peersOf returns the rows from which a row would borrow, best first.
func peersOf(w *row, isLaterTurn bool) [2]peers {
	return [2]peers{{w.model, w.class, isLaterTurn, true}, {}}
}

// Limits on the lengths that are kept to be borrowed.
const (
	maxPeers = 1000
	maxSizes = 4096 // sizes kept for each group of peers
)

// reservoir holds a uniform sample of some rows (algorithm R of Vitter, ACM TOMS 11, 1985).
type reservoir struct {
	sizes []size // sorted by prompt, once validation has ended
	rows  uint64
}

func (r *reservoir) add(s size) {
	r.rows++
	if len(r.sizes) < maxSizes {
		r.sizes = append(r.sizes, s)
	} else if i := uint64(token.Chain(1, r.rows)) % r.rows; i < maxSizes {
		r.sizes[i] = s
	}
}

// lenders holds the rows with counts. Only a log with unsized rows collects them, in a further pass.
type lenders struct {
	samples map[peers]*reservoir
	ids     map[uint64]bool // by the hashed id of an unsized row: a row with counts has that id too
	silent  map[string]bool // by the model of an unsized row: no row has its output, as for embeddings
	none    bool            // no row has counts
}

func newLenders() lenders {
	return lenders{samples: map[peers]*reservoir{}, ids: map[uint64]bool{}, silent: map[string]bool{}}
}

// await notes a row that will borrow.
func (l *lenders) await(w *row) {
	l.silent[strings.Clone(w.model)] = true
	if w.ownID != 0 {
		l.ids[w.ownID] = false
	}
}

// add notes a row with counts.
func (l *lenders) add(w *row, isLaterTurn bool) {
	delete(l.silent, w.model)
	if _, isAwaited := l.ids[w.ownID]; isAwaited {
		l.ids[w.ownID] = true
	}
	for _, p := range peersOf(w, isLaterTurn) {
		sample := l.samples[p]
		if sample == nil && len(l.samples) < maxPeers {
			p.model = strings.Clone(p.model)
			p.class = strings.Clone(p.class)
			sample = &reservoir{}
			l.samples[p] = sample
		}
		if sample != nil {
			sample.add(size{w.input, w.output, w.cached})
		}
	}
}

// learnLenders asks for a pass that collects the lenders, and after that for one which leaves out the rows that they
// show to be no requests.
func (f *format) learnLenders(c *census) {
	switch {
	case f.reread || c.unsized == 0 || f.lenders.samples != nil:
		return
	case f.collected == nil:
		f.collected = &c.awaited
	default:
		f.lenders = *f.collected
		f.lenders.none = len(f.lenders.samples) == 0
		f.collected = nil
		for _, sample := range f.lenders.samples {
			slices.SortStableFunc(sample.sizes, func(a, b size) int { return cmp.Compare(a.input, b.input) })
		}
	}
	f.reread = true
}

// borrowing is what one pass knows of the rows so far.
type borrowing struct {
	contexts map[uint64]int32 // by hashed session: the tokens of its last prompt and output
	loans    map[*reservoir]int
}

// lend collects the lengths of a row, or gives it those that it lacks.
func (r *reader) lend(w *row) {
	f := r.format
	if f.collected == nil && f.lenders.samples == nil {
		return
	}
	session := token.Identity(w.session)
	context, isLaterTurn := r.contexts[session]
	switch {
	case f.collected != nil && !w.unsized:
		f.collected.add(w, isLaterTurn)
	case f.collected == nil && w.unsized:
		from := peersOf(w, isLaterTurn)
		r.borrow(w, cmp.Or(f.lenders.samples[from[0]], f.lenders.samples[from[1]]), context)
	}
	if w.session != "" {
		r.contexts[session] = w.input + w.output
	}
}

// borrow fills in the counts that a row lacks. Multiples of the golden ratio are spread evenly, so the loans
// have the lenders' distribution. A later turn adds the lender's new tokens to the context of its own session.
func (b *borrowing) borrow(w *row, from *reservoir, context int32) {
	b.loans[from]++
	_, place := math.Modf(float64(math.Phi * float64(b.loans[from])))
	lender := from.sizes[int(place*float64(len(from.sizes)))]
	w.output = cmp.Or(w.output, lender.output)
	if w.input > 0 {
		return
	}
	w.input = lender.input
	w.cached = lender.cached
	added := int32(1)
	if lender.cached > 0 {
		added = max(1, lender.input-lender.cached)
	}
	isHit := lender.cached < 0 || lender.cached >= added
	if context > 0 && isHit {
		w.input = min(context+added, from.sizes[len(from.sizes)-1].input)
		if lender.cached > 0 {
			w.cached = w.input - added
		}
	}
}

// isEcho leaves out a row without counts whose request has another row with them.
func (f *format) isEcho(w *row) error {
	if w.unsized && f.lenders.ids[w.ownID] {
		return trace.LeaveOut(trace.Duplicate)
	}
	return nil
}
