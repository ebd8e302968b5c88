package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency/fit"
)

// deaths reports the worst crash of any server, and counts the others. A failed attempt to start is named, but is no
// fault of the start after it. No error is quoted, since it may hold a prompt.
func (h *Health) deaths(log *enginelog.Log) string {
	all := lists.Filter(log.Deaths, func(d enginelog.Death) bool { return d.Served || log.Ready }) // see explainStart
	if len(all) == 0 {
		return ""
	}
	faults := lists.Filter(all, func(d enginelog.Death) bool { return d.Served || !d.Restarted })
	ofMemory := lists.Filter(faults, func(d enginelog.Death) bool { return d.Memory.Lacking })
	if len(faults) > 0 {
		h.Normal = new(false)
	}
	if len(ofMemory) > 0 {
		h.Log.Limit = memoryLimit
	}
	d := slices.Concat(ofMemory, faults, all)[0]
	text := "The server"
	if log.Servers+log.Others > 1 {
		text = human.Join(" ", text, d.Server)
	}
	switch {
	case d.Served && d.Memory.Lacking:
		text += " ran out of memory while it served"
	case d.Served:
		text += " died while it served"
	case d.Memory.Lacking:
		text += " ran out of memory as it started"
	default:
		text += " died as it started"
	}
	if d.Restarted {
		text += ", and was restarted"
	}
	text += "."
	if len(all) > 1 {
		text += fmt.Sprintf(" The log has %d crashes in all.", len(all))
	}
	switch {
	case len(faults) == 0:
		return text
	case d.Memory.Lacking:
		return text + " " + shortage(&d.Memory, log.Engine, d.Served)
	}
	return text + " Look for the engine's error in the log."
}

// hangSeconds is the time without a token after which an engine counts as hanging.
const hangSeconds = 30

// longestHang returns an engine's stuck samples in a row that last longest, or nil. Fewer than hangSeconds count only
// at its end, because vLLM V1 logs one such line and then falls silent (LoggingStatLogger.log).
func longestHang(log *enginelog.Log) (longest []enginelog.Sample) {
	open := map[*enginelog.Source][]enginelog.Sample{}
	consider := func(stuck []enginelog.Sample, least float64) {
		if seconds := secondsOf(stuck); seconds >= least && seconds > secondsOf(longest) {
			longest = stuck
		}
	}
	for _, s := range log.Recent {
		if s.Stuck {
			open[s.Source] = append(open[s.Source], s)
		} else if stuck := open[s.Source]; stuck != nil {
			consider(stuck, hangSeconds)
			delete(open, s.Source)
		}
	}
	for _, engine := range log.Engines {
		consider(open[engine], 0)
	}
	return longest
}

func secondsOf(samples []enginelog.Sample) (seconds float64) {
	for _, s := range samples {
		seconds += s.Seconds
	}
	return seconds
}

// hang reports an engine that computed nothing for its requests, or returns "".
func (h *Health) hang(log *enginelog.Log) string {
	stuck := longestHang(log)
	if stuck == nil {
		return ""
	}
	last, seconds := stuck[len(stuck)-1], secondsOf(stuck)
	where := on(log.NameOf(last.Source))
	fact := fmt.Sprintf("no token was computed for %s, with %s open", human.Duration(1000*seconds), human.Counted(int(last.Running+last.Waiting), "request"))
	if seconds < hangSeconds {
		return fmt.Sprintf("The server may hang%s: at the end of its log, %s. Unless their clients had left, check that it still answers.", where, fact)
	}
	h.Normal = new(false)
	return fmt.Sprintf("The server hung%s: %s.", where, fact)
}

// stalls reports the engine on which long prompts most often hold up the other requests, or returns "". A line counts
// if a prompt is in work and a token takes several times as long as between prompts.
func (h *Health) stalls(log *enginelog.Log) string {
	const times, assumedMs, leastShare = 4, 50, 0.05
	slowMs := times * cmp.Or(fitting.SteadyTPOT(log), assumedMs)
	rates := map[*enginelog.Source][]float64{} // tokens per second of a request
	for _, s := range log.Recent {
		if s.Interrupted && 1000*s.Running > slowMs*s.Output {
			rates[s.Source] = append(rates[s.Source], s.Output/s.Running)
		}
	}
	stalled := lists.Filter(log.Engines, func(e *enginelog.Source) bool { return float64(len(rates[e])) > leastShare*float64(e.Busy) })
	if len(stalled) == 0 {
		return ""
	}
	worst := slices.MaxFunc(stalled, func(a, b *enginelog.Source) int { return len(rates[a]) - len(rates[b]) })
	h.Normal = new(false)
	return fmt.Sprintf("Long prompts interrupted the decoding of other requests%s, which got %.1f tokens/s each in %d of %d logging intervals. "+
		"A lower --max-num-batched-tokens shortens such stalls, at some cost in TTFT.", on(log.NameOf(worst)), fit.Median(rates[worst]), len(rates[worst]), worst.Busy)
}
