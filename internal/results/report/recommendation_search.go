package report

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// describeSearch says whether the answer is proven.
func describeSearch(r *study.Recommendation) string {
	s := &r.Search
	effort := fmt.Sprintf("%s of %s", human.Plural(s.Trials, "trial"), human.Plural(s.Shapes, "shape"))
	switch c := r.Confirmation; {
	case s.Shapes == 0:
		return "no shape can run; name other GPUs, or other layouts with --also"
	case s.Proven && r.Best == nil:
		return fmt.Sprintf("proven: no fleet of up to %s passes", human.Plural(s.MaxGPUs, "GPU"))
	case s.Proven && r.Best.Load != nil && r.Best.Load.Assumed != nil:
		return "proven: nothing is cheaper on this traffic"
	case s.Proven:
		return "proven: nothing is cheaper on this trace"
	case r.Best == nil:
		return fmt.Sprintf("none found up to %s in %s; a higher --max-trials tries all", human.Plural(s.MaxGPUs, "GPU"), effort)
	case c != nil && c.Replaced != nil:
		return "the cheapest found that holds"
	}
	return "the cheapest found in " + effort + "; a higher --max-trials asks for the proof"
}

// addSearch says what was searched, and why shapes were excluded if no fleet passes.
func (t *Table) addSearch(r *study.Recommendation) {
	s := &r.Search
	t.addText("search", describeSearch(r))
	var names []string
	for _, axis := range s.NotSearched {
		names = append(names, study.ShortAxis(axis))
	}
	if names != nil {
		t.addText("not searched", strings.Join(names, ", ")+"; --also adds an axis and keeps these")
	}
	if r.Best == nil {
		t.addExclusions(s)
	}
}

// addExclusions says why shapes cannot run.
func (t *Table) addExclusions(s *study.Search) {
	shown, label := 4, "excluded"
	for _, e := range s.Excluded[:min(shown, len(s.Excluded))] {
		t.addText(label, fmt.Sprintf("%s: %s", human.Plural(e.Shapes, "shape"), e.Reason))
		label = ""
	}
	rest := 0
	for _, e := range s.Excluded[min(shown, len(s.Excluded)):] {
		rest += e.Shapes
	}
	if rest > 0 {
		t.addText("", fmt.Sprintf("%d more for other reasons, which --json lists", rest))
	}
}
