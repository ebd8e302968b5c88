package fleet

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/metrics"
)

// tick describes a snapshot: identical ready instances, and one completed request if a TTFT is set.
type tick struct {
	ready, starting, queued int
	each                    Instance
	ttft, tpot              float64
	want                    int
}

func (k *tick) snapshot(info PoolInfo, atMs float64) *Snapshot {
	instances := append(slices.Repeat([]Instance{k.each}, k.ready), slices.Repeat([]Instance{{State: Starting}}, k.starting)...)
	s := &Snapshot{AtMs: atMs, Pools: []Pool{{info, k.queued, instances}}}
	if k.ttft > 0 {
		s.Traffic.Completed = []Completion{{TTFTMs: k.ttft, TPOTMs: k.tpot}}
	}
	return s
}

func TestPoliciesFollowTheirFormulas(t *testing.T) {
	kv := func(share float64) Instance { return Instance{KVUsage: share, Running: 1} }
	for _, c := range []struct {
		name, policy string
		job          Job
		ticks        []tick // the cooldown is two ticks
	}{
		{"grows in proportion", "utilization", Aggregated, []tick{{ready: 4, each: kv(1), want: 6}, {ready: 4, starting: 2, each: kv(1), want: 6}}},
		{"hysteresis", "utilization", Aggregated, []tick{{ready: 9, each: kv(.76), want: 9}}},
		{"batch slots", "utilization", Decode, []tick{{ready: 2, each: Instance{Running: 10, Waiting: 4}, want: 4}}},
		{"prefill is busy", "utilization", Prefill, []tick{{ready: 7, each: Instance{Busy: .9}, want: 9}}},
		{"shrinks to the recent peak", "utilization", Aggregated, []tick{{ready: 8, each: kv(.35), want: 8}, {ready: 8, each: kv(.1), want: 4}, {ready: 4, each: kv(.1), want: 4}}},
		{"counts the router's queue", "queue", Aggregated, []tick{{ready: 2, queued: 11, each: Instance{Waiting: 3}, want: 5}, {ready: 2, queued: 999, want: 10}}},
		{"shrinks by one", "queue", Aggregated, []tick{{ready: 5, want: 5}, {ready: 5, want: 4}}},
		{"to zero and back", "queue", Aggregated, []tick{{ready: 1, want: 1}, {ready: 1, want: 0}, {want: 0}, {queued: 1, want: 1}}},
		{"not to zero with work", "queue", Aggregated, []tick{{ready: 1, want: 1}, {ready: 1, each: kv(.1), want: 1}}},
		{"TTFT sizes prefill", "slo", Prefill, []tick{{ready: 4, ttft: 1200, tpot: 999, want: 6}}},
		{"TPOT sizes decode", "slo", Decode, []tick{{ready: 4, ttft: 9999, tpot: 50, want: 5}}},
		{"at most doubles", "slo", Aggregated, []tick{{ready: 3, ttft: 1, tpot: 999, want: 6}}},
		{"nothing ended", "slo", Aggregated, []tick{{ready: 2, each: kv(1), want: 2}, {ready: 2, queued: 5, want: 4}}},
	} {
		s := Setup{Settings: Defaults(), Pool: PoolInfo{Job: c.job, MaxSeqs: 10}, SLA: &metrics.SLA{TTFTMs: new(1000.), ITLMs: new(50.)}}
		s.Min, s.Max, s.CooldownMs = 0, new(10), 2*s.IntervalMs
		p, err := New(c.policy, s)
		if err != nil {
			t.Fatal(err)
		}
		atMs := p.FirstMs()
		for i, k := range c.ticks {
			targets := []int{k.ready + k.starting}
			if atMs = p.Tick(k.snapshot(s.Pool, atMs), targets); targets[0] != k.want {
				t.Errorf("%s, %s: tick %d asks for %d, want %d", c.policy, c.name, i, targets[0], k.want)
			}
		}
	}
}

func TestVectors(t *testing.T) {
	traffic := Traffic{Completed: []Completion{
		{InputTokens: 4, CachedTokens: 3, DecodeTokens: 6, DecodePasses: 2},
		{InputTokens: 12, DecodeTokens: 2, DecodePasses: 2, TTFTMs: 10, TPOTMs: 10},
		{TTFTMs: math.NaN(), TPOTMs: math.NaN()},
	}}
	hours := func(endMs float64, pools ...PoolInfo) float64 {
		return NewBill(pools).Close(&metrics.Summary{}, 0, make([]float64, len(pools)), endMs).GPUHours
	}
	for id, c := range map[string][2]float64{
		"hours of a pool": {hours(25, PoolInfo{Initial: 1, GPUs: 4}), 0.1 / 3600},
		"hours of a pair": {hours(5000, PoolInfo{Initial: 2, GPUs: 2}, PoolInfo{Initial: 1, GPUs: 4}), 40. / 3600},
		"hit rate":        {traffic.Mean(HitRate), 0.375},
		"accept length":   {traffic.AcceptLength(), 2},
		"TPOT":            {traffic.Mean(TPOT), 5},
		"TTFT":            {traffic.Mean(TTFT), 5},
	} {
		t.Run(id, func(t *testing.T) {
			if !(math.Abs(c[0]-c[1]) < 1e-15) {
				t.Errorf("got %v, want %v", c[0], c[1])
			}
		})
	}
}

func TestStartingAndDrainingInstancesArePaidFor(t *testing.T) {
	b := NewBill([]PoolInfo{{Initial: 1, GPUs: 2, USDPerGPUHour: new(2.5)}})
	for i, o := range []Order{{Kind: Start, Sizes: [3]int{1, 1}}, {Kind: Join, Sizes: [3]int{2}}, {Kind: Drain, Sizes: [3]int{1, 0, 1}}, {Kind: Leave, Sizes: [3]int{1}}} {
		o.AtMs = float64(i+1) * hourMs
		b.Order(&o)
	}
	s := b.Close(&metrics.Summary{InputTokens: 6e6, OutputTokens: 2e6}, 80, []float64{4 * hourMs}, 5*hourMs)
	got := []float64{s.Mean, s.GPUHours, s.StartingGPUHours, s.DrainingGPUHours, s.IdleGPUHours, *s.USD, *s.PerMillionOutputTokens.USD, *s.PerMillionTokens.USD, *s.PerTask.USD}
	if want := []float64{1.6, 16, 2, 2, 6, 40, 20, 5, 0.5}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Whatever the two readers accept is valid and in order of time.
func FuzzTables(f *testing.F) {
	f.Add("time_ms,target\n0,2\n1000,3\n")
	f.Add("at_ms;kind;instance;for_ms;factor\n9,5;Slow;1;5;2\n1;crash;0;;\n")
	path, pools := filepath.Join(f.TempDir(), "t.csv"), []PoolInfo{{Bucket: "b", Job: Aggregated, Initial: 2}}
	f.Fuzz(func(t *testing.T, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := Setup{Settings: Defaults(), Pool: pools[0], All: pools}
		s.Path = path
		steps, faults := []float64{0}, []float64{0}
		if p, err := New("schedule", s); err == nil {
			for _, step := range *p.(*Schedule) {
				steps = append(steps, step.AtMs)
			}
		}
		if plan, err := Plan([]Fault{{Path: path}}, pools); err == nil {
			for _, fault := range plan {
				faults = append(faults, *fault.AtMs)
			}
		}
		if !slices.IsSorted(steps) || !slices.IsSorted(faults) {
			t.Errorf("steps at %v, faults at %v", steps, faults)
		}
	})
}
