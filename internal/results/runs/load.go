package runs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// Load is how a benchmark sent its requests. Zero values are not stated.
type Load struct {
	Rate        float64 // per second; infinite: all at once
	Concurrency int
}

func (l Load) String() string {
	var parts []string
	if math.IsInf(l.Rate, 1) {
		parts = append(parts, "an unlimited rate")
	} else if l.Rate > 0 {
		parts = append(parts, human.Short(l.Rate)+" requests/s")
	}
	if l.Concurrency > 0 {
		parts = append(parts, fmt.Sprint("concurrency ", l.Concurrency))
	}
	return strings.Join(parts, " and ")
}

// Compare orders loads by rate, and then by concurrency.
func (l Load) Compare(other Load) int {
	return cmp.Or(cmp.Compare(l.Rate, other.Rate), l.Concurrency-other.Concurrency)
}

// LogConfig returns the configuration of a run that stands for a log or a benchmark's result. period says that
// it covers a time, so that nobody chose its number of requests.
func LogConfig(l Load, coversPeriod bool) json.RawMessage {
	arrival := map[string]any{"mode": "trace", "speedup": 1}
	if math.IsInf(l.Rate, 1) {
		arrival["process"] = "burst"
	} else if l.Rate > 0 {
		arrival["rate"] = l.Rate
	}
	if l.Concurrency > 0 {
		arrival["mode"] = "concurrency"
		arrival["concurrency"] = l.Concurrency
	}

	text, _ := json.Marshal(map[string]any{"arrival": arrival, "run": map[string]bool{"period": coversPeriod}}) // its numbers are finite
	return text
}

// Load returns the load of [LogConfig].
func (r *Run) Load() Load {
	l := Load{r.Setting("arrival.rate").Num, int(r.Setting("arrival.concurrency").Int())}
	if r.Setting("arrival.process").Str == "burst" {
		l.Rate = math.Inf(1)
	}
	return l
}

// CoversPeriod reports whether the run's number of requests is a result, as in a timed run or a service's log.
func (r *Run) CoversPeriod() bool { return r.Timed() || r.Setting("run.period").Bool() }

// IsSummary reports whether the run stands for a benchmark's result without a row for each request.
func (r *Run) IsSummary() bool { return r.IsLog() && r.Requests.Len == 0 }

// MeanLengths returns the mean input and output tokens of the completed requests.
func (r *Run) MeanLengths() (input, output float64) {
	n := r.Figure(summarykey.AccountingCompleted)
	return r.Figure(summarykey.TotalInputTokens) / n, r.Figure(summarykey.TotalOutputTokens) / n
}

// SameLoad reports whether two logs can be repeats of one measurement. Benchmarks need the same concurrency, and
// the same rate within the 2 % by which guidellm's derived rates may vary.
func SameLoad(a, b *Run) bool {
	const maxRateRatio = 1.02
	return a.Load().Concurrency == b.Load().Concurrency &&
		!differByFactor(a.Load().Rate, b.Load().Rate, maxRateRatio) &&
		!LengthsDiffer(a, b)
}

// LengthsDiffer reports whether the mean lengths of two benchmarks differ more than those of two samples of a data set.
func LengthsDiffer(a, b *Run) bool {
	const maxLengthRatio = 1.5
	inputA, outputA := a.MeanLengths()
	inputB, outputB := b.MeanLengths()
	return a.Load() != Load{} &&
		(differByFactor(inputA, inputB, maxLengthRatio) || differByFactor(outputA, outputB, maxLengthRatio))
}

func differByFactor(x, y, factor float64) bool { return max(x, y) > factor*min(x, y) }
