package recommend

import (
	"strings"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// IncompleteError refuses a question without an SLO or without traffic. It names all that is missing.
type IncompleteError struct {
	names, wants, flags []string
}

func (e *IncompleteError) Error() string {
	return strings.Join(e.names, ", ") + ": not given: want " + strings.Join(e.wants, ", and ")
}

// Completions returns flags that complete the command, with example values.
func (e *IncompleteError) Completions() []string { return []string{strings.Join(e.flags, " ")} }

// checkComplete returns an [*IncompleteError] or nil.
func checkComplete(q *Question) error {
	var e IncompleteError
	lacks := func(missing bool, name, want, example string) {
		if missing {
			e.names = append(e.names, name)
			e.wants = append(e.wants, want)
			e.flags = append(e.flags, name+" "+example)
		}
	}
	c := q.Base.Written()
	hasLog := len(c.Trace.Path) > 0
	onlyFrontier := q.Frontier && q.Maximize == "" && q.Borders == nil && !q.AutoBorders
	lacks(c.SLA == nil && !onlyFrontier, "--slo", "the SLO to size the fleet for", "'ttft<=2s,tpot<=50ms'")
	lacks(!hasLog && c.Trace.Input == nil, "--input", "a request log or the mean prompt length", "1000")
	lacks(!hasLog && c.Trace.Output == nil, "--output", "the mean output length", "200")
	if e.names == nil {
		return nil
	}
	// Later checks would refuse these, one at a time.
	hasLoad := hasLog || q.Base.Mentions("arrival") || q.Base.Mentions("limits")
	lacks(!hasLoad && !q.Frontier, "--rate", "the load", "2")
	lacks(space.IsRoofline(q.Base) && c.Latency.GPU == "" && !space.HasOwnPools(q.Base), "--gpu", "a GPU", "h100-sxm")
	return &e
}
