package routing_test

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/simulate/routing/routingtest"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

func TestVLLMRouterDrawsAmongIdleServersUnlessItIsOld(t *testing.T) {
	const numTargets, numRequests = 4, 400
	requestsByTarget := func(s routing.Settings) (counts [numTargets]int) {
		router := routing.New(s, 42)
		view := &routingtest.View{Block: 16, Loads: make([]engine.Load, numTargets)}
		for row := range numRequests {
			request := &routing.Request{Row: int32(row), Rank: -1, InputTokens: 32, Prompt: token.Stream(uint64(row+1), 32)}
			choice, _, err := router.Place(request, view, 0)
			expect.NoError(t, err)
			counts[choice.Target]++
		}
		return counts
	}

	newest := routing.Defaults()
	newest.Mode = "cache_aware"
	old := newest
	old.TakesFirstOfTied = true
	byLoad := newest
	byLoad.Mode = "least_loaded"
	byLoad.DrawsLeastLoaded = true

	// A uniform draw gives each target 100 requests, with a standard deviation of 8.7.
	for target, count := range requestsByTarget(newest) {
		if count < 70 || count > 130 {
			t.Errorf("target %d got %d of %d requests", target, count, numRequests)
		}
	}
	expect.Equal(t, "a router that sees no prompts", requestsByTarget(byLoad), requestsByTarget(newest))
	expect.Equal(t, "the same seed", requestsByTarget(newest), requestsByTarget(newest))
	expect.Equal(t, "an old router", requestsByTarget(old), [numTargets]int{numRequests})
}
