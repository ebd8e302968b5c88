package enginelog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestEachMessageAddsItsFacts(t *testing.T) {
	const tooLong = "ValueError: To serve at least one request (4.00 GiB KV cache is needed, which is larger than the available KV cache memory (1.50 GiB)."
	withAcceptLength := strings.TrimSpace(sglangDecodeLine(0, 1, 1)) + ", accept len: 2\n"

	for text, want := range map[string]Start{
		"Prefill batch, #new-seq: 1\nmax_total_num_tokens=900, max_running_requests=48,": {Engine: SGLang, Ready: true, CacheTokens: 900, Sequences: 48},
		"Prefill batch": {},
		withAcceptLength + sglangDecodeLine(0, 1, 1):                            {Engine: SGLang, Ready: true, Drafts: true},
		"LLM engine (v0.9.0) SpeculativeConfig(":                                {Engine: VLLM, Version: "0.9.0", Drafts: true},
		"LLM engine (v0.9.0)\nAvailable KV cache memory: 0.00 GiB":              {Engine: VLLM, Version: "0.9.0", Memory: Memory{CacheBytes: new(0.0)}},
		"LLM engine (v0.9.0)\nAvailable KV cache memory: 1":                     {Engine: VLLM, Version: "0.9.0"},
		"Exception: CUDA out of memory (1/2)":                                   {Memory: Memory{Lacking: true}},
		"RuntimeError: Not enough memory. Set --mem-fraction-static above 0.75": {Engine: SGLang, Memory: Memory{Lacking: true, InCache: true, LeastShare: 0.75}},
		tooLong: {
			Engine: VLLM,
			Memory: Memory{
				Lacking:     true,
				InCache:     true,
				NeededBytes: 4 << 30,
				CacheBytes:  new(1.5 * (1 << 30)),
			},
		},
	} {
		expect.Equal(t, text, mustReadLog(t, text).Start, want)
		expect.Equal(t, text, Is([]byte(text)), want.Engine != "" || want.Memory.Lacking)
	}
}

func TestALogStandsForTheServersLikeItsLastStart(t *testing.T) {
	type facts struct {
		sequences              int64
		servers, others        int
		ready, lacking, drafts bool
	}
	line := vllmStatsLine("03-01 09:00:10", 0, 2)
	const (
		failure = "Error: out of memory\n"
		modelA  = "Initializing a V1 LLM engine (v0.12.0) model='a',\n"
		modelB  = "Initializing a V1 LLM engine (v0.12.0) model='b',\n"
	)

	for name, c := range map[string]struct {
		a, b string
		want facts
	}{
		"a starting replica": {
			a:    plainLog,
			b:    startupLines(8),
			want: facts{sequences: 8, servers: 2, ready: true},
		},
		"a failing replica": {
			a:    plainLog,
			b:    startupLines(8) + failure,
			want: facts{sequences: 8, servers: 2, ready: true},
		},
		"other settings": {
			a:    plainLog,
			b:    startupLines(9),
			want: facts{sequences: 9, servers: 1, others: 1},
		},
		"no start-up lines": {
			a:    plainLog,
			b:    line + "SpecDecoding metrics",
			want: facts{sequences: 8, servers: 2, ready: true, drafts: true},
		},
		"no arguments":          {a: plainLog, b: modelA, want: facts{sequences: 8, servers: 2, ready: true}},
		"another program fails": {a: line, b: failure, want: facts{servers: 1, ready: true}},
		"another engine": {
			a:    plainLog,
			b:    sglangDecodeLine(0, 1, 1),
			want: facts{sequences: 8, servers: 1, others: 1, ready: true},
		},
		"the same stated model":   {a: modelA, b: modelA, want: facts{servers: 2}},
		"another stated model":    {a: modelA, b: modelB, want: facts{servers: 1, others: 1}},
		"only one states a model": {a: line, b: modelB, want: facts{servers: 2, ready: true}},
		"an embedded restart":     {a: line + modelA, want: facts{servers: 1}},
		"arguments, then version": {a: startupLines(8) + modelA, want: facts{sequences: 8, servers: 1}},
	} {
		log := mustReadLog(t, prefixLines("a | ", c.a)+prefixLines("b | ", c.b))

		got := facts{
			sequences: log.Argument("max_num_seqs").Int(),
			servers:   log.Servers,
			others:    log.Others,
			ready:     log.Ready,
			lacking:   log.Memory.Lacking,
			drafts:    log.Drafts,
		}
		expect.Equal(t, name, got, c.want)
	}
}

func TestAFileWithoutALineOfAnEngineIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.log")
	_, err := Open(path)
	expect.Says(t, "no file", err, "a.log")

	for text, want := range map[string]string{plainLog: "", "Error: out of memory": "", postLine: "a.log: the log has no start-up or throughput lines"} {
		expect.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := Open(path)
		expect.Says(t, "error", err, want)
	}
}

func TestALogHasAtMost2048Servers(t *testing.T) {
	var text strings.Builder
	for i := range 2048 {
		fmt.Fprint(&text, i, " | ", postLine)
	}
	mustReadLog(t, text.String())

	_, err := Read("a.log", strings.NewReader(text.String()+postLine), nil)
	expect.Says(t, "one more", err, "more than 2,048")
}

func TestPythonLiteralsNest32Deep(t *testing.T) {
	for _, level := range [][2]string{{"[", "]"}, {"{1:", "}"}} {
		for depth, want := range map[int]bool{32: true, 33: false} {
			opening := strings.Repeat(level[0], depth-1)
			closing := strings.Repeat(level[1], depth-1)
			text := "{1:" + opening + "2" + closing + "}"

			expect.Equal(t, text, pythonObject(text) != "", want)
		}
	}
}

func TestOnlyAFatalLineEndsAStart(t *testing.T) {
	const dump = "ERROR Dumping input data for V1 LLM engine (v0.12.0) with config: model='a/b',\n"
	const dead = "ERROR EngineDeadError: EngineCore encountered an issue.\n"
	const full = "torch.OutOfMemoryError: CUDA out of memory.\n"
	died := []Death{{Server: "a", Served: true}}
	lacked := []Death{{Server: "a", Served: true, Memory: Memory{Lacking: true}}}

	for end, want := range map[string][]Death{
		dump + dead: died,
		dump + full: lacked,
		dead + full + vllmStatsLine(timestampAt(30), 0, 2):                      lacked,
		"Scheduler hit an exception: " + full:                                   lacked,
		"Watchdog timeout (self.watchdog_timeout=300)\n":                        died,
		"Scheduler watchdog timeout (self.soft=False)\n":                        died,
		"Scheduler watchdog timeout (self.soft=True)\n":                         nil,
		"ERROR ValueError: the prompt is too long\n":                            nil,
		"INFO [app.py:7] the billing hook hit an exception\n":                   nil,
		"[2026-03-01 09:00:30] DetokenizerManager hit an exception: \n":         died,
		"INFO:     Shutting down\n" + dead:                                      nil,
		"INFO vLLM server version 0.36.0\n":                                     nil,
		"WorkerProc hit an exception.\n":                                        died,
		"WorkerProc hit an exception.\n" + vllmStatsLine(timestampAt(30), 0, 2): nil,
		dead + plainLog: {{Server: "a", Served: true, Restarted: true}},
	} {
		a, b := prefixLines("a | ", plainLog+end), prefixLines("b | ", plainLog)
		for _, text := range []string{a + b, b + a} {
			log := mustReadLog(t, text)
			expect.Equal(t, end, log.Deaths, want)
			expect.Equal(t, end+"keeps its lines", log.Ready && log.Samples >= 4, true)
		}
	}
}

func TestAnExceptionMayBeBrokenAtAnySpace(t *testing.T) {
	const rest = " with the model's max seq len (9000), 4.00 GiB KV cache is needed, larger than available 1.50 GiB. So the estimated maximum model length is 512."
	want := Memory{Lacking: true, InCache: true, NeededBytes: 4 * gib, CacheBytes: new(1.5 * gib), Context: 512}

	for i, c := range rest {
		if c == ' ' {
			text := "ValueError: To serve at least one request" + rest[:i] + "\n" + rest[i+1:]
			expect.Equal(t, text, mustReadLog(t, text).Memory, want)
		}
	}
}

func TestALogStatesItsCacheAndItsAcceptance(t *testing.T) {
	const drafts = "SpecDecoding metrics: Drafted: %d tokens, Per-position acceptance rate: %s, Avg Draft acceptance rate: 1%%\n"
	l := mustReadLog(t, plainLog+"Available KV cache memory: 1.00 GiB\nExtended KV cache to 9 blocks (2.00 GiB).\n"+
		fmt.Sprintf(drafts, 300, "1.000, 0.500")+
		fmt.Sprintf(drafts, 100, "0.000, 0.000")+
		fmt.Sprintf(drafts, 9, "nan, nan"))

	expect.Equal(t, "cache", *l.Memory.CacheBytes, 2*gib)
	// The first position is accepted in 300 of 400 cases, and the second in half of those.
	expect.Equal(t, "acceptance", l.Acceptance(), []float64{0.75, 0.5})
}
