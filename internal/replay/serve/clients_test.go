package serve_test

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/replay/record"
	"github.com/reprise-sim/reprise/internal/replay/serve"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

// clientsDir is the folder that keeps the load tools between runs; "" skips their tests.
var clientsDir = os.Getenv("REPRISE_CLIENTS")

var agentClients = []string{"anthropic==2.25.0", "openai==3.80.0", "openai-agents==0.32.0"}

// installVirtualenv returns the virtualenv of a load tool, installing it on first use.
func installVirtualenv(t *testing.T, name string, packages ...string) string {
	t.Helper()
	return externaldata.Virtualenv(t, name, packages...)
}

func installAIPerf(t *testing.T) string {
	t.Helper()
	t.Setenv("VENV_PYTHON", "python3.11") // AIPerf refuses 3.14
	return installVirtualenv(t, "aiperf", "aiperf==0.13.0")
}

func mustRunCommand(t *testing.T, name string, args ...string) {
	t.Helper()
	if text, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, text)
	}
}

// writeTokenizerHub returns an HF_HOME with the tokenizer reprise/bytes, which matches [serve.Bytes].
func writeTokenizerHub(t *testing.T, venv string) string {
	t.Helper()
	home := t.TempDir()
	model := filepath.Join(home, "hub", "models--reprise--bytes")
	if err := os.MkdirAll(filepath.Join(model, "refs"), 0o777); err != nil {
		t.Fatal(err)
	}
	mainRef := filepath.Join(model, "refs", "main")
	if err := os.WriteFile(mainRef, []byte("0"), 0o666); err != nil {
		t.Fatal(err)
	}

	mustRunCommand(t, filepath.Join(venv, "bin", "python"), "clients/tokenizer.py", filepath.Join(model, "snapshots", "0"))
	return home
}

// startListeningServer starts a server on a free port. end stops it.
func startListeningServer(t *testing.T) (url string, end func()) {
	t.Helper()
	serving := mustPrepareServing(t, smallWith(t, "engine.max_model_len=4096", "engine.num_gpu_blocks=4096"))
	backend := serve.NewBackend(1, serving.Stepper)
	server := serve.NewServer(backend, serve.Options{
		Model:         "m",
		ContextTokens: serving.ContextTokens(),
		OutputTokens:  64,
		BlockSize:     4,
		Caching:       true,
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	closing, cancel := context.WithCancel(t.Context())
	over := make(chan error)
	go func() {
		ended, err := serve.Listen(listener, server, backend, closing, t.Context())
		if err == nil {
			_, err = serving.Finish(ended)
		}
		over <- err
	}()

	return "http://" + listener.Addr().String(), func() {
		cancel()
		if err := <-over; err != nil {
			t.Error(err)
		}
	}
}

// runLoadTool runs a load tool, which must succeed and print a match for want.
func runLoadTool(t *testing.T, home, want, name string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	run := exec.CommandContext(ctx, name, args...)
	run.Dir = t.TempDir()
	run.WaitDelay = 10 * time.Second // orphaned children keep the output pipe open
	run.Env = append(os.Environ(), "HF_HOME="+home, "HF_HUB_OFFLINE=1", "VLLM_NO_USAGE_STATS=1", "DO_NOT_TRACK=1")

	text, err := run.CombinedOutput()
	if err != nil || !regexp.MustCompile(want).Match(text) {
		t.Errorf("%v; want %s\n%s", err, want, text)
	}
}

func TestAIPerfRunsUnchanged(t *testing.T) {
	venv := installAIPerf(t)
	home := writeTokenizerHub(t, venv)

	for _, kind := range []string{"chat", "completions"} {
		t.Run(kind, func(t *testing.T) {
			url, end := startListeningServer(t)
			defer end()
			runLoadTool(t, home, "12 valid requests and 0 errors", filepath.Join(venv, "bin", "aiperf"), "profile", "--model", "m",
				"--url", url, "--endpoint-type", kind, "--streaming", "--tokenizer", "reprise/bytes",
				"--concurrency", "4", "--request-count", "12", "--isl", "60", "--osl", "20",
				"--extra-inputs", "ignore_eos:true", "--use-server-token-count", "--ui", "none")
		})
	}
}

// vllmBench runs "vllm bench serve" without the CLI entry point. That requires a distribution named
// vllm, and the CPU build has another name.
const vllmBench = "import argparse, vllm.benchmarks.serve as s; p = argparse.ArgumentParser(); s.add_cli_args(p); s.main(p.parse_args())"

// This test uses the vLLM installation of the end-to-end tests.
func TestVLLMBenchRunsUnchanged(t *testing.T) {
	venv := installAIPerf(t) // for its tokenizers
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Skip(err)
	}
	installDir := cmp.Or(os.Getenv("REPRISE_E2E_DIR"), filepath.Join(cache, "reprise", "e2e"))
	python := filepath.Join(installDir, "venv", "bin", "python")
	if exec.Command(python, "-c", "import importlib.util as u, sys; sys.exit(u.find_spec('vllm') is None)").Run() != nil {
		t.Skip("there is no vLLM: make e2e installs one")
	}

	home := writeTokenizerHub(t, venv)
	for backend, path := range map[string]string{"openai": "/v1/completions", "openai-chat": "/v1/chat/completions"} {
		t.Run(backend, func(t *testing.T) {
			url, end := startListeningServer(t)
			defer end()
			runLoadTool(t, home, `Successful requests: +8\b`, python, "-c", vllmBench, "--backend", backend, "--base-url", url, "--endpoint", path,
				"--model", "m", "--tokenizer", "reprise/bytes", "--dataset-name", "random",
				"--random-input-len", "60", "--random-output-len", "20", "--num-prompts", "8", "--ignore-eos")
		})
	}
}

// The official Anthropic and OpenAI SDKs work against the server.
func TestAgentsClientsRunUnchanged(t *testing.T) {
	venv := installVirtualenv(t, "agents-sdk", agentClients...)
	url, end := startListeningServer(t)
	defer end()

	mustRunCommand(t, filepath.Join(venv, "bin", "python"), "clients/official.py", url, "m")
}

// withToolCall starts a server whose first response is a tool call, which simulation never produces.
func withToolCall(t *testing.T) *neturl.URL {
	address, end := startListeningServer(t)
	t.Cleanup(end)
	behind, _ := neturl.Parse(address)

	var called atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != "/v1/responses" || called.Swap(true) {
			http.NewResponseController(w).EnableFullDuplex()
			httputil.NewSingleHostReverseProxy(behind).ServeHTTP(w, req)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"id":"r","status":"completed","usage":{"input_tokens":9,"output_tokens":3,"total_tokens":12},
			"output":[{"type":"function_call","call_id":"c","name":"ls","arguments":"{\"folder\":\"x\"}"}]}`)
	}))

	t.Cleanup(server.Close)
	front, _ := neturl.Parse(server.URL)
	return front
}

// The official SDKs and an agent framework get identical results directly, through the recorder,
// and from playback.
func TestRecordedClientsRunUnchanged(t *testing.T) {
	venv := installVirtualenv(t, "agents-sdk", agentClients...)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(url string) string {
		text, err := exec.Command(filepath.Join(venv, "bin", "python"), "clients/recorded.py", url, "m").CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		return string(text)
	}

	want := run(withToolCall(t).String())
	expectSameOutput := func(h http.Handler) {
		server := httptest.NewServer(h)
		defer server.Close()
		if got := run(server.URL); got != want {
			t.Errorf("%T:\n%swant\n%s", h, got, want)
		}
	}

	path := filepath.Join(t.TempDir(), "t.jsonl")
	recorder, err := record.New(record.Options{Upstream: withToolCall(t), Journal: path + ".journal"})
	check(err)
	expectSameOutput(recorder)
	check(recorder.Close(t.Context()))
	r, err := record.Output{Path: path}.Finish(context.Background(), path+".journal")
	check(err)
	expect.Equal(t, "tasks", r.Tasks, 3)
	expect.Equal(t, "calls", r.Calls, 7)
	expect.Equal(t, "tools", r.Tools, 1)

	player, err := record.NewPlayer(path)
	check(err)
	expectSameOutput(player)

	check(os.Remove(path + stored.CallLogSuffix))
	player, err = record.NewPlayer(path)
	check(err)
	rebuilt := httptest.NewServer(player)
	defer rebuilt.Close()
	run(rebuilt.URL) // the clients also accept responses rebuilt from the trace
}
