package fitting

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// Alternative is a description that differs in one setting, and whose simulation fits the measurement.
type Alternative struct {
	Name    string `json:"name"`
	Setting string `json:"setting"` // as --set takes it
	Speed   *Speed `json:"speed"`   // under the load of [Check.Focus]

	servers     *measuredFleet
	misfit      float64
	imageTokens int // of an image that it adds to each request of the loads that are not normal
}

// olderPresets lists the values of latency.engine for the slower, older versions of each engine.
var olderPresets = map[string][]string{"vllm": {"vllm-0.12", "vllm-0.8"}, "sglang": {"sglang-0.4"}, "trtllm": {"trtllm-1.0"}}

// suspects returns the descriptions that are easily mistaken for the given one, and the usual reasons for a slow
// server. Fits and checks both try them. An engine's log has no loads.
func (s *measuredFleet) suspects(loads []*measurement.Load) []similarConfig {
	e := &s.plan.Pools[0].Engine
	all := append(s.nearby(), similarConfig{name: "no CUDA graphs", key: "latency.max_cudagraph_capture_size", value: 0})
	for _, preset := range olderPresets[e.Backend] {
		all = append(all, similarConfig{name: preset + " or older", key: "latency.engine", value: preset})
	}
	if n := s.stated; n > 1 && !s.pooled {
		all = append(all, similarConfig{name: human.Plural(n/2, "instance"), key: tunable.Instances, value: n / 2})
	}
	if e.EnablePrefixCaching && assumesHits(loads) {
		all = append(all, similarConfig{name: "no prefix caching", key: "engine.enable_prefix_caching", value: false})
	}
	return all
}

// assumesHits reports whether the simulated prompts share prefixes, although no hit was measured.
func assumesHits(loads []*measurement.Load) bool {
	shares := slices.ContainsFunc(loads, func(l *measurement.Load) bool { return l.Shares })
	return shares && !slices.ContainsFunc(loads, func(l *measurement.Load) bool { return l.Cached > 0 })
}

// nameAlternatives gives a fit the explanations of a [Check] for what a factor cannot show: images, and a TTFT that
// stays off. Prompts of equal length that miss the cache pass for time outside the engine, so that is checked too.
func (f *fitter) nameAlternatives(ctx context.Context, o *Outcome) {
	doubtsTTFT := o.Findings.Has("ttft_unexplained") || assumesHits(f.loads) && f.params.requestMs > usualScatterMs
	doubtsSpeed := o.Refusal != nil || o.Findings.Has("description_in_doubt")
	mayLackImages := f.plan.Pools[0].Vision().Hidden > 0 && slices.ContainsFunc(f.loads, func(l *measurement.Load) bool { return l.Rebuilt })
	if !doubtsTTFT && !(doubtsSpeed && mayLackImages) {
		return
	}
	c, err := f.check(ctx, f.loads, nil)
	var first metrics.Findings
	switch {
	case err != nil: // the fit's own verdict stands
	case c.ImageAdvice() != "" && o.Refusal != nil:
		o.Refusal = c.imageDoubt()
		o.Findings = nil // they blame the server for the same misfit
	case c.ImageAdvice() != "":
		first.Add("description_in_doubt", "%s", c.ImageAdvice())
	case doubtsTTFT && len(c.Alternatives) > 0:
		var names []string
		for _, a := range c.Alternatives {
			names = append(names, fmt.Sprintf("%s (%s)", a.Name, a.Setting))
		}
		first.Add("description_in_doubt", "The measured times are normal for a server with %s: if yours is one, add that to the configuration and fit again.", strings.Join(names, ", or with "))
	}
	o.Findings = append(first, o.Findings...)
}

// findAlternatives tries the suspects, and the limits and images that the loads suggest. Of the values of
// max_num_seqs, it keeps the closest. A slower host for images comes first, because that time is only assumed, whereas
// the others contradict the description.
func (c *Check) findAlternatives(ctx context.Context, suspects []similarConfig) {
	limits := c.fitting(ctx, c.batchLimits())
	c.Alternatives = append(append(c.Alternatives, limits[:min(1, len(limits))]...), c.fitting(ctx, suspects)...)
	c.Alternatives = append(c.Alternatives, c.unstatedImages(ctx)...)
	slices.SortStableFunc(c.Alternatives, byMisfit)
	c.Alternatives = slices.Insert(c.Alternatives, 0, c.fitting(ctx, c.slowerHost(ctx))...)
}

func byMisfit(a, b Alternative) int { return cmp.Compare(a.misfit, b.misfit) }

// batchLimits returns the values of max_num_seqs to try. A limit that makes requests queue lies a little above the
// number that were decoded at once. People choose round numbers, and no measurement tells 32 from 33.
func (c *Check) batchLimits() (all []similarConfig) {
	pool := &c.servers.plan.Pools[0]
	decoding := c.Focus().Decoding() / float64(pool.Instances*max(1, pool.Engine.DPSize))
	wasHigher := decoding > float64(pool.Engine.MaxNumSeqs)
	if !c.Focus().TTFT.is(Above) && !wasHigher {
		return nil
	}
	for _, n := range []int{1, 2, 3, 4, 5, 6, 8, 10, 12, 16, 20, 24, 32, 40, 48, 64, 80, 96, 128, 192, 256, 384, 512, 1024} {
		ruledOut := float64(n) < 0.8*decoding || float64(n) > 2*decoding
		if !ruledOut && n != pool.Engine.MaxNumSeqs {
			all = append(all, similarConfig{name: fmt.Sprint("max_num_seqs ", n), key: tunable.Sequences, value: n})
		}
	}
	return all
}

// fitting returns the suspects that fit every load, the closest first.
func (c *Check) fitting(ctx context.Context, suspects []similarConfig) (all []Alternative) {
	for _, n := range suspects {
		other, err := c.servers.with(n.assignment())
		if err != nil { // the model does not fit it
			continue
		}
		a := Alternative{Name: n.name, Setting: fmt.Sprint(n.key, "=", n.value), servers: other}
		if a.fits(ctx, c) {
			all = append(all, a)
		}
	}
	slices.SortStableFunc(all, byMisfit)
	return all
}

// fits simulates each load, and adds up how far the figures are off. A wider range alone is no better fit, so an
// alternative that is to explain a speed must also predict it within 30 %, and better than the description.
func (a *Alternative) fits(ctx context.Context, c *Check) bool {
	const closeBy, gain = 1.3, 1.05
	const batchWeight = 4 // the throughput tells the batch size best
	for _, given := range slices.Backward(c.Loads) {
		load := given.Load
		if a.imageTokens > 0 && !given.Normal {
			load = load.WithImage(a.imageTokens)
		}
		if load == nil {
			return false
		}
		s, err := a.servers.speedAt(ctx, load)
		if err != nil || !s.Normal || s.Throughput.is(Above) || s.Throughput.is(Below) || s.TTFT.is(Below) {
			return false
		}
		_, primary := s.Primary()
		ratio := primary.Measured / primary.Expected
		tooLate := s.TTFT != nil && s.TTFT.Measured > s.TTFT.High+usualScatterMs
		_, before := given.Primary()
		noCloser := given == c.Focus() && gain*distance(ratio) > distance(before.Measured/before.Expected)
		// If the batch is in doubt, the alternative is to explain that, and need not explain the speed.
		mustExplainSpeed := !c.Focus().otherBatch()
		missesSpeed := noCloser || beyond(ratio, closeBy)
		if tooLate || mustExplainSpeed && missesSpeed {
			return false
		}
		// The other figures count as far as the speed of the passes leaves them unexplained.
		a.misfit += distance(ratio)
		if s.TTFT != nil {
			a.misfit += float64(ttftWeight * distance(s.TTFT.Measured/s.TTFT.Expected/ratio))
		}
		if s.Throughput != nil && given.otherBatch() {
			a.misfit += float64(batchWeight * distance(ratio*s.Throughput.Measured/s.Throughput.Expected))
		}
		if given == c.Focus() {
			a.Speed = s
		}
	}
	return true
}
