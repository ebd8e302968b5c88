//go:build linux

package suite

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// minRequests lets the median of an open loop leave out one request that was held up.
const minRequests = 3

// measuredLoad is a replay on the plain server.
type measuredLoad struct {
	name        string // of its run
	label       string // in the table
	summary     gjson.Result
	predictions []gjson.Result // before the fit, and after it if there is one
}

// warmUp sends the loads that are not measured.
func (r *modelRun) warmUp(ctx context.Context, s *server) error {
	for i, loop := range r.Loads.Prediction.WarmUp {
		if _, err := r.replay(ctx, s, fmt.Sprint("warm-up-", i+1), loop.flags()...); err != nil {
			return err
		}
	}
	return nil
}

// measureLoads replays the closed loops, and then the open ones. After an error, it returns those that it has measured.
func (r *modelRun) measureLoads(ctx context.Context, s *server) ([]measuredLoad, error) {
	closedLoops := r.Loads.Prediction.Closed

	var loads []measuredLoad
	for _, loop := range closedLoops {
		name := fmt.Sprintf("%s-clients-%d", loop.runName(), loop.Clients)
		label := fmt.Sprintf("%s, concurrency %d", loop.label(), loop.Clients)
		load, err := r.measureLoad(ctx, s, name, label, loop.flags())
		if err != nil {
			return loads, err
		}
		loads = append(loads, load)
	}

	// To measure the capacity for each load's lengths would take as long as the loads. So it is simulated, and scaled by
	// the simulation's error at the peak. It only sets a rate, and no prediction rests on it.
	peak := slices.MaxFunc(closedLoops, func(a, b ClosedLoop) int { return cmp.Compare(a.Clients, b.Clients) })
	measuredPeak := loads[slices.Index(closedLoops, peak)].summary.Get(summarykey.RequestThroughput).Num
	simulatedPeak, err := r.simulateThroughput(ctx, s, peak)
	if err != nil {
		return loads, err
	}

	for _, loop := range r.Loads.Prediction.Open {
		saturated := peak
		saturated.Prompt, saturated.Output = loop.Prompt, loop.Output
		simulatedCapacity, err := r.simulateThroughput(ctx, s, saturated)
		if err != nil {
			return loads, err
		}

		name := fmt.Sprintf("%s-percent-%.0f", loop.runName(), 100*loop.Fraction)
		label := fmt.Sprintf("%s, %.0f %% of capacity", loop.label(), 100*loop.Fraction)
		load, err := r.measureLoad(ctx, s, name, label, loop.flags(simulatedCapacity*measuredPeak/simulatedPeak))
		if err != nil {
			return loads, err
		}
		loads = append(loads, load)
	}
	return loads, nil
}

func (r *modelRun) measureLoad(ctx context.Context, s *server, name, label string, flags []string) (measuredLoad, error) {
	run, err := r.replay(ctx, s, name, flags...)
	return measuredLoad{name: name, label: label, summary: run.Get("summary")}, err
}

// checkNoCacheHits fails if the server skipped prompt tokens. Each replay makes up prompts that no other one has.
func checkNoCacheHits(loads []measuredLoad) error {
	for _, load := range loads {
		if ratio := load.summary.Get(summarykey.CacheHitRatio).Num; ratio > 0 {
			return fmt.Errorf("%s/%s: %.2g %% of the prompt tokens hit the prefix cache", Plain, load.name, 100*ratio)
		}
	}
	return nil
}

// simulateThroughput returns the requests a second that a closed loop reaches without the fit.
func (r *modelRun) simulateThroughput(ctx context.Context, s *server, loop ClosedLoop) (float64, error) {
	summary, err := r.simulate(ctx, s, loop.runName()+"-capacity", append(loop.flags(), r.routingFlags("uniform")...)...)
	return summary.Get(summarykey.RequestThroughput).Num, err
}

func (l Lengths) label() string {
	if l.Spread > 0 {
		return fmt.Sprintf("about %d + %d", l.Prompt, l.Output)
	}
	return fmt.Sprintf("%d + %d", l.Prompt, l.Output)
}

func (l Lengths) runName() string {
	return strings.NewReplacer(" + ", "-", " ", "-").Replace(l.label())
}

func (l Lengths) flags() []string {
	return words("--input %d --output %d --set trace.spread=%g", l.Prompt, l.Output, l.Spread)
}

func (l ClosedLoop) flags() []string {
	return append(l.Lengths.flags(), words("--concurrency %d --limit %d", l.Clients, l.Requests)...)
}

// flags takes the capacity in requests a second.
func (l OpenLoop) flags(capacity float64) []string {
	rate := l.Fraction * capacity
	requests := max(minRequests, int(rate*l.Seconds))
	return append(l.Lengths.flags(), words("--rate %.3g --limit %d", rate, requests)...)
}
