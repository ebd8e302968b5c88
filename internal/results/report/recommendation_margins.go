package report

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// modelError is a short form of [sensitivity].
func modelError(r *study.Recommendation) string {
	s := &r.Sensitivity
	if s.Faster == nil || s.Slower == nil {
		return sensitivity(r)
	}
	if s.Faster.GPUs == s.Slower.GPUs {
		return fmt.Sprintf("%s even if real GPUs differ by a factor of %.4g", gpusOf(s.Slower), s.Factor)
	}
	return fmt.Sprintf("%s to %s if real GPUs differ by a factor of %.4g", human.Short(s.Faster.GPUs), gpusOf(s.Slower), s.Factor)
}

// sensitivity says which size the best fleet needs if the latency model errs.
func sensitivity(r *study.Recommendation) string {
	size := func(f *study.Fleet) string {
		if f == nil {
			return "more GPUs than were tried"
		}
		return gpusOf(f)
	}
	s := &r.Sensitivity
	if s.Slower == nil && s.Faster != nil { // more instances do not shorten a pass
		return fmt.Sprintf("%s if real GPUs are %.4g times faster than predicted; if that much slower, this layout fails at every size that was tried", size(s.Faster), s.Factor)
	}
	if size(s.Slower) == size(s.Faster) {
		return fmt.Sprintf("%s even if real GPUs are %.4g times slower or faster than predicted", size(s.Slower), s.Factor)
	}
	return fmt.Sprintf("%s if real GPUs are %.4g times slower than predicted, %s if that much faster", size(s.Slower), s.Factor, size(s.Faster))
}

func margin(r *study.Recommendation) string {
	if isRefuted(r) {
		return ""
	}
	var parts []string
	if f := r.OneFewer; f != nil && r.MaxLoad == nil {
		text := "one instance fewer attains " + attained(f.Attainment)
		if f.Saturated {
			text += " with a growing queue"
		}
		parts = append(parts, text)
	}
	if text := headroom(r); text != "" {
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// headroom says how much more traffic the best fleet takes, or is "".
func headroom(r *study.Recommendation) string {
	allMeet := len(r.Loads) > 0 && r.Loads[len(r.Loads)-1].Meets
	switch h := r.Headroom; {
	case isRefuted(r):
		return ""
	case r.MaxLoad != nil:
		return ""
	case h == nil && loadFellShort(r):
		return "none for more traffic, since that load was not reached"
	case h == nil:
		return ""
	case *h == 1:
		return "5 % more traffic is too much"
	case *h < 2 && allMeet:
		return fmt.Sprintf("traffic can grow by at least %.0f %%, and more could not be tried", 100*(*h-1))
	case allMeet:
		return "traffic can at least double"
	default:
		return fmt.Sprintf("traffic can grow by %.0f %%", 100*(*h-1))
	}
}
