package report

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

type jsonObject = map[string]any

// omitMissing deletes NaNs and empty objects. The schema requires omitting them instead of null.
func omitMissing(o jsonObject) jsonObject {
	maps.DeleteFunc(o, func(_ string, value any) bool {
		number, _ := value.(float64)
		inner, isObject := value.(jsonObject)
		return math.IsNaN(number) || (isObject && len(inner) == 0)
	})
	return o
}

// statisticsObject builds the schema's Statistics object, or returns nil without a mean.
func statisticsObject(units string, mean float64, more jsonObject) jsonObject {
	if math.IsNaN(mean) {
		return nil
	}
	o := jsonObject{"units": units, "mean": mean}
	maps.Copy(o, omitMissing(more))
	return o
}

func sampleStatistics(units string, values []float64) jsonObject {
	sorted, more := stats.Sorted(values), jsonObject{}
	for key, q := range map[string]float64{
		"min": 0,
		"p50": 0.5,
		"p75": 0.75,
		"p90": 0.9,
		"p95": 0.95,
		"p99": 0.99,
		"max": 1,
	} {
		more[key] = stats.Quantile(sorted, q)
	}
	return statisticsObject(units, stats.Mean(sorted), more)
}

// Benchmark returns a run as a benchmark report 0.2 of llm-d (llm-d/llm-d-benchmark,
// br_v0_2_json_schema.json), ready for encoding/json. It leaves out scenario.stack,
// which would have to be guessed.
func Benchmark(r *runs.Run) map[string]any {
	started := r.Info.Wall.Started
	uid := sha256.Sum256(fmt.Append(nil, started.UnixNano(), r.Digest(), string(r.Info.Config)))
	run := jsonObject{
		"uid":         fmt.Sprintf("%x", uid[:16]),
		"keywords":    []string{"reprise", runKind(r.IsLive())},
		"description": fmt.Sprintf("%s: %s run, latency model: %s", r.Name, runKind(r.IsLive()), r.Info.LatencyModel),
	}
	if ms := r.Info.Wall.TotalMs; r.IsLive() {
		run["time"] = jsonObject{
			"start":    started,
			"end":      started.Add(time.Duration(ms * 1e6)),
			"duration": fmt.Sprintf("PT%.3fS", ms/1000),
		}
	}
	return omitMissing(jsonObject{"version": "0.2", "run": run, "scenario": scenarioObject(r),
		"results": jsonObject{"request_performance": jsonObject{"aggregate": aggregateObject(r)}}})
}

func scenarioObject(r *runs.Run) jsonObject {
	length := func(total string) jsonObject {
		if mean := r.Figure(total) / r.Figure(summarykey.AccountingCompleted); mean >= 1 {
			return jsonObject{"distribution": "other", "value": mean}
		}
		return nil
	}
	if length(summarykey.TotalInputTokens) == nil { // the schema requires the input length
		return nil
	}

	standardized := jsonObject{"tool": "reprise", "tool_version": r.Info.Tool.Version, "source": "unknown",
		"input_seq_len": length(summarykey.TotalInputTokens), "output_seq_len": length(summarykey.TotalOutputTokens),
		"concurrency": runs.Number(r.Setting("arrival.concurrency"))}
	return jsonObject{
		"load": jsonObject{
			"metadata":     jsonObject{},
			"standardized": omitMissing(standardized),
			"native":       jsonObject{"config": r.Info.Config},
		},
	}
}

func aggregateObject(r *runs.Run) jsonObject {
	latency := func(units string, l *compare.Latency) jsonObject {
		stat := func(name string) float64 { return r.Figure(fmt.Sprintf(l.Summary, name)) }
		return statisticsObject(units, stat("mean"), jsonObject{
			"stddev": stat("std"),
			"min":    stat("min"),
			"p50":    stat("median"),
			"p75":    stat("p75"),
			"p90":    stat("p90"),
			"p95":    stat("p95"),
			"p99":    stat("p99"),
			"max":    stat("max"),
		})
	}
	rate := func(units, path string) jsonObject { return statisticsObject(units, r.Figure(path), nil) }
	count := func(status string) int64 { return r.Summary.Get("accounting." + status).Int() }

	// The normalized time per output token is a request's E2E divided by its output tokens.
	outputs, perToken := r.OfMeasured("output_tokens"), r.OfMeasured("e2e_ms")
	for i, n := range outputs {
		perToken[i] /= max(1, n)
	}

	return omitMissing(jsonObject{
		"requests": omitMissing(jsonObject{"total": count("offered"), "failures": count("failed") + count("rejected"),
			"incomplete":    count("unfinished") + count("cancelled"),
			"input_length":  sampleStatistics("count", r.OfMeasured("input_tokens")),
			"output_length": sampleStatistics("count", outputs)}),
		"latency": omitMissing(jsonObject{
			"time_to_first_token":              latency("ms", compare.TTFT),
			"request_latency":                  latency("ms", compare.E2E),
			"time_per_output_token":            latency("ms/token", compare.TPOT),
			"inter_token_latency":              latency("ms/token", compare.ITL),
			"normalized_time_per_output_token": sampleStatistics("ms/token", perToken),
		}),
		"throughput": omitMissing(jsonObject{"request_rate": rate("queries/s", summarykey.RequestThroughput),
			"input_token_rate":  rate("tokens/s", summarykey.InputThroughput),
			"output_token_rate": rate("tokens/s", summarykey.OutputThroughput),
			"total_token_rate":  rate("tokens/s", summarykey.TotalThroughput)}),
	})
}
