package config_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAStoredRunKeepsItsLoadBasisAndThinkTimes(t *testing.T) {
	first := config.Sources{Trace: []string{"testdata/paused.jsonl"}, Out: filepath.Join(t.TempDir(), "first"), Set: []string{
		"cluster.buckets=[{name: all, num_instances: 1}]", "cluster.global_router.mode=spill", "arrival.users=2", "metrics.window_s=10",
	}}
	simulate(t, first, config.Options{})
	text, err := os.ReadFile(filepath.Join(first.Out, "run.json"))
	expect.NoError(t, err)
	newKeys := regexp.MustCompile(`"load_basis": "capacity",|,\s*"think_spread": 0.5|"arrival.think_spread",`)
	for _, c := range []struct {
		text, basis string
		spread      float64
	}{
		{text: string(text), basis: "capacity", spread: 0.5},
		{text: newKeys.ReplaceAllString(string(text), ""), basis: "slots", spread: 0},
	} {
		stored := load(t, config.Sources{File: write(t, first.Out, "run.json", c.text)})
		expect.Same(t, "load_basis", stored.Cluster.GlobalRouter.LoadBasis, c.basis)
		expect.Same(t, "think_spread", *stored.Arrival.ThinkSpread, c.spread)
	}
}
