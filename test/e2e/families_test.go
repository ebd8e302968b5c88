//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/serverprocess"
	"github.com/reprise-sim/reprise/internal/trace/experts"
)

func TestEachFamilyIsForcedOrRefused(t *testing.T) {
	families := []struct {
		name        string
		topK, dense int // dense layers come first
		refusal     string
	}{
		{name: "deepseek_v3", topK: 4, dense: 1},
		{name: "glm4_moe", topK: 4, dense: 1},
		{name: "mixtral", topK: 2},
		{name: "gpt_oss", topK: 4},
		{name: "qwen3_moe", topK: 4},
		{name: "qwen3_next", topK: 4},
		{name: "llama4_text", refusal: "a routing function of its own"},
	}

	s := &Server{Routes: t.TempDir()}
	cmd := exec.Command(filepath.Join(installDir, "venv/bin/python"), "testdata/families.py", filepath.Join(installDir, "models/tiny-dense"))
	for _, family := range families {
		cmd.Args = append(cmd.Args, family.name)
	}
	cmd.Env = append(os.Environ(), "REPRISE_ROUTES_DIR="+s.Routes, "REPRISE_RECORD_ROUTES=1", "VLLM_PLUGINS=reprise",
		"HF_HUB_OFFLINE=1", "VLLM_NO_USAGE_STATS=1", "DO_NOT_TRACK=1", "VLLM_HOST_IP=127.0.0.1", "GLOO_SOCKET_IFNAME=lo",
		"TORCHDYNAMO_DISABLE=1", "OMP_NUM_THREADS=1", "PYTHONDONTWRITEBYTECODE=", "VLLM_CPU_KVCACHE_SPACE=1", "VLLM_ENABLE_V1_MULTIPROCESSING=0")

	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, serverprocess.LastLines(string(out), 40))
	}
	t.Log("CPU time:", cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())

	for _, family := range families {
		t.Run(family.name, func(t *testing.T) {
			reason, err := os.ReadFile(filepath.Join(s.Routes, family.name+".refused"))
			if family.refusal != "" {
				expect.Says(t, "refusal", string(reason), family.refusal)
				return
			} else if err == nil {
				t.Fatalf("refused: %s", reason)
			}

			table := func(kind string) *experts.Table {
				table, err := awaitRouteTable(s, family.name+"-"+kind)
				expect.NoError(t, err)
				return table
			}
			own, used := table("own"), table("used")
			if tablesEqual(used, own) || !tablesEqual(used, table("forced")) {
				t.Error("the forced experts were not used")
			}
			for layer := range own.Layers {
				expect.Equal(t, "a layer is dense", slices.Max(expertsAt(own, 0, layer)) == 0, layer < family.dense)
			}

			own.DropImpossible()
			expect.Equal(t, "known positions", own.Known(), 22)
			expect.Equal(t, "layers", own.Layers, 4)
			expect.Equal(t, "top-k", own.TopK, family.topK)
		})
	}
}
