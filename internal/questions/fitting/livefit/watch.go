package livefit

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// A server's gauges and counters lag behind its answers, so they are read a few times before they are believed.
const (
	readings = 8
	pause    = 250 * time.Millisecond
)

// sleep reports whether a time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// settled reads the server's activity until it is as wanted, or for two seconds.
func (p *statusClient) settled(ctx context.Context, wanted func(serverinfo.Activity) bool) (a serverinfo.Activity) {
	for range readings {
		if !sleep(ctx, pause) {
			return a
		}
		a = p.activity(ctx)
		if !a.Known || wanted(a) {
			break
		}
	}
	return a
}

// pastStaleGauge reads on from a busy reading while the counters stand still. An idle SGLang kept its last number of
// running requests for 30 s, until its pull requests 26495 and 31517.
func (p *statusClient) pastStaleGauge(ctx context.Context, first serverinfo.Activity) serverinfo.Activity {
	const mostSeconds = 35
	a := first
	for range mostSeconds {
		hasWorked := a.Prompts-first.Prompts+a.Outputs-first.Outputs > slack(0)
		if !a.Busy || hasWorked || !sleep(ctx, time.Second) {
			break
		}
		a = p.activity(ctx)
	}
	return a
}

func isIdle(a serverinfo.Activity) bool { return !a.Busy }

const waitOrInsist = "Wait until the server is idle, or add --while-busy to measure it all the same."

// unobserved is the clause for a load during which other traffic could not be seen.
const unobserved = "may have served other requests, which its metrics do not show"

// countsAll reports whether a reading after a load has the tokens of all described ranks.
func (p *Probe) countsAll(a serverinfo.Activity) bool {
	if a.Frontend {
		return a.Outputs > 0
	}
	return a.Known && p.metricsCoverAllRanks
}

// statesInstances reports whether the user has said how many instances answer.
func (p *Probe) statesInstances() bool {
	return len(p.plan.Pools) > 1 || fitting.StatesInstances(p.userConfig)
}

// isBusy reports whether the server's metrics show work. It sends no request for tokens.
func (p *statusClient) isBusy(ctx context.Context) bool {
	const more = 4 // readings; a short request can fall between two, but it moves the counters
	first := p.pastStaleGauge(ctx, p.settled(ctx, isIdle))
	busy := first.Busy
	for i := 0; i < more && !busy && sleep(ctx, pause); i++ {
		busy = p.activity(ctx) != first
	}
	return busy
}

// checkInstances asks for the number of instances if the metrics cannot confirm it. The counter of an engine does,
// by having all tokens of each load. A frontend names its workers, once they have answered.
func (p *Probe) checkInstances(activity serverinfo.Activity, o Options) error {
	described := 0
	for i := range p.plan.Pools {
		described += p.plan.Pools[i].Instances
	}
	isConfirmed := activity.Workers > 0 || !activity.Frontend && p.countsAll(activity)
	p.index.Uncounted = !isConfirmed && p.Server.Workers == 0
	switch {
	case activity.Workers > described && !o.WhileBusy:
		return usererr.New("%s has %d workers, but the configuration has %d", p.Server.URL, activity.Workers, described).
			Remedy("Give their number with --instances %d.", activity.Workers)
	case activity.Workers > described: // those of other models count too
		p.index.Uncounted = true
	case !isConfirmed && !p.statesInstances() && !o.WhileBusy:
		return usererr.New("%s has no counter that confirms that one server answers, and several would be mistaken for a fast one", p.Server.URL).
			Remedy("Give --target the URL of one worker with /metrics, for which SGLang needs --enable-metrics.").
			Remedy("Or make sure that the servers are idle, and add their number with --instances N.")
	}
	return nil
}

// slack returns by how many tokens a counter may differ from a load's own, as through health checks.
func slack(tokens int64) int64 { return 32 + tokens/100 }

// otherTraffic compares the server's counters since an earlier reading with the tokens of a load. It returns a clause
// on what else the server did, or "", and the last reading. If the counters lack tokens, the URL leads to several
// servers, and that is an error.
func (p *Probe) otherTraffic(
	ctx context.Context, status *statusClient, before serverinfo.Activity, prompts, outputs int64,
) (clause string, after serverinfo.Activity, err error) {
	hasAll := func(a serverinfo.Activity) bool { return a.Outputs-before.Outputs >= outputs-slack(outputs) }
	after = status.settled(ctx, func(a serverinfo.Activity) bool { return hasAll(a) && !a.Busy })
	after = status.pastStaleGauge(ctx, after)
	otherPrompts, otherOutputs := after.Prompts-before.Prompts-prompts, after.Outputs-before.Outputs-outputs
	switch {
	case !before.Known || !p.countsAll(after):
		clause = unobserved
	case !hasAll(after):
		err = usererr.New("%s counted only a part of the %s tokens that it returned, so several replicas seem to answer there",
			p.Server.URL, human.Count(float64(outputs))).
			Remedy("Give --target the URL of one worker, or add their number with --instances N.")
	case otherPrompts > slack(prompts) || otherOutputs > slack(outputs):
		clause = fmt.Sprintf("served other requests with %s prompt and %s output tokens", human.Count(float64(max(0, otherPrompts))), human.Count(float64(max(0, otherOutputs))))
	case after.Busy:
		clause = "served other requests, which were still running at the end"
	}
	return clause, after, err
}
