package livefit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/plan/fit"
	"github.com/reprise-sim/reprise/internal/replay"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/simulate"
)

// Probe is the measurement of a server.
type Probe struct {
	Server *Server // the reported settings, plus any measured batch limit
	Loads  []Load  // the last one is not fitted

	dir            string   // holds the runs
	index          runIndex // of dir
	reportedServer *Server  // only what the server reports
	userConfig     *config.Base
	peakClients    int // the clients of the heavy load: see [New]

	// [Probe.resetFor] derives these anew.
	mergedConfig          *config.Base   // userConfig, completed with the settings of Server
	plan                  *simulate.Plan // of mergedConfig
	metricsCoverAllRanks  bool           // the server's metrics are those of all configured ranks
	findings              metrics.Findings
	blockOverrideFindings metrics.Findings // the plan's findings that only [Probe.overrideBlocks] causes

	printedLoads []Load // see [Probe.updatePlan]
}

// New plans the measurement of a server that base describes. The runs are saved in dir. peak is the number of clients
// of the heavy load, which no other load exceeds. If peak is 0, the loads have their usual numbers of clients.
func New(ctx context.Context, base *config.Base, s *Server, dir string, peak int) (p *Probe, err error) {
	p = &Probe{reportedServer: s, userConfig: base, dir: dir, peakClients: peak}
	p.index, err = readIndex(dir)
	if err != nil {
		return nil, err
	}
	return p, p.replan(ctx, burstResult{})
}

// reconfigure derives the configuration anew, as if the server had also reported the batch limit that the bursts found.
func (p *Probe) reconfigure(bursts burstResult) error {
	// The served name may be an alias, so it counts only if nothing else names the model.
	server := p.reportedServer
	namesModel := server.Settings.Args["model"] != nil || server.Settings.Args["model_path"] != nil
	if !namesModel && !p.userConfig.Mentions(tunable.Model) {
		server = server.withArgument("model", server.Model)
	}

	// If the bursts reached no limit, keep the assumed limit, unless more requests ran at once than it allows.
	if !bursts.IsLimit {
		if err := p.resetFor(server); err != nil {
			return err
		}
		if bursts.Running <= p.plan.Pools[0].Engine.MaxNumSeqs {
			return nil
		}
	}
	return p.resetFor(server.withArgument(batchLimitArg, bursts.Running))
}

// resetFor discards the merged configuration with its plan and findings, and derives them for server.
func (p *Probe) resetFor(server *Server) error {
	*p = Probe{
		Server:         server,
		Loads:          p.Loads,
		dir:            p.dir,
		index:          p.index,
		reportedServer: p.reportedServer,
		userConfig:     p.userConfig,
		peakClients:    p.peakClients,
		printedLoads:   p.printedLoads,
	}
	return p.mergeServerSettings(p.userConfig)
}

// replan derives the configuration anew, and plans the loads for it.
func (p *Probe) replan(ctx context.Context, bursts burstResult) (err error) {
	if err := p.reconfigure(bursts); err != nil {
		return err
	}

	p.Loads, err = planLoads(ctx, p.plan, cmp.Or(p.Server.Context, p.index.GuessedContext), p.peakClients)
	if err != nil {
		return err
	}

	heavyClients := heavyOf(p.Loads).Clients
	p.Loads = slices.DeleteFunc(p.Loads, func(load Load) bool {
		return p.index.RefusedClients > 0 && load.Clients >= p.index.RefusedClients && load.Clients > heavyClients
	})

	if heavyClients < p.peakClients {
		p.findings.Add("no_effect",
			"--concurrency %d is more than the KV cache or the largest batch holds, so the heavy load has %s.",
			p.peakClients, human.Counted(heavyClients, "client"))
	}
	return nil
}

// Open returns the finished measurement in a folder, to be fitted without its server.
func Open(base *config.Base, dir string) (p *Probe, err error) {
	p = &Probe{userConfig: base, dir: dir}
	p.index, err = readIndex(dir)
	if err != nil {
		return nil, err
	}
	if planned := p.index.numPlanned(); len(p.index.Runs) != planned {
		return nil, usererr.New("the measurement in %s is unfinished, with %d of %d loads",
			dir, len(p.index.Runs), planned).
			Remedy("Repeat the command with --target to measure the rest.")
	}

	p.reportedServer = new(p.index.Server)
	for _, r := range p.index.Runs {
		p.Loads = append(p.Loads, r.Load)
	}
	return p, p.reconfigure(p.index.Batch)
}

// Options say how to measure.
type Options struct {
	Live      replay.Options // of each replay, without its folder
	WhileBusy bool           // measure despite other traffic, and report that traffic in a finding
	Say       func(line string)
}

// Measure prints the plan, and replays the loads that the folder lacks. After an error, the folder keeps the finished runs.
func (p *Probe) Measure(ctx context.Context, opts Options) error {
	status := newStatusClient(p.Server.target, &opts.Live)
	defer status.client.Close()
	opts.Say(fmt.Sprintf("measuring %s: %s", p.Server.URL, simulate.DescribeSystem(p.plan)))

	// Saved runs count only if the server is unchanged, and has generated nothing since.
	activity := status.readActivity(ctx)
	if !p.index.isCurrent(activity) || !p.index.matchesServer(p.reportedServer) {
		if p.index.Runs != nil {
			opts.Say("the runs in " + p.dir + " will be replaced: the server's counters do not show that it is unchanged")
		}
		p.index = runIndex{Server: *p.reportedServer, Outputs: activity.Outputs, Started: activity.Started}
	}

	missing, err := p.updatePlan(ctx, opts)
	if err != nil {
		return err
	}
	burst := p.plannedBurst(activity)
	if burst.Clients > 0 {
		opts.Say(fmt.Sprintf("  first, if it is idle, bursts of up to %s requests of %d + %d tokens find its batch limit",
			human.Count(float64(burst.Clients)), burst.Input, burst.Output))
	} else if missing == nil {
		return nil
	}

	// Check the server before sending it any load.
	isBusy := status.isBusy(ctx)
	if isBusy && !opts.WhileBusy {
		err = usererr.New("%s is serving requests, which the measurement would slow down", p.Server.URL).
			Remedy(busyRemedy)
	} else if !activity.Frontend { // a frontend names its workers only after a load, so replay checks it
		err = p.checkInstances(activity, opts)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return err
	}
	if isBusy {
		burst.Clients = 0 // bursts need an idle server
	}

	if err := p.index.write(p.dir); err != nil {
		return err
	}
	err = p.sendLoads(ctx, status, burst, missing, opts)

	// An interrupted load has moved the server's counter. Save its value, so that the finished runs stay current.
	if ctx.Err() != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		p.index.Outputs = max(p.index.Outputs, status.pollUntil(ctx, isIdle).Outputs)
	}
	return errors.Join(err, p.index.write(p.dir))
}

// sendLoads replays the warm-up, any bursts, and the missing loads.
func (p *Probe) sendLoads(ctx context.Context, status *statusClient, burst Load, missing []Load, opts Options) error {
	warmUp, err := p.replay(ctx, status, warmUpFor(p.Loads), "", opts)
	if err != nil {
		return err
	}

	// The batch limit that the bursts find may change the loads.
	if burst.Clients > 0 && warmUp.Disturbed == "" {
		p.index.Batch, err = p.findBatchLimit(ctx, status, burst, opts)
		if err != nil {
			return err
		}
		missing, err = p.updatePlan(ctx, opts)
		if err != nil {
			return err
		}
	}

	for len(missing) > 0 {
		load := missing[0]
		missing = missing[1:]

		err := p.replayAndSave(ctx, status, load, opts)
		if failed, ok := errors.AsType[*failedRequests](err); ok && p.avoidLoadsLike(load, failed.status) {
			opts.Say(usererr.Of(err).Statement() + ", so the measurement goes on with smaller loads")
			missing, err = p.updatePlan(ctx, opts)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// avoidLoadsLike lowers the limits of the plan below a load in which requests have failed. A gateway may allow fewer open
// requests than the engine does, and may hide the context. It returns false if smaller loads would not help.
func (p *Probe) avoidLoadsLike(load Load, status int) bool {
	servedTokens := 0
	for _, r := range p.index.Runs {
		servedTokens = max(servedTokens, r.Input+r.Output)
	}

	tokens := load.Input + load.Output
	mayBeTooLong := status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge
	switch {
	case load.Clients > heavyOf(p.Loads).Clients:
		p.index.RefusedClients = load.Clients
	case p.Server.Context == 0 && mayBeTooLong && servedTokens >= minContext && tokens > servedTokens:
		p.index.GuessedContext = max(tokens/2, servedTokens+1)
	default:
		return false
	}
	return true
}

// replayAndSave replays a load into its own folder, and adds the run to the index, in the order of p.Loads.
func (p *Probe) replayAndSave(ctx context.Context, status *statusClient, load Load, opts Options) error {
	dir := filepath.Join(p.dir, load.Name)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	saved, err := p.replay(ctx, status, load, dir, opts)
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}

	p.index.Runs = append(p.index.Runs, saved)
	slices.SortFunc(p.index.Runs, func(a, b savedRun) int {
		return slices.Index(p.Loads, a.Load) - slices.Index(p.Loads, b.Load)
	})
	return p.index.write(p.dir)
}

// updatePlan plans the loads, drops the unusable runs, and returns the loads that are still to be measured. It prints
// the loads that have changed since its previous call, or all loads on the first call.
func (p *Probe) updatePlan(ctx context.Context, opts Options) (missing []Load, err error) {
	if err := p.replan(ctx, p.index.Batch); err != nil {
		return nil, err
	}
	p.index.Planned = len(p.Loads)
	isUnplanned := func(r savedRun) bool { return !slices.Contains(p.Loads, r.Load) }
	if p.printedLoads == nil && slices.ContainsFunc(p.index.Runs, isUnplanned) {
		opts.Say("runs in " + p.dir + " will be replaced, because they are of other loads")
	}
	p.dropUnusableRuns(opts)

	for _, load := range p.Loads {
		state := "kept in " + p.dir
		if !p.hasRun(load) {
			ms, err := predictMs(ctx, p.plan, load)
			if err != nil {
				return nil, err
			}
			missing = append(missing, load)
			state = fmt.Sprintf("about %.0f s", max(1, ms/1000))
		}

		if !slices.Contains(p.printedLoads, load) {
			opts.Say(fmt.Sprintf("  %-10s %s of %d + %d tokens, %s: %s",
				load.Name, human.Counted(load.Requests, "request"), load.Input, load.Output, load.Pace(), state))
		}
	}

	for _, printed := range p.printedLoads {
		if !slices.ContainsFunc(p.Loads, func(load Load) bool { return load.Name == printed.Name }) {
			opts.Say(fmt.Sprintf("  %-10s is left out", printed.Name))
		}
	}

	p.printedLoads = p.Loads
	return missing, nil
}

// dropUnusableRuns removes the runs from the index that are unreadable, no longer planned, or unacceptably disturbed.
func (p *Probe) dropUnusableRuns(opts Options) {
	p.index.Runs = slices.DeleteFunc(p.index.Runs, func(r savedRun) bool {
		_, err := rundir.Open(filepath.Join(p.dir, r.Name))
		return err != nil || !slices.Contains(p.Loads, r.Load) || !p.toleratesDisturbance(r.Disturbed, opts)
	})
}

func (p *Probe) hasRun(load Load) bool {
	return slices.ContainsFunc(p.index.Runs, func(r savedRun) bool { return r.Load == load })
}

// replay sends a load, and writes its run to dir. dir is "" for the warm-up and the bursts, which are not saved.
func (p *Probe) replay(ctx context.Context, status *statusClient, load Load, dir string, opts Options) (savedRun, error) {
	settings := replay.Defaults()
	settings.Targets = []string{p.Server.target}
	settings.Model = p.Server.Model
	settings.Tokens = replay.TokensLength
	settings.SetLoad(load.arrival())
	settings.Run = rand.Text()[:12]
	settings.CacheSalt = replay.SaltRun

	opts.Live.Out = dir
	replayer, err := replay.Prepare(ctx, settings, load.trace(settings.Run), opts.Live)
	if err != nil {
		return savedRun{}, cmp.Or(ctx.Err(), err)
	}

	activityBefore := status.pollUntil(ctx, isIdle)
	result, err := replayer.Run(ctx)
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return savedRun{}, err
	}
	repetition := result.Repetitions[0]
	if repetition.Failures.Calls > 0 {
		return savedRun{}, failedRequestsError(load, repetition.Failures)
	}

	// The times of the warm-up and of the bursts are not fitted.
	summary := repetition.Summary
	replay := measurement.ReplayIn(repetition.Dir, repetition.Info.Live, summary)
	if err := replay.Distortion("the load "+load.Name, false); err != nil && dir != "" {
		return savedRun{}, err
	}

	// The server's counters show whether the load had the server to itself.
	disturbance, activityAfter, err := p.otherTraffic(ctx, status, activityBefore,
		summary.InputTokens, summary.OutputTokens)
	if err == nil && ctx.Err() == nil {
		p.index.Outputs = activityAfter.Outputs
	}
	if err == nil && activityAfter.Frontend {
		err = p.checkInstances(activityAfter, opts)
	}
	if err == nil && !p.toleratesDisturbance(disturbance, opts) {
		err = usererr.New("during the load %s, the server %s, which would be mistaken for slower forward passes",
			load.Name, disturbance).
			Remedy(busyRemedy)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return savedRun{}, err
	}

	opts.Say(fmt.Sprintf("%s: done in %s", load.Name, human.Duration(summary.DurationMs)))
	return savedRun{
		Load:      load,
		AsText:    repetition.Fidelity.Text != nil,
		LagMs:     float64(repetition.Lag.P90),
		Disturbed: disturbance,
	}, nil
}

// toleratesDisturbance reports whether a run can be used despite a disturbance, which is the clause that
// [Probe.otherTraffic] returned.
func (p *Probe) toleratesDisturbance(disturbance string, opts Options) bool {
	return disturbance == "" || opts.WhileBusy || (disturbance == unobservedClause && p.statesInstances())
}

// failedRequests is the error of a load in which requests failed.
type failedRequests struct {
	error
	status int // of the first, or 0
}

// Unwrap returns the underlying error, which has the message.
func (e *failedRequests) Unwrap() error { return e.error }

func failedRequestsError(load Load, failed replay.Failures) error {
	first := failed.First[0]
	cause := first.Detail
	if first.Status >= http.StatusBadRequest {
		cause = fmt.Sprintf("status %d: %s", first.Status, cause)
	}

	err := usererr.New("%d of %d requests failed in the load %s, the first with: %s",
		failed.Calls, load.Requests, load.Name, cause)
	if first.Status == http.StatusTooManyRequests {
		err = err.Remedy("Limit the open requests, which were up to %d, with --concurrency N.", load.Clients)
	}
	return &failedRequests{err, first.Status}
}

// Prepare returns the correction of a finished measurement, ready to be solved.
func (p *Probe) Prepare() (*fit.Correction, error) {
	replays := fit.Replays{
		IDs: !p.index.Runs[0].AsText,
		// A simulated server chooses experts as its settings say, whatever the tokens are.
		Random: !p.Server.Simulated,
	}
	for _, r := range p.index.Runs {
		if r.Name == heldOutLoad {
			replays.HeldOut = r.replayIn(p.dir)
		} else {
			replays.Fitted = append(replays.Fitted, r.replayIn(p.dir))
		}
	}

	correction, err := fit.PrepareReplays(p.mergedConfig, replays)
	if err == nil {
		correction.Findings = slices.DeleteFunc(correction.Findings, matchesAnyFinding(p.blockOverrideFindings))
		correction.Findings.Join(p.measurementFindings()...)
	}
	return correction, err
}

// measurementFindings returns p.findings, followed by the warnings about the server and the saved runs.
func (p *Probe) measurementFindings() metrics.Findings {
	findings := slices.Clone(p.findings)
	if warning := p.reportedServer.Unsimulated(); warning != "" {
		findings.Add("description_in_doubt", "%s", warning)
	}
	if p.index.Uncounted && !p.statesInstances() {
		findings.Add("description_in_doubt", "One instance was assumed, which the server's metrics do not confirm. "+
			"If several answered, each is slower than fitted. Give their number in --instances.")
	}

	if p.index.RefusedClients > 0 {
		findings.AddAtMost(metrics.Note, "unmeasured", "Requests failed with up to %d at a time, so no batch that large was measured.",
			p.index.RefusedClients)
	}

	if p.index.GuessedContext > 0 {
		findings.AddAtMost(metrics.Note, "unmeasured", "Longer requests failed, so none of over %s tokens was measured.",
			human.Count(float64(p.index.GuessedContext)))
	}

	var disturbedLoads []string
	var firstDisturbance string
	for _, r := range p.index.Runs {
		if r.Disturbed != "" {
			disturbedLoads = append(disturbedLoads, r.Name)
			firstDisturbance = cmp.Or(firstDisturbance, r.Disturbed)
		}
	}
	if disturbedLoads != nil {
		findings.Add("times_in_doubt",
			"Other traffic would be mistaken for slower forward passes in these loads: %s. During the first, the server %s.",
			human.Names(disturbedLoads), firstDisturbance)
	}

	var worstRun savedRun
	for _, r := range p.index.Runs {
		if r.showsTTFT() && r.LagMs > worstRun.LagMs {
			worstRun = r
		}
	}
	if worstRun.LagMs > replay.DegradedMs {
		findings.Add("times_in_doubt",
			"The client sent a tenth of the load %s at least %s late, which counts as the server's TTFT: "+
				"delete %s, and measure from a machine with an idle core.",
			worstRun.Name, human.Duration(worstRun.LagMs), p.dir)
	}
	return findings
}
