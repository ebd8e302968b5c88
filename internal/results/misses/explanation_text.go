package misses

import (
	"cmp"
	"fmt"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/metrics"
)

const nothingMeasured = "The run measured no request."

// explanationText says how many missed, and names the main cause.
func (r *Run) explanationText(result *Explanation) string {
	measured := human.Counted(result.Measured, human.Task(result.Judged == "calls"))
	switch {
	case result.Measured == 0:
		return nothingMeasured
	case result.Missed == 0 && r.Target.HasObjectives(): // their results say it all
		return ""
	case result.Missed == 0 && r.numUnchecked > 0:
		return fmt.Sprintf("None of %s is known to have missed the SLO.", measured)
	case result.Missed == 0:
		return fmt.Sprintf("None of %s missed the SLO.", measured)
	}

	first := result.Causes[0]
	extent := ", mostly"
	if result.Missed == 1 {
		extent = ","
	} else if first.Share < mainFraction {
		extent = ", " + percent(first.Share) + " of them"
	}
	return fmt.Sprintf("%s of %s %s%s because %s.",
		human.Count(float64(result.Missed)), measured, r.missPredicate(), extent, first.Text)
}

// FurtherCausesHeading introduces [Explanation.FurtherCauses].
const FurtherCausesHeading = "Further causes, by share of the misses:"

// FurtherCauses returns the causes that Text does not name.
func (e *Explanation) FurtherCauses() []Reason { return e.Causes[min(1, len(e.Causes)):] }

// Percent returns the cause's share of the misses, such as "38 %".
func (r Reason) Percent() string { return percent(r.Share) }

func percent(fraction float64) string { return fmt.Sprintf("%.0f %%", 100*fraction) }

// location names the reason's pool and bucket, or returns "".
func (r *Reason) location() string {
	switch {
	case r.Pool != "" && r.Bucket != "":
		return "the " + r.Pool + " pool of bucket " + r.Bucket
	case r.Pool != "":
		return "the " + r.Pool + " pool"
	case r.Bucket != "":
		return "bucket " + r.Bucket
	}
	return ""
}

var limitTexts = [numQueueLimits]string{
	limitUnknown:     "a limit that the run does not show",
	limitTokenBudget: "the token budget of a forward pass",
	limitMaxSeqs:     "max_num_seqs",
	limitKVMemory:    "a full KV cache",
}

// pronouns holds the words by which a cause refers to the misses.
type pronouns struct{ they, them, their, theyAre, theyWere string }

func (diag *diagnosis) pronouns() pronouns {
	if diag.numMissed == 1 {
		return pronouns{"it", "it", "its", "it is", "it was"}
	}
	return pronouns{"they", "them", "their", "they are", "they were"}
}

// causeText describes a cause from the delays that have it. mainPool is the pool of most of the delays, or nil.
func (diag *diagnosis) causeText(reason *Reason, delays delayList, mainPool *pool) string {
	p, where := diag.pronouns(), ""
	if reason.location() != "" {
		where = " in " + reason.location()
	}
	repeatedFraction := delays.meanWorkFraction(evictedTokens) + delays.meanWorkFraction(elsewhereTokens)
	repeated := " (repeated prefill was " + percent(repeatedFraction) + " of the work that delayed " + p.them + ")"

	if reason.liveDelay != delayUnknown {
		return diag.liveDelayText(reason.liveDelay, delays)
	}

	switch reason.Cause {
	case Tools:
		return p.their + " tools and think times alone take longer than the SLO allows, which no fleet can change"
	case ClientLag:
		return "the client sent " + p.them + " late, which is not the server's fault"
	case SlowTransfer:
		return p.their + " KV cache" + where + " moved too slowly from the prefill to the decode instance"
	case Alone:
		return p.theyAre + " too slow even on an idle instance" + where + ", so more instances do not help"
	case Fault:
		return diag.faultText(where)
	case Trigger:
		if mainPool == nil {
			return "the autoscalers' triggers removed instances that the load still needed"
		}
		return mainPool.oscillation.Clause(where)
	case SlowStore:
		if source, _ := mostCommon(delays, func(d *callDelay) tier.Tier { return d.tier }); source != tier.Device {
			return p.their + " cached blocks" + where + " were slow to load from " + source.Place()
		}
		return "forward passes" + where + " waited until their blocks were stored in the CPU offload cache"
	case ImageQueue:
		return p.they + " waited in the queue in which the CPU of an instance" + where +
			" preprocesses images, so that more instances help and more GPUs in each do not"
	case AdapterSlots:
		return p.they + " waited for a LoRA adapter slot" + where + ", while other adapters held all of them"
	case LongPrompts:
		return fmt.Sprintf("a few very long prompts%s held %s up (%s of the work that delayed %s)",
			where, p.them, percent(delays.meanWorkFraction(longPromptTokens)), p.them)
	case Burst:
		if diag.arrivedBeforeScaleUp(delays, mainPool) {
			return "the load" + where +
				" rose to more than twice its mean before the autoscaler had added the instances for it"
		}
		return p.they + " arrived in a burst" + where + ", at more than twice the mean rate"
	case CacheTooSmall:
		if mainPool != nil && mainPool.NoPrefixCache {
			return "prefix caching is off" + where + repeated
		}
		return "the cache" + where + " is too small to keep " + p.their + " prefix" + repeated
	case CacheElsewhere:
		return "another instance" + where + " had " + p.their + " prefix cached" + repeated
	case Uneven:
		if mainPool != nil && mainPool.numIdle > 0 {
			return "the router" + where + " left " +
				human.Counted(mainPool.numIdle, "instance") + " idle and crowded the others"
		}
		return "the router" + where + " sent " + p.them + " to an instance that held more than twice the requests of the others"
	case HeldBack:
		limit, _ := mostCommon(delays, limitOf)
		if limit == limitPolicyDelay {
			return "the policy program delayed " + p.them + " before " + p.their + " instance" + where + " got " + p.them
		}
		return limitTexts[limit] + where + " kept " + p.them + " in the queue"
	case Interrupted:
		if diag.examinesGaps() {
			return "the prefills of other prompts" + where + " lengthened the forward passes that decoded " + p.them
		}
		return "the prefills of other requests" + where + " interrupted " + p.their + " decoding"
	}
	return diag.loadText(reason, delays, mainPool)
}

// loadText describes the cause Load. That is only the fallback, so it does not blame the size of a fleet whose speed is
// unknown.
func (diag *diagnosis) loadText(reason *Reason, delays delayList, mainPool *pool) string {
	theyWere, fleet := diag.pronouns().theyWere, cmp.Or(reason.location(), "the fleet")

	switch {
	case diag.Logged():
		return theyWere + " delayed by something that the log does not show, such as a queue or a stall"
	case diag.Live():
		return theyWere + " delayed by something that the replay does not show, such as a slow server, its load or a stall"
	case diag.arrivedInFirstBurst(delays):
		return "the first requests of all clients arrived in one burst"
	case diag.followsPermanentFault(delays):
		return fleet + " is too small for the load after " + diag.faultText("")
	case diag.arrivedBeforeScaleUp(delays, mainPool):
		return fleet + " had not yet grown to the size that the load needed"
	}
	return fleet + " is too small for the load"
}

// arrivedInFirstBurst reports whether the clients' common start decides the result, and holds most of the delayed calls.
func (diag *diagnosis) arrivedInFirstBurst(delays delayList) bool {
	load := diag.Summary.Load
	if !diag.Summary.Findings.Has("common_start") || load == nil || load.Start == nil {
		return false
	}

	burst := diag.calls[:min(int(load.Start.Calls), len(diag.calls))]
	isInBurst := func(d *callDelay) bool { return len(burst) > 0 && d.arrivalMs <= burst[len(burst)-1].arrivalMs }
	mostAreInBurst, _ := mostCommon(delays, isInBurst)
	return mostAreInBurst
}

// arrivedBeforeScaleUp reports whether most of the delayed calls arrived while an autoscaled pool was below its peak
// size. p may be nil.
func (diag *diagnosis) arrivedBeforeScaleUp(delays delayList, p *pool) bool {
	grew := p != nil && p.fixedSize == 0 && diag.Summary.Scaling.Started > 0
	if !grew {
		return false
	}
	peak := p.peakSize()
	early, _ := mostCommon(delays, func(d *callDelay) bool { return p.sizeAt(d.arrivalMs) < peak })
	return early
}

// whyLost says how most of the lost calls or tasks ended.
func (diag *diagnosis) whyLost() string {
	p := diag.pronouns()
	if 2*diag.numCutOffTasks > diag.numLost {
		return "the run ended before " + p.they + " did"
	}

	text, maxCount := p.they+" did not complete", int64(0)
	for _, loss := range diag.lossesByReason() {
		isRootCause := loss.reason != metrics.PredecessorFailed
		if isRootCause && loss.numCalls > maxCount {
			maxCount = loss.numCalls
			text = fmt.Sprintf("%s (%s)", describeOutcome(loss.outcome, loss.numCalls), loss.reason)
		}
	}
	return text
}

// describeOutcome says in a clause how some requests ended.
func describeOutcome(outcome string, numCalls int64) string {
	subject, passive := "requests", "requests were"
	if numCalls == 1 {
		subject, passive = "a request", "a request was"
	}

	return map[string]string{
		metrics.NotReleased: passive + " never sent",
		"completed":         passive + " cut short",
		"rejected":          passive + " rejected",
		"failed":            subject + " failed",
		"cancelled":         passive + " cancelled",
		"unfinished":        subject + " did not finish",
	}[outcome]
}
