package enginelog

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
)

// messageKind is a message that an engine logs: the text that identifies it, and the function that reads its line.
type messageKind struct {
	marker string
	read   func(*logReader, messageLine)
}

// The markers of the periodic lines.
const vllmPeriodic, sglangPeriodic = "Avg prompt throughput: ", "Decode batch"

// An engine logs either all of its arguments, or only those that differ from their defaults.
const withDefaults, withoutDefaults = true, false

// messageKinds lists the messages of vLLM up to 0.36 and of SGLang up to 1.0.2, the frequent ones first.
var messageKinds = []messageKind{
	{`"POST /`, (*logReader).readAccess},
	{sglangPeriodic, (*logReader).readDecodeBatch},
	{vllmPeriodic, (*logReader).readThroughput},
	{"Prefill batch", (*logReader).readPrefillBatch},
	{"] Received request ", func(_ *logReader, l messageLine) { l.server.Engine = cmp.Or(l.server.Engine, VLLM) }},
	{"] Receive: obj=", func(_ *logReader, l messageLine) { l.server.Engine = SGLang }},
	{"SpecDecoding metrics", (*logReader).readAcceptance},
	{"Speculative metrics", func(_ *logReader, l messageLine) { l.server.Drafts = true }},

	{"non-default args: ", func(r *logReader, l messageLine) { r.readArguments(l, VLLM, withoutDefaults) }},
	{"] args: Namespace", func(r *logReader, l messageLine) { r.readArguments(l, VLLM, withDefaults) }},
	{"] server_args=", func(r *logReader, l messageLine) { r.readArguments(l, SGLang, withDefaults) }},
	{"vLLM API server version ", (*logReader).readBanner},
	{"vLLM server version ", (*logReader).readBanner},
	{"█  version ", (*logReader).readBanner},
	{"LLM engine (v", (*logReader).readConfig},
	{"LLM engine with config: ", (*logReader).readConfig},
	{"Checkpoint size: ", (*logReader).readCheckpointSize},
	{"KV cache size: ", (*logReader).readCacheSize},
	{"max_total_num_tokens=", (*logReader).readCacheSize},
	{"Available KV cache memory: ", (*logReader).readCacheMemory},
	{"Extended KV cache to ", (*logReader).readExtendedCache},
	{"disabling stats logging", func(_ *logReader, l messageLine) { l.server.Silent = true }},
	{"Application startup complete", (*logReader).readReady},

	{"To serve at least one request", cacheShortageReader(VLLM)},
	{"tokens that can be stored in KV cache", cacheShortageReader(VLLM)},
	{"No available memory for the cache blocks", cacheShortageReader(VLLM)},
	{"exceeds available Mamba cache", cacheShortageReader(VLLM)},
	{"Error: Not enough memory", cacheShortageReader(SGLang)},
	{"Error: Not enough GPU memory", cacheShortageReader(SGLang)},
	{"leave no GPU memory for the KV cache", cacheShortageReader(SGLang)},
	{"out of memory. Try to lower your batch size", cacheShortageReader(SGLang)},
	{"Error: Free memory on device", (*logReader).readOutOfMemory},

	{"EngineCore encountered a", (*logReader).readEngineDead},
	{"EngineDeadError: ", (*logReader).readFatal},
	{"EngineCore failed to start", (*logReader).readFatal},
	{"hit an exception", (*logReader).readProcessFailure},
	{"Watchdog timeout", (*logReader).readFatal},
	{"watchdog timeout", (*logReader).readFatal},
	{"Fatal Python error: ", (*logReader).readFatal},
	{"out of memory", (*logReader).readOutOfMemory},

	{"Shutting down FastAPI", (*logReader).readShutdown},
	{"Shutdown initiated", (*logReader).readShutdown},
	{"API server: shutdown triggered", (*logReader).readShutdown},
	{"EngineCore: trigger received signal", (*logReader).readShutdown},
	{"SIGTERM received", (*logReader).readShutdown},

	// This is Uvicorn's message, if nothing follows it.
	{"Shutting down", func(_ *logReader, l messageLine) { l.server.isStopping = l.server.isStopping || l.afterMarker == "" }},
}

const gib = 1 << 30

var generationRoutes = []string{"v1/chat/completions", "v1/completions", "v1/responses", "v1/messages", "generate"}

// readAccess reads a line of Uvicorn, which has a dash between the client and the request.
func (r *logReader) readAccess(l messageLine) {
	route, answer, _ := strings.Cut(l.afterMarker, " ")
	route, _, _ = strings.Cut(route, "?")
	if strings.HasSuffix(l.prefix, " - ") &&
		slices.Contains(generationRoutes, route) &&
		strings.Contains(answer, `" 200`) {
		l.server.Posts++
		l.server.pendingPosts++
		l.server.Ready = true
	}
}

// readAcceptance reads the fractions of drafts that reached each position (SpecDecodingLogging.log).
func (r *logReader) readAcceptance(l messageLine) {
	server := l.server
	server.Drafts = true

	_, list, _ := strings.Cut(l.afterMarker, "Per-position acceptance rate: ")
	list, _, _ = strings.Cut(list, ", Avg")

	// Entry i is the fraction of drafts with at least i accepted tokens. The line omits entry 0, which is all of them.
	fractions := strings.Split("1, "+list, ", ")
	drafted := numberAfter(l.afterMarker, "Drafted: ")
	if drafted <= 0 ||
		slices.ContainsFunc(fractions, func(fraction string) bool { return numberAfter(fraction, "") < 0 }) {
		return
	}

	// Sum the lines' fractions, weighted by their drafted tokens. A list that is shorter than another was cut off, and
	// does not count.
	if len(fractions) > len(server.draftsByMinAccepted) {
		server.draftsByMinAccepted = make([]float64, len(fractions))
	}
	if len(fractions) == len(server.draftsByMinAccepted) {
		for i, fraction := range fractions {
			server.draftsByMinAccepted[i] += float64(drafted * numberAfter(fraction, ""))
		}
	}
}

// configField matches the model and the layout in VllmConfig.__str__, field by field, since a pasted line is often cut.
var configField = lazyregexp.New(`\b(model|max_seq_len|(?:tensor|pipeline|data)_parallel_size|quantization|kv_cache_dtype|enforce_eager|enable_prefix_caching)=('[^']*'|[\w-]+),`)

// addArgument keeps the first value of an argument, since a drafter has a model too.
func (s *Server) addArgument(name, value string) {
	if !strings.Contains(s.scatteredArgs, " "+name+"=") {
		s.scatteredArgs += " " + name + "=" + value + ","
	}
}

// readCheckpointSize keeps the first size, since a drafter is loaded later.
func (r *logReader) readCheckpointSize(l messageLine) {
	if size, _, hasUnit := strings.Cut(l.afterMarker, " GiB"); hasUnit {
		l.server.CheckpointBytes = cmp.Or(l.server.CheckpointBytes, numberOrZero(size, "")*gib)
	}
}

var cacheSizePattern = lazyregexp.New(`^(?:\d{1,3}(?:,?\d{3})* tokens|\d+, )`)

func (r *logReader) readCacheSize(l messageLine) {
	if size := cacheSizePattern.FindString(l.afterMarker); size != "" {
		l.server.CacheTokens = numberOrZero(strings.ReplaceAll(size, ",", ""), "")
		l.server.Sequences = numberOrZero(l.afterMarker, "max_running_requests=")
	}
}

func (r *logReader) readCacheMemory(l messageLine) {
	size, isNegative := strings.CutPrefix(l.afterMarker, "-")
	bytes := numberAfter(size, "") * gib
	if bytes < 0 || !strings.Contains(size, " GiB") {
		return
	}
	if isNegative {
		bytes = -bytes
	}
	l.server.Memory.CacheBytes = &bytes
}

// readExtendedCache reads the final size of the cache, which vLLM 0.34 and later enlarge after the warm-up.
func (r *logReader) readExtendedCache(l messageLine) {
	_, l.afterMarker, _ = strings.Cut(l.afterMarker, "(")
	r.readCacheMemory(l)
}

// isException tells an exception from a warning, which may also speak of running out of memory.
func (l *messageLine) isException() bool {
	return strings.Contains(l.prefix+l.text, "Error: ") || strings.Contains(l.prefix, "Exception: ")
}

// cacheShortageReader returns the reader of an engine's exception for a KV cache that is too small. The exception also
// identifies the engine, since the log may consist only of its traceback.
func cacheShortageReader(engine string) func(*logReader, messageLine) {
	const maxWrappedLines = 6
	return func(r *logReader, l messageLine) {
		if !l.isException() {
			return
		}

		l.server.Engine = cmp.Or(l.server.Engine, engine)
		r.exception = l
		r.linesToJoin = maxWrappedLines
		l.readCacheShortage()
	}
}

func (l *messageLine) readCacheShortage() {
	m := &l.server.Memory
	m.Lacking = true
	m.InCache = true

	m.Context = max(m.Context, numberAfter(l.text, "estimated maximum model length is ", "stored in KV cache ("))
	m.Sequences = max(m.Sequences, numberAfter(l.text, "Mamba cache blocks ("))
	m.LeastShare = max(m.LeastShare, numberAfter(l.text, "--mem-fraction-static above "))
	if sizes := cacheShortagePattern.FindStringSubmatch(l.text); sizes != nil {
		m.NeededBytes = numberAfter(sizes[1], "") * gib
		m.CacheBytes = new(numberAfter(sizes[2], "") * gib)
	}
	if context := numberAfter(l.prefix+l.text, "max seq len ("); context > 0 {
		l.server.addArgument("max_model_len", strconv.Itoa(int(context)))
	}
}

var cacheShortagePattern = lazyregexp.New(`([\d.]+) GiB KV cache is needed.*? available\D*?([\d.]+) GiB`)

// readOutOfMemory reads an exception for memory that the GPU does not have.
func (r *logReader) readOutOfMemory(l messageLine) {
	if !l.isException() {
		return
	}

	m := &l.server.Memory
	m.Lacking = true
	m.InCache = false
	if total := numberAfter(l.afterMarker, "/"); total > 0 && strings.Contains(l.afterMarker, "less than desired") {
		m.FreeShare = numberOrZero(l.afterMarker, "(") / total
		l.server.Engine = VLLM
	}
}
