package studypage

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/metrics"
)

// ifSlower says which fleet is needed if real servers are slower than predicted, or is "".
func ifSlower(r *study.Recommendation) string {
	s := &r.Sensitivity
	if s.Slower == nil && s.Faster == nil {
		return ""
	}
	condition := fmt.Sprintf(" if servers are %s slower than predicted", wholePercent(s.Factor-1))
	switch {
	case s.Slower == nil:
		return "every fleet that was tried fails if servers are " + wholePercent(s.Factor-1) + " slower"
	case len(s.SlowerChanges) > 0:
		return slowerSize(s) + condition
	case s.Slower.GPUs == r.Best.GPUs:
		return "still " + gpusOf(s.Slower) + condition
	}
	return gpusOf(s.Slower) + " in this layout" + condition
}

// slowerSize describes the fleet of slower servers. On another GPU type, only its price compares it with the best one.
func slowerSize(s *study.Sensitivity) string {
	text := gpusOf(s.Slower) + withChanges(s.SlowerChanges)
	if usd := s.Slower.USDPerHour; usd != nil && s.SlowerChanges[tunable.GPU] != "" {
		text += " (" + page.Dollars(*usd) + "/h)"
	}
	return text
}

// sensitivity says which size the best fleet needs if the latency model errs.
func sensitivity(r *study.Recommendation) string {
	const untried = "more GPUs than were tried"
	s := &r.Sensitivity
	slower, faster := untried, untried
	if s.Slower != nil {
		slower = slowerSize(s)
	}
	if s.Faster != nil {
		faster = gpusOf(s.Faster)
	}
	if s.Slower == nil && s.Faster != nil {
		return fmt.Sprintf("%s if real GPUs are %.4g times faster than predicted; if that much slower, every fleet that was tried fails", faster, s.Factor)
	}
	if slower == faster {
		return fmt.Sprintf("%s even if real GPUs are %.4g times slower or faster than predicted", slower, s.Factor)
	}
	return fmt.Sprintf("%s if real GPUs are %.4g times slower than predicted, %s if that much faster", slower, s.Factor, faster)
}

// margin says how near the best fleet is to failing. It is "" for the most traffic, which has none.
func margin(r *study.Recommendation) string {
	var parts []string
	if text := headroom(r); text != "" {
		parts = append(parts, text)
	}
	if f := r.OneFewer; f != nil && r.MaxLoad == nil {
		text := "one instance fewer attains " + deciding(f, &r.Target)
		if f.Saturated {
			text += " with a growing queue"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// onExcerpt adds to a margin, which may be "", that it was not found on all of the traffic.
func onExcerpt(r *study.Recommendation, margin string) string {
	if margin == "" || !r.Search.Excerpt {
		return margin
	}
	return margin + ", estimated from an excerpt"
}

// headroom says how much more traffic the best fleet takes, or is "".
func headroom(r *study.Recommendation) string {
	allMeet := len(r.Loads) > 0 && r.Loads[len(r.Loads)-1].Meets
	what := growing(shownLoad(r))
	switch h := r.Headroom; {
	case r.MaxLoad != nil:
		return ""
	case h == nil && loadFellShort(r):
		return "unknown, since a higher load was not reached"
	case h == nil:
		return ""
	case *h == 1:
		return "less than 5 % more " + what
	case *h < 2 && allMeet:
		return fmt.Sprintf("at least %.0f %% more %s; a higher load could not be tried", 100*(*h-1), what)
	case allMeet:
		return "at least 100 % more " + what
	default:
		return fmt.Sprintf("%.0f %% more %s", 100*(*h-1), what)
	}
}

// describeJob says when a fleet, which may be nil, ends a fixed amount of work and what that costs, or is "".
func describeJob(f *study.Fleet) string {
	if f == nil || f.Job == nil {
		return ""
	}
	cost := human.Number(f.Job.GPUHours) + " GPU-hours"
	if f.Job.USD != nil {
		cost = page.Dollars(*f.Job.USD)
	}
	text := "ends after " + human.Duration(f.Job.EndMs) + ", and costs " + cost + " in all"
	return human.Join("; on real servers, expect ", text, page.EndRange(f.Job.EndMs, f.Expected))
}

// growing names what a margin multiplies. More slots in a closed loop need not be more throughput.
func growing(l *metrics.Load) string {
	if l != nil && l.Concurrency != nil && l.Rate == nil {
		return "concurrency"
	}
	return "traffic"
}
