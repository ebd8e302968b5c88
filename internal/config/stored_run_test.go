package config_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestKeysThatAStoredRunLacksGetTodaysDefaults(t *testing.T) {
	first := config.Sources{
		Trace: []string{"testdata/paused.jsonl"},
		Out:   filepath.Join(t.TempDir(), "first"),
		Set: []string{
			"cluster.buckets=[{name: all, num_instances: 1}]", "cluster.global_router.mode=spill", "arrival.users=2", "metrics.window_s=10",
		},
	}
	mustSimulate(t, first, config.Options{})
	text, err := os.ReadFile(filepath.Join(first.Out, "run.json"))
	expect.NoError(t, err)

	newKeys := regexp.MustCompile(`"load_basis": "capacity",|,\s*"think_spread": 0.5|"arrival.think_spread",`)
	expect.Equal(t, "the stored keys", len(newKeys.FindAll(text, -1)), 3)
	file := writeFile(t, first.Out, "run.json", newKeys.ReplaceAllString(string(text), ""))

	stored := mustLoad(t, config.Sources{File: file})

	expect.Same(t, "load_basis", stored.Cluster.GlobalRouter.LoadBasis, "capacity")
	expect.Same(t, "think_spread", *stored.Arrival.ThinkSpread, 0.5)
}

func TestARunStoresItsSpread(t *testing.T) {
	const job = "trace.input=100 trace.output=4 arrival.process=burst "
	for _, c := range []struct{ set, spread string }{
		{set: job + "limits.requests=1001", spread: "0"},
		{set: job + "limits.requests=1001 trace.spread=0.3", spread: "0.3"},
		{set: "trace.input=800 trace.output=20 trace.cached=0.8 engine.max_model_len=1024 arrival.rate=2 seed=42", spread: "0.5"},
	} {
		dir := t.TempDir()
		mustSimulate(t, config.Sources{Set: strings.Fields(c.set), Out: dir}, config.Options{})

		for range 2 {
			text, err := os.ReadFile(filepath.Join(dir, "run.json"))
			expect.NoError(t, err)
			expect.Same(t, c.set, gjson.GetBytes(text, "config.trace.spread").Raw, c.spread)

			again := t.TempDir()
			mustSimulate(t, config.Sources{File: filepath.Join(dir, "run.json"), Out: again}, config.Options{})
			sameFiles(t, dir, again, "per_request.csv")
			dir = again
		}
	}
}

func TestAStoredSpreadThatNobodyChoseFollowsTheLoad(t *testing.T) {
	dir := t.TempDir()
	mustSimulate(t, config.Sources{Set: strings.Fields("trace.input=100 trace.output=4 arrival.concurrency=8 limits.requests=10"), Out: dir}, config.Options{})

	steady := mustLoad(t, config.Sources{
		File: filepath.Join(dir, "run.json"),
		Set:  []string{"limits.requests=null"},
	})

	expect.Same(t, "the spread of a steady load", steady.Plan().Assumed.Spread, 1)
}

func TestTheMarksOfEarlierVersionsChangeNothing(t *testing.T) {
	file := writeEditedRunJSON(t, func(map[string]any) {})
	marked := writeEditedRunJSON(t, func(info map[string]any) {
		for _, mark := range []string{
			"kept_derived", "cache_groups", "decode_caching", "revised_schedule", "engine_sizes", "slot_limit",
			"roofline_revision",
		} {
			expect.Equal(t, "the stored "+mark, info[mark], nil)
			info[mark] = true
		}
		info["roofline_revision"] = 2
	})

	plainDir, markedDir := t.TempDir(), t.TempDir()
	mustSimulate(t, config.Sources{File: file, Out: plainDir}, config.Options{})
	mustSimulate(t, config.Sources{File: marked, Out: markedDir}, config.Options{})

	sameFiles(t, plainDir, markedDir, "per_request.csv")
}
