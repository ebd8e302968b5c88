package traffic

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
)

// longestStepMs is the longest time between two scrapes that shows more than means do. It allows for jitter.
const longestStepMs = 121_000

// server turns the scrapes of one server into steps.
type server struct {
	frommetrics.Server
	labels   model.LabelSet // that name it
	address  string
	series   []*series
	has      [numRoles]bool
	ranks    []string
	isSGLang bool

	pending   map[int64][]sample // by the time of their scrape
	scrapedMs int64              // the time of the latest scrape
	lastMs    int64              // and of the latest that was no dip
	open      int                // running and waiting requests at that time
	cancelled cancellations

	first    frommetrics.Step // from the server's start to its first scrape
	totals   []total          // at each scrape
	requests int              // of all steps
	busiest  int              // the most requests that have finished in a step
	falls    int              // of its counters
}

// series is one time series of a server.
type series struct {
	server *server
	role   role
	gauge  gaugeID
	bound  float64 // of a bucket
	known  bool
	last   float64 // for a counter, the highest since the server's start
	lastMs int64
}

// gaugeID names the batch or a queue of a data-parallel rank.
type gaugeID struct{ name, rank string }

type sample struct {
	*series
	value float64
}

// flush reads the pending scrapes. It drops those that it has seen, as at the edge between two queries.
func (s *server) flush() error {
	for _, atMs := range slices.Sorted(maps.Keys(s.pending)) {
		isFirst := s.totals == nil
		sinceMs := atMs - s.scrapedMs
		if !isFirst && sinceMs <= 0 {
			continue
		}
		fell := s.fallOf(s.pending[atMs], sinceMs)
		s.scrapedMs = atMs
		if fell != noFall && sinceMs >= sameMomentMs {
			s.falls++
		}
		switch fell {
		case foreign:
			return s.notOneServer("at " + moment(atMs) + " without a restart")
		case dip:
			continue
		case restart:
			s.cancelled = cancellations{hasBase: true}
			for _, own := range s.series {
				own.last = 0
			}
		}
		step := s.step(s.pending[atMs], atMs)
		if isFirst {
			s.first = step
		} else {
			s.add(step)
			s.requests += step.Finished
		}
		s.lastMs = atMs
	}
	clear(s.pending)
	return nil
}

func (s *server) add(step frommetrics.Step) {
	last := len(s.Seen) - 1
	switch {
	case step.Ms() > longestStepMs:
	case last >= 0 && s.Seen[last].ToMs == step.FromMs:
		s.Seen[last].ToMs = step.ToMs
	default:
		s.Seen = append(s.Seen, step.Span)
	}
	if step.Ms() <= longestStepMs {
		s.busiest = max(s.busiest, step.Finished)
	}
	if !isIdle(step) {
		s.Steps = append(s.Steps, step)
	}
}

func isIdle(s frommetrics.Step) bool {
	return s.Finished+s.Running+s.Waiting == 0 && s.Growth == 0 && s.Prompts.Sum+s.Outputs.Sum+s.Queried == 0
}

// step returns what has changed up to a scrape.
func (s *server) step(scrape []sample, atMs int64) frommetrics.Step {
	// The first value of a late series is its base, but a running SGLang creates a counter when it first adds to it.
	startsAtZero := s.totals == nil || s.isSGLang && slices.ContainsFunc(scrape, func(one sample) bool { return one.known })
	var grown counts
	var histograms [numRoles]histogram
	for _, one := range scrape {
		isLate := !one.known && !startsAtZero
		if isLate || one.role.isGauge() {
			one.last = one.value
		}
		if isLate {
			s.cancelled = cancellations{}
		}
		growth := max(0, one.value-one.last)
		one.last += growth
		one.lastMs = atMs
		one.known = true
		grown[one.role] += growth
		if one.role == promptBucket || one.role == outputBucket {
			histograms[one.role] = append(histograms[one.role], frommetrics.Bucket{UpTo: one.bound, Count: count(growth)})
		}
	}
	now, isWhole := s.levels(atMs)
	s.totals = append(s.totals, total{atMs: atMs, prompts: now[promptSum], outputs: now[outputSum]})
	step := frommetrics.Step{
		Span:     frommetrics.Span{FromMs: s.lastMs, ToMs: atMs},
		Finished: count(grown[finished]), Running: count(now[running]), Waiting: count(now[waiting]),
		Prompts: frommetrics.Lengths{Sum: grown[promptSum], Buckets: histograms[promptBucket].buckets()},
		Outputs: frommetrics.Lengths{Sum: grown[outputSum], Buckets: histograms[outputBucket].buckets()},
		Hits:    grown.reused(), Queried: grown[queried],
	}
	if s.isSGLang {
		step.Queried = grown[promptSum]
	}
	step.Growth = step.Running + step.Waiting - s.open
	s.open += step.Growth
	if isWhole && s.has[begun] && s.has[running] {
		s.cancelled.addTo(&step, now)
	}
	return step
}

// reused returns the tokens that were found in a cache. Some connectors leave a prompt's last token to compute.
func (c counts) reused() float64 {
	if enginelog.IsHandOver(c[queried]-max(c[begun], c[finished]), c[hits], c[external]) {
		return c[hits]
	}
	return c[hits] + c[external]
}

// levels adds up the latest values of the series, and reports whether the counts of requests are all of one scrape.
// SGLang may repeat a gauge for each tensor-parallel rank, and list each priority beside the total.
func (s *server) levels(atMs int64) (now counts, isWhole bool) {
	isWhole = true
	highest := map[gaugeID]float64{}
	for _, own := range s.series {
		isLive := own.known && atMs-own.lastMs <= longestStepMs
		countsRequests := own.role == begun || own.role == finished || own.role == running
		if isLive && countsRequests && own.lastMs != atMs {
			isWhole = false
		}
		if !own.role.isGauge() {
			now[own.role] += own.last
		} else if isLive && own.last > highest[own.gauge] {
			now[own.role] += own.last - highest[own.gauge]
			highest[own.gauge] = own.last
		}
	}
	return now, isWhole
}

// count returns a number of requests. Sums of such numbers cannot overflow.
func count(value float64) int { return int(math.Round(min(value, 2*frommetrics.MaxRequests))) }

// histogram counts the lengths up to each bound. Several series may have the same bound.
type histogram []frommetrics.Bucket

// buckets returns the lengths between neighbouring bounds, where there are any.
func (h histogram) buckets() (filled []frommetrics.Bucket) {
	slices.SortFunc(h, func(a, b frommetrics.Bucket) int { return cmp.Compare(a.UpTo, b.UpTo) })
	var below frommetrics.Bucket
	for i, b := range h {
		if i+1 < len(h) && h[i+1].UpTo == b.UpTo {
			h[i+1].Count += b.Count
			continue
		}
		if b.Count > below.Count {
			filled = append(filled, frommetrics.Bucket{Above: below.UpTo, UpTo: b.UpTo, Count: b.Count - below.Count})
		}
		below = b
	}
	return filled
}
