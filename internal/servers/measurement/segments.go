package measurement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// logIndex holds the few facts about each call of a log that decide which calls are simulated.
type logIndex struct {
	startsMs    []float64
	sessions    []uint64  // hashed; 0 for none
	durationsMs []float32 // durations of the calls with a known end

	measured     int             // calls with times
	withInstance int             // those of them that name their instance
	instances    map[string]bool // their names

	early, late int // calls before and after the window
}

// confine counts the calls that start before or after a window. They are simulated, but not compared.
func (o *logIndex) confine(w metrics.Window) error {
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
		return usererr.New("none of its %s starts in the measured window", human.Plural(n, "request")).
			Remedy("Lower metrics.warm_up or raise metrics.window_s. The requests start within %s.",
				human.Duration(o.startsMs[n-1]-o.startsMs[0]))
	}
	return nil
}

func instanceOf(n *trace.Node) string {
	if r := tasks.Recorded(n); r != nil {
		return r.Instance
	}
	return ""
}

// indexLog reads a log once, and counts the calls without usable times in leftOut.
func indexLog(t trace.Trace, leftOut map[string]int) (*logIndex, error) {
	o := &logIndex{instances: map[string]bool{}}
	return o, eachCall(t, func(c call) error {
		session := uint64(0)
		if c.Session != "" {
			session = token.Identity(c.Session)
		}
		o.startsMs = append(o.startsMs, c.startMs)
		o.sessions = append(o.sessions, session)
		times, unusable := timesOf(c.Node)
		if unusable != "" {
			leftOut[unusable]++
			return nil
		}
		o.measured++
		if times.E2EMs > 0 {
			o.durationsMs = append(o.durationsMs, float32(times.E2EMs))
		}
		if name := instanceOf(c.Node); name != "" {
			o.withInstance++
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
	budgetCalls  = 16_000
	budgetTokens = 100e6 // tokens of prompts with content, whose block ids are held in memory
	segmentCalls = 1000  // compared calls of a segment; fewer if the budget is small
	mostSegments = 8
	// mostAround limits the calls before and after a segment, as a multiple of the budget.
	mostAround = 3
	// assumedDurationMs stands for the duration of requests in a log that has only their TTFT.
	assumedDurationMs = 30e3
)

// choose returns the role of each call. A log within the budget is simulated whole. The budget is 16,000 calls, or
// fewer if the prompts have content and are long.
//
// Of a longer log, up to eight segments of 1,000 calls are compared, as many as fit the budget. They lie at equal
// steps of the rows, so that each period counts by its traffic. The calls of three request durations before a
// segment fill the servers, and those of one duration after it keep them busy. That duration is the 90th
// percentile of the total latency.
func (o *logIndex) choose(t trace.Trace) []role {
	n, budget := len(o.startsMs), budgetCalls
	hasContent := t.Header().Depth != trace.Lengths
	if r := t.Report(); hasContent {
		budget = int(max(segmentCalls, min(budgetCalls, budgetTokens*float64(r.Calls)/float64(r.InputTokens+1))))
	}
	inWindow := n - o.early - o.late
	if n <= budget {
		roles := slices.Repeat([]role{loadOnly}, n)
		copy(roles[o.early:], slices.Repeat([]role{compared}, inWindow))
		return roles
	}
	durationMs := assumedDurationMs
	if len(o.durationsMs) > 0 {
		slices.Sort(o.durationsMs)
		durationMs = float64(o.durationsMs[len(o.durationsMs)*9/10])
	}
	size := min(segmentCalls, budget/4, inWindow)
	around := func(first int) (from, to int) {
		from = sort.SearchFloat64s(o.startsMs, o.startsMs[first]-float64(3*durationMs))
		to = sort.SearchFloat64s(o.startsMs, o.startsMs[first+size-1]+durationMs)
		return max(from, first-mostAround*budget*3/4), min(max(to, first+size), first+size+mostAround*budget/4)
	}
	var roles []role
	for count := mostSegments; count > 0; count-- {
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

// addEarlierTurns adds up to four earlier turns of each session in a segment, so that the caches hold the prefixes
// that those sessions continue. The added calls at most double the segment.
func (o *logIndex) addEarlierTurns(roles []role, from, to int) {
	const turns = 4 // turns per session; a router may have spread them over instances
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

// startEarlier subtracts each call's latency from its timestamp, for a log whose timestamps are ends. The first
// start then becomes time 0.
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
