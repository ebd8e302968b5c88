package studypage

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// describeShortTrial says that a search has stopped at a load whose run a flag ended too soon, or returns "".
func describeShortTrial(s *study.Sweep) string {
	i := slices.IndexFunc(s.Knees, func(k study.Knee) bool { return k.Unreached != nil && k.EndedBy != "" })
	if i < 0 {
		return ""
	}

	knee := &s.Knees[i]
	axis := s.Axes[len(s.Axes)-1]
	reason := fmt.Sprintf("%s makes the run too short to judge %s%s.",
		knee.EndedBy, namedLoad(axis, *knee.Unreached), withLabels(s, knee.Labels))
	if knee.Meets == nil {
		return "There is no answer, because " + reason
	}
	return fmt.Sprintf("The answer is at least %s, because %s", formatLoad(*knee.Meets), reason)
}

// describeClientsWarmUp names the warm-up at the highest concurrency of a search's first series, or returns "".
func describeClientsWarmUp(s *study.Sweep) string {
	if !isSearched(s) || s.Knees[0].Meets == nil {
		return ""
	}

	knee := &s.Knees[0]
	i := slices.IndexFunc(s.Rows.Rows, func(r study.Row) bool { return r.AtLoad == *knee.Meets && r.Trial != nil })
	if i < 0 {
		return ""
	}

	// Generated traffic always has a warm-up in a search, and its row "load" says how the clients start.
	load := s.Rows.Rows[i].Load
	hasClients := load != nil && load.PeakTasks != nil && load.Assumed == nil
	if !hasClients || optional.Or(load.WarmUpS, 0) == 0 {
		return ""
	}
	return fmt.Sprintf("%s%s; --window-after 0 also measures the first burst",
		human.Duration(1000**load.WarmUpS), withLabels(s, knee.Labels))
}
