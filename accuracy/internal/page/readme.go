package main

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/reprise-sim/reprise/accuracy/internal/results"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/latency/fit"
)

// publisherMedians returns the publishers' median errors in percent, each left out of the fit, in no order.
func publisherMedians(list []*results.Row) (medians []float64) {
	own := map[string][]*results.Row{}
	for _, r := range list {
		own[r.Source] = append(own[r.Source], r)
	}
	for some := range maps.Values(own) {
		medians = append(medians, errorsOf(some, results.WithoutPublisher).Median)
	}
	return medians
}

// selected returns the rows that keep accepts.
func selected(list []results.Row, keep func(*results.Row) bool) (some []*results.Row) {
	for i := range list {
		if keep(&list[i]) {
			some = append(some, &list[i])
		}
	}
	return some
}

// addHeadlines adds the figures that the texts quote, from the held-out runs without a feature.
func addHeadlines(p map[string]string, plain []results.Row) {
	for _, name := range []string{"TPOT, dense", "TPOT, MoE"} {
		some := selected(plain, func(r *results.Row) bool { return kindOf(r) == name })
		p[name] = fmt.Sprintf("%.0f %%", fit.Median(publisherMedians(some)))
	}
	after := calibration.Corrected(false)
	p["Corrected"] = fmt.Sprintf("%.2f to %.2f", after.Low, after.High)
	for name, source := range map[string]string{"LongSpotChecks": "vllm-spot-checks", "LongGPUStack": "gpustack"} {
		var ratios []float64
		for _, r := range selected(plain, func(r *results.Row) bool { return kindOf(r) == "prompts above 8,192 tokens: TTFT" }) {
			if r.Source == source && r.Kind == calibration.Mixture && r.Generation == "hopper" {
				ratios = append(ratios, r.Slower(results.WithoutPublisher))
			}
		}
		p[name] = fmt.Sprintf("%.2f times the measured one in %d", fit.Quantile(ratios, 0.5), len(ratios))
	}
}

// withSection returns a Markdown file in which section replaces the one that has the same heading.
func withSection(path string, section []byte) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	heading, _, _ := bytes.Cut(section, []byte("\n"))
	before, rest, _ := bytes.Cut(text, heading)
	end := bytes.Index(rest, []byte("\n## "))
	if end < 0 {
		return nil, fmt.Errorf("%s needs the heading %q, and another after it", path, heading)
	}
	return slices.Concat(before, section, rest[end:]), nil
}
