package sheet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// maxModels limits the distinct names of models that are counted.
const maxModels = 100

// models counts rows by the name of their model.
type models map[string]int

func (m models) add(name string) {
	if name != "" && (len(m) < maxModels || m[name] > 0) {
		m[name]++
	}
}

// String lists the models, the most frequent first.
func (m models) String() string {
	names := slices.SortedFunc(maps.Keys(m), func(a, b string) int { return cmp.Or(m[b]-m[a], strings.Compare(a, b)) })
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%d)", name, m[name])
	}
	return brief(names, ", ")
}

// isChosen leaves out the rows of other models than the one that the user named.
func (f *format) isChosen(name string) error {
	if f.options.OnlyModel == "" || name == f.options.OnlyModel {
		return nil
	}
	if !f.checked {
		f.otherModels.add(name)
	}
	return trace.LeaveOut(trace.OtherModel)
}

// isFirst leaves out a row that repeats an earlier one. Validation reads the rows in order, so it
// meets the first of them first.
func (f *format) isFirst(w *row) error {
	first, repeated := f.repeated[w.identity]
	switch {
	case !repeated || first == w.at:
	case first.File == nil:
		f.repeated[w.identity] = w.at
	default:
		return trace.LeaveOut(trace.Duplicate)
	}
	return nil
}

// census counts what the optional columns say of the requests, during validation.
type census struct {
	identities, sessions []uint64 // a hash for each row that has one
	models               models

	moreInput, moreOutput, corrected, fromTotal int // rows, as in [row]
	logged                                      int // rows that state their cached tokens
	cachedTokens                                int64
}

func (c *census) add(w *row) {
	if w.identity != 0 {
		c.identities = append(c.identities, w.identity)
	}
	if w.session != "" {
		c.sessions = append(c.sessions, token.Identity(w.session))
	}
	c.models.add(w.model)
	if w.cached >= 0 {
		c.logged, c.cachedTokens = c.logged+1, c.cachedTokens+int64(min(w.cached, w.input))
	}
	if w.corrected {
		c.corrected++
	} else if w.moreInput {
		c.moreInput++
	}
	if w.fromTotal {
		c.fromTotal++
	} else if w.moreOutput {
		c.moreOutput++
	}
}

// repeats sorts hashes and counts those that occur more than once.
func repeats(hashes []uint64) map[uint64]int32 {
	slices.Sort(hashes)
	counts := map[uint64]int32{}
	for i := 1; i < len(hashes); i++ {
		if h := hashes[i]; h == hashes[i-1] {
			counts[h] = max(counts[h], 1) + 1
		}
	}
	return counts
}

// describe notes the models, and the counts that differ from the file's.
func (c *census) describe(report *trace.Report) {
	switch {
	case len(c.models) > 1:
		addNote(report, nil, fmt.Sprintf("the rows of several models are taken as one workload: %v; --only-model picks one", c.models))
	case len(c.models) == 1:
		addNote(report, &report.Minor, fmt.Sprintf("model: %v", c.models))
	}
	if c.moreInput > 0 {
		addNote(report, &report.Minor, fmt.Sprintf("cached tokens are added to the prompt in %s, as the provider counts them apart", human.Plural(c.moreInput, "row")))
	}
	if c.corrected > 0 {
		addNote(report, nil, fmt.Sprintf("cached tokens are added to the prompt in %s whose counts show that it lacks them, but not in other rows", human.Plural(c.corrected, "row")))
	}
	if c.fromTotal > 0 {
		addNote(report, nil, fmt.Sprintf("the total exceeds prompt and output in %s: the rest is added to the output as reasoning (--rows plain keeps the counts)", human.Plural(c.fromTotal, "row")))
	}
	if c.moreOutput > 0 {
		addNote(report, &report.Minor, fmt.Sprintf("reasoning tokens are added to the output in %s, as the provider counts them apart", human.Plural(c.moreOutput, "row")))
	}
}
