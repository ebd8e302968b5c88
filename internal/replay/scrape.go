package replay

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/reprise-sim/reprise/internal/base/files/jsondepth"
	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

// scraper samples each server's /metrics in its own goroutine. The values go to server_metrics.csv, except for metrics
// about the server's process. The values that a simulation also has are kept, and go to instances.csv at the end if
// they cover all workers of the run (server_counters.go). A failed scrape writes no line.
type scraper struct {
	stop    context.CancelFunc
	running sync.WaitGroup

	mu                      sync.Mutex
	file                    *csv.Writer
	samplesFile             *rundir.Samples
	pendingSamples          []metrics.Sample
	numSucceeded, numFailed atomic.Int64
}

// startScraper starts sampling. The scraper does nothing if no files are written (draft is nil), or if scraping is off.
func (r *Replay) startScraper(ctx context.Context, draft *rundir.Draft) (*scraper, error) {
	s := &scraper{stop: func() {}}
	if draft == nil || r.settings.ScrapeMs == 0 {
		return s, nil
	}

	f, err := draft.File(rundir.ScrapesFile)
	if err != nil {
		return nil, err
	}
	s.samplesFile, err = draft.Samples([]string{defaultBucket})
	if err != nil {
		return nil, err
	}
	s.file = csv.NewWriter(f)
	s.file.Write([]string{"time_ms", "target", "name", "labels", "value"}) // the writer keeps its first error

	ctx, s.stop = context.WithCancel(ctx)
	for i, c := range r.watchedServers() {
		s.running.Go(func() {
			ticker := time.NewTicker(msToDuration(r.settings.ScrapeMs))
			defer ticker.Stop()
			r.scrapeSettings(ctx, s, c.URL, c.Dialect)
			for {
				r.scrapeOnce(ctx, s, int32(i), c.URL)
				select {
				case <-ticker.C:
				case <-ctx.Done():
					return
				}
			}
		})
	}
	return s, nil
}

const metricsPath = "/metrics"

func (r *Replay) fetchMetrics(ctx context.Context, url string) (p metricsPage, ok bool) {
	text, status, err := r.client.Get(ctx, url+metricsPath, r.header)
	if err != nil || status != http.StatusOK {
		return nil, false
	}
	p, err = parseMetrics(text)
	return p, err == nil
}

// scrapeSettings adds the settings of a server that reports them on a page of its own, as SGLang does.
func (r *Replay) scrapeSettings(ctx context.Context, s *scraper, url string, d *dialect.Dialect) {
	if d != dialect.SGLang {
		return
	}
	for _, path := range d.Pages {
		text, status, err := r.client.Get(ctx, url+path, r.header)
		if err != nil || status != http.StatusOK || !jsondepth.OK(text) {
			continue
		}
		if labels := dialect.SettingsLabels(laxjson.Parse(text)); labels != "" {
			s.mu.Lock()
			s.file.Write([]string{csvNumber(r.clock.nowMs()), url, dialect.SettingsRow, labels, "1"})
			s.mu.Unlock()
			return
		}
	}
}

func (r *Replay) scrapeOnce(ctx context.Context, s *scraper, serverIndex int32, url string) {
	atMs := r.clock.nowMs()
	families, ok := r.fetchMetrics(ctx, url)
	if !ok {
		if ctx.Err() == nil {
			s.numFailed.Add(1)
		}
		return
	}

	s.numSucceeded.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if sample, ok := sampleOf(families); ok {
		sample.TimeMs, sample.Instance = atMs, serverIndex
		s.pendingSamples = append(s.pendingSamples, sample)
	}

	for _, name := range slices.Sorted(maps.Keys(families)) {
		if isProcessMetric(name) {
			continue
		}
		for _, v := range valuesOf(families[name]) {
			s.file.Write([]string{csvNumber(atMs), url, v.name, v.labels, csvNumber(v.value)})
		}
	}
}

// end stops the scrapers and returns any write error.
func (s *scraper) end() error {
	s.stop()
	s.running.Wait()
	if s.file == nil {
		return nil
	}
	s.file.Flush()
	return s.file.Error()
}

// writeSamples writes the samples of the servers whose metrics are not partial.
func (s *scraper) writeSamples(partial []bool) error {
	for _, sample := range s.pendingSamples {
		if partial[sample.Instance] {
			continue
		}
		if err := s.samplesFile.Add(sample); err != nil {
			return err
		}
	}
	return nil
}

// addFindings adds a finding if some scrapes failed. If all failed, the servers are assumed to have no metrics, and
// there is no finding.
func (s *scraper) addFindings(findings *metrics.Findings) {
	if succeeded, failed := s.numSucceeded.Load(), s.numFailed.Load(); succeeded > 0 && failed > 0 {
		findings.Add("scrapes_missed",
			"%s of %s requests for /metrics failed, so the server metrics have gaps; check the servers' logs.",
			human.Count(failed), human.Count(succeeded+failed))
	}
}

// parseMetrics parses the Prometheus text format.
func parseMetrics(text []byte) (metricsPage, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return nil, errors.Join(errors.New("metrics"), err)
	}
	return families, nil
}

// isProcessMetric reports whether a metric is about the server's process and not about serving.
func isProcessMetric(name string) bool {
	first, _, hasMore := strings.Cut(name, "_")
	return hasMore && slices.Contains([]string{"python", "process", "http", "go", "promhttp"}, first)
}

type metricValue struct {
	name, labels string
	value        float64
}

// valuesOf flattens a metric family. Histograms and summaries yield their count and sum, which give
// the mean over any interval.
func valuesOf(f *dto.MetricFamily) (list []metricValue) {
	name := f.GetName()
	for _, m := range f.GetMetric() {
		labels := labelsOf(m)
		switch {
		case m.Counter != nil:
			list = append(list, metricValue{name, labels, m.Counter.GetValue()})
		case m.Gauge != nil:
			list = append(list, metricValue{name, labels, m.Gauge.GetValue()})
		case m.Untyped != nil:
			list = append(list, metricValue{name, labels, m.Untyped.GetValue()})
		case m.Histogram != nil:
			list = append(list, metricValue{name + "_count", labels, float64(m.Histogram.GetSampleCount())})
			list = append(list, metricValue{name + "_sum", labels, m.Histogram.GetSampleSum()})
		case m.Summary != nil:
			list = append(list, metricValue{name + "_count", labels, float64(m.Summary.GetSampleCount())})
			list = append(list, metricValue{name + "_sum", labels, m.Summary.GetSampleSum()})
		}
	}
	return list
}

// labelsOf formats a metric's labels as in the Prometheus text format, without the labels listed in except.
func labelsOf(m *dto.Metric, except ...string) string {
	var pairs []string
	for _, l := range m.GetLabel() {
		if !slices.Contains(except, l.GetName()) {
			pairs = append(pairs, l.GetName()+"="+strconv.Quote(l.GetValue()))
		}
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}

// csvNumber formats a number for CSV; NaN is empty.
func csvNumber(v float64) string {
	if math.IsNaN(v) {
		return ""
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}
