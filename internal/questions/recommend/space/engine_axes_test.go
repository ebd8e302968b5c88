package space

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
)

func TestDefaultBudgetsCountForEachRankAndTheUsersStayAsWritten(t *testing.T) {
	for _, backend := range []string{"sglang", "vllm"} {
		key, shared := tunable.TokenBudget(backend)
		for _, pools := range []string{"cluster.topology=aggregated", "cluster={prefill: {}, decode: {}}"} {
			also, _ := keys.ParseAxis("--also", key+"=3072")
			sp := questionArgs{
				trace:  writeSparseLog(t),
				change: func(q *Constraints) { q.Also = append(q.Also, also) },
				set:    []string{hardwareOf("h200-sxm", "qwen3-30b-a3b"), "sla.ttft_ms=1000", "engine.backend=" + backend, tunable.Router + "=least_loaded", pools},
			}.buildSpace(t)

			budgets := map[int][]int{} // by the ranks
			for _, h := range sp.shapes {
				first, last := h.pools[0], h.pools[len(h.pools)-1]
				budgets[first.Engine.DPSize] = append(budgets[first.Engine.DPSize], first.TokenBudget())

				want := strconv.Itoa(first.TokenBudget())
				if last.TokenBudget() != first.TokenBudget() {
					want = fmt.Sprint(want, " + ", last.TokenBudget())
				}
				if label := h.labels[key]; label != want && label != DefaultValue {
					t.Errorf("%v has the budget %s", h.labels, want)
				}
			}

			for _, ranks := range []int{1, 2, 4} {
				factor := map[bool]int{false: 1, true: ranks}[shared]
				for _, want := range []int{512 * factor, 2048 * factor, 8192 * factor, 3072} {
					if !slices.Contains(budgets[ranks], want) {
						t.Errorf("%s, %s: %d ranks never get %d tokens", backend, pools, ranks, want)
					}
				}
			}
		}
	}
}

// The files' budget is one of the defaults for a rank, but there it covers four.
func TestADeploymentKeepsItsBudgetBesideThoseForEachRank(t *testing.T) {
	file := filepath.Join(t.TempDir(), "chat.yaml")
	text := "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: chat}\nspec:\n  replicas: 1\n  template:\n    spec:\n      containers:\n      - name: chat\n" +
		"        command: [sglang, serve, --model-path=Qwen/Qwen3-30B-A3B, --tp=4, --dp=4, --ep=4, --enable-dp-attention, --chunked-prefill-size=8192]\n" +
		"        resources: {limits: {nvidia.com/gpu: 4}}\n"
	if err := os.WriteFile(file, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	log := writeSparseLog(t)
	base, err := config.LoadBase(config.Sources{
		Trace:       []string{log},
		Deployments: []string{file},
		Set:         []string{"sla.ttft_ms=1000", "latency.gpu=h200-sxm"},
	})
	if err != nil {
		t.Fatal(err)
	}

	sp := questionArgs{trace: log, change: func(q *Constraints) { q.Base = base }}.buildSpace(t)

	var budgets []int
	for _, h := range lists.Filter(sp.shapes, func(h *Shape) bool { return h.pools[0].Layout() == sp.shapes[0].pools[0].Layout() }) {
		budgets = append(budgets, h.pools[0].TokenBudget())
	}

	// The layout comes with and without CUDA graphs for prompts.
	if want := slices.Repeat([]int{8192, 2048, 32768}, 2); !slices.Equal(budgets, want) || sp.shapes[0].numChangedAxes != 0 {
		t.Errorf("budgets %v, want %v; today's shape has %d changes", budgets, want, sp.shapes[0].numChangedAxes)
	}
}
