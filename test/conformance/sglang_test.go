package conformance

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/radix"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// sglangCase is a workload with the log of SGLang's scheduler.
type sglangCase struct {
	Input, Expected string
	AlsoUnder       []string `json:"also_under"` // rule sets of other versions that gave the same log
	Config          struct {
		engine.SGLang
		Tokens     int  `json:"max_total_tokens"`
		Page       int  `json:"page_size"`
		MaxRunning int  `json:"max_running_requests"`
		Context    *int `json:"context_length"`
		NoCache    bool `json:"disable_radix_cache"`
		Overlap    bool
		MaxLoRAs   int `json:"max_loras"`
		StateChunk int `json:"mamba_chunk_size"`
		Window     int `json:"sliding_window"` // earlier tokens that a token attends to

		EvictionConfig struct {
			ProtectedThreshold *int `json:"protected_threshold"`
			Threshold          int
			NextPromptEstimate int `json:"next_prompt_estimate"`
		} `json:"radix_eviction_policy_config"`
	}
}

type sglangRequest struct {
	ID             string
	Prompt, Output [][]int // segments: seed, length and optional start
	MaxNew         int32   `json:"max_new_tokens"`
	Length         int32   `json:"output_length"`
	IgnoreEOS      bool    `json:"ignore_eos"`
	Priority       *int32
	Adapter        string
}

// sglangPool holds the free, evictable and locked tokens, then the free and evictable window tokens or
// states.
type sglangPool [5]int

// sglangPass is one iteration of the event loop. Mode is empty if the scheduler crashed.
type sglangPass struct {
	T                                      int
	Mode, Chunked                          string
	Arrived, Abort, Dropped                []string
	Preempted, Retracted, Running, Waiting []string
	Batch                                  [][]any
	Adapters                               int64
	Loaded                                 []string // adapters
	Full                                   bool
	Ratio                                  float64
	Idle                                   *float64
	Pool                                   sglangPool
	Result                                 []struct {
		Of       int
		Out      []string
		Finished [][]any
		Pool     sglangPool
	}
}

// The sglang rules match the real scheduler's batches, queues, ratio and pool, both pass by pass
// and in stretches. Logs of versions after 1.0.1 are checked against the newest rules.
func TestDecisionsEqualSGLang(t *testing.T) {
	slow.Skip(t)
	var rules string
	eachCase(t, func(t *testing.T, dir string, raw json.RawMessage) {
		var c sglangCase
		c.Config.SGLang = engine.Defaults().SGLang
		c.Config.MaxRunning = 4096
		if err := json.Unmarshal(raw, &c); err != nil {
			t.Fatal(err)
		}
		requests := readLines[sglangRequest](t, dir, c.Input)
		log := readLines[sglangPass](t, dir, c.Expected)

		for _, rules := range append(c.AlsoUnder, rules) {
			for _, stretches := range []bool{false, true} {
				newSGLangRun(t, c.engineSettings(t, rules), requests).followLog(log, stretches)
			}
		}
	}, func(engine string) bool {
		switch release, _, _ := strings.Cut(engine, ","); {
		case strings.HasPrefix(release, "SGLang 0.5"):
			rules = "sglang-0.5"
		case release == "SGLang 1.0.1":
			rules = "sglang-1.0.1"
		default:
			rules = "sglang"
		}
		return strings.HasPrefix(engine, "SGLang")
	})
}

func (c *sglangCase) engineSettings(t *testing.T, rules string) *engine.Settings {
	recorded := &c.Config
	s := engine.Defaults()
	s.Backend, s.Rules = "sglang", rules
	s.SGLang = recorded.SGLang
	s.BlockSize = recorded.Page
	s.NumGPUBlocks = recorded.Tokens / recorded.Page
	s.MaxNumSeqs = recorded.MaxRunning
	s.MaxModelLen = recorded.Context
	s.EnablePrefixCaching = !recorded.NoCache
	s.SGLang.DisableOverlap = !recorded.Overlap
	s.MaxLoRAs = recorded.MaxLoRAs
	s.SGLang.SLRUProtectedThreshold = recorded.EvictionConfig.ProtectedThreshold
	s.SGLang.TLRUThreshold = recorded.EvictionConfig.Threshold
	s.SGLang.TLRUNextPromptEstimate = recorded.EvictionConfig.NextPromptEstimate

	// SGLang silently drops these settings; a configuration that has them is refused.
	if recorded.NoCache && recorded.SchedulePolicy != "lof" {
		s.SGLang.SchedulePolicy = "fcfs"
	}
	s.SGLang.MixedChunk = recorded.MixedChunk && recorded.ChunkedPrefillSize > 0

	switch {
	case recorded.Window > 0:
		layers := capacity.Layers{Kind: capacity.Window, Window: recorded.Window + 1}
		s.Layout = &capacity.Layout{Layers: []capacity.Layers{layers}}
	case recorded.MaxStates != nil:
		s.Layout = &capacity.Layout{
			Layers:     []capacity.Layers{{Kind: capacity.State}},
			States:     *recorded.MaxStates,
			StateChunk: cmp.Or(recorded.StateChunk, 64),
		}
	}

	if err := engine.Resolve(&s); err != nil {
		t.Fatal(err)
	}
	return &s
}

// sglangRun replays a log on a rank.
type sglangRun struct {
	*testing.T
	settings *engine.Settings
	rank     *radix.Rank
	requests []sglangRequest
	tokens   map[[2]int]uint32
	fx       engine.Effects

	turns     []int // log iteration of each scheduled pass
	done      int
	continued int
	cancelled map[string]bool
}

func newSGLangRun(t *testing.T, s *engine.Settings, requests []sglangRequest) *sglangRun {
	return &sglangRun{
		T:         t,
		settings:  s,
		rank:      radix.New(s),
		requests:  requests,
		tokens:    map[[2]int]uint32{},
		cancelled: map[string]bool{},
	}
}

func (r *sglangRun) followLog(log []sglangPass, stretches bool) {
	for i := 0; i < len(log); i++ {
		r.applyArrivalsAndAborts(&log[i])

		inFlight := r.done < len(r.turns)
		early := r.settings.SGLang.SyncAfterPrefill && inFlight && log[i-1].Batch != nil
		if early {
			decision := r.rank.Schedule(new(engine.Pass), &r.fx)
			r.expectSame(&log[i], "decision before the prefill's result", decision, engine.Idle)
			r.completeAndCompare(&log[i])
		}

		if stretches && !early {
			if n := r.skipStretch(log[i:]); n > 0 {
				i += n - 1
				r.completeAndCompare(&log[i])
				continue
			}
		}

		r.scheduleAndCompare(&log[i])
		if log[i].Mode == "" {
			return
		}
		if !early {
			r.completeAndCompare(&log[i])
		}
	}

	if r.done == len(r.turns) {
		r.compareLives(log)
	}
}

func (r *sglangRun) expectSame(w *sglangPass, what string, got, want any) {
	if reflect.DeepEqual(got, want) {
		return
	}
	if g, x := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); g != x {
		r.Fatalf("%s, pass %d, %s:\n got %s\nwant %s", r.settings.Rules, w.T, what, g, x)
	}
}

// applyArrivalsAndAborts submits arrivals, then aborts every request whose id starts with an aborted one.
func (r *sglangRun) applyArrivalsAndAborts(w *sglangPass) {
	for _, id := range w.Arrived {
		r.submitRequest(slices.IndexFunc(r.requests, func(q sglangRequest) bool { return q.ID == id }))
	}

	for _, prefix := range w.Abort {
		for row, q := range r.requests {
			if strings.HasPrefix(q.ID, prefix) && r.rank.Cancel(int32(row), &r.fx) {
				r.cancelled[q.ID] = true
			}
		}
	}
}

func (r *sglangRun) submitRequest(row int) {
	const stopToken = 1
	q := &r.requests[row]
	prompt, output := r.tokenIDs(q.Prompt), r.tokenIDs(q.Output)
	e := engine.Request{
		Row: int32(row), ID: q.ID, Adapter: q.Adapter,
		Prompt: tasks.PromptInScope(token.IDs(prompt), tasks.ScopeOf("", q.Adapter)), Output: token.IDs(output),
		InputTokens: int32(len(prompt)), MaxTokens: q.MaxNew, ClientLimit: q.MaxNew, IgnoreEOS: q.IgnoreEOS,
	}
	if q.Length < q.MaxNew && !q.IgnoreEOS {
		e.MaxTokens = q.Length
		output[q.Length-1] = stopToken
	}

	switch g := &r.settings.SGLang; { // a request without a priority ranks last
	case q.Priority != nil:
		e.Priority = *q.Priority
	case g.Priorities && g.LowValuesFirst:
		e.Priority = math.MaxInt32
	case g.Priorities:
		e.Priority = math.MinInt32
	}

	r.rank.Submit(&e)
}

func (r *sglangRun) tokenIDs(segments [][]int) (ids []uint32) {
	for _, s := range segments {
		start := append(s, 0)[2]
		for j := range s[1] {
			name := [2]int{s[0], start + j}
			if r.tokens[name] == 0 {
				r.tokens[name] = uint32(len(r.tokens) + 2)
			}
			ids = append(ids, r.tokens[name])
		}
	}
	return ids
}

// skipStretch advances through a stretch, up to the next arrival or abort, and returns its length.
func (r *sglangRun) skipStretch(log []sglangPass) int {
	limit := 1
	for limit < len(log) && len(log[limit].Arrived)+len(log[limit].Abort) == 0 {
		limit++
	}

	var s engine.Stretch
	if !r.rank.Stretch(limit, &s) {
		return 0
	}

	r.rank.Skip(s.Passes)
	for _, w := range log[:s.Passes] {
		r.turns = append(r.turns, w.T)
		r.continued += s.Continued
		r.compareAdapters(&w, &s.First)
	}

	r.completePasses(s.Passes - 1)
	r.compareState(&log[s.Passes-1])
	return s.Passes
}

func (r *sglangRun) completePasses(n int) {
	r.rank.Complete(n, &r.fx)
	r.done += n
}

func (r *sglangRun) scheduleAndCompare(w *sglangPass) {
	var p engine.Pass
	from := len(r.fx.Events)
	d := r.rank.Schedule(&p, &r.fx)
	r.expectSame(w, "crash", d == engine.Died, w.Mode == "")
	if d == engine.Died {
		return
	}
	if d == engine.Decided {
		r.turns = append(r.turns, w.T)
		r.continued += p.Continued
		if p.Tokens == 0 { // it only carries rejections
			r.completePasses(1)
		}
	}

	var batch [][]any
	if p.Cost.PrefillSeqs > 0 {
		for _, s := range r.rank.Shares(nil) {
			id := r.requests[s.Row].ID
			batch = append(batch, []any{id, float64(s.Before), float64(s.New)})
		}
	}
	r.expectSame(w, "batch", batch, w.Batch)
	r.compareAdapters(w, &p.Cost)
	r.expectSame(w, "decodes", p.Cost.DecodeSeqs > 0, w.Mode == "decode" || w.Mode == "mixed")

	var victims []string
	for _, e := range r.fx.Events[from:] {
		if e.Kind == engine.Preempted {
			victims = append(victims, r.requests[e.Row].ID)
		}
	}
	isCancelled := func(id string) bool { return r.cancelled[id] }
	wantVictims := slices.DeleteFunc(slices.Concat(w.Preempted, w.Retracted), isCancelled)
	r.expectSame(w, "victims", victims, wantVictims)
	r.compareState(w)
}

func (r *sglangRun) compareAdapters(w *sglangPass, cost *latency.Pass) {
	r.expectSame(w, "adapters", cost.Adapters, w.Adapters)
	r.expectSame(w, "loads of adapters", cost.AdapterLoads, int64(len(w.Loaded)))
}

func (r *sglangRun) compareState(w *sglangPass) {
	want := radix.State{
		Running:       w.Running,
		Waiting:       w.Waiting,
		Chunked:       w.Chunked,
		Full:          w.Full,
		Ratio:         w.Ratio,
		Free:          w.Pool[0],
		Evictable:     w.Pool[1],
		Locked:        w.Pool[2],
		SideFree:      w.Pool[3],
		SideEvictable: w.Pool[4],
	}
	if w.Idle != nil {
		want.Ratio = *w.Idle
	}

	got := r.rank.State()
	if w.Batch == nil { // only prefill passes log it
		got.Chunked = ""
	}
	r.expectSame(w, "state", got, want)
}

func (r *sglangRun) completeAndCompare(w *sglangPass) {
	for _, result := range w.Result {
		r.completePasses(1)
		s := r.rank.State()
		pool := sglangPool{s.Free, s.Evictable, s.Locked, s.SideFree, s.SideEvictable}
		r.expectSame(w, "pool after the result", pool, result.Pool)
	}
}

// sglangLife holds the passes of a request's tokens, and whether it completed or was rejected.
type sglangLife struct {
	tokens []int
	end    engine.Kind
}

// compareLives checks the tokens and outcome of every request that was not cancelled.
func (r *sglangRun) compareLives(log []sglangPass) {
	r.rank.Abandon(&r.fx)
	last := &log[len(log)-1]

	got := make([]sglangLife, len(r.requests))
	for _, e := range r.fx.Events {
		switch life := &got[e.Row]; e.Kind {
		case engine.Tokens:
			turns := r.turns[e.Pass : e.Pass+int(e.N)]
			life.tokens = append(life.tokens, turns...)
			r.continued -= int(e.N) - 1
		case engine.Discarded:
			r.continued--
		case engine.Finished, engine.Rejected:
			life.end = e.Kind
		}
	}
	r.expectSame(last, "continued tokens that are in no run", r.continued, 0)

	want := sglangLives(log)
	for row, q := range r.requests {
		if !r.cancelled[q.ID] {
			r.expectSame(last, "life of "+q.ID, got[row], want[q.ID])
		}
	}
}

func sglangLives(log []sglangPass) map[string]sglangLife {
	lives := map[string]sglangLife{}
	for _, w := range log {
		for _, result := range w.Result {
			for _, id := range result.Out {
				lives[id] = sglangLife{tokens: append(lives[id].tokens, result.Of)}
			}
			for _, f := range result.Finished {
				id := f[0].(string)
				lives[id] = sglangLife{tokens: lives[id].tokens, end: engine.Finished}
				if f[1] == "abort" {
					lives[id] = sglangLife{end: engine.Rejected}
				}
			}
		}
		for _, id := range w.Dropped {
			lives[id] = sglangLife{lives[id].tokens, engine.Rejected}
		}
	}
	return lives
}
