package livefit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
)

// vLLM reports its limit on the running requests only in its development mode, so bursts of small requests find the
// limit. The bursts grow, so that a low limit never gets a long queue. Their sizes lie just above the usual limits of
// 16, 64 and 256.
const (
	firstBurst  = 20
	burstGrowth = 4
	maxBurst    = 1024 // vLLM's largest default
)

// burstResult is what the bursts have shown of a rank's batch limit.
type burstResult struct {
	Tried   int `json:"tried"`   // the size of the largest planned burst
	Running int `json:"running"` // the most requests that ran at once

	// IsLimit is set if Running is the batch limit, and not just a lower bound.
	IsLimit bool `json:"is_limit"`
}

// knowsBatchLimit reports whether the limit is configured, reported or measured. SGLang reports all its arguments, so
// if the limit is not among them, the default applies.
func (p *Probe) knowsBatchLimit() bool {
	s := &p.reportedServer.Settings
	listsArguments := s.Parallel.Tensor > 0 && s.Engine == "sglang"
	return listsArguments ||
		s.Args[batchLimitArg] != nil ||
		p.userConfig.Mentions(tunable.MaxNumSeqs) ||
		p.index.Batch.IsLimit
}

// plannedBurst returns the largest burst that is still to be sent. Its Clients is 0 if no burst is to be sent.
func (p *Probe) plannedBurst(activity serverinfo.Activity) Load {
	l := Load{
		Name:   "burst",
		Input:  8,
		Output: min(128, maxRequestTokens(p.plan, p.Server.Context)/2),
	}
	fittingRequests := usableCacheTokens(p.plan) / (l.Input + l.Output)
	size := min(maxBurst, cmp.Or(p.peakClients, maxBurst), fittingRequests*numDecodeRanks(p.plan))

	// A burst shows the limit only if the gauges follow each step, and cover all ranks of a single pool.
	canBeRead := activity.ByStep && p.metricsCoverAllRanks && len(p.plan.Pools) == 1
	if canBeRead && !p.knowsBatchLimit() && size > p.index.Batch.Tried {
		l.Clients = size
	}
	return l
}

// findBatchLimit sends growing bursts, up to the size of largest. It stops early if a burst shows the limit, meets
// other traffic or has failed requests.
func (p *Probe) findBatchLimit(
	ctx context.Context, status *statusClient, largest Load, opts Options,
) (burstResult, error) {
	result := burstResult{Tried: largest.Clients}
	burst := largest
	for size := firstBurst; !result.IsLimit && burst.Requests < largest.Clients; size *= burstGrowth {
		burst.Clients = min(size, largest.Clients)
		burst.Requests = burst.Clients
		burst.Name = fmt.Sprint("burst of ", burst.Clients)

		stop := status.watchActivity(ctx)
		saved, err := p.replay(ctx, status, burst, "", opts)
		running, isLimit := peakRunning(stop())
		_, isRefused := errors.AsType[*failedRequests](err)
		if err != nil && !isRefused {
			return burstResult{}, err
		}

		// This burst's peak is not the limit if an earlier burst exceeded it,
		// or if other traffic may have caused the queue.
		result.IsLimit = isLimit && running >= result.Running && saved.Disturbed == ""
		result.Running = max(result.Running, running)

		if isRefused {
			opts.Say(usererr.Of(err).OneLine())
		}
		if isRefused || saved.Disturbed != "" {
			break
		}
	}
	return result, nil
}

func (c *statusClient) watchActivity(ctx context.Context) (stop func() []serverinfo.Activity) {
	ctx, cancel := context.WithCancel(ctx)
	var readings []serverinfo.Activity
	var reader sync.WaitGroup
	reader.Go(func() {
		for sleep(ctx, 50*time.Millisecond) {
			readings = append(readings, c.readActivity(ctx))
		}
	})

	return func() []serverinfo.Activity {
		cancel()
		reader.Wait()
		return readings
	}
}

// peakRunning returns the most requests that ran on a rank at once. isLimit is set if, in several forward passes at
// that peak, other requests waited although the cache had room.
func peakRunning(readings []serverinfo.Activity) (running int, isLimit bool) {
	const minPasses, fullCache = 3, 0.95
	for _, a := range readings {
		running = max(running, a.Fullest.Running)
	}

	blockedPasses := map[int64]bool{} // keyed by the output token counter, which identifies a pass
	for _, a := range readings {
		r := a.Fullest
		holdsAnother := r.Usage*float64(running+1) < fullCache*float64(running)
		if r.Running == running && r.Waiting > 0 && holdsAnother {
			blockedPasses[a.Outputs] = true
		}
	}
	return running, len(blockedPasses) >= minPasses
}

// BatchLimit returns a sentence on what a finished measurement has shown of the server's batch limit. It returns "" if
// the limit was known before, or if there are several pools.
func (p *Probe) BatchLimit() string {
	bursts := p.index.Batch
	switch {
	case bursts.IsLimit:
		return fmt.Sprintf("The server's batch limit was measured: max_num_seqs %d.", bursts.Running)
	case p.knowsBatchLimit() || len(p.plan.Pools) > 1:
		return ""
	}

	lowerBound := max(1, bursts.Running, maxConcurrentStreams(filepath.Join(p.dir, heavyLoad))/numDecodeRanks(p.plan))
	return fmt.Sprintf(
		"The server's batch limit is at least %s, and is assumed to be %s: if you know it, add --max-num-seqs N.",
		human.Count(float64(lowerBound)),
		human.Count(float64(p.plan.Pools[0].Engine.MaxNumSeqs)))
}

// maxConcurrentStreams returns how many requests of a run were surely decoded at once, or 0 if it cannot be read. A
// tenth of each stream is left out at both ends, since the network may delay one request's end
// past the next one's start.
func maxConcurrentStreams(dir string) (maxOpen int) {
	const firstColumn, lastColumn = "first_token_ms", "last_token_ms"
	r, err := runs.Open(dir, runs.Columns{Numbers: []string{firstColumn, lastColumn}})
	if err != nil {
		return 0
	}

	first, last := r.Requests.Numbers(firstColumn), r.Requests.Numbers(lastColumn)
	margin := func(i int) float64 { return (last[i] - first[i]) / 10 }
	for i := range first {
		startMs := first[i] + margin(i)
		open := 0
		for k := range first {
			if first[k]+margin(k) <= startMs && startMs < last[k]-margin(k) {
				open++
			}
		}
		maxOpen = max(maxOpen, open)
	}
	return maxOpen
}
