package calibration

import (
	"bytes"
	_ "embed"
	"fmt"

	"github.com/reprise-sim/reprise/internal/files/table"
)

// Metrics of a serving run.
const (
	TPOT = "tpot" // mean time per output token
	TTFT = "ttft" // mean time to first token
	Run  = "run"  // from the first request to the last token
)

// Range is the prediction error of a metric for one engine, GPU generation, model kind and band of
// measured prompt lengths.
type Range struct {
	Figure string
	Scope
	Longest int64 // longest measured prompt in this band, tokens
	// Low and High are the P10 and P90 of measured / predicted, with each source held out in turn.
	// Like describes the runs they are based on.
	Low, High float64
	Sources   int
	Like      string

	Runs, Deployments int
	// Mean, median and P90 of the absolute error in %, with a deployment or a source left out.
	ByDeployment, BySource [3]float64
}

//go:embed ranges.csv
var rangeRows []byte

// Ranges returns the built-in ranges, short prompts first.
var Ranges = table.Embedded("ranges.csv", rangeRows, func(file string, text []byte) (list []Range, err error) {
	t, err := table.Read(file, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	for r := range t.Rows() {
		list = append(list, Range{
			Figure: r.Text("figure"), Scope: ReadScope(r), Longest: int64(r.Int("longest")),
			Low: r.Number("low"), High: r.Number("high"), Sources: r.Int("sources"), Like: r.Text("like"),
			Runs: r.Int("runs"), Deployments: r.Int("deployments"),
			ByDeployment: [3]float64{r.Number("mean"), r.Number("median"), r.Number("p90")},
			BySource:     [3]float64{r.Number("source_mean"), r.Number("source_median"), r.Number("source_p90")},
		})
	}
	return list, t.Err()
})

// FindRange returns the error range of a metric for a deployment and prompt length. The prompt may
// exceed the longest measured one by 25 %. Beyond that, ok is false and found.Longest is the
// longest measured prompt, if any.
func FindRange(figure string, d Scope, prompt int64) (found Range, ok bool) {
	for _, r := range Ranges() {
		if r.Figure == figure && r.Covers(d) {
			if found = r; prompt <= r.Longest+r.Longest/4 {
				return r, true
			}
		}
	}
	return found, false
}

// FewestSources is the minimum number of sources for a numeric range.
const FewestSources = 3

// Expect describes, in one line, the expected range of a metric on a real server. ms is the
// prediction; if it is 0, the line gives factors instead of times.
func Expect(figure string, d Scope, prompt int64, ms float64) string {
	name := map[string]string{TPOT: "mean TPOT", TTFT: "mean TTFT"}[figure]
	like := fmt.Sprintf("%s models under %s on %s GPUs", map[string]string{Dense: "dense", Mixture: "MoE"}[d.Kind], d.Family(), d.Generation)
	r, ok := FindRange(figure, d, prompt)
	switch {
	case !ok && r.Longest == 0:
		return fmt.Sprintf("%s: error not measured for %s", name, like)
	case !ok:
		return fmt.Sprintf("%s: error not measured for prompts of %d tokens; runs of %s end at %d", name, prompt, like, r.Longest)
	case r.Sources < FewestSources:
		return fmt.Sprintf("%s: expect half to double; too few sources measured similar runs for a closer range", name)
	}
	basis := fmt.Sprintf("in 8 of 10 cases (%s; %d sources, each left out of the fit)", r.Like, r.Sources)
	if !(ms > 0) {
		return fmt.Sprintf("%s: expect %.2f to %.2f times the prediction %s", name, r.Low, r.High, basis)
	}
	digits := 0
	if ms < 10 {
		digits = 1
	}
	return fmt.Sprintf("%s: expect %.*f to %.*f ms %s", name, digits, r.Low*ms, digits, r.High*ms, basis)
}
