package traffic

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
)

// queue is one queue of the flow control of llm-d's endpoint picker, which holds requests while all servers are full.
type queue struct {
	labels  model.Metric
	lengths map[int64]int // by the time of their scrape
}

var (
	queueLabels = []model.LabelName{"inference_pool", "model_name", "target_model_name", "priority", "fairness_id"} // the picker's own
	placeLabels = []model.LabelName{"model_name", "namespace", "cluster"}                                           // tie it to its servers
)

// addQueue joins the samples that several scrapers have of a queue.
func (f *fleet) addQueue(stream *model.SampleStream) {
	key := addressOf(stream.Metric) + keyOf(stream.Metric, queueLabels)
	if f.queues[key] == nil {
		labels := stream.Metric.Clone()
		labels["model_name"] = cmp.Or(labels["target_model_name"], labels["model_name"])
		f.queues[key] = &queue{labels: labels, lengths: map[int64]int{}}
	}
	for _, v := range stream.Values {
		f.queues[key].lengths[int64(v.Timestamp)] = count(float64(v.Value))
	}
}

// gateway returns the steps of the queues before the selected servers.
func (f *fleet) gateway(stepMs int64) (steps []frommetrics.Step, err error) {
	pools := labelValues{}
	for _, key := range slices.Sorted(maps.Keys(f.queues)) {
		q := f.queues[key]
		isElsewhere := slices.ContainsFunc(placeLabels, func(name model.LabelName) bool {
			return q.labels[name] != "" && f.places[name] != nil && !slices.Contains(f.places[name], string(q.labels[name]))
		})
		if !isElsewhere {
			pools.addValue("inference_pool", q.labels["inference_pool"])
			steps = append(steps, q.steps(f.period, stepMs)...)
		}
	}
	if several := pools.list(2); several != "" && steps != nil {
		return nil, usererr.New("the gateway's queues cannot be assigned to servers, because they are of several pools (%s)", several).
			Advise("trace.match", "Exclude the other pools with --match 'LABEL!=VALUE'.")
	}
	return steps, nil
}

// steps takes a queue that appears during the period to have been empty, since its first request creates the series.
func (q *queue) steps(period frommetrics.Span, stepMs int64) (steps []frommetrics.Step) {
	times := slices.Sorted(maps.Keys(q.lengths))
	lastMs := times[0] - stepMs
	for _, atMs := range times {
		before := q.lengths[lastMs]
		if now := q.lengths[atMs]; lastMs >= period.FromMs && before+now > 0 {
			steps = append(steps, frommetrics.Step{Span: frommetrics.Span{FromMs: lastMs, ToMs: atMs}, Waiting: now, Growth: now - before})
		}
		lastMs = atMs
	}
	return steps
}
