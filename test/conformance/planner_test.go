package conformance

import (
	"cmp"
	"encoding/json"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

// plannerCase is a recorded run of the Planner of Dynamo 1.8.0. It calls an aggregated pool "decode".
type plannerCase struct {
	Name    string
	Config  json.RawMessage
	Engines map[string]struct {
		GPUs        int        `json:"num_gpu"`
		BatchTokens int64      `json:"max_num_batched_tokens"`
		MaxSeqs     int        `json:"max_num_seqs"`
		Context     int        `json:"context_length"`
		KVTokens    int64      `json:"max_kv_tokens"`
		Drafts      int64      `json:"speculative_nextn"`
		PassMs      linearPass `json:"pass_ms"`
	}
	Ticks []struct {
		AtS             float64 `json:"at_s"`
		Prefill, Decode plannerPool
		Traffic         plannerTraffic // since the last tick that has any
		ScaleTo         map[string]int `json:"scale_to"` // a pool that is not named keeps its size
		Why             json.RawMessage
	}
}

// linearPass holds the time of an empty pass, and that of a prompt token, of a decode and of its context token.
type linearPass [4]float64

func (linearPass) Name() string          { return "linear" }
func (linearPass) Needs() latency.Detail { return 0 }

func (linearPass) Decodes(*latency.Pass, []float64) error { panic("the Planner prices single passes") }

func (c linearPass) Cost(p *latency.Pass) (latency.Duration, error) {
	ms := c[0] +
		float64(c[1]*float64(p.PrefillNew)) +
		float64(c[2]*float64(p.DecodeSeqs)) +
		float64(c[3]*float64(p.DecodeContext))
	return latency.Duration{PrefillMs: ms}, nil
}

type plannerPool struct {
	Starting, Draining int
	// Ready has a row for each instance: the prompts, their tokens, the decodes and their tokens, first of the last
	// pass and then of the queue.
	Ready [][8]int64
}

func (p plannerPool) instances() (all []fleet.Instance) {
	for _, r := range p.Ready {
		all = append(all, fleet.Instance{
			Pass: latency.Pass{
				PrefillSeqs:   r[0],
				PrefillNew:    r[1],
				DecodeSeqs:    r[2],
				DecodeContext: r[3],
			},
			Waiting:        int(r[4] + r[6]),
			WaitingTokens:  r[5],
			Reserved:       int(r[6]),
			ReservedTokens: r[7],
		})
	}

	starting := slices.Repeat([]fleet.Instance{{State: fleet.Starting}}, p.Starting)
	draining := slices.Repeat([]fleet.Instance{{State: fleet.Draining}}, p.Draining)
	return slices.Concat(all, starting, draining)
}

type plannerTraffic struct {
	Requests     int `json:"num_req"`
	ISL, OSL     float64
	HitRate      float64 `json:"kv_hit_rate"`
	AcceptLength float64 `json:"accept_length"`
}

// trafficWindow returns completions with exactly the recorded means. The lengths have one decimal, the accept length has
// three, and the hit rate counts 64ths.
func (r plannerTraffic) trafficWindow(t *testing.T) fleet.Traffic {
	w := fleet.Traffic{Offered: r.Requests}
	if r.Requests == 0 {
		return w
	}

	// 320 is the least common multiple of 10 and 64.
	const n = 320
	share := func(mean float64, i int) int32 {
		return int32((int(math.Round(mean*n)) + i) / n)
	}
	for i := range n {
		c := fleet.Completion{InputTokens: share(r.ISL, i), OutputTokens: share(r.OSL, i)}
		c.CachedTokens = c.InputTokens * share(r.HitRate, i)
		c.DecodeTokens, c.DecodePasses = int32(math.Round(1000*cmp.Or(r.AcceptLength, 1))), 1000
		w.Completed = append(w.Completed, c)
	}

	inputTokens := func(c *fleet.Completion) float64 { return float64(c.InputTokens) }
	expect.Equal(t, "ISL", w.Mean(inputTokens), r.ISL)
	expect.Equal(t, "hit rate", w.Mean(fleet.HitRate), r.HitRate)
	return w
}

func TestPlanner(t *testing.T) {
	dirs := []string{filepath.Join(moduleRoot, "test", "testdata", "planner")}
	if dir := externaldata.Folder(externaldata.PlannerVariable); dir != "" {
		dirs = append(dirs, dir)
	}

	for _, dir := range dirs {
		cases := readLines[plannerCase](t, dir, "cases.jsonl")
		if len(cases) == 0 {
			t.Fatal("no case found in", dir)
		}

		for _, c := range cases {
			t.Run(c.Name, c.runAndCompare)
		}
	}
}

func (c plannerCase) runAndCompare(t *testing.T) {
	setup := fleet.Setup{Settings: fleet.Defaults()}
	expect.NoError(t, json.Unmarshal(c.Config, &setup.Planner))
	names, jobs := []string{"prefill", "decode"}, []fleet.Job{fleet.Prefill, fleet.Decode}
	if len(c.Engines) == 1 {
		names, jobs = names[1:], []fleet.Job{fleet.Aggregated}
	}

	var snapshot fleet.Snapshot
	for i, name := range names {
		e := c.Engines[name]
		info := fleet.PoolInfo{
			Job:           jobs[i],
			GPUs:          e.GPUs,
			MaxSeqs:       e.MaxSeqs,
			ContextTokens: e.Context,
		}
		profile := &fleet.Profile{
			Model:       e.PassMs,
			Ranks:       1,
			Stages:      1,
			BatchTokens: e.BatchTokens,
			KVTokens:    e.KVTokens,
			Drafts:      e.Drafts,
		}
		setup.All = append(setup.All, info)
		snapshot.Pools = append(snapshot.Pools, fleet.Pool{PoolInfo: info, Profile: profile})
	}

	policy, err := fleet.New("planner", setup)
	expect.NoError(t, err)

	nextMs := policy.FirstMs()
	for _, tick := range c.Ticks {
		expect.Equal(t, "time of the tick", nextMs, 1000*tick.AtS)
		snapshot.AtMs, snapshot.Traffic = nextMs, tick.Traffic.trafficWindow(t)

		var got, want []int
		for i, name := range names {
			pool := map[string]plannerPool{"prefill": tick.Prefill, "decode": tick.Decode}[name]
			snapshot.Pools[i].Instances = pool.instances()
			got = append(got, len(pool.Ready)+pool.Starting)
			want = append(want, got[i])
			if n, named := tick.ScaleTo[name]; named {
				want[i] = n
			}
		}

		nextMs = policy.Tick(&snapshot, got)
		if !slices.Equal(got, want) {
			t.Fatalf("at %v s: %v instances, want %v: %s", tick.AtS, got, want, tick.Why)
		}
	}
}
