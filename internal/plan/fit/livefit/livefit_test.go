package livefit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/plan/fit"
	"github.com/reprise-sim/reprise/internal/replay"
	"github.com/reprise-sim/reprise/internal/replay/livetest"
	"github.com/reprise-sim/reprise/internal/replay/serve"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// The tests run on the clock of synctest, so their times do not depend on the machine.

const gpuSetting, modelSetting = "latency.gpu=h100-sxm", "latency.model_name=llama-3.1-8b"

// smallServer makes all loads small.
var smallServer = []string{gpuSetting, modelSetting, "engine.max_model_len=400", "engine.max_num_seqs=4"}

// simulatedServer returns the handler of reprise serve.
func simulatedServer(t *testing.T, set ...string) http.Handler {
	t.Helper()
	c, err := config.Load(config.Sources{Set: set, Served: true})
	if err != nil {
		t.Fatal(err)
	}
	serving, err := config.PrepareServing(c, config.Options{})
	if err != nil {
		t.Fatal(err)
	}

	backend := serve.NewBackend(1, serving.Stepper)
	engine := serving.Engine()
	server := serve.NewServer(backend, serve.Options{
		Model: "llama-3.1-8b", ContextTokens: serving.ContextTokens(), OutputTokens: 5, Version: "test",
		BlockSize: engine.BlockSize, Blocks: engine.NumGPUBlocks, Caching: true, Speculates: engine.Speculative != nil,
	})

	ctx, halt := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { backend.Run(ctx) })
	t.Cleanup(func() { halt(); running.Wait() })
	return server
}

// fakeEndpoint is a URL with a server behind it, and the folder of its measurement.
type fakeEndpoint struct {
	t       *testing.T
	dir     string
	options Options
	said    []string

	mu      sync.Mutex
	server  http.Handler
	bodies  [][]byte         // of the requests for tokens
	onCall  func(number int) // is called before each of them
	hidden  string           // a page that the server lacks
	wantKey string
	peak    int
}

func newSite(t *testing.T, server http.Handler) *fakeEndpoint {
	network := livetest.NewNetwork()
	s := &fakeEndpoint{t: t, dir: filepath.Join(t.TempDir(), "fit.json.runs"), server: server}
	s.options = Options{
		Live: replay.Options{Dial: network.Dial},
		Say:  func(line string) { s.said = append(s.said, line) },
	}
	t.Cleanup(network.Serve("server", s))
	return s
}

func (s *fakeEndpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))

	s.mu.Lock()
	if r.Method == http.MethodPost {
		s.bodies = append(s.bodies, body)
	}
	number := len(s.bodies)
	server, onCall := s.server, s.onCall
	s.mu.Unlock()

	switch {
	case r.URL.Path == s.hidden:
		http.NotFound(w, r)
	case s.wantKey != "" && r.Header.Get("Authorization") != "Bearer "+s.wantKey:
		w.WriteHeader(http.StatusUnauthorized)
	default:
		if r.Method == http.MethodPost && onCall != nil {
			onCall(number)
		}
		server.ServeHTTP(w, r)
	}
}

// sendCompletion sends a request of another client.
func sendCompletion(ctx context.Context, server http.Handler, prompt, output int) {
	body := fmt.Sprintf(`{"prompt": %q, "max_tokens": %d, "ignore_eos": true}`, strings.Repeat("a", prompt), output)
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/completions", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	server.ServeHTTP(httptest.NewRecorder(), r)
}

func baseOf(t *testing.T, set ...string) *config.Base {
	base, err := config.LoadBase(config.Sources{Traceless: true, Set: set})
	if err != nil {
		t.Fatal(err)
	}
	return base
}

func (s *fakeEndpoint) runProbe(ctx context.Context, set ...string) (*Probe, error) {
	server, err := QueryServer(ctx, "http://server", "", &s.options.Live)
	if err != nil {
		return nil, err
	}

	p, err := New(ctx, baseOf(s.t, set...), server, s.dir, s.peak)
	if err != nil {
		return nil, err
	}
	return p, p.Measure(ctx, s.options)
}

func (s *fakeEndpoint) mustFit(set ...string) *fit.Outcome {
	s.t.Helper()
	p, err := s.runProbe(s.t.Context(), set...)
	if err != nil {
		s.t.Fatal(err)
	}
	return mustSolve(s.t, p)
}

func mustSolve(t *testing.T, p *Probe) *fit.Outcome {
	t.Helper()
	c, err := p.Prepare()
	if err != nil {
		t.Fatal(err)
	}

	o, err := c.Solve(t.Context())
	if err != nil || o.Refusal != nil {
		t.Fatal(err, o)
	}
	return o
}

// expectError runs a probe, which must fail with an error that contains the message.
func (s *fakeEndpoint) expectError(message string, set ...string) {
	s.t.Helper()
	_, err := s.runProbe(s.t.Context(), set...)
	if err == nil || !strings.Contains(err.Error(), message) {
		s.t.Errorf("%v, want a refusal with %q", err, message)
	}
}

func (s *fakeEndpoint) keptLoads() (names []string) {
	entries, _ := os.ReadDir(s.dir)
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names
}

// plantedCorrection writes a correction with scales for Llama 3.1 8B on an H100, and returns the settings that apply it.
func plantedCorrection(t *testing.T, scales roofline.Scales) []string {
	names, _ := json.Marshal(append([]string{"passes"}, roofline.ScaleNames[:]...))
	weights, _ := json.Marshal(append([]float64{1}, scales[:]...))
	text := fmt.Sprintf(`{"schema": "reprise.latency", "version": 2, "roofline_revision": 3, "base": "factor", "parts": %s, "weights": %s,
		"settings": {"gpu": "h100-sxm", "model_name": "llama-3.1-8b"}, "deployment": {"Backend": "vllm", "TensorParallel": 1, "DataParallel": 1}}`,
		names, weights)

	path := filepath.Join(t.TempDir(), "truth.json")
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return []string{"latency.model=fitted", "latency.path=" + path}
}

func expectWithin(t *testing.T, what string, got, want, tolerance float64) {
	t.Helper()
	if !(math.Abs(got/want-1) <= tolerance) {
		t.Errorf("%s: %.3f, want %.3f within %v", what, got, want, tolerance)
	}
}

func TestASlowHostIsFoundWithinTwoMinutes(t *testing.T) {
	slow.Skip(t)
	truth := roofline.FlatScales(0.8, 1.3, 1.1)
	truth[roofline.LaunchScale], truth[roofline.GraphLaunchScale] = 2.5, 1
	planted := plantedCorrection(t, truth)

	synctest.Test(t, func(t *testing.T) {
		began := time.Now()

		o := newSite(t, simulatedServer(t, append(planted, gpuSetting, modelSetting, "latency.request_us=20000")...)).mustFit(gpuSetting)

		fitted := roofline.Scales(o.Card.Weights[1:]).Times(o.Card.Weights[0])
		for _, scale := range []roofline.Scale{
			roofline.FixedScale, roofline.ContextScale, roofline.Prefill4096Scale, roofline.LaunchScale, roofline.GraphLaunchScale,
		} {
			expectWithin(t, roofline.ScaleNames[scale], fitted[scale], truth[scale], 0.05)
		}
		expectWithin(t, "time per request", o.Card.Requests.RequestUs, 20_000, 0.1)

		check := o.Card.Requests.Check
		expectWithin(t, "TPOT of the check", check.Predicted.TPOTMs, check.Measured.TPOTMs, 0.05)
		expect.Equal(t, "findings", o.Findings, nil)
		if took := time.Since(began); took > 2*time.Minute {
			t.Errorf("it took %v", took)
		}
	})
}

func TestOtherKindsOfServerAreMatchedAtEveryLoad(t *testing.T) {
	slow.Skip(t)
	for name, c := range map[string]struct{ described, unknown []string }{
		"prompts are quicker than decodes": {unknown: []string{"latency.decode_speedup=0.6"}},
		"SGLang":                           {described: []string{"engine.backend=sglang"}, unknown: []string{"latency.speedup=0.8"}},
		"no CUDA graphs":                   {described: []string{"latency.max_cudagraph_capture_size=0"}, unknown: []string{"latency.speedup=0.8"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				described := append(c.described, gpuSetting, modelSetting, "engine.max_model_len=4096", "engine.max_num_seqs=32")

				o := newSite(t, simulatedServer(t, slices.Concat(described, c.unknown)...)).mustFit(described...)

				for _, p := range append(o.Card.Requests.Points, *o.Card.Requests.Check) {
					expectWithin(t, "TPOT of "+filepath.Base(p.Data), p.Predicted.TPOTMs, p.Measured.TPOTMs, 0.05)
				}
			})
		})
	}
}

func TestOneInstanceIsMeasuredWhateverRoutesItsFleet(t *testing.T) {
	slow.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, simulatedServer(t, smallServer...))

		o := s.mustFit(append(smallServer, "cluster.router.mode=cache_aware", "cluster.num_instances=1")...)

		if factor := o.Card.Weights[0]; math.Abs(factor-1) > 0.05 {
			t.Errorf("factor %.3f, want 1", factor)
		}
	})
}

func TestABusyServerGetsNoRequest(t *testing.T) {
	for name, output := range map[string]int{"a long request": 300, "requests between the readings": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, simulatedServer(t, smallServer...))
				ctx, stop := context.WithCancel(t.Context())
				var client sync.WaitGroup
				client.Go(func() {
					for ctx.Err() == nil {
						sendCompletion(ctx, s.server, 10, output)
						time.Sleep(time.Duration(700/output) * time.Millisecond)
					}
				})

				s.expectError("is serving requests", smallServer...)
				stop()
				client.Wait()

				expect.Equal(t, "requests", s.bodies, nil)
				expect.Says(t, "the plan", strings.Join(s.said, "\n"), "heavy      10 requests")
				if _, err := os.Stat(s.dir); err == nil {
					t.Error("the folder was made")
				}
			})
		})
	}
}

func TestAServerWithoutMetricsIsMeasuredOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, simulatedServer(t, smallServer...))
		s.hidden = "/metrics"

		s.expectError("add their number with --instances", smallServer...)
		if s.bodies != nil {
			t.Errorf("it got %d requests", len(s.bodies))
		}

		s.options.WhileBusy = true
		findings := s.mustFit(smallServer...).Findings
		expect.Says(t, "findings", findings, "may have served other requests*One instance was assumed")

		s.options.WhileBusy = false
		sent := len(s.bodies)
		findings = s.mustFit(append(smallServer, "cluster.num_instances=1")...).Findings
		expect.Equal(t, "in doubt with a stated instance", findings.Has("description_in_doubt"), false)
		expect.Equal(t, "requests of both measurements", len(s.bodies), 2*sent)
	})
}

// duringLong calls do once, when a smallServer gets a long request after two loads have ended.
func (s *fakeEndpoint) duringLong(do func()) {
	var once sync.Once
	s.onCall = func(number int) {
		s.mu.Lock()
		body := s.bodies[number-1]
		s.mu.Unlock()

		promptTokens := gjson.GetBytes(body, "prompt.#").Int()
		outputTokens := gjson.GetBytes(body, "max_tokens").Int()
		if promptTokens > 300 && outputTokens > 10 && len(s.keptLoads()) >= 2 {
			once.Do(do)
		}
	}
}

func TestOtherTrafficIsRefusedOrNamed(t *testing.T) {
	slow.Skip(t)
	for name, tokens := range map[string]struct{ prompt, output int }{
		"outputs":      {prompt: 1, output: 200},
		"only prompts": {prompt: 300, output: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, simulatedServer(t, smallServer...))
				other := func() { go sendCompletion(t.Context(), s.server, tokens.prompt, tokens.output) }
				want := fmt.Sprintf("served other requests with %d prompt and %d output tokens", tokens.prompt, tokens.output)

				s.duringLong(other)
				s.expectError("during the load lone-375, the server "+want, smallServer...)
				if kept := s.keptLoads(); !slices.Equal(kept, []string{"lone-32", "lone-72"}) {
					t.Errorf("it keeps %v", kept)
				}

				s.duringLong(other)
				s.options.WhileBusy = true
				findings := s.mustFit(smallServer...).Findings
				expect.Equal(t, "in doubt", findings.Has("times_in_doubt"), true)
				expect.Says(t, "findings", findings, want)

				s.options.WhileBusy = false // the disturbed load is measured again
				if found := s.mustFit(smallServer...).Findings; found.Has("times_in_doubt") {
					t.Error(found)
				}
			})
		})
	}
}

func TestEveryRequestIsNewIDsOfAForcedLength(t *testing.T) {
	slow.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, simulatedServer(t, smallServer...)) // it ends an answer after 5 tokens, unless it is forced

		o := s.mustFit(smallServer...)
		if err := os.RemoveAll(s.dir); err != nil {
			t.Fatal(err)
		}
		s.mustFit(smallServer...)

		starts := map[string]bool{}
		sent := 0
		for _, body := range s.bodies {
			q := gjson.ParseBytes(body)
			if q.Get("max_tokens").Int() > 10 && q.Get("ignore_eos").Bool() {
				starts[q.Get("[prompt.0,prompt.1,prompt.2]").Raw] = true
				sent++
			}
		}

		// Each of the two fits sends a warm-up of 8 requests, and its loads.
		perFit := 8 + o.Card.Requests.Check.Requests
		for _, load := range o.Loads {
			perFit += load.Compared
		}
		if want := 2 * perFit; sent != want || len(starts) != want {
			t.Errorf("%d requests with %d beginnings", sent, len(starts))
		}
		if tokens := o.Loads[0].Figures.OutputTokens; tokens != 48 {
			t.Errorf("outputs of %v tokens, want 48", tokens)
		}
	})
}

func TestAColdStartIsNotFitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, simulatedServer(t, smallServer...))
		var cold atomic.Int32
		s.onCall = func(number int) {
			s.mu.Lock()
			isOfLoad := gjson.GetBytes(s.bodies[number-1], "max_tokens").Int() > 10
			s.mu.Unlock()
			if isOfLoad && cold.Add(1) <= 8 {
				time.Sleep(3 * time.Second)
			}
		}

		if lone := s.mustFit(smallServer...).Card.Requests.Points[0].Measured; lone.TTFTMs > 100 {
			t.Errorf("%+v", lone)
		}
	})
}

func TestDraftsAndContradictionsAreRefused(t *testing.T) {
	drafts := []string{"engine.speculative.method=eagle", "engine.speculative.num_speculative_tokens=3", "engine.speculative.acceptance=[1,1,1]"}
	for _, c := range []struct {
		served, described []string
		want              string
	}{
		{served: drafts, described: nil, want: "speculative decoding"},
		{served: nil, described: drafts, want: "speculative decoding"},
		{
			served:    nil,
			described: []string{"latency.model_name=qwen3-8b"},
			want:      "--model is qwen3-8b, but the server reports llama-3.1-8b",
		},
		{served: []string{"cluster.num_instances=2"}, described: nil, want: "has 2 replicas"},
		{
			served:    []string{"cluster.num_instances=2"},
			described: []string{"cluster.num_instances=3"},
			want:      "has 2 replicas",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, simulatedServer(t, slices.Concat(smallServer, c.served)...))

			s.expectError(c.want, slices.Concat(smallServer, c.described)...)
			if s.bodies != nil {
				t.Errorf("%s: it got %d requests", c.want, len(s.bodies))
			}
		})
	}
}

func TestReplicasAreMeasuredIfTheyAreDescribed(t *testing.T) {
	slow.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		two := append(slices.Clone(smallServer), "cluster.num_instances=2")
		o := newSite(t, simulatedServer(t, two...)).mustFit(two...)

		expect.Equal(t, "compared requests", o.Loads[len(o.Loads)-1].Compared, 2*10)
		if factor := o.Card.Weights[0]; math.Abs(factor-1) > 0.03 {
			t.Errorf("factor %v, want 1", factor)
		}
	})
}

func TestReplicasBehindOneAddressAreFoundOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pods := []http.Handler{simulatedServer(t, smallServer...), simulatedServer(t, smallServer...)}
		var calls atomic.Int32
		s := newSite(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				pods[calls.Add(1)%2].ServeHTTP(w, r)
			} else {
				pods[0].ServeHTTP(w, r)
			}
		}))

		s.options.WhileBusy = true
		s.expectError("several replicas seem to answer", smallServer...)
	})
}

func TestAMeasurementGoesOnAfterAnInterruption(t *testing.T) {
	slow.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, simulatedServer(t, smallServer...))
		s.wantKey = "secret-key"
		s.expectError("needs a valid API key", smallServer...)

		// An interrupted measurement keeps its finished loads.
		s.options.Live.Key = s.wantKey
		ctx, interrupt := context.WithCancel(t.Context())
		s.duringLong(interrupt)
		_, err := s.runProbe(ctx, smallServer...)
		if !errors.Is(err, context.Canceled) || !slices.Equal(s.keptLoads(), []string{"lone-32", "lone-72"}) {
			t.Fatalf("%v, with %v", err, s.keptLoads())
		}

		// The next one runs only the missing loads.
		s.said = nil
		first := s.mustFit(smallServer...)
		if n := strings.Count(strings.Join(s.said, "\n"), ": done in"); n != len(s.keptLoads())-1 {
			t.Errorf("%d loads ran, want the warm-up and all but two of %v", n, s.keptLoads())
		}

		// A complete folder gives the same fit without a request.
		sent := len(s.bodies)
		reopened, err := Open(baseOf(t, smallServer...), s.dir)
		if err != nil {
			t.Fatal(err)
		}
		want, _ := json.Marshal(first.Card)
		for _, again := range []*fit.Outcome{s.mustFit(smallServer...), mustSolve(t, reopened)} {
			got, _ := json.Marshal(again.Card)
			if !bytes.Equal(got, want) || len(s.bodies) > sent {
				t.Errorf("%d more requests, and\n%s\nwant\n%s", len(s.bodies)-sent, got, want)
			}
		}

		// A restarted server is measured anew.
		s.server = simulatedServer(t, append(slices.Clone(smallServer), "latency.speedup=0.8")...)
		if factor := s.mustFit(smallServer...).Card.Weights[0]; math.Abs(factor-1.25) > 0.04 {
			t.Errorf("after a restart, the factor is %v", factor)
		}

		filepath.WalkDir(s.dir, func(path string, _ os.DirEntry, _ error) error {
			if text, _ := os.ReadFile(path); bytes.Contains(text, []byte(s.wantKey)) {
				t.Errorf("%s has the key", path)
			}
			return nil
		})
	})
}

func TestAFolderOfOtherFilesIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, simulatedServer(t, smallServer...))
		if err := os.MkdirAll(filepath.Join(s.dir, "lone"), 0o777); err != nil {
			t.Fatal(err)
		}

		s.expectError("was not written by reprise fit", smallServer...)
	})
}

func TestAContextThatTheServerHidesIsStatedOrFoundOut(t *testing.T) {
	slow.Skip(t)
	for stated, wantsFailures := range map[string]bool{"engine.max_model_len=2048": false, "seed=1": true} {
		synctest.Test(t, func(t *testing.T) {
			server := http.NewServeMux()
			server.Handle("/", simulatedServer(t, gpuSetting, modelSetting, "engine.max_model_len=2048"))
			server.HandleFunc("/v1/models", func(w http.ResponseWriter, _ *http.Request) {
				io.WriteString(w, `{"data":[{"id":"llama-3.1-8b"}]}`)
			})
			s := newSite(t, server)
			s.peak = 2

			o := s.mustFit(gpuSetting, stated)

			expectWithin(t, stated+": factor", o.Speed.Factor, 1, 0.03)
			expect.Equal(t, stated+": failures", strings.Contains(fmt.Sprint(s.said), "requests failed"), wantsFailures)
			expect.Equal(t, stated+": note", o.Findings.Has("unmeasured"), wantsFailures)
		})
	}
}

func TestOnlyARefusalOfALongerRequestLowersTheContext(t *testing.T) {
	for _, c := range []struct{ input, status, wantContext int }{
		{input: 16000, status: http.StatusBadRequest, wantContext: 8000},
		{input: 7000, status: http.StatusBadRequest, wantContext: 6001},
		{input: 16000, status: http.StatusServiceUnavailable},
		{input: 6000, status: http.StatusBadRequest},
	} {
		p := Probe{Server: &Server{}, Loads: []Load{{Name: heavyLoad, Clients: 64}}}
		p.index.Runs = []savedRun{{Load: Load{Input: 6000}}}

		goesOn := p.avoidLoadsLike(Load{Input: c.input, Clients: 1}, c.status)

		expect.Equal(t, c, p.index.GuessedContext, c.wantContext)
		expect.Equal(t, c, goesOn, c.wantContext > 0)
	}
}

func TestRunsOfOtherLoadsAreReplacedWithAWord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, simulatedServer(t, smallServer...))
		for _, s.peak = range []int{1, 2} {
			s.said = nil

			_, err := s.runProbe(t.Context(), smallServer...)

			expect.NoError(t, err)
			expect.Equal(t, s.peak, strings.Contains(fmt.Sprint(s.said), "will be replaced, because"), s.peak == 2)
		}
	})
}

func TestAFitOfLlamaCppIsInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := http.NewServeMux()
		server.Handle("/", simulatedServer(t, smallServer...))
		server.HandleFunc("/v1/models", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"data":[{"id":"llama-3.1-8b","owned_by":"llamacpp","meta":{"n_ctx":400}}]}`)
		})

		findings := newSite(t, server).mustFit(smallServer...).Findings

		expect.Equal(t, "in doubt", findings.Has("description_in_doubt"), true)
		expect.Says(t, "findings", findings, "sweep --target")
	})
}
