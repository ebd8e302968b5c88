package config

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/formats"
	"github.com/reprise-sim/reprise/internal/trace/sheet"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/workload/frommetrics"
)

const sharingKey = "trace.sharing"

// promptEvidence is what a trace shows about the prompts that the user's vllm-router sees. It is zero unless the servers
// may hide some.
type promptEvidence struct {
	CallsTools bool `json:"calls_tools,omitempty"`

	// NeedsAffinity is set if the log has more cache hits than routing by load can give.
	NeedsAffinity bool    `json:"needs_affinity,omitempty"`
	LoggedHitRate float64 `json:"logged_hit_rate,omitempty"`
	HitRateByLoad float64 `json:"hit_rate_by_load,omitempty"`

	// OnlyShowsHits is set if routing by load would lose the log's hits, but its sessions are inferred from these very
	// hits. They prove no affinity, since the turns that missed are unknown. The simulated router only keeps them.
	OnlyShowsHits bool `json:"only_shows_hits,omitempty"`

	// ReadsSessions is set if the log's prefixes come from its sessions, in place of its cached tokens.
	ReadsSessions bool `json:"reads_sessions,omitempty"`
}

// OpenTraceForFleet is [Base.OpenTrace] for simulations of b's fleet. It also records in b what the trace shows about
// the user's router.
func (b *Base) OpenTraceForFleet() (trace.Trace, error) {
	t, err := b.OpenTrace()
	if err != nil {
		return nil, err
	}
	return b.config.weighPrompts(t, true), nil
}

// WithLoggedHits returns a trace of [Base.OpenTraceForFleet] with the prefixes that its log shows.
func (b *Base) WithLoggedHits(t trace.Trace) (trace.Trace, error) {
	if !b.config.userServers.Prompts.ReadsSessions {
		return t, nil
	}

	logged := b.AsMeasured().config
	return logged.Trace.open(logged.longestContext())
}

// WithPromptsOf returns b with what the trace of another configuration has shown about the user's router.
func (b *Base) WithPromptsOf(other *Base) *Base {
	if other == nil || b.config.userServers.Prompts == other.config.userServers.Prompts {
		return b
	}

	next := b.clone()
	next.config.adoptEvidence(other.config.userServers.Prompts)
	return next
}

// LoggedRouting says how the user's own vllm-router has placed the requests of a log.
type LoggedRouting struct {
	ByLoad        []keys.Assignment // the modes of the pools that it has routed by load
	ReadsSessions bool              // these modes give the log's hits only to whole sessions
	Findings      metrics.Findings
}

// RoutingOfLog weighs the log at a path, which measured servers have written.
func (b *Base) RoutingOfLog(path string, log trace.Trace) (routed LoggedRouting, _ error) {
	if !b.HidesPrompts() || b.config.serverSync().poolsBehindOwnRouter() == nil {
		return routed, nil
	}

	asItRuns := b.withShownPrompts(false)
	c := asItRuns.config
	c.Trace.Path = []string{path}
	c.weighPrompts(log, true)
	point, err := asItRuns.Without("trace").Resolve()
	if err != nil {
		return routed, err
	}

	for _, serverPool := range c.serverSync().poolsBehindOwnRouter() {
		if c.serverSync().ownMode(serverPool) == byLoadMode {
			routed.ByLoad = append(routed.ByLoad, keys.Assign("the measurement", c.ownModeKey(serverPool.Role), byLoadMode))
		}
	}
	routed.ReadsSessions = c.userServers.Prompts.ReadsSessions

	// Their advice is to state another router, which would no longer describe the measured servers.
	routed.Findings = point.serverSync().hiddenPromptFindings(point.pools())
	for i := range routed.Findings {
		f := &routed.Findings[i]
		f.Text, f.Advice = f.Advice.RemoveFrom(f.Text), advice.Advice{}
		f.Text += textIf(routed.ByLoad != nil, " A change to --router "+byCacheMode+" stands for that flag.")
	}
	return routed, nil
}

// planForPrompts returns the plan after the trace has been weighed. It may read the trace anew if mayReread is set.
func (s *Simulation) planForPrompts(plan *simulate.Plan, mayReread bool) (*simulate.Plan, error) {
	c := s.config
	if c.serverSync().hiddenFromOwnRouter() == servercmd.HidesNone {
		return plan, nil
	}

	c.unresolve()
	s.trace = c.weighPrompts(s.trace, mayReread)
	if err := c.Resolve(); err != nil {
		return nil, err
	}

	plan = c.Plan()
	return plan, plan.BuildModels()
}

// hiddenFromOwnRouter returns the prompts that the first pool behind the user's own vllm-router hides from it.
func (s serverKeySync) hiddenFromOwnRouter() servercmd.HiddenPrompts {
	if s.fleet == nil {
		return servercmd.HidesNone
	}

	for _, serverPool := range s.fleet.Pools {
		if hidden := s.hiddenPrompts(serverPool); hidden != servercmd.HidesNone && s.router().RoutesByCache(serverPool.Role) {
			return hidden
		}
	}
	return servercmd.HidesNone
}

// weighPrompts records the evidence of a trace in an unresolved configuration, and returns the trace to simulate.
// A trace without cached tokens leaves what an earlier log has shown.
func (c *Config) weighPrompts(t trace.Trace, mayReread bool) trace.Trace {
	hidden := c.serverSync().hiddenFromOwnRouter()
	if hidden == servercmd.HidesNone {
		return t
	}

	evidence := c.userServers.Prompts
	evidence.CallsTools = hidden == servercmd.HidesTools && callsTools(t)
	evidence.ReadsSessions = evidence.ReadsSessions && c.Trace.Sharing == sheet.SharingSessions

	// Metrics do not show where hits come from, so a shared prefix explains any rate under any router.
	_, isOfMetrics := t.(*frommetrics.Trace)
	logged := loggedHitRate(t)
	if logged != nil && !isOfMetrics && (hidden == servercmd.HidesText || evidence.CallsTools) {
		t = c.weighHitRate(t, *logged, mayReread, &evidence)
	}

	c.adoptEvidence(evidence)
	return t
}

// loggedHitRate returns the hit rate that a request log or a recording states, or nil.
func loggedHitRate(t trace.Trace) *float64 {
	return cmp.Or(t.Report().LoggedHitRatio, t.Report().RecordedHitRatio())
}

func (c *Config) adoptEvidence(evidence promptEvidence) {
	c.userServers.Prompts = evidence
	if before := c.engineFlags.serversBefore; before != nil {
		c.engineFlags.serversBefore = new(*before)
		c.engineFlags.serversBefore.Prompts = evidence
	}
	c.serverSync().settleOwnRouter()
}

func callsTools(t trace.Trace) bool {
	errFound := errors.New("a tool call")
	err := trace.Each(t, func(task *trace.Task) error {
		for i := range task.Nodes {
			if tasks.ShowsToolCall(&task.Nodes[i]) {
				return errFound
			}
		}
		return nil
	})
	return errors.Is(err, errFound) // the run itself meets any other error
}

// weighHitRate compares a log's hit rate with simulations of the user's fleet, and returns the trace to simulate.
//
// The prefixes of a request log are only those that were hits, so routing by load would lose a part of them once more.
// The most that it can give is therefore measured with whole sessions, and that reading is kept if it fits the log better.
func (c *Config) weighHitRate(t trace.Trace, logged float64, mayReread bool, evidence *promptEvidence) trace.Trace {
	evidence.NeedsAffinity, evidence.OnlyShowsHits = false, false
	asRead, err := c.hitRateUnder(byLoadMode, t)
	if err != nil || !isClearlyHigher(logged, asRead) {
		return t
	}

	ofSessions := asRead
	sessions := c.openWithSessions(t)
	if sessions != nil {
		ofSessions, _ = c.hitRateUnder(byLoadMode, sessions) // 0 after an error
	}

	if byLoad := max(asRead, ofSessions); isClearlyHigher(logged, byLoad) {
		if statedSessionsAddNothing := ofSessions <= asRead; statedSessionsAddNothing && hasInferredSessions(t) {
			evidence.OnlyShowsHits = true
			return t
		}

		byCache, _ := c.hitRateUnder(byCacheMode, t)
		evidence.NeedsAffinity = isClearlyHigher(byCache, asRead) && byCache > byLoad
		evidence.LoggedHitRate = logged
		evidence.HitRateByLoad = byLoad
	}

	// A stored run with another router, such as the prediction of a replay, keeps the requests that it had.
	keepsRequests := c.storedRun.repeatedTrace(c.keyTracker) != nil && c.serverSync().poolsBehindOwnRouter() == nil
	isReadingOpen := mayReread && !keepsRequests && (c.Trace.Sharing == "" || c.Trace.Sharing == formats.Auto)
	sessionsFitBetter := math.Abs(logged-ofSessions) < logged-asRead
	if evidence.NeedsAffinity || !isReadingOpen || !sessionsFitBetter {
		return t
	}

	evidence.ReadsSessions = true
	c.Trace.Sharing = sheet.SharingSessions
	c.keyTracker.Mark(sharingKey, keys.Origin{})
	return sessions
}

func hasInferredSessions(log trace.Trace) bool {
	isInferred := func(a trace.Assumption) bool { return a.Name == tasks.InferredSessions }
	return slices.ContainsFunc(log.Report().Assumptions, isInferred)
}

// dropSessionReading undoes the reading that [Config.weighHitRate] chose for a log.
func (c *Config) dropSessionReading() {
	if c.userServers.Prompts.ReadsSessions {
		c.userServers.Prompts.ReadsSessions = false
		c.unsetKey(sharingKey)
	}
}

// isClearlyHigher reports whether a hit rate exceeds another by more than chance and the simulation's errors explain:
// by 2 points, and a tenth of the tokens that the other leaves to be computed.
func isClearlyHigher(hitRate, other float64) bool {
	return hitRate-other > 0.02+float64(0.1*(1-other))
}

// openWithSessions reads a log anew, as if each turn repeated its session's history. It returns nil for a trace that is no
// request log with sessions.
func (c *Config) openWithSessions(log trace.Trace) trace.Trace {
	if !log.Report().HasSessions {
		return nil
	}

	settings := keys.Copy(c.Trace)
	settings.Sharing = sheet.SharingSessions
	t, err := settings.open(c.longestContext())
	if err != nil {
		return nil
	}
	return t
}

// hitRateUnder simulates the start of a log on the servers as deployed, behind a router with the given mode.
func (c *Config) hitRateUnder(mode string, t trace.Trace) (float64, error) {
	const maxCalls = 20_000
	plan, err := c.fleetOfLog(t)
	if err != nil {
		return 0, err
	}
	for i := range plan.Pools {
		if plan.Pools[i].Role != metrics.DecodePool {
			plan.Pools[i].Router.Mode = mode
		}
	}

	var calls, cachedTokens, promptTokens int64
	err = simulateRows(plan, t, func(r *metrics.Row) bool {
		calls++
		cachedTokens += int64(r.CachedTokens)
		promptTokens += int64(r.InputTokens)
		return calls < maxCalls
	})
	return float64(cachedTokens) / float64(max(1, promptTokens)), err
}

// fleetOfLog returns a plan for the servers as deployed, in their own number, with the log's own arrivals.
func (c *Config) fleetOfLog(t trace.Trace) (*simulate.Plan, error) {
	deployed, err := c.deployedServers()
	if err != nil {
		return nil, err
	}
	resolved, err := deployed.Without("arrival", "sla").config.With()
	if err != nil {
		return nil, err
	}

	plan := resolved.Plan()
	plan.Seed = Defaults().Seed
	serverPools := resolved.userServers.fleet.Pools
	if len(plan.Pools) != len(serverPools) || plan.Program != nil {
		return nil, errors.New("today's servers are unknown")
	}

	for i, serverPool := range serverPools {
		if pool := &plan.Pools[i]; serverPool.Servers > 0 && pool.Scaling.Policy == fleet.None {
			pool.Instances = serverPool.Servers * max(1, serverPool.Command().Ranks()/pool.Engine.DPSize)
		}
	}
	plan.Buckets = simulate.SizeBuckets(resolved.bucketRanges(), plan.Pools)

	if err := plan.BuildModels(); err != nil {
		return nil, err
	}
	return plan.WithInitialSize(context.Background(), t, simulate.Options{Workers: 1})
}
