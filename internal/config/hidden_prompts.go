package config

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// vllm-router's cache_aware routes by load if its servers hide the prompts from it. The key of the user's own router then
// holds least_loaded, so that every command, file and page has the mode that really runs. A mode that the user states is
// simulated as stated, with a caution.

const (
	scaleOutOption = "--" + servercmd.ScaleOutFlag
	byCacheMode    = "cache_aware"
	byLoadMode     = "least_loaded"
)

// WithShownPrompts returns b for servers that show the router their prompts, as those of a launch script do.
// [Base.AsDeployed] undoes it.
func (b *Base) WithShownPrompts() *Base { return b.withShownPrompts(true) }

func (b *Base) withShownPrompts(showsPrompts bool) *Base {
	if b.Fleet() == nil {
		return b
	}

	next := b.clone()
	next.config.showsPrompts = showsPrompts
	next.config.serverSync().settleOwnRouter()
	return next
}

// ShownPromptSettings returns the settings that give the user's servers, as they are, the routers of
// [Base.WithShownPrompts].
func (b *Base) ShownPromptSettings() (settings []keys.Leaf) {
	if !b.config.showsPrompts || b.config.serverSync().hiddenFromOwnRouter() == servercmd.HidesNone {
		return nil
	}

	asTheyAre := b.withShownPrompts(false).config
	for _, serverPool := range asTheyAre.serverSync().poolsBehindOwnRouter() {
		if asTheyAre.serverSync().ownMode(serverPool) == byLoadMode {
			key := poolKey(serverPool.Role, servercmd.RouterKey)
			settings = append(settings, keys.Leaf{Path: key, Value: json.RawMessage(strconv.Quote(byCacheMode))})
		}
	}
	return settings
}

// HidesPrompts reports whether the user's servers lack the flag without which vllm-router's cache_aware misses prompts.
func (b *Base) HidesPrompts() bool {
	isHiding := func(p servercmd.Pool) bool { return b.config.serverSync().hiddenPrompts(p) != servercmd.HidesNone }
	return b.Fleet() != nil && slices.ContainsFunc(b.Fleet().Pools, isHiding)
}

// sendTokenIDs lets the user's own router see the prompts of a replay, which need no server to become tokens. That counts
// as an argument, so that it also holds when the stored run is read again.
func (c *Config) sendTokenIDs() {
	c.showsPrompts = true
	for _, serverPool := range c.serverSync().poolsBehindOwnRouter() {
		if key := c.ownModeKey(serverPool.Role); c.serverSync().hiddenPrompts(serverPool) != servercmd.HidesNone {
			c.unresolve()
			c.keyTracker.SetAs(keys.Argument, "the replay", key+"="+byCacheMode)
		}
	}
}

// hiddenPrompts returns the prompts that the user's servers of a pool hide from vllm-router.
func (s serverKeySync) hiddenPrompts(serverPool servercmd.Pool) servercmd.HiddenPrompts {
	command := serverPool.Command()
	if s.config.Engine.Backend != "vllm" || !command.LacksScaleOut() || s.router().NeverAsksForTokens(serverPool.Role) {
		return servercmd.HidesNone
	}
	return servercmd.HiddenWithoutScaleOut(releases.Engine{Version: s.versionOf(command), Rules: s.config.Engine.Rules})
}

func (s serverKeySync) versionOf(command *servercmd.Command) string {
	return cmp.Or(command.Version, s.Version)
}

// ownModeKey returns the key that holds the mode of the user's own router for the pool of a role. It returns "" if another
// input has chosen that mode.
func (c *Config) ownModeKey(role string) string {
	key := poolKey(role, servercmd.RouterKey)
	if !c.isSet(key) {
		key = servercmd.RouterKey
	}
	return textIf(c.isFromServer(key), key)
}

// poolsBehindOwnRouter returns the user's pools for which the run simulates their own vllm-router with cache_aware.
func (s serverKeySync) poolsBehindOwnRouter() (serverPools []servercmd.Pool) {
	if s.router() == nil {
		return nil
	}

	for _, serverPool := range s.fleet.Pools {
		if s.config.ownModeKey(serverPool.Role) != "" && s.router().RoutesByCache(serverPool.Role) {
			serverPools = append(serverPools, serverPool)
		}
	}
	return serverPools
}

// ownMode returns the mode by which that router really places the requests of a pool.
func (s serverKeySync) ownMode(serverPool servercmd.Pool) string {
	hidden := s.hiddenPrompts(serverPool)
	hidesTraffic := hidden == servercmd.HidesText || (hidden == servercmd.HidesTools && s.Prompts.CallsTools)
	isOtherGateway := s.config.Cluster.Router.Gateway != routing.VLLMRouter
	keepsLoggedHits := s.Prompts.NeedsAffinity || s.Prompts.OnlyShowsHits
	if !hidesTraffic || isOtherGateway || s.config.showsPrompts || keepsLoggedHits {
		return byCacheMode
	}
	return byLoadMode
}

// settleOwnRouter gives the keys of the user's own vllm-router the mode by which it really routes.
func (s serverKeySync) settleOwnRouter() {
	c := s.config
	serverPools := s.poolsBehindOwnRouter()

	for i, serverPool := range serverPools {
		if serverPool.Command().HasUnreadConfig() && !c.showsPrompts { // the stored run has read that file
			continue
		}

		key, mode := c.ownModeKey(serverPool.Role), s.ownMode(serverPool)
		field, exists := keys.Lookup(c, key)
		sharesKey := i > 0 && key == c.ownModeKey(serverPools[0].Role)
		switch {
		case !exists || field.String() == mode:
		case !sharesKey:
			field.SetString(mode)
		case c.Cluster.isDisaggregated(): // the decode servers differ from the prefill servers
			key = poolKey(serverPool.Role, key)
			c.keyTracker.SetAs(keys.Server, s.sourceName, key+"="+mode)

			record := *s.commandRecord
			record.Keys = sortedSet(append(slices.Clone(record.Keys), key))
			s.commandRecord = &record
		}
	}
}

// hiddenPromptFindings says what the run assumes about a vllm-router whose servers may hide the prompts from it.
func (s serverKeySync) hiddenPromptFindings(pools []*pool) (findings metrics.Findings) {
	if s.fleet == nil || s.config.showsPrompts {
		return nil
	}

	for _, p := range pools {
		serverPool := s.fleet.PoolFor(p.role.String())
		isOwnRouter := s.config.ownModeKey(serverPool.Role) != "" && s.router().RoutesByCache(serverPool.Role)
		asksForTokens := fleetcmd.AsksForTokens(p.Cluster.Router)
		if (!isOwnRouter && !asksForTokens) || !p.routerHasChoice() || !p.Engine.EnablePrefixCaching {
			continue
		}

		hidden := s.hiddenPrompts(serverPool)
		switch {
		case hidden == servercmd.HidesNone:
		case p.Cluster.Router.Mode == byLoadMode:
			return s.routedByLoadFindings(serverPool.Command(), hidden)
		case !asksForTokens, serverPool.Command().HasUnreadConfig():
		case s.sourceKind == keys.Described: // a report has only some flags, and a correction those of a test server
		case s.Prompts.OnlyShowsHits:
			findings.Add("deployment_reading",
				"Your servers lack %s, so vllm-router probably routes %s by load, not by cache. "+
					"A log without session ids can neither check that nor show what the flag gains. The run routes by cache only to keep the logged hits.",
				scaleOutOption, hidden)
			return findings
		case s.Prompts.NeedsAffinity:
			findings.AddAtMost(metrics.Note, "deployment_reading",
				"The run lets vllm-router see the prompts, although the servers lack %s: your log has a prefix cache hit rate of %s, and routing by load would give only %s.",
				scaleOutOption, human.Percent(s.Prompts.LoggedHitRate), human.Percent(s.Prompts.HitRateByLoad))
			return findings
		default:
			findings.Add("deployment_reading",
				"The run lets vllm-router see the prompts, but your servers lack %s, without which it routes %s by load%s.",
				scaleOutOption, hidden, advice.On(servercmd.RouterKey, "compare with --router %s", byLoadMode).Tail())
			return findings
		}
	}
	return nil
}

// routedByLoadFindings says that the run routes by load, and names its guesses.
func (s serverKeySync) routedByLoadFindings(
	command *servercmd.Command, hidden servercmd.HiddenPrompts,
) (findings metrics.Findings) {
	guesses := []string{"that clients send text rather than token ids"}
	if hidden == servercmd.HidesTools {
		guesses = []string{"that all requests have tools, as some in the trace do"}
	}
	if s.versionOf(command) == "" {
		guesses = append(guesses, "that vLLM is 0.32 or later")
	}
	if !s.router().HasVersion() {
		guesses = append(guesses, "that the router is 0.1.17 or later")
	}
	if s.Prompts.ReadsSessions {
		guesses = append(guesses, "that each turn repeats its session's history (which fits your log's hit rate)")
	}

	findings.Add("deployment_reading",
		"Your servers lack %s, so vllm-router cannot see %s and routes them by load, not by cache. The run assumes %s%s.",
		scaleOutOption, hidden, usererr.And(guesses),
		advice.On(servercmd.RouterKey, "to simulate that flag, add --router %s", byCacheMode).Tail())
	return findings
}
