package traffic

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
)

// labelValues holds the values that labels have had.
type labelValues map[model.LabelName][]string

func (v labelValues) add(labels model.Metric, names []model.LabelName) {
	for _, name := range names {
		if labels[name] != "" {
			v.addValue(name, labels[name])
		}
	}
}

func (v labelValues) addValue(name model.LabelName, value model.LabelValue) {
	if i, found := slices.BinarySearch(v[name], string(value)); !found {
		v[name] = slices.Insert(v[name], i, string(value))
	}
}

// list names the labels that have had at least so many values, as matchers.
func (v labelValues) list(least int) string {
	const most = 8
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(v)) {
		for i, value := range v[name] {
			if i == most {
				parts = append(parts, fmt.Sprintf("%d more", len(v[name])-most))
			} else if i < most && len(v[name]) >= least {
				parts = append(parts, fmt.Sprintf("%s=%.100q", name, value))
			}
		}
	}
	return strings.Join(parts, ", ")
}

// fleet collects the raw samples of a service's servers.
type fleet struct {
	selection       Selection
	period          frommetrics.Span
	servers         map[string]*server
	series          map[model.Fingerprint]*series
	queues          map[string]*queue
	matched, others labelValues
	places          labelValues
	onGauges        model.LabelSet // has each label that any gauge has
	onCounters      model.LabelSet
	nameStarts      map[string]bool // see [splitName]
}

func newFleet(s Selection, period frommetrics.Span) *fleet {
	return &fleet{
		selection: s, period: period, servers: map[string]*server{}, series: map[model.Fingerprint]*series{}, queues: map[string]*queue{},
		matched: labelValues{}, others: labelValues{}, places: labelValues{},
		onGauges: model.LabelSet{}, onCounters: model.LabelSet{}, nameStarts: map[string]bool{},
	}
}

// selects reports whether a series is read, and notes its labels.
func (f *fleet) selects(labels model.Metric) bool {
	key, start := splitName(string(labels[model.MetricNameLabel]))
	switch roles[key] {
	case unknown:
		return false
	case held:
		return f.selection.exclusions().matches(labels)
	}
	if !f.selection.matches(labels) {
		f.others.add(labels, serviceLabels)
		return false
	}
	f.matched.add(labels, serviceLabels)
	f.places.add(labels, placeLabels)
	f.nameStarts[start] = true
	if roles[key].isGauge() {
		maps.Copy(f.onGauges, labels)
	} else {
		maps.Copy(f.onCounters, labels)
	}
	return true
}

// selected returns the samples that are read. VictoriaMetrics writes NaN where a series ends (its issue 5806).
func (f *fleet) selected(matrix model.Matrix) (kept model.Matrix, err error) {
	const largest = 1 << 53 // up to here a float counts exactly
	for _, stream := range matrix {
		stream.Values = slices.DeleteFunc(stream.Values, func(v model.SamplePair) bool {
			return math.IsNaN(float64(v.Value)) || int64(v.Timestamp) < f.period.FromMs || int64(v.Timestamp) > f.period.ToMs
		})
		if len(stream.Values) == 0 || !f.selects(stream.Metric) {
			continue
		}
		for _, v := range stream.Values {
			if v.Value < 0 || v.Value >= largest {
				return nil, usererr.New("%s must be a count, but is %.6g at %s",
					stream.Metric[model.MetricNameLabel], float64(v.Value), moment(int64(v.Timestamp)))
			}
		}
		kept = append(kept, stream)
	}
	return kept, f.checkOneService()
}

// add reads samples that are not earlier than those before.
func (f *fleet) add(matrix model.Matrix) error {
	matrix, err := f.selected(matrix)
	if err != nil {
		return err
	}
	for _, stream := range matrix {
		if roleOf(stream.Metric) == held {
			f.addQueue(stream)
			continue
		}
		s := f.seriesOf(stream.Metric)
		for _, v := range stream.Values {
			atMs := int64(v.Timestamp)
			s.server.pending[atMs] = append(s.server.pending[atMs], sample{s, math.Round(float64(v.Value))})
		}
	}
	byAddress := map[string]int{} // several scrapers may have counted the same requests
	for _, s := range f.sorted() {
		if err := s.flush(); err != nil {
			return err
		}
		if s.keepsFalling() && s.requests > frommetrics.MaxRequests {
			return s.check() // which has the cause of so many
		}
		byAddress[s.address] = max(byAddress[s.address], s.requests)
	}
	if lists.Sum(slices.Collect(maps.Values(byAddress))) > frommetrics.MaxRequests {
		return frommetrics.ErrTooMany
	}
	return nil
}

// sorted returns the servers in an order that the scrapers' labels do not change.
func (f *fleet) sorted() (all []*server) {
	for _, key := range slices.Sorted(maps.Keys(f.servers)) {
		all = append(all, f.servers[key])
	}
	return all
}

// askForOneMatch adds the remedy to an error that lists labels.
func askForOneMatch(refusal *usererr.Error) error {
	return refusal.Advise("trace.match", "Choose one of them with --match LABEL=VALUE.")
}

func (f *fleet) checkOneService() error {
	if several := f.matched.list(2); several != "" {
		return askForOneMatch(usererr.New("the metrics are of several models or scrape jobs (%s)", several))
	}
	return nil
}

// serverOf names a server by all labels but the engine's own. Those include any that only gauges or only counters have,
// such as the labels of SGLang's clients (--tokenizer-metrics-allowed-custom-labels).
func (f *fleet) serverOf(labels model.Metric) *server {
	naming := model.LabelSet(labels.Clone())
	maps.DeleteFunc(naming, func(name model.LabelName, _ model.LabelValue) bool {
		lacks := func(seen model.LabelSet) bool { return len(seen) > 0 && seen[name] == "" }
		return slices.Contains(engineLabels, name) || lacks(f.onGauges) || lacks(f.onCounters)
	})
	address := addressOf(labels)
	key := address + naming.String()
	if f.servers[key] == nil {
		f.servers[key] = &server{labels: naming, address: address, pending: map[int64][]sample{}, isSGLang: isSGLang(labels)}
	}
	return f.servers[key]
}

// seriesOf returns the same series for all spellings of a name.
func (f *fleet) seriesOf(labels model.Metric) *series {
	name := nameOf(labels)
	labels = labels.Clone()
	labels[model.MetricNameLabel] = model.LabelValue(name)
	if s := f.series[labels.Fingerprint()]; s != nil {
		return s
	}
	own := f.serverOf(labels)
	rank := keyOf(labels, rankLabels)
	s := &series{server: own, role: roles[name], gauge: gaugeID{name: name, rank: rank}}
	own.series = append(own.series, s)
	own.has[s.role] = true
	if bound, _ := strconv.ParseFloat(string(labels[model.BucketLabel]), 64); bound > 0 {
		s.bound = math.Floor(bound)
	}
	if s.role.isGauge() && !slices.Contains(own.ranks, rank) {
		own.ranks = append(own.ranks, rank)
	}
	own.Ranks = max(1, len(own.ranks))
	f.series[labels.Fingerprint()] = s
	return s
}

// noSeries is the error for a selection without any server.
func (f *fleet) noSeries() error {
	if found := f.others.list(1); found != "" {
		return askForOneMatch(usererr.New("no series matches, but there are %s", found))
	}
	return usererr.New("no series of %s was found", usererr.Or(namesOf(finished))).
		Remedy("Query the raw samples of vLLM, or of SGLang started with --enable-metrics.").
		Advise("", "Choose a --period and a --match that cover them.")
}

// observation returns what has been collected, unless that is too little to rebuild requests from.
func (f *fleet) observation() (*observation, error) {
	if len(f.servers) == 0 {
		return nil, f.noSeries()
	}
	o := &observation{source: "metrics"}
	servers := f.sorted()
	lacksGauges := false
	for _, s := range servers {
		if err := s.check(); err != nil {
			return nil, err
		}
		lacksGauges = lacksGauges || len(s.Steps) > 0 && !s.has[running]
		o.servers = append(o.servers, s.Server)
	}
	stepMs := frommetrics.UsualStepMs(o.servers)
	countNewServers(servers, f.period, stepMs)
	copies, err := dropCopies(servers)
	if err != nil {
		return nil, err
	}
	for i, s := range servers {
		o.servers[i] = s.Server
	}
	o.gateway, err = f.gateway(stepMs)
	if err != nil {
		return nil, err
	}
	if copies != "" {
		o.notes = append(o.notes, "series with the same counts are read as one server, such as those with "+copies)
	}
	if o.gateway != nil {
		o.notes = append(o.notes, "requests arrive when they enter the gateway's queue, all of which is taken to wait for these servers")
	}
	if lacksGauges {
		o.notes = append(o.notes, "the metrics lack the running requests, so each request's end is used as its arrival time")
	}
	if seenMs := coveredMs(o.servers); f.period.Ms()-seenMs > 3*stepMs {
		o.notes = append(o.notes, fmt.Sprintf("the samples cover only %s of the %s up to %s, so peaks in the rest are missing",
			human.Duration(float64(seenMs)), human.Duration(float64(f.period.Ms())), moment(f.period.ToMs)))
	} else if n := inGaps(o.servers); n > 0 {
		o.notes = append(o.notes, "gaps between a server's samples hide the peaks of "+human.Plural(n, "request"))
	}
	return o, nil
}

// check refuses a server whose samples give no requests, or those of several servers.
func (s *server) check() error {
	if s.keepsFalling() {
		return s.notOneServer(human.Plural(s.falls, "time"))
	}
	hasServed := s.has[finished] || s.has[promptSum] || s.has[outputSum]
	for _, r := range needed {
		if hasServed && !s.has[r] {
			return usererr.New("a server lacks the metric %s", usererr.Or(namesOf(r))).
				Remedy("Scrape and query all of the engine's metrics.").
				Advise("", "In --match, use only labels that all of them have.")
		}
	}
	return nil
}

// coveredMs returns the time during which any server was scraped.
func coveredMs(servers []frommetrics.Server) (ms int64) {
	var all []frommetrics.Span
	for _, s := range servers {
		all = append(all, s.Seen...)
	}
	slices.SortFunc(all, func(a, b frommetrics.Span) int { return cmp.Compare(a.FromMs, b.FromMs) })
	endMs := int64(math.MinInt64)
	for _, span := range all {
		ms += max(0, span.ToMs-max(endMs, span.FromMs))
		endMs = max(endMs, span.ToMs)
	}
	return ms
}

func inGaps(servers []frommetrics.Server) (requests int) {
	for _, server := range servers {
		for _, s := range server.Steps {
			if s.Ms() > longestStepMs {
				requests += s.Finished
			}
		}
	}
	return requests
}

// peakRate returns the most requests per second that the servers have finished together.
func peakRate(servers []frommetrics.Server) (peak float64) {
	changes := map[int64]float64{}
	for _, server := range servers {
		for _, s := range server.Steps {
			rate := 1000 * float64(s.Finished) / float64(s.Ms())
			changes[s.FromMs] += rate
			changes[s.ToMs] -= rate
		}
	}
	rate := 0.0
	for _, atMs := range slices.Sorted(maps.Keys(changes)) {
		rate += changes[atMs]
		peak = max(peak, rate)
	}
	return peak
}

// meanFlags describes finished requests by the flags for traffic without a trace.
func meanFlags(all frommetrics.Step) string {
	n := float64(all.Finished)
	flags := fmt.Sprintf("--input %.0f --output %.0f", all.Prompts.Sum/n, all.Outputs.Sum/n)
	if all.Queried > 0 {
		flags += fmt.Sprintf(" --cached %.1f%%", 100*all.Hits/all.Queried)
	}
	return flags
}

func moment(unixMs int64) string { return time.UnixMilli(unixMs).UTC().Format(time.RFC3339) }

// refuseWarning refuses an answer with a warning, which is how Thanos and remote reads tell of a partial one.
func refuseWarning(warning string) error {
	return usererr.New("the answer may lack samples, because it has the warning %q", warning).
		Remedy("Remove the cause of the warning, and repeat the query.")
}
