package recommend

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/tunable"
)

func TestDefaultBudgetsCountForEachRankAndTheUsersStayAsWritten(t *testing.T) {
	for _, backend := range []string{"sglang", "vllm"} {
		key, shared := tunable.TokenBudget(backend)
		for _, pools := range []string{"cluster.topology=aggregated", "cluster={prefill: {}, decode: {}}"} {
			also, _ := keys.ParseAxis("--also", key+"=3072")
			s, err := ask{trace: sparse(t), change: func(q *Question) { q.Also = append(q.Also, also) },
				set: []string{hardwareOf("h200-sxm", "qwen3-30b-a3b"), "sla.ttft_ms=1000", "engine.backend=" + backend, tunable.Router + "=least_loaded", pools}}.prepare(t)
			if err != nil {
				t.Fatal(err)
			}
			budgets := map[int][]int{} // by the ranks
			for _, h := range s.space.shapes {
				first, last := h.pools[0], h.pools[len(h.pools)-1]
				budgets[first.Engine.DPSize] = append(budgets[first.Engine.DPSize], first.TokenBudget())
				want := strconv.Itoa(first.TokenBudget())
				if last.TokenBudget() != first.TokenBudget() {
					want = fmt.Sprint(want, " + ", last.TokenBudget())
				}
				if label := h.labels[key]; label != want && label != defaultValue {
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
