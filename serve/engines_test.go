package serve_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/serve"
)

const (
	eagle = "engine.speculative.method=eagle engine.speculative.num_speculative_tokens=3 engine.speculative.acceptance=[1,1,1]"
	nine  = `{"prompt":"0123456789abc","max_tokens":9,"stream":true}`
)

// engineWith loads a test configuration with extra settings.
func engineWith(t *testing.T, keys string) *config.Config {
	t.Helper()
	set := strings.Fields("engine.block_size=4 engine.num_gpu_blocks=512 latency.model=fixed latency.prefill_ms=10 latency.decode_ms=2 " + keys)
	c, err := config.Load(config.Sources{Set: set, Served: true})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Each step's tokens are one chunk, and /metrics counts them on the engine that made them.
func TestEveryEngineIsServed(t *testing.T) {
	for _, c := range []struct {
		keys           string
		chunks, engine int
	}{
		{"engine.backend=sglang", 9, 0},
		{"engine.backend=trtllm", 9, 0},
		{"engine.dp_size=2", 9, 0},
		{eagle, 3, 0},
		{"cluster.prefill.num_instances=1 cluster.decode.num_instances=1", 9, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := startServer(t, 1, engineWith(t, c.keys), serve.Options{Model: "m"})
			defer r.stop(t)

			if got := r.sendRequest(t.Context(), "POST", "/v1/completions", nine, nil).Body.String(); strings.Count(got, `"text":`) != c.chunks {
				t.Errorf("%s: want %d chunks:\n%s", c.keys, c.chunks, got)
			}
			wantMetrics(t, r, `prompt_tokens_total{engine="0",model_name="m"} 13`, fmt.Sprintf(`generation_tokens_total{engine="%d",model_name="m"} 9`, c.engine))
		})
	}
}

func wantMetrics(t *testing.T, r *runningServer, lines ...string) {
	t.Helper()
	page := r.sendRequest(t.Context(), "GET", "/metrics", "", nil).Body.String()
	for _, line := range lines {
		if !strings.Contains(page, "vllm:"+line+"\n") {
			t.Errorf("/metrics lacks %s", line)
		}
	}
}

func TestMetricsShowRequestsThatStillRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startSmallServer(t, 1)
		defer r.stop(t)

		for _, prompt := range []string{"aaaa", "bbbb"} { // together they outgrow the pool after 28 tokens
			go r.sendRequest(t.Context(), "POST", "/v1/completions", `{"prompt":"`+prompt+`","max_tokens":44}`, nil)
		}
		time.Sleep(90 * time.Millisecond)

		wantMetrics(t, r, `time_to_first_token_seconds_count{engine="0",model_name="m"} 2`, `num_preemptions_total{engine="0",model_name="m"} 1`)
		if n := r.backend.Open(); n != 2 {
			t.Errorf("%d requests are open", n)
		}
	})
}

func TestEachRankPublishesItsBlocksWithTheirTokens(t *testing.T) {
	for _, keys := range []string{eagle, "engine.backend=sglang", "engine.backend=trtllm"} {
		var events *serve.KVEvents
		v, err := config.PrepareServing(engineWith(t, keys+" engine.dp_size=2"), config.Options{
			Blocks: func(_ *cluster.Instance, e *engine.BlockEvent, atMs float64) {
				events.Tell(0, e, atMs)
			},
		})
		if err == nil {
			events, err = serve.NewRankKVEvents(t.Context(), "tcp://127.0.0.1:0", "kv@{instance}@m", v.Ranks(), 4)
		}
		if err != nil || events.Replay(t.Context(), "tcp://127.0.0.1:0") != nil {
			t.Fatal(keys, err)
		}

		backend := serve.NewBackend(0, v.Stepper)
		r := &runningServer{Server: serve.NewServer(backend, serve.Options{Model: "m", ContextTokens: 64, Events: events})}
		go backend.Run(t.Context())

		r.sendRequest(t.Context(), "POST", "/v1/completions", `{"prompt":["0123456789","0123456789"],"max_tokens":2}`, nil)

		for rank := range 2 {
			asker := zmq4.NewDealer(t.Context())
			if err := errors.Join(asker.Dial("tcp://"+events.ReplayAddresses()[rank].String()), asker.Send(zmq4.NewMsgFrom(nil, make([]byte, 8)))); err != nil {
				t.Fatal(err)
			}

			m, _ := asker.Recv()
			_, told := decodeEventBatch(t, zmq4.NewMsgFrom(m.Frames[1:]...))
			var parts []any
			msgpack.Unmarshal(m.Frames[3], &parts)
			if e := told[0]; fmt.Sprint(parts[2]) != fmt.Sprint(rank) || len(e.IDs) != 4*len(e.Hashes) || e.IDs[0] != '0' {
				t.Errorf("%s, rank %d: %v", keys, rank, parts)
			}
		}
	}
}
