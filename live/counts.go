package live

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/results/draftreuse"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/live/probe"
	"github.com/reprise-sim/reprise/metrics"
)

// Some figures, such as preemptions, exist only in a server's own counters. This file reads those counters before and
// after a repetition, and reports the difference. Behind a gateway, /metrics may describe only one of several workers,
// so counters that do not cover the whole run are marked as partial and left out.

// watched returns the servers whose metrics and plug-ins describe the run: the workers that the user has named with
// --worker, or else the targets.
func (r *Replay) watched() []*probe.Capabilities {
	if r.workers != nil {
		return r.workers
	}
	return r.servers
}

// hidesWorkers reports whether c is a gateway to several workers, and has more of them than the user has named.
func (r *Replay) hidesWorkers(c *probe.Capabilities) bool { return c.Workers > max(1, len(r.workers)) }

// hasUnwatchedPeers reports whether watched server i may share its calls with workers that nobody watches.
func (r *Replay) hasUnwatchedPeers(i int) bool {
	if r.workers == nil {
		return r.hidesWorkers(r.servers[i])
	}
	return slices.ContainsFunc(r.servers, r.hidesWorkers)
}

// counts holds each watched server's counters, which cover all of its clients.
type counts struct {
	plugin []*probe.Counters // nil for a server without the plug-in
	// From /metrics. A value is −1 if it is not reported, and −2 ([fell]) if the counter has decreased.
	preemptions, outputs []int64
	partial              []bool              // the metrics describe only some of the run
	drafts               []*draftreuse.Count // nil if not reported, or if they fell
}

// fell marks a counter that is lower than before: the server has restarted, or another worker has answered.
const fell = -2

// countTimeout bounds reading the counters, which delays the end of a run.
const countTimeout = 5 * time.Second

// count reads the servers' cumulative counters. It skips /metrics if scraping is off.
func (r *Replay) count(ctx context.Context) counts {
	ctx, stop := context.WithTimeout(ctx, countTimeout)
	defer stop()
	n := len(r.watched())
	c := counts{make([]*probe.Counters, n), slices.Repeat([]int64{-1}, n), slices.Repeat([]int64{-1}, n), make([]bool, n), make([]*draftreuse.Count, n)}
	for i, server := range r.watched() {
		if server.Package != nil {
			c.plugin[i] = r.prober(server.URL).Counters(ctx)
		}
		if r.settings.ScrapeMs > 0 {
			p, _ := r.metricsOf(ctx, server.URL)
			c.preemptions[i], c.outputs[i] = p.counters()
			c.drafts[i] = serverinfo.Drafts(p)
		}
	}
	return c
}

// countSince returns what the servers have counted during a run. It marks a server's metrics as partial if they show
// fewer output tokens than the collector has received. A server may count a call a moment after its answer, so such
// metrics are read again a few times.
func (r *Replay) countSince(ctx context.Context, before counts, b *collector) (c counts) {
	const tries, pause = 5, 100 * time.Millisecond
	for try := 1; ; try++ {
		c = r.count(ctx).since(before)
		for i := range c.partial {
			counted, received := c.outputs[i], b.outputs[int32(i)]
			if r.workers != nil { // it is unknown which worker served a call, so compare the totals
				counted, received = total(c.outputs), total(slices.Collect(maps.Values(b.outputs)))
			}
			missesTokens := counted >= 0 && counted < received
			fellWithoutRestart := counted == fell && b.failures.Calls == 0 // a restart would have failed calls
			c.partial[i] = missesTokens || fellWithoutRestart
		}
		if try == tries || !slices.Contains(c.partial, true) {
			break
		}
		time.Sleep(pause)
	}
	for i := range c.partial {
		hasMetrics := max(c.outputs[i], c.preemptions[i]) >= 0
		if hasMetrics && r.hasUnwatchedPeers(i) {
			c.partial[i] = true
		}
		if c.partial[i] || c.preemptions[i] < 0 {
			c.preemptions[i] = -1
		}
	}
	return c
}

// total returns the sum of counts. If any is unknown, which is negative, it returns the lowest of them.
func total(counts []int64) (sum int64) {
	for _, n := range counts {
		if n < 0 {
			return slices.Min(counts)
		}
		sum += n
	}
	return sum
}

// addCounts adds the preemptions of named workers to a summary, and a finding for partial metrics.
func (r *Replay) addCounts(s *metrics.Summary, c counts) {
	if r.workers != nil {
		s.Preemptions = total(c.preemptions)
		s.PerBucket[0].Preemptions = s.Preemptions
		if len(r.servers) == 1 {
			s.PerInstance[0].Preemptions = s.Preemptions
		}
	}
	var urls []string
	for i, server := range r.watched() {
		if c.partial[i] {
			urls = append(urls, server.URL)
		}
	}
	if urls != nil {
		s.Findings.Add("metrics_partial", "The metrics of %s do not cover all workers of this run, so preemptions, queues and KV usage are unknown; name every worker with --worker.",
			strings.Join(urls, ", "))
	}
}

// deviations describes where servers deviated from what was forced.
func (r *Replay) deviations(c counts) (lines []string) {
	for i, plugin := range c.plugin {
		if plugin == nil {
			continue
		}
		for _, line := range plugin.Astray() {
			lines = append(lines, r.watched()[i].URL+": "+line)
		}
	}
	return lines
}

// pluginCounts returns the plug-ins' counters, first for the targets and then for the workers. An entry is nil if it is
// unknown, as when a gateway has passed on the counters of only one of several workers.
func (r *Replay) pluginCounts(c counts) []*probe.Counters {
	if r.workers != nil {
		return append(make([]*probe.Counters, len(r.servers)), c.plugin...)
	}
	for i, server := range r.servers {
		if c.partial[i] || r.hidesWorkers(server) {
			c.plugin[i] = nil
		}
	}
	return c.plugin
}

// since returns the change since an earlier reading. It is unknown for a server that restarted.
func (c counts) since(before counts) counts {
	change := func(now, then int64) int64 {
		switch {
		case now < 0 || then < 0:
			return -1
		case now < then:
			return fell
		}
		return now - then
	}
	for i := range c.plugin {
		if now, then := c.plugin[i], before.plugin[i]; now == nil || then == nil || now.CallsForced < then.CallsForced {
			c.plugin[i] = nil
		} else {
			meanwhile := now.Since(*then)
			c.plugin[i] = &meanwhile
		}
		c.preemptions[i] = change(c.preemptions[i], before.preemptions[i])
		c.outputs[i] = change(c.outputs[i], before.outputs[i])
		c.drafts[i] = draftreuse.Between(before.drafts[i], c.drafts[i])
	}
	return c
}

// unreachable lists the servers that no longer respond or that return a gateway error.
func (r *Replay) unreachable(ctx context.Context) (urls []string) {
	for _, server := range r.servers {
		ctx, stop := context.WithTimeout(ctx, countTimeout)
		if _, status, err := r.client.Get(ctx, server.URL+"/v1/models", r.header); err != nil || status >= http.StatusBadGateway {
			urls = append(urls, server.URL)
		}
		stop()
	}
	return urls
}
