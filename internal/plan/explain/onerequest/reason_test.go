package onerequest

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	_ "github.com/reprise-sim/reprise/internal/simulate/routing/kvrouter"
	"github.com/reprise-sim/reprise/internal/simulate/routing/routingtest"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/token"
	"github.com/reprise-sim/reprise/internal/workload/arrival"
)

// requestsOf returns a request with full blocks and one without.
func requestsOf(view *routingtest.View) []routing.Request {
	long := routing.Request{InputTokens: 200, Session: "s", Prompt: token.Stream(1, 200), Rank: -1}
	view.BlockKeys = long.Prompt.Keys(nil, view.BlockSize())
	short := routing.Request{InputTokens: 10, Session: "s", Prompt: token.Stream(1, 10), Rank: -1}
	return []routing.Request{long, short}
}

// Every reason of a local policy has a wording, and every wording is used.
func TestEveryLocalReasonHasAWording(t *testing.T) {
	unused := map[string]bool{}
	for name := range instanceReasons {
		unused[name] = true
	}

	// Each policy runs twice, at the temperatures 0 and 1.
	all := routing.Policies()
	for n, p := range append(all, all...) {
		settings := routing.Defaults()
		settings.Mode = p.Mode
		settings.Temperature = float64(n / len(all))
		placement := p.New(settings, arrival.NewRand(1, "test"))
		view := &routingtest.View{
			Loads: []engine.Load{{BlocksTotal: 9}, {BlocksTotal: 9}, {BlocksTotal: 9}},
			Price: func(tokens int64) float64 { return float64(tokens) },
		}
		for i := range view.Loads {
			added := routing.Change{Worker: int32(i), Targets: []int32{int32(i)}}
			placement.Topology(added, 0, nil)
		}

		for _, r := range requestsOf(view) {
			if r.InputTokens < int32(view.BlockSize()) {
				view.BlockKeys = nil
			}

			choice, _, err := placement.Place(&r, view, 0)
			if err != nil {
				t.Fatal(p.Mode, err)
			}
			if _, ok := instanceReasons[choice.Reason]; !ok {
				t.Errorf("%s: no wording for reason %s", p.Mode, choice.Reason)
			}
			delete(unused, choice.Reason)
		}
	}

	for _, name := range gatewayReasons(t) {
		if _, ok := instanceReasons[name]; !ok {
			t.Errorf("no wording for reason %s", name)
		}
		delete(unused, name)
	}

	for name := range unused {
		t.Errorf("no policy gives reason %s", name)
	}
}

// gatewayReasons sends one prompt again and again to the routers whose reasons depend on the past.
func gatewayReasons(t *testing.T) (reasons []string) {
	for _, c := range []struct{ mode, gateway, profile string }{
		{mode: "cache_aware", gateway: routing.VLLMRouter},
		{mode: "cache_aware", gateway: routing.SGLangRouter},
		{mode: "cache_aware", gateway: routing.SMG},
		{mode: "llm_d", profile: routing.OptimizedBaseline},
	} {
		settings := routing.Defaults()
		settings.Mode = c.mode
		settings.Gateway = c.gateway
		settings.Profile = c.profile
		settings.BalanceAbsThreshold = 2

		for _, settings.MaxTTFTPenaltyMs = range []float64{0, 1} {
			placement := routing.New(settings, 1)
			view := &routingtest.View{Loads: make([]engine.Load, 3)}
			for row := range int32(9) {
				request := &routing.Request{Row: row, InputTokens: 200, Prompt: token.Stream(1, 200)}
				choice, _, err := placement.Place(request, view, 0)
				if err != nil {
					t.Fatal(err)
				}
				view.Loads[choice.Target].Running++
				reasons = append(reasons, choice.Reason)
			}
		}
	}
	return reasons
}

// Every reason of a global policy has a wording, and every wording is used.
func TestEveryGlobalReasonHasAWording(t *testing.T) {
	unused := map[string]bool{}
	for name := range bucketReasons {
		unused[name] = true
	}

	for _, p := range routing.GlobalPolicies() {
		settings := routing.GlobalDefaults()
		settings.Mode = p.Mode
		router := p.New(settings)

		for _, active := range []int32{0, 1000} {
			buckets := []routing.BucketView{
				&routingtest.Bucket{
					Is:  routing.Bucket{ID: 0, Max: 99, BlockSize: 4},
					Has: routing.Counts{Instances: 1, Active: active},
				},
				&routingtest.Bucket{
					Is:  routing.Bucket{ID: 1, Min: 100, Max: routing.Unlimited, BlockSize: 4},
					Has: routing.Counts{Instances: 1},
				},
			}

			choice, err := router.RouteBucket(&routing.Request{InputTokens: 50}, buckets)
			if err != nil {
				t.Fatal(p.Mode, err)
			}
			if _, ok := bucketReasons[choice.Reason]; !ok {
				t.Errorf("%s: no wording for reason %s", p.Mode, choice.Reason)
			}
			delete(unused, choice.Reason)
		}
	}

	for name := range unused {
		t.Errorf("no policy gives reason %s", name)
	}
}

func TestUnknownReasonIsPrintedByName(t *testing.T) {
	if r := lookupReason(instanceReasons, "most_free", "most_free_blocks"); r.clause != "of most_free_blocks" || r.metric != nil {
		t.Errorf("%+v", r)
	}
}

func TestMargins(t *testing.T) {
	name := func(i *instanceCandidate) string { return string('a' + rune(i.ID)) }
	scored := func(scores ...float64) (all []instanceCandidate) {
		for i, s := range scores {
			all = append(all, instanceCandidate{ID: int32(i), Score: &s, Prefix: int32(s)})
		}
		return all
	}
	unscored := instanceCandidate{ID: 9}

	for _, c := range []struct {
		by   rankingMetric[instanceCandidate]
		all  []instanceCandidate // the first one won
		want string
	}{
		{instanceScore, scored(0.25, 0.5, 0.375), "score 0.25; the runner-up, c, has 0.375."},
		{instanceScore, scored(0.25, 0.5, 0.25), "score 0.25, tied with c; tie."},
		{instanceScore, scored(0.25), "score 0.25; it was the only candidate."},
		{instanceScore, append(scored(0.25), unscored), "score 0.25; it was the only candidate."},
		{instanceScore, []instanceCandidate{unscored}, ""},
		{metaStorePrefix, scored(7, 2, 4), "prefix in blocks 7; the runner-up, c, has 4."},
		{probedPrefix, scored(7, 2), ""},
	} {
		r := choiceReason[instanceCandidate]{metric: &c.by, tieBreak: "tie"}
		got := r.formatMargin(&c.all[0], c.all[1:], name)
		if got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

// Of cache_aware's gateways, sglang-router does not break ties at random.
func TestTheGatewayDecidesTheTiesOfCacheAware(t *testing.T) {
	label := func(*instanceCandidate) string { return "the other" }
	for _, name := range []string{"prefix_hit", "prefix_miss", "load_imbalance"} {
		reason := lookupReason(instanceReasons, "cache_aware", name)
		margin := reason.formatMargin(&instanceCandidate{}, []instanceCandidate{{ID: 1}}, label)
		expect.Says(t, name, margin, "the gateway's rule for ties decides")
	}
}
