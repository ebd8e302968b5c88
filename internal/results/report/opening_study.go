package report

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

func studyOrigin(live bool, system string, w hardware) string {
	if !live && system != "" && w.gpus == nil {
		return "Simulated, without a named GPU"
	}
	return originOf(live)
}

func recommendationOpening(r *study.Recommendation, records []study.Record) *opening {
	o := &opening{origin: originOf(false), title: "A recommendation", findings: withoutOverload(r),
		answer: answer{"No fleet meets the target", bad, []string{"The target is " + describeTarget(&r.Target, shownLoad(r)) + "."}}}
	f := cmp.Or(r.Best, r.Closest)
	if f == nil {
		return o
	}
	var trial study.Record
	if i := slices.IndexFunc(records, func(r study.Record) bool { return r["digest"] == f.Digest }); i >= 0 {
		trial = records[i]
	}
	w := hardwareOfStudy(f.Deployments, f.System)
	o.origin = studyOrigin(false, f.System, w)
	o.title = cmp.Or(w.title(f.GPUs), human.Plural(f.Instances, "instance"))
	o.lead = "The closest fleet: " + strings.TrimSuffix(inFull(f)+"; "+describeNeeds(f), "; ") + "."
	if r.Best != nil {
		o.lead = "The recommended fleet: " + inFull(f) + "."
		o.answer = recommendedAnswer(r)
		rate := trial.Number("request_throughput_rps")
		if l := f.Load; l != nil && l.Rate != nil && l.Reached && trial.Number("num_requests") == float64(l.Tasks) { // a short run completes fewer
			rate = *l.Rate
		}
		if rate > 0 && f.Job == nil {
			o.title += " " + atRate(rate)
		}
	} else if n := trial.Number("num_requests"); n > 0 {
		o.title = cmp.Or(w.title(math.NaN()), "A fleet") + " with " + requests(n)
	}
	cost := costTile(orNaN(f.USDPerHour), orNaN(f.USDPerMillion), f.GPUs)
	share, of := f.Deciding(&r.Target)
	o.tiles = append([]tile{attainmentTile(share, f.Meets), cost}, trialLatencies(trial, &r.Target)...)
	o.tiles[0].remark = cmp.Or(of, strings.TrimPrefix(missedPeak(f), ", "))
	if c := r.Confirmation; r.Refuted() { // the figures of the given traffic would flatter the fleet
		o.tiles = []tile{attainmentTile(cmp.Or(c.Lowest, c.Attainment), false), costTile(orNaN(f.USDPerHour), math.NaN(), f.GPUs)}
		o.tiles[0].remark = "on the traffic repeated for " + repeatedFor(c)
	}
	if today := r.Baseline; today != nil {
		t := costTile(orNaN(today.USDPerHour), math.NaN(), today.GPUs)
		t.name, t.remark = strings.TrimPrefix(t.name+" today", "cost "), deciding(today, &r.Target)+" within the target"
		if today.LogDiffers() {
			t.remark = verdict(today, &r.Target)
		}
		o.tiles = append(o.tiles, t)
	}
	return o
}

// recommendedAnswer is the verdict on the best fleet.
func recommendedAnswer(r *study.Recommendation) answer {
	a, f := answer{headline: "Target met by the cheapest fleet found", style: good}, r.Best
	say := func(begin, text string) {
		if text != "" {
			a.reasons = append(a.reasons, begin+text+".")
		}
	}
	if r.Baseline != nil {
		headline, reason := savingAnswer(f, r.Baseline, &r.Target)
		a.headline = headline
		a.reasons = []string{reason}
	}
	if r.MaxLoad != nil {
		a.headline = "The most traffic: " + mostTraffic(r)
		if *r.MaxLoad < 1 {
			a.reasons = append(a.reasons, "So these GPUs do not serve all of your traffic.")
			a.style = bad
		}
	}
	say("The job ", describeJob(f))
	say("The fleet needs ", describeNeeds(f))
	say("The target is ", describeTarget(&r.Target, shownLoad(r)))
	if c := r.Confirmation; c != nil {
		say("On the traffic repeated for "+repeatedFor(c)+", the fleet attains ", attained(cmp.Or(c.Lowest, c.Attainment)))
	}
	say("Margin: ", margin(r))
	say("This layout needs ", sensitivity(r))
	return a
}

// trialLatencies shows the latencies of a trial at the percentile of the target.
func trialLatencies(trial study.Record, target *study.Target) []tile {
	sla, p := cmp.Or(target.SLA, &metrics.SLA{}), target.Percentile()
	if sla.OwnTargets() != nil {
		sla = &metrics.SLA{}
	}
	tiles := []tile{latencyTile(p+" TTFT", trial.Number(p+"_ttft_ms"), sla.TTFTMs), latencyTile(p+" TPOT", trial.Number(p+"_tpot_ms"), sla.ITLMs)}
	if sla.E2EMs != nil {
		tiles = append(tiles, latencyTile(p+" E2E", trial.Number(p+"_e2e_latency_ms"), sla.E2EMs))
	}
	return tiles
}

func sweepOpening(s *study.Sweep, records []study.Record) *opening {
	o := &opening{origin: studyOrigin(s.Live, s.System, hardwareOfStudy(s.Deployments, s.System)), title: sweepTitle(s, records), findings: s.Findings}
	meeting := slices.DeleteFunc(slices.Clone(records), func(r study.Record) bool { return r["meets"] != "true" })
	o.lead = human.Plural(len(records), "trial") + "."
	if len(records) > 0 && all(records, func(r study.Record) bool { return r.Number("num_requests") == records[0].Number("num_requests") }) {
		o.lead = human.Plural(len(records), "trial") + " of " + requests(records[0].Number("num_requests")) + " each."
	}
	if s.Target.SLA != nil && !variesBounds(s) {
		o.lead += " The target is " + describeTarget(&s.Target, s.Load) + "."
	}
	if len(meeting) == 0 {
		o.answer = answer{headline: "No trial meets the target", style: bad}
		return o
	}
	o.answer = answer{headline: fmt.Sprintf("Target met in %d of %s", len(meeting), human.Plural(len(records), "trial")), style: good}
	target := s.Target
	if target.SLA == nil && !variesBounds(s) {
		o.answer = answer{headline: fmt.Sprintf("No latency target was set; %d of %s served every request without overload", len(meeting), human.Plural(len(records), "trial"))}
	}
	if variesBounds(s) {
		target.SLA = nil
	}
	best, how := bestTrial(s.Axes, meeting)
	o.answer.reasons = []string{fmt.Sprintf("The figures below are of %s: %s.", how, cmp.Or(trialLabel(s.Axes, best), "the only trial"))}
	deciding := attainmentColumn(&s.Target, []study.Record{best})
	if share := best.Number(deciding.key); !math.IsNaN(share) {
		o.tiles = []tile{attainmentTile(&share, true)}
		if deciding.key == study.LowestColumn {
			o.tiles[0].remark = deciding.name
		}
	}
	perHour := best.Number("usd_per_hour")
	o.tiles = append(o.tiles, costTile(perHour, best.Number(study.PriceColumn), best.Number("gpus")))
	o.tiles = append(o.tiles, trialLatencies(best, &target)...)
	return o
}

// leadWith gives the opening of a sweep another headline. The figures of its best trial stay only if a
// target has chosen that.
func (o *opening) leadWith(headline string, hasTarget bool) {
	reasons := []string{o.answer.headline + "."}
	if hasTarget {
		reasons = append(reasons, o.answer.reasons...)
	} else {
		o.tiles = nil
	}
	o.answer = answer{headline: headline, reasons: reasons}
}

// bestTrial picks the cheapest trial, at the highest load if the load varies, and says so.
func bestTrial(axes []string, meeting []study.Record) (best study.Record, how string) {
	load := ""
	if i := slices.IndexFunc(axes, func(axis string) bool { return loadAxes[axis] != "" }); i >= 0 {
		load, how = axes[i], " at the highest load that passes"
	}
	cost := "usd_per_hour"
	if !all(meeting, func(r study.Record) bool { return r.Number(cost) > 0 }) {
		cost = "gpus"
	}
	best = slices.MinFunc(meeting, func(a, b study.Record) int {
		return cmp.Or(cmp.Compare(b.Number(load), a.Number(load)), cmp.Compare(a.Number(cost), b.Number(cost)), cmp.Compare(b.Number("attainment"), a.Number("attainment")))
	})
	switch {
	case math.IsNaN(best.Number(cost)):
		return best, "the trial" + cmp.Or(how, " that attains most")
	case cost == "gpus":
		return best, "the smallest fleet" + cmp.Or(how, " that passes")
	}
	return best, "the cheapest fleet" + cmp.Or(how, " that passes")
}

// instanceText matches an instance in the system of an older study: 8 × llama-3.1-70b on h100-sxm TP4.
var instanceText = regexp.MustCompile(`× (.+?) on (.+?) (?:TP|DP|PP|EP)\d`)

// hardwareOfStudy is [hardwareOf] for a study. The first format of studies has no pools, and names its
// hardware only in system.
func hardwareOfStudy(pools []metrics.Deployment, system string) (w hardware) {
	if pools != nil {
		return hardwareOf(pools)
	}
	for _, m := range instanceText.FindAllStringSubmatch(system, -1) {
		w.add(m[1], m[2])
	}
	return w
}
