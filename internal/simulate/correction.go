package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/trace"
)

// fitWarningCodes are the codes of a fit's findings that concern every run that uses its correction.
var fitWarningCodes = []string{
	"description_in_doubt", "times_in_doubt", "reuse_differs", "ttft_unexplained", "thin_evidence", "rows_left_out",
	"several_services",
}

// PutsFitInDoubt reports whether a finding of a fit makes every run with its correction say that the fit is in doubt.
func PutsFitInDoubt(code string) bool { return slices.Contains(fitWarningCodes, code) }

// WasFittedTo reports whether every pool of a plan has a correction that was fitted to the log t on its own kind of server.
func WasFittedTo(p *Plan, t trace.Trace) bool {
	for i := range p.Pools {
		c := p.Pools[i].Correction()
		if c == nil || !c.Applies || c.Assumed || c.Card.Digest != rundir.Digest(t) {
			return false
		}
	}
	return true
}

// CorrectionFindings says where a pool's fit does not apply, is only assumed or is outdated, and repeats the warnings
// that a correction has stored.
func (p *Pool) CorrectionFindings() (findings metrics.Findings) {
	c := p.Correction()
	if c == nil {
		return append(p.fixedTimesFindings(), outdatedFitFindings(p.Fit())...)
	}

	if !c.Applies {
		findings.Add("fit_not_applied",
			"%s corrects only %s, so the times of %s on %s under %s are not corrected: measure that too, or allow for the wider error.",
			c.File, c.For, p.ModelName(), p.GPUName(), cmp.Or(p.Latency.Engine, p.Engine.Backend))
		return findings
	}

	if c.Assumed {
		findings.Add("fit_assumed",
			"%s measured %s. Other GPUs and engines are assumed to be as much %s than predicted, and keep their wider error range: measure the one that you choose.",
			c.File, c.For, fasterOrSlower(c))
	}
	return slices.Concat(findings, fitWarnings(c), outdatedFitFindings(c.Fit), p.changedEstimateFindings(c.Fit))
}

// changedEstimateFindings says why the KV cache of the measured server stays although its estimate has changed.
func (p *Pool) changedEstimateFindings(f *predict.Fit) (findings metrics.Findings) {
	observed := p.ObservedCache()
	if observed == nil || observed.Source != f.File || !f.HasNewCacheEstimate() {
		return nil
	}

	findings.AddAtMost(metrics.Note, "outdated_fit",
		"Reprise or the file of the GPU has changed since %s was fitted, and with it the estimated KV cache. This run starts from the %s that the measured server reported.",
		f.File, human.GB(f.Server.CacheBytes))
	return findings
}

// outdatedFitFindings says if a fit, which may be nil, is or may be relative to other built-in times than today's.
func outdatedFitFindings(f *predict.Fit) (findings metrics.Findings) {
	const code = "outdated_fit"
	switch {
	case f == nil:
	case f.Rescaled != nil && !f.Rescaled.Succeeded():
		findings.Add(code, "%s. Its forward passes are still %.0f %% off their fitted times, so run reprise fit on %s again.",
			describeRescaling(f), 100*f.Rescaled.MeanError, f.Card.Data)
	case f.Unchecked != nil:
		findings.AddAtMost(metrics.Note, code,
			"%s applies as stored, but it is unknown whether the built-in times of its server have changed since the fit: %s",
			f.File, usererr.Of(f.Unchecked).Statement()+".")
	case f.PredatesGraphSizes:
		findings.AddAtMost(metrics.Note, code,
			"%s is from Reprise 0.16.0 or earlier, which assumed other CUDA graphs, CPU offload caches or KV transfers for some servers. To be sure of its times, run reprise fit on %s again.",
			f.File, f.Card.Data)
	case f.Rescaled != nil:
		findings.AddAtMost(metrics.Note, code, "%s. The measured server thus keeps its fitted times.", describeRescaling(f))
	}
	return findings
}

func describeRescaling(f *predict.Fit) string {
	change := fmt.Sprintf("its weights by %.3f", f.Rescaled.Scale)
	if f.Card.Base == regression.BaseFactor {
		change = fmt.Sprintf("its factor of %.3f by %.3f, to %.3f", f.Factor/f.Rescaled.Scale, f.Rescaled.Scale, f.Factor)
	}
	return fmt.Sprintf("Reprise or the file of the GPU has changed since %s was fitted, so this run adapts each part of a forward pass, and in all multiplies %s",
		f.File, change)
}

// fitWarnings returns the warnings of a fit under one opening sentence. Warnings with the same code are merged, because
// summaries of many runs keep only one finding of each code.
func fitWarnings(c *predict.Correction) (findings metrics.Findings) {
	opening := fmt.Sprintf("The fit of %s, with its factor of %.2f, is in doubt.", c.File, c.Factor)
	for _, code := range fitWarningCodes {
		var texts []string
		var firstAdvice advice.Advice
		for _, f := range c.Card.Findings {
			if f.Code == code {
				texts = append(texts, f.Text)
				firstAdvice = cmp.Or(firstAdvice, f.Advice)
			}
		}

		if texts != nil {
			findings.Join(metrics.Finding{
				Code:   code,
				Text:   opening + " " + strings.Join(texts, " "),
				Advice: firstAdvice,
			})
			opening = "Also for " + c.File + ":"
		}
	}
	return findings
}

// Hardware names what the time of a forward pass depends on. It is "" without a named GPU and model.
func (p *Pool) Hardware() string {
	if p.GPU == nil || p.Sharded == nil {
		return ""
	}
	return fmt.Sprintf("%s on %s %s with %s weights",
		p.Sharded.Model.Name, p.GPU.Name, p.Sharded.Layout, p.Sharded.Weights)
}

// fixedTimesFindings warns if a latency model that was fitted to forward passes is used for hardware that it may not
// have measured. A model that was fitted with a named GPU and language model needs no warning,
// because it refuses other hardware.
func (p *Pool) fixedTimesFindings() (findings metrics.Findings) {
	fitted := p.Fit()
	if fitted == nil || p.Hardware() == "" {
		return nil
	}

	if card := fitted.Card; card.Settings == nil && card.Hardware != p.Hardware() {
		findings.Add("fit_assumed",
			"%s holds the times of %s, and %s gets the same times: fit the forward passes of that setup, %s.",
			fitted.File,
			cmp.Or(card.Hardware, "a server that it does not name"),
			p.Hardware(),
			advice.On("", "with its --gpu and --model"))
	}
	return findings
}

// fasterOrSlower says how the measured servers differ from the prediction. The prediction includes any speedup in the
// settings of the fit.
func fasterOrSlower(c *predict.Correction) string {
	predicted := cmp.Or(c.Card.Settings.Speedup, 1)
	switch isFaster := c.Factor < predicted; {
	case isFaster != (c.DecodeFactor < predicted):
		return "faster or slower"
	case isFaster:
		return "faster"
	}
	return "slower"
}

// describeCorrection says whether the pool's times are corrected. It is "" without a correction.
func (p *Pool) describeCorrection() string {
	c := p.Correction()
	switch {
	case c == nil:
		return ""
	case !c.Applies:
		return "not corrected"
	case c.Assumed:
		return "assumed to be as much " + fasterOrSlower(c) + " as in " + c.File
	case p.CacheOrigin() != "":
		return "corrected by " + c.File + ", KV cache " + p.CacheOrigin()
	}
	return "corrected by " + c.File
}

// TextEffect says how TPOT would change if the loads that a correction measured with random tokens had text instead. It
// returns "" if there are no such loads.
func TextEffect(c *regression.Card) string {
	var ratios []float64
	for _, p := range cmp.Or(c.Requests, &regression.RequestCard{}).Points {
		if p.AsText.TPOTMs > 0 {
			ratios = append(ratios, p.AsText.TPOTMs/p.Predicted.TPOTMs)
		}
	}
	if ratios == nil {
		return ""
	}

	ends := []string{human.Change(slices.Min(ratios)), human.Change(slices.Max(ratios))}
	return "TPOT " + strings.Join(slices.Compact(ends), " to ")
}

// AssumesText reports whether the pool defaults to the expert routing of text, although its correction was measured
// with random tokens.
func (p *Pool) AssumesText() bool {
	return p.Corrected() && p.Latency.Routing == "" && TextEffect(p.Correction().Card) != ""
}

// DescribeRouting says whether a corrected pool has the expert routing of text or of random tokens. It returns "" if
// there is nothing to point out, as when both the pool and its fit use text.
func (p *Pool) DescribeRouting() string {
	switch {
	case p.AssumesText():
		return fmt.Sprintf(
			"expert routing of text (%s against the measured random tokens, which latency.routing=random keeps)",
			TextEffect(p.Correction().Card))
	case p.Corrected() && p.Latency.Routing == "random" && p.Sharded.Model.MoE():
		return "expert routing of random tokens"
	}
	return ""
}

// correctionFactor returns the factor by which a correction multiplies the pool's pass times, or 0 if none applies.
func (p *Pool) correctionFactor() float64 {
	if !p.Corrected() {
		return 0
	}
	return p.Correction().Factor
}

// HasTerms reports whether the pool has a correction with terms besides its factor.
func (p *Pool) HasTerms() bool { return p.Corrected() && p.Correction().Terms != predict.NoTerms }
