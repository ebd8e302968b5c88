package predict

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

var oneSGLang = latency.Deployment{Backend: "sglang", TensorParallel: 1, DataParallel: 1}

// The formats of gpt-oss under SGLang 1.0 are those that its own code gives with a mocked compute capability.
func TestOnlySGLang1ExpandsMXFP4ExpertsOnAmpereAndAda(t *testing.T) {
	for _, c := range []struct{ backend, rules, gpu, model, want string }{
		{backend: "sglang", gpu: "a100", model: "gpt-oss-20b", want: "bf16"},
		{backend: "sglang", rules: "sglang-1.0", gpu: "l40s", model: "gpt-oss-20b", want: "bf16"},
		{backend: "sglang", gpu: "h100", model: "gpt-oss-20b", want: "mxfp4"},
		{backend: "sglang", gpu: "rtx-5090", model: "gpt-oss-20b", want: "mxfp4"},
		{backend: "sglang", gpu: "mi300x", model: "gpt-oss-20b", want: "mxfp4"},
		{backend: "sglang", rules: "sglang-0.5", gpu: "a100", model: "gpt-oss-20b", want: "mxfp4"},
		{backend: "vllm", gpu: "a100", model: "gpt-oss-20b", want: "mxfp4"},
		{backend: "sglang", gpu: "a100", model: "mimo-v2.6-flash", want: "mxfp4"},
		{backend: "sglang", gpu: "a100", model: "qwen3-30b-a3b-awq", want: "int4"},
	} {
		server := latency.Deployment{Backend: c.backend, Rules: c.rules, TensorParallel: 1, DataParallel: 1}

		sharded, err := new(Loader).Deployment(onHardware(c.gpu, c.model), server)

		expect.NoError(t, err)
		expect.Equal(t, fmt.Sprint(c), sharded.Weights[arch.Experts].Name, c.want)
	}
}

func TestOnlyAnEarlierFitOfExpandedExpertsKeepsTheTimesOf4Bits(t *testing.T) {
	plain := onHardware("l40s", "gpt-oss-20b")
	inBF16 := plain
	inBF16.Weights = "bf16"

	expandedMs, packedMs := stepMs(t, inBF16, oneSGLang, 8), earlierStepMs(t, plain, oneSGLang, 8)
	expect.Near(t, "without a fit", stepMs(t, plain, oneSGLang, 8), expandedMs)
	expect.Equal(t, "BF16 is slower", expandedMs > packedMs, true)

	for name, c := range map[string]struct {
		measured latency.Deployment
		revision int
		wantMs   float64
	}{
		"an earlier fit":         {measured: oneSGLang, revision: 2, wantMs: packedMs},
		"an earlier fit of vLLM": {measured: oneGPU, revision: 2, wantMs: expandedMs},
		"a new fit":              {measured: oneSGLang, revision: regression.RooflineRevision, wantMs: expandedMs},
	} {
		expectWithin(t, name, stepMs(t, correctionOf(t, plain, c.measured, c.revision), oneSGLang, 8), c.wantMs, 0.02)
	}
}

func TestTablesNameTheWeightsOfTheCheckpointAlthoughTheExpertsAreExpanded(t *testing.T) {
	folder := t.TempDir()
	expect.NoError(t, os.CopyFS(folder, os.DirFS("../../../examples/recorded/profile")))
	s := onHardware("a100-sxm-80", "qwen3-30b-a3b")
	s.Model, s.Path, s.Weights = "table", folder, "mxfp4"

	for measuredWeights, isRefused := range map[string]bool{"mxfp4": false, "bf16": true} {
		description := fmt.Appendf(nil, `{"weights": %q}`, measuredWeights)
		expect.NoError(t, os.WriteFile(filepath.Join(folder, DescriptionFile), description, 0o600))

		_, err := latency.NewFor(s, oneSGLang)

		expect.Equal(t, measuredWeights, strings.Contains(fmt.Sprint(err), "measured with weights"), isRefused)
	}
}
