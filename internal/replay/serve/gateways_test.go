//go:build unix

package serve_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/replay/record"
)

// loopbackRig runs real servers on loopback, and the program against them.
type loopbackRig struct {
	*testing.T
	dir, key string
}

func newStage(t *testing.T) *loopbackRig {
	if clientsDir == "" {
		t.Skip("set REPRISE_CLIENTS to a folder for the gateways, or run make clients")
	}
	return &loopbackRig{t, t.TempDir(), "sk-" + rand.Text() + rand.Text()}
}

// buildReprise returns the program, which is built once for a test.
func (s *loopbackRig) buildReprise() string {
	path := filepath.Join(s.dir, "reprise")
	if _, err := os.Stat(path); err != nil {
		mustRunCommand(s.T, "go", "build", "-o", path, "../../../cmd/reprise")
	}
	return path
}

// givenPorts holds the ports that were handed out. The kernel may offer one again until its server listens.
var givenPorts sync.Map

func (s *loopbackRig) freePort() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		s.Fatal(err)
	}
	defer l.Close()

	port := fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
	if _, taken := givenPorts.LoadOrStore(port, true); taken {
		return s.freePort()
	}
	return port
}

// startProcess runs a server, whose arguments have PORT for its port, until a page is there.
func (s *loopbackRig) startProcess(page, name string, args ...string) (url string) {
	port := s.freePort()
	server := exec.Command(name)
	for _, arg := range args {
		server.Args = append(server.Args, strings.ReplaceAll(arg, "PORT", port))
	}
	return s.startServer(server)(port, page)
}

// startServer runs a server until the test ends. It returns a function that waits until a page is there on a port.
func (s *loopbackRig) startServer(server *exec.Cmd) (awaitPage func(port, page string) (url string)) {
	var log bytes.Buffer
	server.Stdout, server.Stderr = &log, &log
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	server.Env = append(server.Environ(), "HF_HUB_OFFLINE=1", "DO_NOT_TRACK=1", "LITELLM_MASTER_KEY="+s.key)
	server.Env = append(server.Env, offlineLiteLLM...)
	if err := server.Start(); err != nil {
		s.Fatal(err)
	}

	ended := make(chan struct{})
	go func() {
		server.Wait()
		close(ended)
	}()
	s.Cleanup(func() {
		syscall.Kill(-server.Process.Pid, syscall.SIGKILL)
		<-ended
	})

	return func(port, page string) (url string) {
		defer time.AfterFunc(10*time.Minute, func() {
			syscall.Kill(-server.Process.Pid, syscall.SIGKILL)
		}).Stop()
		for url = "http://127.0.0.1:" + port; ; {
			answer, err := http.Get(url + page)
			if err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK {
				return url
			}
			select {
			case <-ended:
				s.Fatalf("%s has not become ready:\n%s", server, &log)
			case <-time.After(200 * time.Millisecond):
			}
		}
	}
}

// startWorker starts a simulated vLLM.
func (s *loopbackRig) startWorker(more ...string) string {
	return s.startProcess("/health", s.buildReprise(), append(strings.Fields(`serve --model tiny --vocabulary 50000 --listen 127.0.0.1:PORT
		--set latency.model=fixed --set latency.prefill_ms=20 --set latency.decode_ms=10
		--set engine.block_size=16 --set engine.num_gpu_blocks=4096 --set engine.max_model_len=4096`), more...)...)
}

// startGateway starts vllm_router, sglang_router or smg.
func (s *loopbackRig) startGateway(kind string, workers []string, more ...string) string {
	venv := installVirtualenv(s.T, "gateways", "sglang-router==0.3.2", "vllm-router==0.1.17", "smg==1.13.0")
	ready := "/readiness"
	if kind == "smg" { // its readiness waits for SGLang's tokenizer
		ready = "/v1/models"
		more = append(more, "--disable-tokenizer-autoload")
	}

	launch := []string{
		"-m", kind + ".launch_router", "--host", "127.0.0.1", "--port", "PORT",
		"--prometheus-host", "127.0.0.1", "--prometheus-port", s.freePort(),
	}
	args := slices.Concat(launch, more, []string{"--worker-urls"}, workers)
	return s.startProcess(ready, filepath.Join(venv, "bin", "python"), args...)
}

// expectReplayOutput replays the example on a target. Its output must match each pattern, or not match one after a "!".
func (s *loopbackRig) expectReplayOutput(target, flags string, patterns ...string) {
	s.Helper()
	args := []string{"replay", "../../../examples/agents.jsonl", "--tools", "none", "--think", "none", "--target", target}
	run := exec.Command(s.buildReprise(), append(args, strings.Fields(flags)...)...)
	run.Env = append(os.Environ(), "REPRISE_API_KEY="+s.key)
	text, err := run.CombinedOutput()

	for _, pattern := range append(patterns, "10 of 10 had the planned (tokens|lengths)") {
		pattern, absent := strings.CutPrefix(pattern, "!")
		if err != nil || regexp.MustCompile(pattern).Match(text) == absent {
			s.Errorf("replay %s: %v; %s is there: %v\n%s", flags, err, pattern, absent, text)
			return
		}
	}
}

// recordChat records a chat, streamed or not, and returns the result.
func (s *loopbackRig) recordChat(server, model string, stream bool) *record.Result {
	upstream, _ := neturl.Parse(server)
	path := filepath.Join(s.TempDir(), "t.jsonl")
	recorder, err := record.New(record.Options{Upstream: upstream, Journal: path + ".journal", Ask: record.AskAlways})
	if err != nil {
		s.Fatal(err)
	}
	proxy := httptest.NewServer(recorder)

	request, _ := http.NewRequest(http.MethodPost, proxy.URL+"/v1/chat/completions",
		strings.NewReader(fmt.Sprintf(`{"model":%q,"stream":%v,"max_tokens":5,"messages":[{"role":"user","content":"hello"}]}`, model, stream)))
	request.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + s.key}}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		s.Fatal(err)
	}
	io.Copy(io.Discard, answer.Body)
	answer.Body.Close()

	proxy.Close()
	recorder.Close(s.Context())
	result, err := record.Output{Path: path}.Finish(context.Background(), path+".journal")
	if err != nil {
		s.Fatal(err)
	}
	return result
}

const (
	allVerified = "119 forced and 119 verified"
	allLengths  = "10 of 10 had the planned lengths"
	sameText    = `counted 780 tokens\s+where\s+the\s+trace\s+has\s+780`
)

func TestReplayThroughVLLMsGateway(t *testing.T) {
	rig := newStage(t)
	var workers, workerFlags []string
	flags := strings.Fields("--policy kv_aware --kv-event-model tiny")
	for range 2 {
		events, missed := "tcp://127.0.0.1:"+rig.freePort(), "tcp://127.0.0.1:"+rig.freePort()
		url := rig.startWorker("--kv-events", events, "--kv-events-replay", missed)
		workers = append(workers, url)
		workerFlags = append(workerFlags, "--worker", url)
		flags = append(flags, "--kv-event-source", url+"="+events, "--kv-event-replay-source", url+"="+missed)
	}
	router := rig.startGateway("vllm_router", workers, flags...)

	rig.expectReplayOutput(router, "", allVerified, "salt_changes_routing", "metrics_partial", "!forcing_changes_routing")
	rig.expectReplayOutput(router, "--cache-salt none "+strings.Join(workerFlags, " "), allVerified, "!changes_routing", "!metrics_partial")
	rig.expectReplayOutput(router, "--cache-salt none --force plugin", allVerified, "forcing_changes_routing")
	rig.expectReplayOutput(router, "--cache-salt none --force length", "!changes_routing")
}

func TestSGLangsGatewaysPassTextToVLLM(t *testing.T) {
	rig := newStage(t)
	for _, kind := range []string{"sglang_router", "smg"} {
		rig.expectReplayOutput(rig.startGateway(kind, []string{rig.startWorker()}), "--tokens length", sameText)
	}
}

// findOrStartSGLang returns the server that REPRISE_SGLANG_URL names, or starts that of the end-to-end tests.
func (s *loopbackRig) findOrStartSGLang() string {
	if url := os.Getenv("REPRISE_SGLANG_URL"); url != "" {
		return url
	}

	cache, _ := os.UserCacheDir()
	folder := cmp.Or(os.Getenv("REPRISE_E2E_DIR"), filepath.Join(cache, "reprise", "e2e"))
	if _, err := os.Stat(filepath.Join(folder, "sglang")); err != nil {
		s.Skip("there is no SGLang: make e2e installs one")
	}
	return s.startProcess("/v1/models", "../../../test/e2e/env/serve.sh", folder, "sglang", "PORT")
}

func TestGatewaysInFrontOfSGLang(t *testing.T) {
	rig := newStage(t)
	worker := rig.findOrStartSGLang()
	smg := rig.startGateway("smg", []string{worker})

	rig.expectReplayOutput(smg, "--worker "+worker, allVerified, "!length_disclosed")
	rig.expectReplayOutput(rig.startGateway("sglang_router", []string{worker}), "", allLengths, "salt_unsupported", "length_disclosed")

	for _, r := range []*record.Result{
		rig.recordChat(smg, "tiny", false),
		rig.recordChat(smg, "tiny", true),
		rig.recordChat(rig.liteLLM(worker), "openai", false),
	} {
		if r.WithIDs != 1 || r.Experts != 1 {
			t.Errorf("%+v", r)
		}
	}
}

// offlineLiteLLM keeps LiteLLM 1.117 from downloading anything by itself (litellm_core_utils/offline_mode.py), and
// vetoes its telemetry (proxy/telemetry/settings.py).
var offlineLiteLLM = []string{"LITELLM_OFFLINE_MODE=true", "LITELLM_TELEMETRY_DISABLED=true"}

// liteLLM starts a proxy that has the worker's model under the names of two providers, under a wildcard, and as
// "limited" for one request at a time. It passes a refusal on at once.
func (s *loopbackRig) liteLLM(worker string) string {
	config := "router_settings: {num_retries: 0, disable_cooldowns: true}\nmodel_list:\n"
	for _, m := range []struct{ name, params string }{
		{name: "openai", params: "model: openai/tiny"},
		{name: "hosted_vllm", params: "model: hosted_vllm/tiny"},
		{name: "any/*", params: "model: 'openai/*'"},
		{name: "limited", params: "model: openai/tiny, max_parallel_requests: 1"},
	} {
		config += fmt.Sprintf("- {model_name: '%s', litellm_params: {%s, api_base: '%s/v1', api_key: none}}\n", m.name, m.params, worker)
	}
	path := filepath.Join(s.dir, "litellm.yaml")
	if err := os.WriteFile(path, []byte(config), 0o666); err != nil {
		s.Fatal(err)
	}

	return s.startProcess("/health/liveliness", filepath.Join(installVirtualenv(s.T, "litellm", "litellm[proxy]==1.117.1"), "bin", "litellm"),
		"--config", path, "--host", "127.0.0.1", "--port", "PORT")
}

// beginChat returns once a streamed answer has begun.
func (s *loopbackRig) beginChat(server, model string, tokens int) *http.Response {
	const chat = `{"model":%q,"stream":true,"max_tokens":%d,"messages":[{"role":"user","content":"hello"}]}`
	request, _ := http.NewRequest(http.MethodPost, server+"/v1/chat/completions", strings.NewReader(fmt.Sprintf(chat, model, tokens)))
	request.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + s.key}}

	answer, err := http.DefaultClient.Do(request)
	if err != nil || answer.StatusCode != http.StatusOK {
		s.Fatal(answer, err)
	}
	return answer
}

func TestLiteLLMAsAGateway(t *testing.T) {
	rig := newStage(t)
	proxy := rig.liteLLM(rig.startWorker())

	rig.expectReplayOutput(proxy, "--model openai", allVerified, "!salt_unsupported")
	rig.expectReplayOutput(proxy, "--model hosted_vllm", allVerified, "!text_prompts")
	rig.expectReplayOutput(proxy, "--model any/tiny", allVerified)

	// Three tasks start together, but the proxy takes one call at a time.
	const limited = "--model limited --concurrency 3 --retries 10 --retry-delay 50ms"
	rig.expectReplayOutput(proxy, limited, "0 failed", `\d+\s+retried`)

	// Another client has the only slot for 2 s, so the first test calls are refused.
	defer rig.beginChat(proxy, "limited", 200).Body.Close()
	rig.expectReplayOutput(proxy, limited+" -v", `length +yes`, "!429:", "!refuses")

	// The recorder asks for a stream's usage, which shows that LiteLLM has dropped no token.
	for model, stream := range map[string]bool{"hosted_vllm": false, "openai": true} {
		if r := rig.recordChat(proxy, model, stream); r.WithIDs != 1 || r.Incomplete != nil {
			t.Errorf("%+v", r)
		}
	}
}
