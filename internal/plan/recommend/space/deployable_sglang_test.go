package space

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheSearchGivesSGLangOnlyModesThatItsRouterFollows(t *testing.T) {
	const (
		sglang  = "latency.gpu=h200-sxm latency.model_name=qwen3-30b-a3b engine.backend=sglang engine.tensor_parallel_size=1 "
		onePool = sglang + "cluster.topology=aggregated engine.dp_size="
		pair    = sglang + "cluster.prefill.num_instances=1 cluster.decode.num_instances=1 cluster.decode.engine.dp_size=2 "
	)

	for set, want := range map[string]string{
		onePool + "1": "least_loaded, random, round_robin",
		onePool + "2": "random, round_robin",
		onePool + "2 cluster.router.mode=least_loaded": "least_loaded",
		pair + "cluster.prefill.engine.dp_size=1":      "least_loaded round_robin, random random, round_robin round_robin",
		pair + "cluster.prefill.engine.dp_size=2":      "random random",
	} {
		sp := spaceOf(t, set, nil)

		var modes []string
		for _, shape := range sp.shapes {
			base, _, err := Smallest(shape).Configure()
			expect.NoError(t, err)
			point, err := sp.scope.Lab.Point(base)
			expect.NoError(t, err)

			var poolModes []string
			for _, pool := range point.Plan.Pools {
				poolModes = append(poolModes, pool.Router.Mode)
			}
			modes = append(modes, strings.Join(poolModes, " "))
			if label := shape.labels[tunable.Router]; label != "" {
				expect.Equal(t, set+": the label", label, poolModes[0])
			}
		}

		slices.Sort(modes)
		expect.Equal(t, set, strings.Join(slices.Compact(modes), ", "), want)
		hasEqualLayouts := set != pair+"cluster.prefill.engine.dp_size=1"
		expect.Equal(t, set+": has an initial shape", slices.ContainsFunc(sp.shapes, (*Shape).IsInitial), hasEqualLayouts)
	}
}
