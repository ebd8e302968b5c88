package livefit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// vLLM reports its limit on the running requests only in its development mode, so bursts of small requests find it.
// They grow, so that a low limit never gets a long queue, and lie just above the usual limits of 16, 64 and 256.
const (
	firstBurst   = 20
	burstGrowth  = 4
	largestBurst = 1024 // vLLM's largest default
)

// batch is what the bursts have shown of a rank's limit.
type batch struct {
	Tried   int  `json:"tried"`   // the size up to which they could grow
	Running int  `json:"running"` // the most requests that ran at once
	IsLimit bool `json:"is_limit"`
}

// knowsLimit reports whether the limit is described, reported or measured. SGLang lists all its arguments, so its
// silence means the default.
func (p *Probe) knowsLimit() bool {
	s := &p.reported.Settings
	listsArguments := s.Parallel.Tensor > 0 && s.Engine == "sglang"
	return listsArguments || s.Args[limitArgument] != nil || p.userConfig.Mentions(tunable.Sequences) || p.index.Batch.IsLimit
}

// plannedBurst returns the largest burst that is still to be sent. It has no clients if there is none.
func (p *Probe) plannedBurst(activity serverinfo.Activity) Load {
	l := Load{Name: "burst", Input: 8, Output: min(128, longestRequest(p.plan, p.Server.Context)/2)}
	room := int(cacheShare*float64(cacheTokens(p.plan))) / (l.Input + l.Output)
	size := min(largestBurst, cmp.Or(p.peak, largestBurst), room*ranksOf(p.plan))
	canBeRead := activity.ByStep && p.metricsCoverAllRanks && len(p.plan.Pools) == 1
	if canBeRead && !p.knowsLimit() && size > p.index.Batch.Tried {
		l.Clients = size
	}
	return l
}

// findLimit sends growing bursts, until one shows the limit, meets other traffic or is refused in part.
func (p *Probe) findLimit(ctx context.Context, status *statusClient, largest Load, o Options) (batch, error) {
	found := batch{Tried: largest.Clients}
	l := largest
	for size := firstBurst; !found.IsLimit && l.Requests < largest.Clients; size *= burstGrowth {
		l.Clients = min(size, largest.Clients)
		l.Requests = l.Clients
		l.Name = fmt.Sprint("burst of ", l.Clients)
		stop := status.watch(ctx)
		r, err := p.replay(ctx, status, l, "", o)
		running, isLimit := levelOf(stop())
		isRefused := errors.Is(err, errFailed)
		if err != nil && !isRefused {
			return batch{}, err
		}
		found.IsLimit = isLimit && running >= found.Running && r.Disturbed == ""
		found.Running = max(found.Running, running)
		if isRefused {
			o.Say(usererr.Of(err).OneLine())
		}
		if isRefused || r.Disturbed != "" {
			break
		}
	}
	return found, nil
}

// watch reads the server's activity until stop is called.
func (p *statusClient) watch(ctx context.Context) (stop func() []serverinfo.Activity) {
	ctx, cancel := context.WithCancel(ctx)
	var seen []serverinfo.Activity
	var reader sync.WaitGroup
	reader.Go(func() {
		for sleep(ctx, 50*time.Millisecond) {
			seen = append(seen, p.activity(ctx))
		}
	})
	return func() []serverinfo.Activity {
		cancel()
		reader.Wait()
		return seen
	}
}

// levelOf returns the most requests that ran on a rank. That is its limit if in several forward passes others waited
// although the cache had room.
func levelOf(seen []serverinfo.Activity) (running int, isLimit bool) {
	const leastPasses, fullCache = 3, 0.95
	for _, a := range seen {
		running = max(running, a.Fullest.Running)
	}
	passes := map[int64]bool{} // by the count of tokens after them
	for _, a := range seen {
		r := a.Fullest
		holdsAnother := r.Usage*float64(running+1) < fullCache*float64(running)
		if r.Running == running && r.Waiting > 0 && holdsAnother {
			passes[a.Outputs] = true
		}
	}
	return running, len(passes) >= leastPasses
}

// BatchLimit says what a finished measurement has shown of the server's limit. It is "" if that was known before.
func (p *Probe) BatchLimit() string {
	found := p.index.Batch
	switch {
	case found.IsLimit:
		return fmt.Sprintf("The server's batch limit was measured: max_num_seqs %d.", found.Running)
	case p.knowsLimit() || len(p.plan.Pools) > 1:
		return ""
	}
	least := max(1, found.Running, mostStreams(filepath.Join(p.dir, heavy))/ranksOf(p.plan))
	return fmt.Sprintf("The server's batch limit is at least %s, and is assumed to be %s: if you know it, add --set %s=N.",
		human.Count(float64(least)), human.Count(float64(p.plan.Pools[0].Engine.MaxNumSeqs)), tunable.Sequences)
}

// mostStreams returns how many requests of a run were surely decoded at once, or 0 if it cannot be read. A tenth of
// each stream is left out at both ends, since the network may delay one request's end past the next one's start.
func mostStreams(dir string) (most int) {
	const firstColumn, lastColumn = "first_token_ms", "last_token_ms"
	r, err := runs.Open(dir, runs.Columns{Numbers: []string{firstColumn, lastColumn}})
	if err != nil {
		return 0
	}
	first, last := r.Requests.Numbers(firstColumn), r.Requests.Numbers(lastColumn)
	margin := func(i int) float64 { return (last[i] - first[i]) / 10 }
	for i := range first {
		at := first[i] + margin(i)
		open := 0
		for k := range first {
			if first[k]+margin(k) <= at && at < last[k]-margin(k) {
				open++
			}
		}
		most = max(most, open)
	}
	return most
}
