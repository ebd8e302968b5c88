package enginelog

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

type message struct {
	mark string
	read func(*reader, line)
}

// The marks of the periodic lines.
const vllmPeriodic, sglangPeriodic = "Avg prompt throughput: ", "Decode batch"

// messages are those of vLLM up to 0.36 and of SGLang up to 1.0.1, the frequent ones first.
var messages = []message{
	{`"POST /`, (*reader).access},
	{sglangPeriodic, (*reader).decodeBatch},
	{vllmPeriodic, (*reader).throughput},
	{"Prefill batch", (*reader).prefillBatch},
	{"] Received request ", func(_ *reader, l line) { l.server.Engine = cmp.Or(l.server.Engine, VLLM) }},
	{"] Receive: obj=", func(_ *reader, l line) { l.server.Engine = SGLang }},
	{"SpecDecoding metrics", (*reader).acceptance},
	{"Speculative metrics", func(_ *reader, l line) { l.server.Drafts = true }},

	{"non-default args: ", func(r *reader, l line) { r.arguments(l, VLLM, false) }},
	{"] args: Namespace", func(r *reader, l line) { r.arguments(l, VLLM, true) }},
	{"] server_args=", func(r *reader, l line) { r.arguments(l, SGLang, true) }},
	{"vLLM API server version ", (*reader).banner},
	{"vLLM server version ", (*reader).banner},
	{"█  version ", (*reader).banner},
	{"LLM engine (v", (*reader).config},
	{"LLM engine with config: ", (*reader).config},
	{"Checkpoint size: ", (*reader).checkpoint},
	{"KV cache size: ", (*reader).cache},
	{"max_total_num_tokens=", (*reader).cache},
	{"Available KV cache memory: ", (*reader).cacheMemory},
	{"Extended KV cache to ", (*reader).extendedCache},
	{"disabling stats logging", func(_ *reader, l line) { l.server.Silent = true }},
	{"Application startup complete", (*reader).ready},

	{"To serve at least one request", smallCache(VLLM)},
	{"tokens that can be stored in KV cache", smallCache(VLLM)},
	{"No available memory for the cache blocks", smallCache(VLLM)},
	{"exceeds available Mamba cache", smallCache(VLLM)},
	{"Error: Not enough memory", smallCache(SGLang)},
	{"Error: Not enough GPU memory", smallCache(SGLang)},
	{"leave no GPU memory for the KV cache", smallCache(SGLang)},
	{"out of memory. Try to lower your batch size", smallCache(SGLang)},
	{"Error: Free memory on device", (*reader).fullGPU},

	{"EngineCore encountered a", (*reader).engineDead},
	{"EngineDeadError: ", (*reader).fatal},
	{"EngineCore failed to start", (*reader).fatal},
	{"hit an exception", (*reader).processFailed},
	{"Watchdog timeout", (*reader).fatal},
	{"watchdog timeout", (*reader).fatal},
	{"Fatal Python error: ", (*reader).fatal},
	{"out of memory", (*reader).fullGPU},

	{"Shutting down FastAPI", (*reader).stop},
	{"Shutdown initiated", (*reader).stop},
	{"API server: shutdown triggered", (*reader).stop},
	{"EngineCore: trigger received signal", (*reader).stop},
	{"SIGTERM received", (*reader).stop},
	{"Shutting down", func(_ *reader, l line) { l.server.stopping = l.server.stopping || l.rest == "" }}, // of Uvicorn
}

const gib = 1 << 30

// generating lists the routes that generate tokens.
var generating = []string{"v1/chat/completions", "v1/completions", "v1/responses", "v1/messages", "generate"}

// access reads a line of Uvicorn, which has a dash between the client and the request.
func (r *reader) access(l line) {
	route, answer, _ := strings.Cut(l.rest, " ")
	route, _, _ = strings.Cut(route, "?")
	if strings.HasSuffix(l.before, " - ") && slices.Contains(generating, route) && strings.Contains(answer, `" 200`) {
		l.server.Posts++
		l.server.posts++
		l.server.Ready = true
	}
}

// acceptance reads the shares of drafts that reached each position (SpecDecodingLogging.log).
func (r *reader) acceptance(l line) {
	s := l.server
	s.Drafts = true
	_, list, _ := strings.Cut(l.rest, "Per-position acceptance rate: ")
	list, _, _ = strings.Cut(list, ", Avg")
	shares := strings.Split("1, "+list, ", ")
	drafted := field(l.rest, "Drafted: ")
	if drafted <= 0 || slices.ContainsFunc(shares, func(share string) bool { return field(share, "") < 0 }) {
		return
	}
	if len(shares) > len(s.reached) {
		s.reached = make([]float64, len(shares))
	}
	if len(shares) == len(s.reached) { // a shorter list is cut
		for i, share := range shares {
			s.reached[i] += float64(drafted * field(share, ""))
		}
	}
}

// configField matches the model and the layout in VllmConfig.__str__, which pastes often cut.
var configField = regexp.MustCompile(`\b(model|max_seq_len|(?:tensor|pipeline|data)_parallel_size|quantization|kv_cache_dtype|enforce_eager|enable_prefix_caching)=('[^']*'|[\w-]+),`)

// state keeps the first value of an argument, since a drafter has a model too.
func (s *Server) state(name, value string) {
	if !strings.Contains(s.stated, " "+name+"=") {
		s.stated += " " + name + "=" + value + ","
	}
}

// checkpoint keeps the first size, since a drafter is loaded later.
func (r *reader) checkpoint(l line) {
	if size, _, whole := strings.Cut(l.rest, " GiB"); whole {
		l.server.CheckpointBytes = cmp.Or(l.server.CheckpointBytes, max(0, field(size, ""))*gib)
	}
}

var cacheForm = regexp.MustCompile(`^(?:\d{1,3}(?:,?\d{3})* tokens|\d+, )`)

func (r *reader) cache(l line) {
	if size := cacheForm.FindString(l.rest); size != "" {
		l.server.CacheTokens = max(0, field(strings.ReplaceAll(size, ",", ""), ""))
		l.server.Sequences = max(0, field(l.rest, "max_running_requests="))
	}
}

func (r *reader) cacheMemory(l line) {
	size, isNegative := strings.CutPrefix(l.rest, "-")
	bytes := field(size, "") * gib
	if bytes < 0 || !strings.Contains(size, " GiB") {
		return
	}
	if isNegative {
		bytes = -bytes
	}
	l.server.Memory.CacheBytes = &bytes
}

// extendedCache reads the final size of the cache, which vLLM 0.34 and later enlarge after the warm-up.
func (r *reader) extendedCache(l line) {
	_, l.rest, _ = strings.Cut(l.rest, "(")
	r.cacheMemory(l)
}

// isException tells an exception from a warning, which may also speak of running out of memory.
func (l *line) isException() bool {
	return strings.Contains(l.before+l.text, "Error: ") || strings.Contains(l.before, "Exception: ")
}

// smallCache reads an engine's exception for a cache with too little room. The log may be only its traceback.
func smallCache(engine string) func(*reader, line) {
	const mostLines = 6
	return func(r *reader, l line) {
		if !l.isException() {
			return
		}
		l.server.Engine = cmp.Or(l.server.Engine, engine)
		r.exception = l
		r.toJoin = mostLines
		l.readShortage()
	}
}

func (l *line) readShortage() {
	m := &l.server.Memory
	m.Lacking = true
	m.InCache = true
	m.Context = max(m.Context, field(l.text, "estimated maximum model length is ", "stored in KV cache ("))
	m.Sequences = max(m.Sequences, field(l.text, "Mamba cache blocks ("))
	m.LeastShare = max(m.LeastShare, field(l.text, "--mem-fraction-static above "))
	if sizes := cacheSizes.FindStringSubmatch(l.text); sizes != nil {
		m.NeededBytes = field(sizes[1], "") * gib
		m.CacheBytes = new(field(sizes[2], "") * gib)
	}
	if context := field(l.before+l.text, "max seq len ("); context > 0 {
		l.server.state("max_model_len", strconv.Itoa(int(context)))
	}
}

var cacheSizes = regexp.MustCompile(`([\d.]+) GiB KV cache is needed.*? available\D*?([\d.]+) GiB`)

// fullGPU reads an exception for memory that the GPU does not have.
func (r *reader) fullGPU(l line) {
	if !l.isException() {
		return
	}
	m := &l.server.Memory
	m.Lacking = true
	m.InCache = false
	if total := field(l.rest, "/"); total > 0 && strings.Contains(l.rest, "less than desired") {
		m.FreeShare = max(0, field(l.rest, "(")) / total
		l.server.Engine = VLLM
	}
}
