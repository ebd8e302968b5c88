package predict

import (
	"testing"

	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/work"
)

// The expected bytes of one decode over 64 Ki tokens are derived from each model's layers.
func TestSparseAndSharedCachesAreReadInPart(t *testing.T) {
	const context = 1 << 16
	for _, c := range []struct {
		model string
		block int
		bytes float64
	}{
		{"deepseek-v4-flash", 256, 584*(43*128+21*512+20*context/128) + 132*21*context/4},
		{"deepseek-v4.1-flash", 64, 584*(40*128+38*512) + 132*(3*context/2+5*context)},
		{"mistral-large-4", 64, 1152*72*2048 + 132*44*context},
		{"inkling-2-mini", 16, 4096 * (40*1024 + 8*context)},
		{"minimax-m3", 128, 2048*(3*context+57*2048) + 256*57*context},
		{"gemma-4-e2b", 16, 1024*28*512 + 2048*7*context},
	} {
		s, engine := latency.Defaults(), latency.Deployment{Backend: "vllm", Rules: "vllm-0.32", TensorParallel: 1, DataParallel: 1}
		s.GPU, s.ModelName = "h200", c.model
		_, d, err := uncachedLoader.resolveHardware(s, engine)
		if err != nil {
			t.Fatal(err)
		}

		var pass latency.Pass
		pass.AddDecode(context)
		sums, bytes := work.Of(&pass, 1), 0.0
		for _, o := range d.AttentionOps(&sums, nil) {
			bytes += o.Cache * float64(o.Times)
		}

		if choice, _ := Choose(s, engine, capacity.Settings{}); bytes != c.bytes || choice.BlockSize != c.block {
			t.Errorf("%s: reads %v bytes in blocks of %d, want %v and %d", c.model, bytes, choice.BlockSize, c.bytes, c.block)
		}
	}
}
