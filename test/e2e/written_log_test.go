//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// awaitSample waits for a periodic line, which vLLM logs every 10 s, and SGLang every 40 decode passes.
func awaitSample(t *testing.T, s *Server) *enginelog.Log {
	ctx, cancel := context.WithTimeout(t.Context(), readyWithin)
	defer cancel()

	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		log, err := enginelog.Open(s.log)
		expect.NoError(t, err)
		if log.Samples > 0 {
			return log
		}
		if s == SGLang {
			r, err := s.post(completionsPath, jsonObject{
				"prompt":     []int{5, 6, 7},
				"max_tokens": 42,
				"ignore_eos": true,
				"cache_salt": "log",
			})
			expect.NoError(t, err)
			expect.Same(t, "status", r.status, http.StatusOK)
		}
	}
	t.Fatalf("no periodic line was read:\n%s", s.process.LogTail())
	return nil
}

// The figures are those of env/serve.sh.
func TestTheLogOfARealServerDescribesIt(t *testing.T) {
	for _, c := range []struct {
		server *Server
		engine string
		cache  float64
	}{
		{DenseV1, "vllm", 24 * 32},
		{MoEV2, "vllm", 256 * 32},
		{SGLang, "sglang", 1024},
	} {
		t.Run(c.server.kind, func(t *testing.T) {
			s := startServer(t, c.server)
			log := awaitSample(t, s)
			if log.Posts < 2 || log.Recent[0].At == 0 || (c.engine == "vllm" && log.Version == "") {
				t.Errorf("version %q, %+v, %+v: want a version, times and the warm-up's requests", log.Version, log.Counts, log.Recent[0])
			}

			facts := gjson.Get(mustRunReprise(t, "explain", s.log, "--gpu", "h100-sxm", "--json").stdout, "log")
			expect.Same(t, "engine", facts.Get("engine").Str, c.engine)
			expect.Same(t, "sources", facts.Get("sources").Int(), 1)
			expect.Same(t, "cache", facts.Get("kv_cache_tokens").Num, c.cache)

			summary := mustRunReprise(t, "simulate", "--deployment", s.log, "--gpu", "h100-sxm",
				"--input", "20", "--output", "2", "--rate", "1", "--limit", "5", "--json").stdout
			expect.Same(t, "limits", gjson.Get(summary, "deployments.0.[max_num_seqs,token_budget,max_model_len]").Raw, "[8,128,512]")
		})
	}
}
