//go:build linux

package suite

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/testkit/serverprocess"

	dto "github.com/prometheus/client_model/go"
)

// Role says what a server is for. It is also the name of the folder of its log and its runs.
type Role string

const (
	// Checking has a few layers, a small cache and a small token budget. It returns the experts that it has used.
	Checking Role = "checking"
	// Forcing can force tokens and experts, and is timed.
	Forcing Role = "forcing"
	// Plain has neither the plug-in nor vLLM's own forcing, and is timed.
	Plain Role = "plain"
)

const modelFolder = "model"

// Launch describes a server to start.
type Launch struct {
	Role     Role
	ModelDir string
	Port     int
	Flags    []string // for "vllm serve"
}

// server is a vLLM that is starting or running.
type server struct {
	*serverprocess.Process
	role      Role
	model     *arch.Model
	url       string
	dir       string // for its log and its runs
	modelDir  string
	routesDir string
}

// offlineEnv keeps a server from downloading, from reporting its use, and from listening beyond loopback.
var offlineEnv = []string{
	"HF_HUB_OFFLINE=1",
	"VLLM_NO_USAGE_STATS=1",
	"DO_NOT_TRACK=1",
	"VLLM_HOST_IP=127.0.0.1",
	"GLOO_SOCKET_IFNAME=lo",
	"NCCL_SOCKET_IFNAME=lo",
}

// startServer starts a server, and does not wait until it is ready.
func (r *modelRun) startServer(role Role) (*server, error) {
	port, err := serverprocess.FreePort()
	if err != nil {
		return nil, err
	}

	s := &server{
		role:  role,
		model: r.model,
		url:   "http://127.0.0.1:" + strconv.Itoa(port),
		dir:   filepath.Join(r.dir, string(role)),
		// vLLM's cache of compiled models is keyed by the path, so the timed servers share one.
		modelDir:  filepath.Join(r.dir, modelFolder),
		routesDir: filepath.Join(r.scratchDir, string(role)),
	}
	if role == Checking {
		s.model = textModel(r.model, layerPeriod)
		s.modelDir = filepath.Join(s.dir, modelFolder)
	}

	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return nil, err
	}
	if err := writeModelFiles(s.modelDir, s.model); err != nil {
		return nil, err
	}

	pluginEnv, err := r.pluginEnv(s)
	if err != nil {
		return nil, err
	}

	cmd := r.Command(Launch{Role: role, ModelDir: s.modelDir, Port: port, Flags: r.serverFlags(s, port)})
	cmd.Env = slices.Concat(os.Environ(), offlineEnv, pluginEnv)
	s.Process, err = serverprocess.Start(cmd, filepath.Join(s.dir, "server.log"))
	return s, err
}

func (s *server) passLogPath() string { return filepath.Join(s.dir, "passes.jsonl") }

// limitFlags returns the flags that the timed servers share, and that a prediction must know.
func (r *modelRun) limitFlags() []string {
	return words("--max-model-len %d --max-num-seqs %d", r.Loads.Context, r.Loads.MaxSeqs)
}

// serverFlags returns a server's flags for "vllm serve".
func (r *modelRun) serverFlags(s *server, port int) []string {
	common := words("--served-model-name %s --load-format dummy --host 127.0.0.1 --port %d", s.model.Name, port)
	common = append(common, "--disable-uvicorn-access-log", "--enable-prompt-tokens-details")

	// On these GPUs vLLM prefers TRT-LLM's kernel, which routes internally (fused_moe/oracle/unquantized.py).
	// The plain server changes its kernel too, since it is the baseline for the cost of forcing.
	if s.model.MoE() && r.GPU.Generation == "blackwell" {
		common = append(common, "--moe-backend", "triton")
	}

	// The log of a timed server then has each pass's tokens, and its time on the GPU (v1/worker/iteration_timing.py).
	if s.role != Checking {
		common = append(common, "--enable-logging-iteration-details")
	}

	if s.role == Plain {
		return slices.Concat(common, r.limitFlags())
	}

	// The other two servers may start side by side, so neither may size its cache by the free memory.
	// With a stated cache, the utilization only says how much memory must be free at the start.
	common = append(common, words("--enable-trace-replay --enable-scale-out --gpu-memory-utilization 0.05")...)
	if s.role == Forcing {
		return slices.Concat(common, r.limitFlags(), words("--kv-cache-memory-bytes %.0f", r.forcingCacheBytes()))
	}

	// The graphs cover the decode steps and the short prompts. Longer passes run without one, as by default.
	load := r.Loads.Exactness
	flags := slices.Concat(
		common,
		words("--max-model-len %d --max-num-batched-tokens %d", load.Context, load.TokenBudget),
		words("--max-num-seqs 8 --max-cudagraph-capture-size %d", load.TokenBudget/4),
		words("--kv-cache-memory-bytes %d", 2*requestCacheBytes(s.model, load.Context)),
	)
	if s.model.MoE() {
		flags = append(flags, "--enable-return-routed-experts")
	}
	return flags
}

// forcingCacheBytes returns the size of the forcing server's cache. vLLM does not start unless that holds a request of
// the whole context and a reserved block. A tenth of the memory also gives a hybrid model a block for each of MaxSeqs.
func (r *modelRun) forcingCacheBytes() float64 {
	return max(r.GPU.Memory/10, 1.1*float64(requestCacheBytes(r.model, r.Loads.Context)))
}

// hasRoomForTwoServers reports whether the forcing server and the checking one fit the GPU together.
func (r *modelRun) hasRoomForTwoServers() bool {
	// This is a generous guess for a server's CUDA context, activations and graphs.
	const overheadBytes = 3e9

	forcingBytes := weightBytes(r.model) + r.forcingCacheBytes() + overheadBytes
	checkingBytes := weightBytes(textModel(r.model, layerPeriod)) + overheadBytes
	return forcingBytes+checkingBytes <= r.GPU.Memory
}

// pluginEnv returns the variables that give a server the plug-in of this checkout, or keep an installed one from it.
func (r *modelRun) pluginEnv(s *server) ([]string, error) {
	env := []string{"VLLM_PLUGINS=", "REPRISE_ROUTES_DIR=", "REPRISE_RECORD_ROUTES=", "REPRISE_PASS_LOG="}
	if s.role == Plain {
		return env, nil
	}

	if err := os.MkdirAll(s.routesDir, 0o755); err != nil {
		return nil, err
	}
	if err := writeEntryPoints(r.scratchDir); err != nil {
		return nil, err
	}

	searchPath := append([]string{r.scratchDir, r.PluginDir}, filepath.SplitList(os.Getenv("PYTHONPATH"))...)
	env = append(env,
		"VLLM_PLUGINS=reprise,reprise_status",
		"REPRISE_ROUTES_DIR="+s.routesDir,
		"PYTHONPATH="+strings.Join(searchPath, string(filepath.ListSeparator)),
	)
	if s.role == Checking {
		env = append(env, "REPRISE_PASS_LOG="+s.passLogPath())
	}
	return env, nil
}

// writeEntryPoints lets vLLM find the plug-in without an installation, if the folder is on Python's search path.
// The format is that of https://packaging.python.org/en/latest/specifications/entry-points/.
func writeEntryPoints(dir string) error {
	metadataDir := filepath.Join(dir, "reprise_vllm-0.dist-info")
	if err := os.MkdirAll(metadataDir, 0o755); err != nil {
		return err
	}

	files := map[string]string{
		"METADATA": "Metadata-Version: 2.1\nName: reprise-vllm\nVersion: 0\n",
		"entry_points.txt": "[vllm.general_plugins]\nreprise = reprise_vllm:register\n" +
			"[vllm.endpoint_plugins]\nreprise_status = reprise_vllm.endpoint:StatusEndpoint\n",
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(metadataDir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// awaitServer waits until a server is ready, and has it compile what it compiles on first use.
func (r *modelRun) awaitServer(ctx context.Context, s *server) error {
	err := s.AwaitReady(ctx, func(ctx context.Context) error {
		return serverprocess.AwaitURL(ctx, s.url+"/openapi.json")
	})
	if err != nil {
		return fmt.Errorf("%s server: %w", s.role, err)
	}
	r.report(fmt.Sprintf("the %s server is ready", s.role))

	version, err := s.fetch(ctx, http.MethodGet, "/version", "")
	if err != nil {
		return err
	}
	r.table.VLLMVersion = gjson.GetBytes(version, "version").Str

	prompt := strings.Repeat("1, ", r.Loads.Exactness.MaxPrompt)
	request := fmt.Sprintf(`{"prompt": [%s1], "max_tokens": 4}`, prompt)
	_, err = s.fetch(ctx, http.MethodPost, "/v1/completions", request)
	return err
}

// fetch returns the body of a successful response.
func (s *server) fetch(ctx context.Context, method, path, jsonBody string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(jsonBody))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s of the %s server has status %d: %s", path, s.role, response.StatusCode, body)
	}
	return body, err
}

// fetchMetric returns the series of one of the server's Prometheus metrics.
func (s *server) fetchMetric(ctx context.Context, name string) (*dto.Metric, error) {
	page, err := s.fetch(ctx, http.MethodGet, "/metrics", "")
	if err != nil {
		return nil, err
	}

	series := serverinfo.ParseMetrics(page)[name].GetMetric()
	if len(series) != 1 {
		return nil, fmt.Errorf("the %s server has %d series of %s, and not one", s.role, len(series), name)
	}
	return series[0], nil
}

// words formats arguments for a command. No value may hold a space.
func words(format string, values ...any) []string {
	return strings.Fields(fmt.Sprintf(format, values...))
}
