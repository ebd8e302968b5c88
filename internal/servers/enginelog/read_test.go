package enginelog

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

const (
	info     = "\x1b[0;36m(APIServer pid=1)\x1b[0;0m INFO 03-01 09:00:00 [a.py:1] "
	postLine = `(APIServer pid=1) INFO:     192.0.2.1:5 - "POST /v1/completions HTTP/1.1" 200 OK` + "\n"
)

func startupLines(sequences int) string {
	return info + "vLLM API server version 0.12.0\n" +
		info + fmt.Sprintf("non-default args: {'model': 'a/b', 'chat_template': '%s', 'max_num_seqs': %d}\n", strings.Repeat("x", 20000), sequences) +
		"(Worker_TP0 pid=3) INFO Checkpoint size: 2.50 GiB.\n(Worker_TP0 pid=3) INFO Checkpoint size: 0.50 GiB.\n" +
		strings.Repeat("(EngineCore_DP0 pid=2) INFO GPU KV cache size: 1,030,384 tokens\n", 2)
}

func vllmStatsLine(at string, prompt, running int) string {
	return fmt.Sprintf("(APIServer pid=1) INFO %s [loggers.py:1] Engine 000: Avg prompt throughput: %d.0 tokens/s, Avg generation throughput: %d.0 tokens/s, "+
		"Running: %d reqs, Waiting: 3 reqs, GPU KV cache usage: 12.5%%, Prefix cache hit rate: 75.0%%\n", at, prompt, 50*running, running)
}

func sglangDecodeLine(rank, running, held int) string {
	return fmt.Sprintf("[2026-03-17 17:35:07 DP%d TP0] Decode batch, #running-req: %d, #token: %d, token usage: 0.10, gen throughput (token/s): 80.00, #queue-req: 0\n", rank, running, held)
}

var plainLog = startupLines(8) + postLine + postLine + vllmStatsLine("03-01 09:00:10", 100, 2) + vllmStatsLine("03-01 09:00:20", 0, 2)

func mustReadLog(t *testing.T, text string) *Log {
	t.Helper()
	l, err := Read("a.log", strings.NewReader(text), nil)
	expect.NoError(t, err)

	for i := range l.Recent {
		l.Recent[i].Server = nil
		l.Recent[i].Source = nil
	}
	l.Engines = nil
	return l
}

func prefixLines(prefix, text string) (all string) {
	for line := range strings.Lines(text) {
		all += prefix + line
	}
	return all
}

func TestFieldsAreTakenByName(t *testing.T) {
	log := mustReadLog(t, plainLog+strings.Replace(vllmStatsLine("03-01 09:00:25", 0, 1), "GPU KV", "Finished: 7 reqs, Preemptions: 1, CPU KV", 1))

	expect.Equal(t, "engine", log.Engine, VLLM)
	expect.Equal(t, "version", log.Version, "0.12.0")
	expect.Equal(t, "cache tokens", log.CacheTokens, 1030384.0)
	expect.Equal(t, "checkpoint bytes", log.CheckpointBytes, 2.5*gib)

	// The log begins on 1 March at 09:00, when 59 days of the year have passed.
	const march = 59*86400 + 9*3600
	type fields struct {
		at, seconds, running, output, requests float64
		steady, blocked, finished              bool
	}
	for i, want := range []fields{
		{at: march + 10, seconds: 10, running: 2, output: 100, requests: 2},
		{at: march + 20, seconds: 10, running: 2, output: 100, steady: true, blocked: true},
		{at: march + 25, seconds: 5, running: 1, output: 50, requests: 7, finished: true},
	} {
		s := log.Recent[i]
		got := fields{
			at: s.At, seconds: s.Seconds, running: s.Running, output: s.Output, requests: s.Requests,
			steady: s.DecodeOnly, blocked: s.Blocked, finished: s.Finished,
		}
		expect.Equal(t, i, got, want)
		expect.Equal(t, fmt.Sprint(i, ": waiting"), s.Waiting, 3)
		expect.Equal(t, fmt.Sprint(i, ": usage"), s.Usage, 0.125)
		expect.Equal(t, fmt.Sprint(i, ": hits"), s.Hits, 0.75)
	}

	// The line has 100 prompt tokens/s at a hit rate of 75 %. From vLLM 0.16 on, these are only the computed tokens.
	for version, want := range map[string][2]float64{
		"0.9.2":    {100, 75},
		"0.15.1":   {100, 75},
		"0.16.0":   {400, 300},
		"0.1.dev7": {400, 300},
		"":         {400, 300},
	} {
		s := mustReadLog(t, strings.Replace(plainLog, "0.12.0", version, 1)).Recent[0]
		expect.Equal(t, version, [2]float64{s.Prompt, s.Cached}, want)
	}
}

func TestWrappingsAndNoiseChangeNothing(t *testing.T) {
	var packed, docker bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write([]byte(plainLog))
	w.Close()

	for line := range bytes.Lines([]byte(plainLog)) {
		for part := range slices.Chunk(line, dockerPartBytes) {
			json.NewEncoder(&docker).Encode(map[string]string{"log": string(part), "time": "2026-07-07T01:02:03Z"})
		}
	}

	last := vllmStatsLine("03-01 09:00:30", 0, 2)
	for name, text := range map[string]string{
		"CRLF":            strings.ReplaceAll(plainLog, "\n", "\r\n"),
		"gzip":            packed.String(),
		"Docker":          docker.String(),
		"timestamps":      prefixLines("2026-07-07T01:02:03.123456789Z ", plainLog),
		"journald":        prefixLines("Jul 07 01:02:03 host vllm[12]: ", plainLog),
		"pod":             prefixLines("[pod/chat-0/vllm] ", plainLog),
		"compose":         prefixLines("chat-1  | ", plainLog),
		"Ray":             prefixLines("(Replica pid=7, ip=192.0.2.1) ", plainLog),
		"a cut line":      plainLog + last[:len(last)-5],
		"a long line":     strings.Repeat("x", 3*maxLineBytes) + "\n" + plainLog,
		"no-break spaces": strings.ReplaceAll(plainLog, " ", "\u00a0"),
		"a prompt":        plainLog + prefixLines(info+"Received request 1: prompt: '", plainLog),
		"a traceback":     plainLog + "    server_args=server_args,\n    logger.info(\"non-default args: %s\", args)\n",
		"a warning":       plainLog + info + "If you are running out of memory, consider decreasing it.\n",
		"a refusal":       plainLog + strings.Replace(postLine, "200 OK", "400 Bad Request", 1),
	} {
		expect.Same(t, name, Is([]byte(text)), true)
		expect.Same(t, name, mustReadLog(t, text), mustReadLog(t, plainLog))
	}
}

func TestFilesThatQuoteALogAreNone(t *testing.T) {
	row, _ := json.Marshal(map[string]string{"prompt": plainLog})
	for _, text := range []string{
		"",
		"a,b\n1,\"why?\n" + plainLog + `"`,
		string(row),
		prefixLines("# ", plainLog) + "services: {}",
		`192.0.2.1 - - [07/Jul/2026] "POST /v1/completions HTTP/1.1" 200 5`,
	} {
		expect.Same(t, text, Is([]byte(text)), false)
	}
}

func TestTheLastStartCounts(t *testing.T) {
	again := startupLines(16) + vllmStatsLine("03-01 10:00:00", 5, 1)
	text := prefixLines("a | ", plainLog) +
		prefixLines("b | ", plainLog+again) +
		prefixLines("c | ", again) +
		prefixLines("router | ", postLine)

	log := mustReadLog(t, text)

	expect.Same(t, "sequences", gjson.Get(log.Arguments, "max_num_seqs").Raw, "16")
	expect.Equal(t, "servers", log.Servers, 2)
	expect.Equal(t, "others", log.Others, 1)
	expect.Equal(t, "earlier", log.Earlier, 2)
	expect.Equal(t, "samples", log.Samples, 2)
	expect.Equal(t, "kept samples", len(log.Recent), 2)
	expect.Equal(t, "posts", log.Posts, 0)

	names := ""
	Read("", strings.NewReader(text), func(s Sample) error { names += s.Server.Name; return nil })
	expect.Same(t, "all samples", names, "aabbbc")
}

func TestOnlyUndisturbedDecodesAreSteady(t *testing.T) {
	for _, c := range []struct {
		name, then string
		want       int
	}{
		{"the same batch", sglangDecodeLine(0, 2, 180), 1},
		{"another count", sglangDecodeLine(0, 3, 180), 0},
		{"a smaller cache", sglangDecodeLine(0, 2, 90), 0},
		{"another rank", sglangDecodeLine(1, 2, 180), 0},
		{"a prompt", "[ DP0] Prefill batch, #new-seq: 1\n" + sglangDecodeLine(0, 2, 180), 0},
		{"another rank's prompt", "[ DP1] Prefill batch, #new-seq: 1\n" + sglangDecodeLine(0, 2, 180), 1},
		{"Ray's mark", "Decode batch [repeated 3x across cluster]\n" + sglangDecodeLine(0, 2, 180) + sglangDecodeLine(0, 2, 260), 0},
	} {
		log := mustReadLog(t, sglangDecodeLine(0, 2, 100)+c.then)
		expect.Same(t, c.name, log.DecodeOnly, c.want)
	}
}

func TestTimeRunsOnWithoutAYear(t *testing.T) {
	for _, days := range [][2]string{
		{"12-31", "01-01"},
		{"02-28", "03-01"},
		{"02-28", "02-29"},
		{"02-29", "03-01"},
	} {
		beforeMidnight := vllmStatsLine(days[0]+" 23:59:55", 0, 0)
		afterMidnight := vllmStatsLine(days[1]+" 00:00:35", 1, 1)

		log := mustReadLog(t, beforeMidnight+afterMidnight)

		expect.Equal(t, fmt.Sprint(days, ": the log's seconds"), log.Seconds, 40)
		expect.Equal(t, fmt.Sprint(days, ": the last line's seconds"), log.Recent[1].Seconds, 10)
	}
}

func TestALongLogIsCountedWholeAndKeptInPart(t *testing.T) {
	laterLines := strings.Repeat(sglangDecodeLine(0, 2, 1), 2*maxRecent+5)

	log := mustReadLog(t, sglangDecodeLine(0, 9, 1)+laterLines)

	expect.Equal(t, "samples", log.Samples, 2*maxRecent+6)
	expect.Equal(t, "kept samples", len(log.Recent), maxRecent)
	expect.Equal(t, "most running", int(log.MostRunning), 9)
}

func TestALackOfMemoryKeepsItsFigures(t *testing.T) {
	for text, want := range map[string]Memory{
		"Available KV cache memory: -0.50 GiB\nValueError: No available memory for the cache blocks.":                                      {Lacking: true, InCache: true, CacheBytes: new(-0.5 * gib)},
		"ValueError: To serve at least one request with the model's max seq len (9000), the estimated maximum model length is 512. Try":    {Lacking: true, InCache: true, Context: 512},
		"ValueError: The model's max seq len (9000) is larger than the maximum number of tokens that can be stored in KV cache (640).":     {Lacking: true, InCache: true, Context: 640},
		"ValueError: Free memory on device cuda:0 (20.0/80.0 GiB) on startup is less than desired GPU memory utilization (0.9, 72.0 GiB).": {Lacking: true, FreeShare: 0.25},
		"ValueError: max_num_seqs (1024) exceeds available Mamba cache blocks (856).":                                                      {Lacking: true, InCache: true, Sequences: 856},
		"torch.OutOfMemoryError: CUDA out of memory.\nINFO: Application startup complete.":                                                 {},
	} {
		if got := mustReadLog(t, startupLines(8)+text).Memory; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", text, got, want)
		}
	}
}

func TestOtherLinesStateTheModelAndLayout(t *testing.T) {
	for text, want := range map[string]string{
		"Initializing an LLM engine with config: model='a/b', max_seq_len=64, quantization=None, tensor_parallel_size=1": `{"model":"a/b","max_model_len":64}`,
		"LLM engine (v0.9.0) with config: model='a/b', c=C(model='draft', n=5), tensor_parallel_size=2, seed":            `{"model":"a/b","tensor_parallel_size":2}`,
		"ValueError: To serve at least one request with the model's max seq len (9000),":                                 `{"max_model_len":9000}`,
	} {
		l := mustReadLog(t, text)
		expect.Same(t, text, []string{l.Arguments, l.Stated}, []string{"", want})
	}
}

func TestPythonLiteralsBecomeJSON(t *testing.T) {
	for text, want := range map[string]string{
		`{'a': 'it\'s, (\n', "b": [1, -2.5e-05], 'c': None, 'd': {'model': True}, 3: {}} more`: `{"a":"it's, (\n","b":[1,-2.5e-05],"d":{"model":true},"3":{}}`,
		`(a=Config(b=<Mode.FULL: (2, 0)>, c=(1,)), d=torch.bfloat16, e=inf, f=set())`:          `{"a":{"b":"FULL","c":[1]},"d":"torch.bfloat16","e":"inf","f":[]}`,
		`{'a': 1, 'b': 2`: "", `{'a': {'b': 2}`: "", `{'a': 'b}`: "", strings.Repeat("{", 1000): "",
	} {
		expect.Same(t, text, pythonObject(text), want)
	}
}

func TestRealLogsGiveTheirCountsAndSettings(t *testing.T) {
	dir := externaldata.ServerLogs(t)
	expected, err := os.ReadFile(filepath.Join(dir, "expected.json"))
	expect.NoError(t, err)

	for name, want := range gjson.ParseBytes(expected).Map() {
		text, err := os.ReadFile(filepath.Join(dir, name))
		expect.NoError(t, err)
		expect.Same(t, name, Is(text), strings.HasSuffix(name, ".log"))
		if !Is(text) {
			continue
		}

		log := mustReadLog(t, string(text))
		counts, _ := json.Marshal(log.Counts)
		const fields = "[sources,samples,steady_samples,answered_posts,most_running,most_waiting]"
		expect.Same(t, name, gjson.GetBytes(counts, fields).Raw, want.Get(fields).Raw)

		expect.Same(t, name+": engine", log.Engine, want.Get("engine").Str)
		expect.Same(t, name+": version", log.Version, want.Get("version").Str)
		expect.Same(t, name+": cache tokens", log.CacheTokens, want.Get("kv_cache_tokens").Num)
		expect.Same(t, name+": drafts", log.Drafts, want.Get("drafts").Bool())
		for argument, value := range want.Get("arguments").Map() {
			got := gjson.Get(log.Arguments, argument).String()
			expect.Same(t, name+" "+argument, strings.ToLower(got), strings.ToLower(value.Str))
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(strings.ReplaceAll(plainLog, "xx", ""))
	f.Add("[1] server_args=ServerArgs(a=<B.C: 'd'>, e={1: [None]})\n" + sglangDecodeLine(1, 2, 3))
	f.Add(prefixLines("a \r", newStart+logOfIntervals(
		intervalStats{posts: 2, computed: 9, hits: 5},
		intervalStats{running: 1, external: 100})))
	f.Add(`{"levelname": "ERROR", "message": "EngineCore encountered a fatal error."}`)
	f.Add(reverseLines(numberLines("%d h v[1]: ", periodicLinesAt(0, 3, 10, 13, 20, 23))))
	f.Add("Time,Line,labels\n1,INFO Application startup complete,\"{\"\"pod\"\":\"\"a\"\"}\"\n")
	f.Add(`{"events": [{"logStreamName": "a", "message": "INFO vLLM server version 0.36.0"}]}`)
	for _, layout := range downloadLayouts {
		f.Add(layout.render(periodicLinesAt(10, 0), "a", "b"))
	}

	f.Fuzz(func(t *testing.T, text string) {
		l, err := Read("", strings.NewReader(text), nil)
		if err == nil && l.Arguments != "" && !json.Valid([]byte(l.Arguments)) {
			t.Errorf("the arguments are no JSON: %s", l.Arguments)
		}
	})
}
