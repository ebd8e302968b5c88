package launch

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func TestAScriptNamesWhatItsRouterCannotDoOnSGLang(t *testing.T) {
	const (
		twoChoices = sglangKey + "cluster.num_instances=2;cluster.router.mode=power_of_two"
		ranks      = sglangKey + "latency.model_name=qwen3-30b-a3b;engine.dp_size=2;cluster.router.mode="
		byCache    = "cache_aware;cluster.router.gateway=sglang_router"
		smg        = "cache_aware;cluster.router.gateway=smg;"
		oldImage   = "docker run lmsysorg/sglang:v0.5.20 sglang serve --model-path M"
	)

	for _, c := range []struct {
		name, keys, own string
		advisedMode     string
		isRankAware     bool
	}{
		{name: "no loads", keys: twoChoices, advisedMode: "random"},
		{name: "an SGLang with /get_load", keys: twoChoices, own: oldImage},
		{name: "loads for smg", keys: twoChoices, own: "sglang serve M & smg --worker-urls http://a:1 http://b:1"},

		{name: "ranks by cache", keys: ranks + byCache, advisedMode: "round_robin"},
		{name: "ranks in turn", keys: ranks + "round_robin"},
		{name: "ranks of an old SGLang", keys: ranks + byCache, own: oldImage, isRankAware: true},
		{name: "smg before one pool", keys: ranks + smg, advisedMode: "round_robin"},
		{name: "smg before a pair", keys: ranks + smg + disaggregatedKeys, isRankAware: true},
	} {
		script := Write(deployedAs(t, fleetOf(t, c.keys), c.own))

		_, advice, _ := strings.Cut(strings.Join(script.Missing, "\n"), "compare with --router ")
		advisedMode, _, _ := strings.Cut(advice, ".")
		expect.Equal(t, c.name+": the advised mode", advisedMode, c.advisedMode)
		expect.Equal(t, c.name+": --dp-aware", strings.Contains(string(script.Text), "--dp-aware"), c.isRankAware)
	}
}

func TestVLLMRouterStartsAfterItsLastServer(t *testing.T) {
	slow.Skip(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("no Python")
	}

	dir := t.TempDir()
	for name, text := range map[string]string{"vllm": "exec sleep 600", "vllm-router": "echo the router starts"} {
		mustSucceed(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o777))
	}

	// The second server is healthy from its third probe.
	var ports []string
	var numProbes [2]atomic.Int32
	for i, numRefusals := range []int32{0, 2} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/health" || numProbes[i].Add(1) <= numRefusals {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		defer server.Close()
		ports = append(ports, strings.TrimPrefix(server.URL, "http://127.0.0.1:"))
	}

	script := exec.Command("sh", "-c", string(Write(fleetOf(t, "cluster.num_instances=2")).Text), "launch.sh")
	script.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "PORTS=" + strings.Join(ports, " ")}
	text, err := script.CombinedOutput()

	expect.NoError(t, err)
	expect.Says(t, "the output", string(text), "the router starts")
	expect.Equal(t, "probes of the first server", numProbes[0].Load(), 1)
	expect.Equal(t, "probes of the second server", numProbes[1].Load(), 3)
}
