package livefit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// Probe is the measurement of a server.
type Probe struct {
	Server *Server // with what was measured of its settings
	Loads  []Load  // the last one is not fitted

	dir                   string
	index                 index
	reported              *Server
	userConfig            *config.Base // the user's description
	peak                  int          // see [New]
	mergedConfig          *config.Base // the completed description
	plan                  *run.Plan
	metricsCoverAllRanks  bool // the server's metrics are those of all described ranks
	findings              metrics.Findings
	blockOverrideFindings metrics.Findings // those that plan has only because it states the server's blocks

	predictedMs map[Load]float64 // the duration of each load that is to be measured
}

// New plans the measurement of a server that base describes. dir keeps the runs. peak is the number of clients of the
// heavy load, which no other load exceeds, or 0 for the usual ones.
func New(base *config.Base, s *Server, dir string, peak int) (p *Probe, err error) {
	p = &Probe{reported: s, userConfig: base, dir: dir, peak: peak}
	p.index, err = readIndex(dir)
	if err != nil {
		return nil, err
	}
	return p, p.replan(batch{})
}

// complete describes the server anew, as if it had also reported what the bursts have found. A batch above the assumed
// limit replaces that too.
func (p *Probe) complete(found batch) error {
	describe := func(s *Server) error {
		*p = Probe{
			Server: s, Loads: p.Loads, dir: p.dir, index: p.index,
			reported: p.reported, userConfig: p.userConfig, peak: p.peak, predictedMs: p.predictedMs,
		}
		return p.mergeServerSettings(p.userConfig)
	}
	s := p.reported
	namesModel := s.Settings.Args["model"] != nil || s.Settings.Args["model_path"] != nil
	if !namesModel && !p.userConfig.Mentions(tunable.Model) { // a served name may be an alias, so the user's comes first
		s = s.with("model", s.Model)
	}
	if found.IsLimit {
		return describe(s.with(limitArgument, found.Running))
	}
	if err := describe(s); err != nil || found.Running <= p.plan.Pools[0].Engine.MaxNumSeqs {
		return err
	}
	return describe(s.with(limitArgument, found.Running))
}

// replan completes the description, and plans the loads for it.
func (p *Probe) replan(found batch) (err error) {
	if err := p.complete(found); err != nil {
		return err
	}
	p.Loads, err = planLoads(p.plan, p.Server.Context, p.peak)
	if i := slices.IndexFunc(p.Loads, func(l Load) bool { return l.Name == heavy && l.Clients < p.peak }); i >= 0 {
		p.findings.Add("no_effect", "--concurrency %d is more than the KV cache or the largest batch holds, so the heavy load has %s.", p.peak, human.Plural(p.Loads[i].Clients, "client"))
	}
	return err
}

// Open returns the finished measurement in a folder, to be fitted without its server.
func Open(base *config.Base, dir string) (p *Probe, err error) {
	p = &Probe{userConfig: base, dir: dir}
	p.index, err = readIndex(dir)
	if err != nil {
		return nil, err
	}
	if len(p.index.Runs) != len(usualLoads) {
		return nil, usererr.New("the measurement in %s is unfinished, with %d of %d loads", dir, len(p.index.Runs), len(usualLoads)).
			Remedy("Repeat the command with --target to measure the rest.")
	}
	p.reported = new(p.index.Server)
	for _, r := range p.index.Runs {
		p.Loads = append(p.Loads, r.Load)
	}
	return p, p.complete(p.index.Batch)
}

// Options say how to measure.
type Options struct {
	Live      live.Options // of each replay, without its folder
	WhileBusy bool         // other traffic is named, and not refused
	Say       func(line string)
}

// Measure tells the plan, and replays the loads that the folder lacks. After an error it has the finished ones.
func (p *Probe) Measure(ctx context.Context, o Options) error {
	server := newPages(p.Server.URL, &o.Live)
	defer server.client.Close()
	o.Say(fmt.Sprintf("measuring %s: %s", p.Server.URL, run.DescribeSystem(p.plan)))
	now := server.activity(ctx)
	if !p.index.isCurrent(now) || !p.index.describes(p.reported) {
		if p.index.Runs != nil {
			o.Say("the runs in " + p.dir + " will be replaced: the server's counters do not show that it is unchanged")
		}
		p.index = index{Server: *p.reported, Outputs: now.Outputs, Started: now.Started}
	}
	missing, err := p.announce(ctx, o)
	if err != nil {
		return err
	}
	burst := p.plannedBurst(now)
	if burst.Clients > 0 {
		o.Say(fmt.Sprintf("  first, if it is idle, bursts of up to %s requests of %d + %d tokens find its batch limit", human.Count(float64(burst.Clients)), burst.Input, burst.Output))
	} else if missing == nil {
		return nil
	}
	isBusy := server.isBusy(ctx)
	if isBusy && !o.WhileBusy {
		err = usererr.New("%s is serving requests, which the measurement would slow down", p.Server.URL).Remedy(waitOrInsist)
	} else if !now.Frontend {
		err = p.checkInstances(now, o)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return err
	}
	if isBusy {
		burst.Clients = 0
	}
	if err := p.index.write(p.dir); err != nil {
		return err
	}
	err = p.send(ctx, server, burst, missing, o)
	if ctx.Err() != nil { // the interrupted load has moved the counter
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		p.index.Outputs = max(p.index.Outputs, server.settled(ctx, isIdle).Outputs)
	}
	return errors.Join(err, p.index.write(p.dir))
}

// send replays the warm-up, any bursts, and the missing loads.
func (p *Probe) send(ctx context.Context, server *statusClient, burst Load, missing []Load, o Options) error {
	warmUp, err := p.replay(ctx, server, warmUpFor(p.Loads), "", o)
	if err != nil {
		return err
	}
	if burst.Clients > 0 && warmUp.Disturbed == "" {
		p.index.Batch, err = p.findLimit(ctx, server, burst, o)
		if err == nil {
			missing, err = p.announce(ctx, o)
		}
		if err != nil {
			return err
		}
	}
	for _, l := range missing {
		dir := filepath.Join(p.dir, l.Name)
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		r, err := p.replay(ctx, server, l, dir, o)
		if err != nil {
			return errors.Join(err, os.RemoveAll(dir))
		}
		p.index.Runs = append(p.index.Runs, r)
		slices.SortFunc(p.index.Runs, func(a, b savedRun) int { return slices.Index(p.Loads, a.Load) - slices.Index(p.Loads, b.Load) })
		if err := p.index.write(p.dir); err != nil {
			return err
		}
	}
	return nil
}

// announce plans the loads, drops the runs that no longer count, and returns the loads that are to be measured. It
// tells the plan, or after the first time what has changed in it.
func (p *Probe) announce(ctx context.Context, o Options) (missing []Load, err error) {
	var told []Load
	if p.predictedMs != nil {
		told = p.Loads
	}
	if err := p.replan(p.index.Batch); err != nil {
		return nil, err
	}
	p.index.Runs = slices.DeleteFunc(p.index.Runs, func(r savedRun) bool {
		_, err := rundir.Open(filepath.Join(p.dir, r.Name))
		return err != nil || !slices.Contains(p.Loads, r.Load) || !p.accepts(r.Disturbed, o)
	})
	const withRamp = 1.15
	p.predictedMs = map[Load]float64{}
	for _, l := range p.Loads {
		state := "kept in " + p.dir
		if !slices.ContainsFunc(p.index.Runs, func(r savedRun) bool { return r.Load == l }) {
			ms, err := p.predictMs(ctx, l)
			if err != nil {
				return nil, err
			}
			p.predictedMs[l] = ms
			missing, state = append(missing, l), fmt.Sprintf("about %.0f s", max(1, withRamp*ms/1000))
		}
		if slices.Contains(told, l) {
			continue
		}
		o.Say(fmt.Sprintf("  %-5s %s of %d + %d tokens, %d at a time: %s", l.Name, human.Plural(l.Requests, "request"), l.Input, l.Output, l.Clients, state))
	}
	return missing, nil
}

// replay sends a load, and writes its run to dir unless that is "".
func (p *Probe) replay(ctx context.Context, server *statusClient, l Load, dir string, o Options) (savedRun, error) {
	s := live.Defaults()
	s.Targets, s.Model = []string{p.Server.URL}, p.Server.Model
	s.Tokens, s.Arrival = live.TokensLength, l.arrival()
	s.Run, s.CacheSalt = rand.Text()[:12], live.SaltRun
	if dir != "" { // a burst would reach the server in an order that no simulation knows
		everyMs := math.Ceil(p.predictedMs[l] / float64(l.Requests)) // so the last starts about when the first ends
		s.RampMs = everyMs * float64(l.Clients)
	}
	o.Live.Out = dir
	r, err := live.Prepare(ctx, s, l.trace(s.Run), o.Live)
	if err != nil {
		return savedRun{}, cmp.Or(ctx.Err(), err)
	}
	before := server.settled(ctx, isIdle)
	result, err := r.Run(ctx)
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return savedRun{}, err
	}
	one := result.Repetitions[0]
	if failed := one.Failures; failed.Calls > 0 {
		return savedRun{}, failure(l, failed)
	}
	other, now, err := p.otherTraffic(ctx, server, before, one.Summary.InputTokens, one.Summary.OutputTokens)
	if err == nil && ctx.Err() == nil {
		p.index.Outputs = now.Outputs
	}
	if err == nil && now.Frontend {
		err = p.checkInstances(now, o)
	}
	if err == nil && !p.accepts(other, o) {
		err = usererr.New("during the load %s, the server %s, which would be mistaken for slower forward passes", l.Name, other).
			Remedy(waitOrInsist)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return savedRun{}, err
	}
	o.Say(fmt.Sprintf("%s: done in %s", l.Name, human.Duration(one.Summary.DurationMs)))
	return savedRun{Load: l, AsText: one.Fidelity.Text != nil, LagMs: float64(one.Lag.P90), Disturbed: other}, nil
}

// accepts reports whether a load counts, given the clause on what else the server did.
func (p *Probe) accepts(disturbed string, o Options) bool {
	return disturbed == "" || o.WhileBusy || disturbed == unobserved && p.statesInstances()
}

var errFailed = errors.New("requests failed")

// failure describes the failed requests of a load.
func failure(l Load, failed live.Failures) error {
	first := failed.First[0]
	cause := first.Detail
	if first.Status >= http.StatusBadRequest {
		cause = fmt.Sprintf("status %d: %s", first.Status, cause)
	}

	err := usererr.New("%d of %d %w in the load %s, the first with: %s", failed.Calls, l.Requests, errFailed, l.Name, cause)
	if first.Status == http.StatusTooManyRequests {
		return err.Remedy("Limit the open requests, which were up to %d, with --concurrency N.", l.Clients)
	}
	return err
}

// Prepare returns the correction of a finished measurement.
func (p *Probe) Prepare() (*fitting.Correction, error) {
	// A simulated server chooses experts as its settings say, whatever the tokens are.
	replays := fitting.Replays{HeldOut: filepath.Join(p.dir, check), IDs: !p.index.Runs[0].AsText, Random: !p.Server.Simulated}
	var disturbed []string
	found := slices.Clone(p.findings)
	if doubt := p.reported.Unsimulated(); doubt != "" {
		found.Add("description_in_doubt", "%s", doubt)
	}
	if p.index.Uncounted && !p.statesInstances() {
		found.Add("description_in_doubt", "One instance was assumed, which the server's metrics do not confirm. If several answered, each is slower than fitted: give their number in --instances.")
	}
	for _, r := range p.index.Runs {
		if r.Name != check {
			replays.Fitted = append(replays.Fitted, filepath.Join(p.dir, r.Name))
		}
		if r.Disturbed != "" {
			disturbed = append(disturbed, r.Name)
		}
	}
	if i := slices.IndexFunc(p.index.Runs, func(r savedRun) bool { return r.Disturbed != "" }); i >= 0 {
		found.Add("times_in_doubt", "Other traffic would be mistaken for slower forward passes in these loads: %s. During the first, the server %s.", human.Names(disturbed), p.index.Runs[i].Disturbed)
	}
	if r := slices.MaxFunc(p.index.Runs, func(a, b savedRun) int { return cmp.Compare(a.LagMs, b.LagMs) }); r.LagMs > live.DegradedMs {
		found.Add("times_in_doubt", "The client sent a tenth of the load %s at least %s late, which counts as the server's TTFT: delete %s, and measure from a machine with an idle core.",
			r.Name, human.Duration(r.LagMs), p.dir)
	}
	c, err := fitting.PrepareReplays(p.mergedConfig, replays)
	if err == nil {
		c.Findings = slices.DeleteFunc(c.Findings, among(p.blockOverrideFindings))
		c.Findings.Join(found...)
	}
	return c, err
}
