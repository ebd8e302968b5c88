package fitting

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/roofline"
	"github.com/reprise-sim/reprise/metrics"
)

// A wrong description usually fits as well as the right one, so only the size of the factor reveals it.
// Few published runs need a factor beyond these limits, up or down; accuracy/errors.md counts them. Small
// mistakes pass: fp8 weights that are described as bf16 change the factor by only about a quarter.
const (
	doubtedFactor = 1.4
	rareFactor    = 2
	// A correction is refused outside these limits. They are not symmetric, because a slow host or a poor kernel
	// can slow a server down a great deal, whereas the GPU limits how fast it can be.
	minFactor, maxFactor = 0.5, 3
	// maxMedianError is the error of a load's primary metric beyond which the fit is refused.
	maxMedianError = 0.15
	// reuseApart is the difference in the cached share of the prompts that shows another cache or router.
	reuseApart = 0.1
	// fewRequests is the number of requests below which their medians are thin evidence.
	fewRequests = 20
	// promptsApart is the factor by which the TTFT may grow faster or slower with the prompt than simulated.
	promptsApart = 1.35
	// A load's speed has changed if its slowest fifth needs periodsApart times the factor of its fastest, and the
	// fitted factor is fastestApart times that of the fastest. Where the TTFTs scatter, queues make the fifths
	// differ by chance, so busyApart takes the place of periodsApart.
	periodsApart, busyApart, fastestApart = 1.12, 1.35, 1.06
)

// distance returns how far a factor is from 1, up or down, as a factor.
func distance(factor float64) float64 { return max(factor, 1/factor) }

func beyond(factor, limit float64) bool { return distance(factor) > limit }

// isRefusedFactor reports whether a factor is too far from 1 for a correction.
func isRefusedFactor(factor float64) bool { return factor < minFactor || factor > maxFactor }

// isDoubtedFactor reports whether a factor gets a caution. The range of real servers excuses all but a rare one.
func isDoubtedFactor(factor float64, inRange bool) bool {
	return beyond(factor, rareFactor) || (beyond(factor, doubtedFactor) && !inRange)
}

// Factor formats a factor on the passes.
func Factor(factor float64) string { return strconv.FormatFloat(factor, 'f', 2, 64) }

const checkDescription = "Check the GPU, the layout and the number of instances"

// validateFit returns the findings of a finished fit, and an error if it must not be used. That is so for a factor outside
// its limits, and for a primary metric that stays 15 % off. The factor is relative to
// latency.speedup, so a user who is sure of the description can state the value that the refusal suggests.
func (f *fitter) validateFit(ctx context.Context) (found metrics.Findings, refusal error) {
	factor, requests := f.params.factor, 0
	for i, l := range f.loads {
		if l.Doubt.Text != "" && !l.Doubt.Coarse && isRefusedFactor(factor) {
			return nil, l.Doubt.Message().At(l.Name)
		}
		if l.Doubt.Text != "" {
			found.Add("times_in_doubt", "In %s, %s", l.Name, l.Doubt.Message().OneLine())
		}
		f.compareServer(l, &found)
		f.judgeDrafts(l, &found)
		f.judgeReuse(i, &found)
		f.judgeLoad(i, &found)
		f.imageFindings(&f.current[i], &found)
		requests += l.Compared
	}
	if requests < fewRequests {
		found.Add("thin_evidence", "The fit has times for only %s, so the correction is uncertain: measure a hundred or more.", human.Plural(requests, "request"))
	}
	hitsExplain := factor < 1 && found.Has("reuse_differs") // Cache hits are likelier than a wrong GPU.
	if isRefusedFactor(factor) {
		check := checkDescription + f.neighbours(ctx)
		switch {
		case distance(factor) < largestFactor:
			return found, &FactorError{factor, f.refuseFactor(factor, Factor(factor), check, hitsExplain)}
		case factor < 1:
			return found, f.refuseFactor(factor, "at most "+Factor(factor), check, hitsExplain)
		}
		return found, f.refuseFactor(factor, "at least "+Factor(factor), check, hitsExplain)
	}
	if l, off := f.worstLoad(); off > maxMedianError {
		if f.params.terms != terms.None {
			return found, refuseMisfit(l, "curve", off)
		}
		return found, &FactorError{factor, refuseMisfit(l, "factor, "+Factor(factor), off)}
	}
	if isDoubtedFactor(factor, f.inRange) && !hitsExplain {
		var doubt metrics.Findings
		link, remedy := f.plan.Pools[0].AssumedLink()
		text := human.Join(" ", "Few servers are this far off.", checkDescription+f.neighbours(ctx)+".", link, remedy.Text)
		doubt.Join(metrics.Finding{Code: "description_in_doubt", Text: text, Advice: remedy})
		found = append(doubt, found...)
	} else if t := f.params.terms.Times(factor); !hitsExplain && slices.ContainsFunc(t[:], func(term float64) bool { return beyond(term, rareFactor) }) {
		found.Add("description_in_doubt", "The correction exceeds a factor of 2 in prefill or decode alone. %s, and that all files are from the same servers.", checkDescription)
	}
	return found, nil
}

// isInRange reports whether each load is within the range of real servers, by which [CheckSpeed] calls it normal.
// For some kinds of server, that range reaches beyond doubtedFactor. before holds the simulations without a correction.
func (f *fitter) isInRange(before []simulatedLoad) bool {
	for i, l := range f.loads {
		passes, ranged := f.passRange(l)
		has := func(factor float64) bool { return passes.Low <= factor && factor <= passes.High }
		ratio := primaryMetric(l).valueMs(l.Medians) / primaryMetric(l).valueMs(before[i].medians)
		if !ranged || !has(ratio) && !has(f.params.factor) {
			return false
		}
	}
	return true
}

const wrongDescription = "the stated configuration is probably wrong"

// FactorError is the refusal of a fit to requests that has found a single best factor on the passes.
type FactorError struct {
	Factor float64
	error
}

// Unwrap returns the message.
func (e *FactorError) Unwrap() error { return e.error }

// refuseMisfit words the refusal of a load whose primary metric stays off with the best correction.
func refuseMisfit(l *measurement.Load, best string, off float64) error {
	metric := primaryMetric(l).name
	return usererr.New("with the best %s, the %s %s is still off by %s, so %s",
		best, l.StatisticOf(metric), metric, human.Percent(off), wrongDescription).At(l.Name).
		Remedy("%s, and that all files are from the same servers.", checkDescription)
}

// refuseFactor words the refusal of a factor, which is shown as size. check says what to check in the description.
func (s *measuredFleet) refuseFactor(factor float64, size, check string, hitsExplain bool) error {
	const statement = "your forward passes take %s times as long as predicted, so %s"
	refusal := usererr.New(statement, size, wrongDescription)
	if hitsExplain {
		refusal = usererr.New(statement, size, "the prompts hit the prefix cache, or "+wrongDescription).
			Remedy("If the prompts share their first N tokens, add --shared-prefix N.")
	}

	speedup := cmp.Or(s.plan.Pools[0].Latency.Speedup, 1) / factor
	return refusal.Remedy("%s.", check).
		Remedy("If you are sure of the configuration, add --set latency.speedup=%.2g", speedup)
}

// worstLoad returns the load whose primary metric is furthest off, and that error.
func (f *fitter) worstLoad() (worst *measurement.Load, most float64) {
	for i, l := range f.loads {
		if off := math.Abs(1/f.measuredOverSimulated(i, primaryMetric(l)) - 1); off > most {
			worst, most = l, off
		}
	}
	return worst, most
}

// judgeReuse adds a finding where the factor may include the effect of cache hits. If the file states its cached
// share, the simulation must reproduce it within 10 points. Otherwise hits show only as a TTFT that is too short
// for the TPOT. A hidden prefix of a part of each prompt often escapes that test, and can make the factor 20 % too
// low.
func (f *fitter) judgeReuse(i int, found *metrics.Findings) {
	l, now := f.loads[i], &f.current[i]
	if math.Abs(l.Cached-now.cached) > reuseApart {
		found.Add("reuse_differs", "Your servers had %s of the prompt tokens of %s cached, but the simulated ones %s, which distorts the fitted speed: check the router and the size of the KV cache.",
			human.Percent(l.Cached), l.Name, human.Percent(now.cached))
	}
	if l.Shares || l.Cached > 0 || primaryMetric(l).name != tpot.name || !f.plan.Pools[0].Engine.EnablePrefixCaching {
		return
	}
	if f.promptsTooFast(i) {
		found.Add("reuse_differs", "The prompts of %s were served faster than its TPOT suggests. If they hit the prefix cache, as when a benchmark is repeated, "+
			"the fit mistakes that for speed: state --shared-prefix, or measure again with new prompts or with cached tokens reported. If not, check the GPU and the number formats.", l.Name)
	}
}

// promptsTooFast reports whether a load's prompts took less time than a server of its speed needs. Any of five
// signs suffices: the factor and the TTFT are both low, a low factor leaves no time per request, the term of prompts
// is low, the simulated TTFT is 30 % too long, or the TTFT grows too slowly with the prompt. The bound of 0.8 comes
// from four real servers, where the factor times the ratio of the TTFTs is at least 0.82 wherever the TTFT is explained.
func (f *fitter) promptsTooFast(i int) bool {
	const short, withFactor, leastRequestMs = 0.9, 0.8, 1
	factor, ratio := f.params.factor, f.measuredOverSimulated(i, ttft)
	if factor >= short && slices.Contains(f.ambiguousLoads, i) { // a shorter wait explains the TTFT as well
		return false
	}
	bothLow := factor < 1 && ratio < short && factor*ratio < withFactor && !f.isShortByChance(i)
	nothingLeft := factor < short && f.params.requestMs < leastRequestMs && f.params.tokenUs == 0 // for HTTP and tokenizing
	t := f.params.terms.Times(factor)
	lowTerm := t[terms.Prompts] < min(1, t[terms.Base])/doubtedFactor
	return bothLow || nothingLeft || lowTerm || 1/ratio-1 > maxTTFTError || f.current[i].promptRatio(f.loads[i]) < 1/promptsApart
}

// stepChance is the share by which the TTFT of a rebuilt closed loop varies with how its clients fall into step.
const stepChance = 0.2

func fallsIntoStep(l *measurement.Load) bool { return l.Rebuilt && l.Pace.Concurrency > 1 }

// isShortByChance reports whether a load's TTFT is within [stepChance] of the simulated one, and falls short only of
// the time per request that the other loads ask for, not of its time in the engine.
func (f *fitter) isShortByChance(i int) bool {
	l := f.loads[i]
	shortMs := f.current[i].medians.TTFTMs - l.Medians.TTFTMs
	return fallsIntoStep(l) && shortMs < stepChance*l.Medians.TTFTMs && shortMs < f.params.requestMs
}

// judgeLoad adds a finding if a load has only TTFTs, if more than a tenth of its rows are duplicates, if its speed
// changes over time, or if the corrected simulation does not reproduce its TTFT.
func (f *fitter) judgeLoad(i int, found *metrics.Findings) {
	l, now := f.loads[i], &f.current[i]
	if primaryMetric(l).name == ttft.name {
		found.Add("thin_evidence", "%s has only the TTFT, so the speed is fitted to prefill alone, and TPOT may be as far off as before: add the total latency to the log.", l.Name)
	}
	if 10*l.Duplicates > l.Compared && !l.Doubt.Coarse {
		found.Add("times_in_doubt", "%d of the %s of %s have the start, the lengths and the times of another. If they were exported twice, the load is too high and the servers seem too fast: remove the duplicates.",
			l.Duplicates, human.Plural(l.Compared, "request"), l.Name)
	}
	ratios, apart := now.periodRatios(l), periodsApart
	if now.scatterMs(l) > usualScatterMs {
		apart = busyApart
	}
	fastest, slowest := slices.Min(ratios), slices.Max(ratios)
	changes := slowest > apart*fastest && fastest*fastestApart < 1
	if changes && !l.Findings.Has("rows_left_out") { // Rows that are missing explain the change better.
		found.Add("times_in_doubt", "The speed of the servers changes within %s, as in a warm-up or a stall: its five periods would need correction factors from %s to %s, the first %s. Choose a steady part with --set metrics.warm_up.seconds and metrics.window_s. "+
			"If it was steady, check the number of instances, and that the timestamps are starts.",
			l.Name, Factor(fastest*f.params.factor), Factor(slowest*f.params.factor), Factor(ratios[0]*f.params.factor))
	}
	if primaryMetric(l).name != tpot.name {
		return
	}
	if ratio := now.promptRatio(l); ratio > promptsApart {
		found.Add("ttft_unexplained", "The TTFT of %s grows %.1f times as fast with the prompt as in the corrected simulation, so the correction is valid only for decode: check whether the servers use speculative decoding.", l.Name, ratio)
	} else if rate := l.Figures.OutputRate; now.queued() && f.measuredOverSimulated(i, ttft) > 1+maxTTFTError && now.outputRate > (1+maxMedianError)*rate {
		found.Add("ttft_unexplained", "%s has %s output tokens/s and a TTFT of %s, but the corrected simulation %s and %s, so it overstates the capacity. "+
			"Your servers decoded about %.0f requests at a time: check their KV cache size and their limits on a batch.",
			l.Name, human.Number(rate), human.Duration(l.Medians.TTFTMs),
			human.Number(now.outputRate), human.Duration(now.medians.TTFTMs), rate*l.Medians.TPOTMs/1000)
	} else if math.Abs(1/f.measuredOverSimulated(i, ttft)-1) > maxTTFTError {
		remedy := "check for shared prefixes, speculative decoding, and the server's limits on a batch"
		if slices.Contains(f.ambiguousLoads, i) {
			remedy = "this summary cannot tell time outside the engine from a wait for other prompts. Save each request, or add a run at concurrency 1"
		}
		found.Add("ttft_unexplained", "The %s TTFT of %s is %s, but %s in the corrected simulation, so do not rely on simulated TTFTs: %s.",
			l.StatisticOf(ttft.name), l.Name, human.Duration(l.Medians.TTFTMs), human.Duration(now.medians.TTFTMs), remedy)
	}
}

// compareServer adds a finding for each key in which a result contradicts the description.
func (s *measuredFleet) compareServer(l *measurement.Load, found *metrics.Findings) {
	differences, err := s.point.Differences(&l.Server)
	if err != nil {
		found.Add("description_in_doubt", "The configuration could not be checked against %s", usererr.Of(err).OneLine())
	}
	if drafts := s.speculation(); drafts != nil && l.Drafts.Tokens > 0 && l.Drafts.Tokens != drafts.NumTokens {
		differences = append(differences, serverinfo.Difference{
			Key:      tunable.Drafts + ".num_speculative_tokens",
			Reported: fmt.Sprint(l.Drafts.Tokens), Described: fmt.Sprint(drafts.NumTokens),
		})
	}
	WarnOfDifferences(l.Name, differences, found)

	if l.Server.HasUnreadCommand && s.base.Fleet() == nil {
		found.Add("description_in_doubt", "The server command in %s is not read, so the effect of its flags may be mistaken for the server's speed: %s.",
			l.Name, advice.On("", "give it with --server-command"))
	}
}

// WarnOfDifferences adds a finding for each difference between a measurement and its description.
func WarnOfDifferences(name string, differences []serverinfo.Difference, found *metrics.Findings) {
	for _, d := range differences {
		if d.Key == "cluster.topology" {
			found.Add("description_in_doubt", "%s was measured on prefill and decode workers, but the configuration has none: describe both pools with --config or --server-command.", name)
		} else {
			found.Add("description_in_doubt", "%s was measured with %s %s, but the configuration has %s: correct that flag.", name, d.Name(), d.Reported, d.Described)
		}
	}
}

// similarConfig is a description that is easily mistaken for the given one.
type similarConfig struct {
	name   string
	key    string
	value  any
	factor float64
}

func (n *similarConfig) assignment() keys.Assignment {
	return keys.Assign("the fit", n.key, fmt.Sprint(n.value))
}

// nearby lists half and twice the tensor parallelism, the other of bf16 and fp8, and the cards whose
// names start alike.
func (s *measuredFleet) nearby() (all []similarConfig) {
	add := func(name, key string, value any) {
		all = append(all, similarConfig{name: name, key: key, value: value})
	}
	pool := &s.plan.Pools[0]
	series := func(gpu string) string {
		name, rest, _ := strings.Cut(gpu, "-")
		if name == "rtx" { // there are dozens, so only those of one tier, such as the 4090 and the 5090
			number, _, _ := strings.Cut(strings.TrimPrefix(rest, "pro-"), "-")
			return name + number[max(0, len(number)-3):]
		}
		return strings.TrimRight(name, "gs") // a10 and a10g
	}
	for _, gpu := range hardware.All() {
		if gpu.Name != pool.GPU.Name && series(gpu.Name) == series(pool.GPU.Name) {
			add(gpu.Name, tunable.GPU, gpu.Name)
		}
	}
	tp := pool.Engine.TensorParallelSize
	if tp%2 == 0 {
		add(fmt.Sprint("TP", tp/2), tunable.TensorParallel, tp/2)
	}
	add(fmt.Sprint("TP", 2*tp), tunable.TensorParallel, 2*tp)
	switch roofline.MainFormat(pool.Sharded.Model, pool.Sharded.Weights).Name {
	case "bf16":
		add("FP8 weights", tunable.Weights, "fp8")
	default:
		add("bf16 weights", tunable.Weights, "bf16")
	}
	return all
}

// neighbours fits each suspect, and names the nearer ones.
func (f *fitter) neighbours(ctx context.Context) string {
	const tolerance = 0.03
	return namedFactors(f.nearer(f.loads, f.params.factor, func(other *measuredFleet) (float64, bool) {
		trial := &fitter{measuredFleet: other, loads: f.loads}
		fits := trial.moveTo(ctx, onlyFactor(1).withFront(f.params.requestMs, f.params.tokenUs)) == nil && trial.searchFactor(ctx, tolerance) == nil
		return trial.params.factor, fits
	}))
}

// nearer returns the suspects that need a correction at least 1.1 times smaller, the best first.
func (s *measuredFleet) nearer(loads []*measurement.Load, factor float64, factorOf func(*measuredFleet) (float64, bool)) (better []similarConfig) {
	const gain = 1.1
	for _, n := range s.suspects(loads) {
		other, err := s.with(n.assignment())
		if err != nil { // the model does not fit it
			continue
		}
		if own, fits := factorOf(other); fits && distance(own)*gain < distance(factor) {
			n.factor = own
			better = append(better, n)
		}
	}
	slices.SortStableFunc(better, func(a, b similarConfig) int { return cmp.Compare(distance(a.factor), distance(b.factor)) })
	return better
}

// namedFactors ends a sentence, as in ": TP 2 would need a factor of 1.05".
func namedFactors(better []similarConfig) string {
	if better == nil {
		return ""
	}
	text := fmt.Sprintf(": %s would need a factor of %s", better[0].name, Factor(better[0].factor))
	for _, n := range better[1:] {
		text += fmt.Sprintf(", %s of %s", n.name, Factor(n.factor))
	}
	return text
}
