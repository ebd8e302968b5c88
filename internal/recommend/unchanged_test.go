package recommend

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/manifest"
	"github.com/reprise-sim/reprise/internal/outside"
	"github.com/reprise-sim/reprise/latency/arch"
)

// edited returns the answer for a file whose servers are as its first shape has them, in today's numbers. It
// is nil if the search refuses the file, or if its servers would not start.
func edited(t *testing.T, file string, set ...string) *Answer {
	t.Helper()
	trace := filepath.Join(t.TempDir(), "calls.csv")
	if err := os.WriteFile(trace, []byte("timestamp,input_tokens,output_tokens\n0,100,10\n1,100,10\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	base, err := config.LoadBase(config.Sources{Trace: []string{trace}, Deployments: []string{file}, Set: append(set, "sla.ttft_ms=5000")})
	if err != nil {
		return nil
	}
	s, err := ask{trace: trace, vary: []string{"seed=42"}, change: func(q *Question) { q.Base, q.MaxGPUs = base, 1024 }}.prepare(t)
	if err != nil || len(s.space.shapes) == 0 || s.space.shapes[0].repairs != nil {
		return nil
	}
	today, err := s.lab.Point(base)
	if err != nil {
		t.Fatal(file, err)
	}
	var counts []int
	for _, p := range today.Plan.Pools {
		counts = append(counts, p.Instances)
	}
	a := &Answer{}
	if _, err := s.edit(t.Context(), &outcome{point: pointOf(t, s, candidate{s.space.shapes[0], counts})}, a); err != nil {
		t.Fatal(file, err)
	}
	return a
}

func TestNothingVariedNothingChanged(t *testing.T) {
	searched := 0
	err := filepath.WalkDir(outside.Data(t, "manifests"), func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := manifest.Open(file)
		if err != nil {
			return err
		}
		d, err := manifest.Read([]manifest.File{f}, "")
		if err != nil {
			return nil // the tests of that package say which files it reads
		}
		// A file may leave its GPU, its model or its router open.
		gpu := "latency.gpu=b300-sxm"
		if own := d.Sites[0].GPU; own != "" {
			gpu = "latency.gpu=" + own
		}
		a := edited(t, file, gpu)
		for _, model := range []string{"qwen3-8b", "qwen3-30b-a3b"} {
			if a == nil && !knowsModel(d) {
				a = edited(t, file, gpu, "latency.model_name="+model)
			}
		}
		if a == nil {
			t.Log("not searched:", file)
			return nil
		}
		searched++
		if !bytes.Equal(a.Edited, f.Text) {
			t.Errorf("%s: %v %q %q", file, a.NotEdited, a.Deployment.Changes, a.Deployment.ByHand)
		}
		return nil
	})
	if err != nil || searched < 50 {
		t.Errorf("%d files were searched: %v", searched, err)
	}
}

func knowsModel(d *manifest.Deployment) bool {
	_, err := arch.Find(d.Pools[0].Command().Model())
	return err == nil
}

// pods returns a file with a Deployment on an H100 for each container, whose keys are given as flow YAML.
func pods(t *testing.T, containers ...string) string {
	t.Helper()
	var text []string
	for i, c := range containers {
		text = append(text, "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: "+string(rune('a'+i))+"}\nspec:\n  replicas: 1\n  template:\n    spec:\n"+
			"      nodeSelector: {nvidia.com/gpu.product: H100}\n      volumes: [{name: shm, emptyDir: {medium: Memory, sizeLimit: 2Gi}}]\n"+
			"      containers:\n      - {name: server, "+c+"}\n")
	}
	file := filepath.Join(t.TempDir(), "fleet.yaml")
	if err := os.WriteFile(file, []byte(strings.Join(text, "---\n")), 0o666); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestAnEditNamesWhatItsFlagsNeed(t *testing.T) {
	const (
		one    = "resources: {limits: {nvidia.com/gpu: 1}}"
		shm    = ", volumeMounts: [{name: shm, mountPath: /dev/shm}]"
		vllm   = "command: [vllm, serve, Qwen/Qwen3-8B, --port=1], "
		sglang = "command: [sglang, serve, --model-path=Qwen/Qwen3-8B, "
		host   = "cluster.cache.l1_gib=100"
	)
	pool := func(model, role, more string) string {
		return "command: [vllm, serve, " + model + `, '--kv-transfer-config={"kv_connector":"NixlConnector","kv_role":"` + role + `"}'` + more + "], " + one + shm
	}
	for _, c := range []struct {
		containers []string
		set, want  string // a pattern for the steps
	}{
		{[]string{vllm + "resources: {limits: {nvidia.com/gpu: 1, memory: 32Gi}}" + shm}, host, `^add 100 GiB .* memory and to its /dev/shm \(line \d+\)$`},
		{[]string{vllm + "resources: {limits: {nvidia.com/gpu: 1, memory: 0.2T}}" + shm}, host, `^add 100 GiB .* container's /dev/shm`},
		{[]string{sglang + "--port=1], resources: {limits: {nvidia.com/gpu: 1, memory: 200Gi}}"}, host, `^$`},
		{[]string{vllm + one}, tpKey + "=2", `^give the container .* /dev/shm`},
		{[]string{vllm + one + shm}, tpKey + "=2", `^$`},
		{[]string{"command: [sh, -c, 'ray start --head --num-gpus=1; vllm serve Qwen/Qwen3-8B -tp 1'], " + one + shm}, tpKey + "=4", `^start Ray with 4 GPUs`},
		{[]string{pool("Qwen/Qwen3-8B", "kv_producer", ""), pool("Qwen/Qwen3-8B", "kv_consumer", "")}, host, `^join .* in a MultiConnector`},
		{[]string{pool("Qwen/Qwen3.5-9B", "kv_producer", ""), pool("Qwen/Qwen3.5-9B", "kv_consumer", "")}, tpKey + "=2", `(set the variable VLLM_SSM_CONV_STATE_LAYOUT to DS.*){2}`},
		{[]string{sglang + "--disaggregation-mode=prefill, --enable-hierarchical-cache], " + one, sglang + "--disaggregation-mode=decode], " + one}, "seed=1", `^$`},
	} {
		file := pods(t, c.containers...)
		a := edited(t, file, c.set)
		if a == nil {
			t.Errorf("%q with %s is refused", c.containers, c.set)
			continue
		}
		if steps := strings.Join(a.Deployment.ByHand, "; "); !regexp.MustCompile(c.want).MatchString(steps) {
			t.Errorf("%q with %s: %q, want %s", c.containers, c.set, steps, c.want)
		}
		if text, _ := os.ReadFile(file); c.set == "seed=1" && !bytes.Equal(a.Edited, text) {
			t.Errorf("%q: %q", c.containers, a.Deployment.Changes)
		}
	}
}

func TestAServerWithoutItsGPUsWouldNotStart(t *testing.T) {
	for flags, want := range map[string]bool{"-tp=2": true, "-tp=1": false, "-tp=2, --distributed-executor-backend=ray": false} {
		file := pods(t, "command: [vllm, serve, Qwen/Qwen3-8B, "+flags+"], resources: {limits: {nvidia.com/gpu: 1}}")
		found := simulate(t, config.Sources{Trace: []string{chats}, Deployments: []string{file}, Set: []string{"limits.requests=2"}}).Findings
		if found.Has("would_not_start") != want {
			t.Errorf("%s: %v", flags, found)
		}
	}
}
