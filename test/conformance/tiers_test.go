package conformance

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// tierCase is one case of a real scheduler with host memory, and perhaps a store that never fills.
type tierCase struct {
	Config struct {
		BlockSize  int    `json:"block_size"`
		Blocks     int    `json:"num_gpu_blocks"`
		HostBlocks int    `json:"host_blocks"`
		Write      string `json:"write"`
		Store      bool   `json:"store"`
	} `json:"config"`
	Input    string `json:"input"`
	Expected string `json:"expected"`
}

// waveRequest is one line of a case's input. The requests of a wave arrive together at an idle server.
type waveRequest struct {
	ID     string   `json:"id"`
	Wave   int      `json:"wave"`
	Prompt [][2]int `json:"prompt"`
	Output [][2]int `json:"output"`
}

// tierHits are the cached tokens of a request by their source.
type tierHits struct {
	GPU   int `json:"gpu"`
	Host  int `json:"host"`
	Store int `json:"store"`
}

func (h *tierHits) add(other tierHits) {
	h.GPU += other.GPU
	h.Host += other.Host
	h.Store += other.Store
}

func (h *tierHits) sum() int { return h.GPU + h.Host + h.Store }

func TestTiersHitAsThoseOfTheRealSchedulers(t *testing.T) {
	for backend, name := range map[string]string{"vllm": "vLLM", "sglang": "SGLang"} {
		t.Run(backend, func(t *testing.T) {
			var rules string
			eachCase(t, func(t *testing.T, dir string, raw json.RawMessage) {
				var c tierCase
				if err := json.Unmarshal(raw, &c); err != nil {
					t.Fatal(err)
				}
				requests := readLines[waveRequest](t, dir, c.Input)

				got := c.simulateHits(t, backend, rules, requests)

				want := readLines[tierHits](t, dir, c.Expected)
				c.compareHits(t, backend, requests, got, want)
			}, func(engine string) bool {
				rules = backend
				if strings.HasSuffix(engine, "SGLang 1.0.1") {
					rules = "sglang-1.0.1"
				}
				return strings.HasPrefix(engine, "cache tiers of "+name)
			})
		})
	}
}

// simulateHits returns the cached tokens that Reprise finds for each request.
func (c *tierCase) simulateHits(t *testing.T, backend, rules string, requests []waveRequest) []tierHits {
	set := []string{
		"engine.backend=" + backend, fmt.Sprint("engine.block_size=", c.Config.BlockSize), fmt.Sprint("engine.num_gpu_blocks=", c.Config.Blocks),
		"engine.rules=" + rules, "engine.max_num_seqs=16", "engine.kv_cache_bytes_per_token=1000",
		fmt.Sprint("cluster.cache.l1_blocks=", c.Config.HostBlocks), "cluster.cache.l1_write=" + c.Config.Write,
	}
	if backend == "vllm" {
		set = append(set, "engine.max_num_batched_tokens=2048", "engine.vllm.async_scheduling=false")
	} else {
		set = append(set, "engine.sglang.chunked_prefill_size=2048", "engine.sglang.disable_overlap_schedule=true")
	}
	if c.Config.Store {
		set = append(set, "cluster.cache.storage.gib=1")
	}
	loaded, err := config.Load(config.Sources{Set: set, Traceless: true})
	if err != nil {
		t.Fatal(err)
	}

	const waveMs = 100_000
	tasks := make([]*trace.Task, len(requests))
	index := map[string]int{}
	for i, q := range requests {
		call := trace.Node{
			ID:      q.ID,
			Kind:    trace.LLM,
			Extends: -1,
			Input:   joinSegments(q.Prompt),
			Output:  joinSegments(q.Output),
		}
		call.InputTokens = int32(call.Input.Len())
		call.OutputTokens = int32(call.Output.Len())
		tasks[i] = &trace.Task{
			ID:        q.ID,
			ReleaseMs: float64(q.Wave * waveMs),
			Nodes:     []trace.Node{call},
		}
		index[q.ID] = i
	}

	hits := make([]tierHits, len(requests))
	blockSize := c.Config.BlockSize
	recordHits := func(r *metrics.Row) {
		hits[index[r.Task]] = tierHits{
			GPU:   int(r.Tiers.L0) * blockSize,
			Host:  int(r.Tiers.L1) * blockSize,
			Store: int(r.Tiers.Storage) * blockSize,
		}
	}
	tr := trace.Of(trace.Header{Extended: true}, tasks...)
	_, err = simulate.Rows(t.Context(), loaded.Plan(), tr, simulate.Options{Row: recordHits})
	if err != nil {
		t.Fatal(err)
	}
	return hits
}

// joinSegments joins segments of a seed and a length.
func joinSegments(segments [][2]int) (seq *token.Seq) {
	for _, s := range segments {
		seq = seq.Extend(seq.Len(), token.Stream(uint64(s[0]), s[1]))
	}
	return seq
}

// Reprise's tiers are plain LRU caches, while the engines renew and evict by finer rules. With caches of a few
// prompts, those decide some requests' hits. internal/accuracy/errors.md has the differences that were found.
const (
	mostDiffering = 0.15 // share of the requests
	mostOff       = 0.06 // the tokens from one tier, as a share of all cached tokens
)

// compareHits checks the hits of the requests that came alone, and that the burst of the last wave loads its
// prefix once.
func (c *tierCase) compareHits(t *testing.T, backend string, requests []waveRequest, got, want []tierHits) {
	var gotAll, wantAll, gotBurst, wantBurst tierHits
	differing := 0
	for i, q := range requests {
		gotAll.add(got[i])
		wantAll.add(want[i])
		if q.Wave == requests[len(requests)-1].Wave {
			gotBurst.add(got[i])
			wantBurst.add(want[i])
		} else if got[i] != want[i] {
			differing++
		}

		// vLLM's GPU cache does not depend on the tiers, and its store has every prompt.
		sameSum := got[i].sum() == want[i].sum()
		exact := got[i].GPU == want[i].GPU && (!c.Config.Store || sameSum)
		if backend == "vllm" && !exact && q.Wave < requests[len(requests)-1].Wave {
			t.Errorf("%s: cached tokens %+v, want %+v", q.ID, got[i], want[i])
		}
	}

	if gotBurst != wantBurst {
		t.Errorf("the burst's cached tokens are %+v, want %+v", gotBurst, wantBurst)
	}
	if wantAll.Host == 0 || (c.Config.Store && wantAll.Store == 0) {
		t.Errorf("the real scheduler's cached tokens are %+v: want some from each tier", wantAll)
	}

	off := func(got, want int) bool {
		return math.Abs(float64(got-want)) > mostOff*float64(wantAll.sum())
	}
	tiersOff := off(gotAll.GPU, wantAll.GPU) ||
		off(gotAll.Host, wantAll.Host) ||
		off(gotAll.Store, wantAll.Store)
	t.Logf("%+v: %d of %d requests differ; cached tokens %+v, want %+v", c.Config, differing, len(requests), gotAll, wantAll)
	if tiersOff || float64(differing) > mostDiffering*float64(len(requests)) {
		t.Fail()
	}
}
