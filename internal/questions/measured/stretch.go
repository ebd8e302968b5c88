package measured

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// overview holds what decides which calls of a log are simulated.
type overview struct {
	startsMs  []float64
	sessions  []uint64  // hashed; 0 for none
	lastingMs []float32 // of the calls with a known end

	measured  int             // calls with times
	placed    int             // those of them that name their instance
	instances map[string]bool // their names

	early, late int // calls before and after the window
}

// confine leaves the calls that start outside a window out of the comparison.
func (o *overview) confine(w metrics.Window) error {
	n := len(o.startsMs)
	if n == 0 {
		return nil
	}
	fromMs := o.startsMs[0]
	if w.WarmUp != nil && w.WarmUp.Seconds != nil {
		fromMs += float64(1000 * *w.WarmUp.Seconds)
		o.early = sort.SearchFloat64s(o.startsMs, fromMs)
	} else if w.WarmUp != nil && w.WarmUp.Tasks != nil {
		o.early = *w.WarmUp.Tasks
		fromMs = o.startsMs[min(o.early, n-1)]
	}
	if w.Seconds != nil {
		o.late = n - sort.SearchFloat64s(o.startsMs, fromMs+float64(1000**w.Seconds))
	}
	if o.early >= n-o.late {
		return fmt.Errorf("metrics.warm_up, metrics.window_s: none of its %s starts in the window: want one within their %s", human.Plural(n, "request"), human.Duration(o.startsMs[n-1]-o.startsMs[0]))
	}
	return nil
}

func instanceOf(n *trace.Node) string {
	if r := tasks.Recorded(n); r != nil {
		return r.Instance
	}
	return ""
}

// survey reads a log once, and counts the calls without usable times in leftOut.
func survey(t trace.Trace, leftOut map[string]int) (*overview, error) {
	o := &overview{instances: map[string]bool{}}
	return o, eachCall(t, func(c call) error {
		session := uint64(0)
		if c.Session != "" {
			session = token.Identity(c.Session)
		}
		o.startsMs = append(o.startsMs, c.startMs)
		o.sessions = append(o.sessions, session)
		times, lacks := timesOf(c.Node)
		if lacks != "" {
			leftOut[lacks]++
			return nil
		}
		o.measured++
		if times.E2EMs > 0 {
			o.lastingMs = append(o.lastingMs, float32(times.E2EMs))
		}
		if name := instanceOf(c.Node); name != "" {
			o.placed++
			if !o.instances[name] {
				o.instances[strings.Clone(name)] = true
			}
		}
		return nil
	})
}

// role is the part that a call plays in a fit.
type role uint8

const (
	unused   role = iota
	loadOnly      // it is simulated for its effect on the others
	compared
)

// Limits on what is simulated of a long log. A fit simulates it a few dozen times.
const (
	budgetCalls   = 16_000
	budgetTokens  = 100e6 // of prompts with content, whose block ids are held in memory
	stretchCalls  = 1000  // compared calls of a stretch; fewer if the budget is small
	mostStretches = 8
	// mostAround limits the calls around a stretch, as a multiple of the budget.
	mostAround = 3
	// assumedLastingMs stands for the duration of requests in a log that has only their TTFT.
	assumedLastingMs = 30e3
)

// choose returns the role of each call. A short log is compared whole. Of a long one, stretches are
// taken at equal steps of its rows, so that each period counts by its traffic. A stretch is preceded by
// the calls of three request durations, which fill the servers, and followed by those of one.
func (o *overview) choose(t trace.Trace) []role {
	n, budget := len(o.startsMs), budgetCalls
	hasContent := t.Header().Depth != trace.Lengths
	if r := t.Report(); hasContent {
		budget = int(max(stretchCalls, min(budgetCalls, budgetTokens*float64(r.Calls)/float64(r.InputTokens+1))))
	}
	inWindow := n - o.early - o.late
	if n <= budget {
		roles := slices.Repeat([]role{loadOnly}, n)
		copy(roles[o.early:], slices.Repeat([]role{compared}, inWindow))
		return roles
	}
	lastingMs := assumedLastingMs
	if len(o.lastingMs) > 0 {
		slices.Sort(o.lastingMs)
		lastingMs = float64(o.lastingMs[len(o.lastingMs)*9/10])
	}
	size := min(stretchCalls, budget/4, inWindow)
	around := func(first int) (from, to int) {
		from = sort.SearchFloat64s(o.startsMs, o.startsMs[first]-float64(3*lastingMs))
		to = sort.SearchFloat64s(o.startsMs, o.startsMs[first+size-1]+lastingMs)
		return max(from, first-mostAround*budget*3/4), min(max(to, first+size), first+size+mostAround*budget/4)
	}
	var roles []role
	for count := mostStretches; count > 0; count-- {
		roles = make([]role, n)
		simulated := 0
		for k := range count {
			first := o.early + (inWindow-size)*(2*k+1)/(2*count)
			from, to := around(first)
			simulated += to - from
			for i := from; i < to; i++ {
				roles[i] = max(roles[i], loadOnly)
			}
			copy(roles[first:], slices.Repeat([]role{compared}, size))
			if hasContent {
				o.addEarlierTurns(roles, from, to)
			}
		}
		if simulated <= budget {
			break
		}
	}
	return roles
}

// addEarlierTurns adds the latest calls before a stretch that belong to its sessions, so that the caches
// hold what those sessions continue. They at most double the stretch.
func (o *overview) addEarlierTurns(roles []role, from, to int) {
	const turns = 4 // of a session; a router may have spread them over instances
	wanted := map[uint64]int{}
	for _, session := range o.sessions[from:to] {
		wanted[session] = turns
	}
	delete(wanted, 0)
	left := to - from
	for i := from - 1; i >= 0 && left > 0 && len(wanted) > 0; i-- {
		if wanted[o.sessions[i]] > 0 {
			wanted[o.sessions[i]]--
			roles[i] = max(roles[i], loadOnly)
			left--
		}
	}
}

// spreadSeconds draws the arrivals within each second, if a log of steady traffic has cut them to whole
// seconds: simulated as they are, they would come in bursts. It reports whether it did.
func spreadSeconds(calls []*trace.Task) bool {
	const fewest = 10 // seconds that follow another
	following, shared := 0, 0
	for i := 1; i < len(calls); i++ {
		switch gapMs := calls[i].ReleaseMs - calls[i-1].ReleaseMs; {
		case math.Mod(gapMs, 1000) != 0:
			return false
		case gapMs == 0:
			shared++
		case gapMs == 1000:
			following++
		}
	}
	if following < fewest || 10*shared < len(calls) {
		return false
	}
	random := arrival.NewRand(0, "measured.seconds")
	starts := make([]float64, len(calls))
	for i, c := range calls {
		starts[i] = c.ReleaseMs + float64(random.Below(1000))
	}
	slices.Sort(starts)
	for i, c := range calls {
		c.ReleaseMs = starts[i]
	}
	return true
}

// startEarlier moves calls that were stamped at their ends to their starts, of which the first is at 0.
func startEarlier(calls []*trace.Task) {
	for _, c := range calls {
		lastedMs, _ := tasks.Duration(&c.Nodes[0])
		c.ReleaseMs -= lastedMs
	}
	slices.SortStableFunc(calls, func(a, b *trace.Task) int { return cmp.Compare(a.ReleaseMs, b.ReleaseMs) })
	firstMs := calls[0].ReleaseMs
	for _, c := range calls {
		c.ReleaseMs -= firstMs
	}
}

// Reasons lists counts by reason, the most frequent first: "failed 12, cancelled 3".
func Reasons(counts map[string]int) string {
	reasons := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[b]-counts[a], strings.Compare(a, b)) })
	for i, reason := range reasons {
		reasons[i] = fmt.Sprintf("%s: %s", reason, human.Count(float64(counts[reason])))
	}
	return strings.Join(reasons, "; ")
}
