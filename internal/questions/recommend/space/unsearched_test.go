package space

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAnAxisThatIsNeitherGivenNorSearchedTakesItsFirstValue(t *testing.T) {
	const (
		chats = "../../../../examples/gateway.csv"
		large = "latency.gpu=l40s latency.model_name=llama-3.1-70b " // 141 GB need four cards of 48 GB
		pools = "cluster.prefill.num_instances=1 cluster.decode.num_instances=1"
	)
	for _, c := range []struct{ name, trace, set, command, key, want string }{
		{name: "no prefixes", set: smallModel, key: tunable.Router, want: `"least_loaded"`},
		{name: "sessions", trace: chats, set: smallModel, key: tunable.Router, want: `"least_loaded" "cache_aware" "session_affinity"`},
		{name: "a given router", trace: chats, set: smallModel + tunable.Router + "=random", key: tunable.Router, want: `"random"`},
		{name: "a model that fits", set: smallModel, key: tunable.TensorParallel, want: "-"},
		{name: "a large model", set: large, key: tunable.TensorParallel, want: "4"},
		{name: "its decode pool", set: large + pools, key: tunable.PoolKey(DecodeSection, tunable.TensorParallel), want: "4"},
		{name: "a given layout", set: large + tunable.TensorParallel + "=2"},
		{name: "a server's layout", set: large, command: "vllm serve meta-llama/Llama-3.1-70B-Instruct -tp 2"},
	} {
		if c.trace == "" {
			c.trace = sparse(t)
		}
		var got []string
		for _, h := range (ask{trace: c.trace, set: strings.Fields(c.set), command: c.command, vary: []string{"seed=1"}}).list(t).shapes {
			got = append(got, configured(t, Smallest(h), c.key))
		}
		expect.Same(t, c.name, strings.Join(got, " "), c.want)
	}
}
