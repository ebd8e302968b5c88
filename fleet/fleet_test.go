package fleet

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/metrics"
)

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
	for i, o := range []Order{
		{Kind: Start, Sizes: [3]int{1, 1}},
		{Kind: Join, Sizes: [3]int{2}},
		{Kind: Drain, Sizes: [3]int{1, 0, 1}},
		{Kind: Leave, Sizes: [3]int{1}},
	} {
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
