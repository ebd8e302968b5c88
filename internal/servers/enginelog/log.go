// Package enginelog reads the log of vLLM or SGLang as a stream.
//
// [Is] recognizes such a log, and [Read] turns it into a [Log]: the last start of each [Server], and the [Sample] of
// each periodic line. Logs hold prompts and keys, so only numbers and arguments are kept, and no error quotes a line.
// A line is taken out of its record (record.go), put in order (export.go), and assigned to its server (prefix.go,
// cadence.go) and to a start (start.go). It then becomes the counts of its interval (interval.go), which traffic,
// speed and queues (queue.go) all read.
// The package knows no configuration key and no latency model.
package enginelog

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
)

// The engines, by their names in a configuration.
const (
	VLLM   = "vllm"
	SGLang = "sglang"
)

// Log is what a log says of the server that started last, and of those with the same settings.
type Log struct {
	Name string // of the file, for messages
	Start
	Counts
	Servers int // the servers that are included
	Others  int // the servers with other settings, which are left out
	Earlier int // the samples from before their server's last start, which are also left out
	// Recent holds the samples in the order of their lines; of more than 50,000, only the latest.
	Recent []Sample
	// Deduplicated reports that Ray has dropped lines, so the counts are too low.
	Deduplicated bool
	// MissingLines says why a download lacks lines by its own account, and what to do. Otherwise it is "".
	MissingLines string

	Engines []*Source // of the included servers, sorted by name and rank
	Deaths  []Death   // of any server and start, sorted by name
	Mixed   bool      // one of the included servers is [Server.Mixed]
	// Refusal, if not nil, says why the samples cannot be summed. The settings are valid even then.
	Refusal error
}

// Of returns the part of the log that one engine has written.
func (l *Log) Of(engine *Source) *Log {
	engineLog := *l
	engineLog.Counts = engine.Counts
	engineLog.Recent = lists.Filter(l.Recent, func(s Sample) bool { return s.Source == engine })
	return &engineLog
}

// NameOf returns what tells an engine from the others of the log, or "" if there are none.
func (l *Log) NameOf(engine *Source) (name string) {
	if engine.Server.Mixed {
		return cmp.Or(engine.Server.Name, "an unnamed server")
	}

	if l.Servers+l.Others > 1 {
		name = engine.Server.Name
	}
	if engine.Server.Sources > 1 {
		name += fmt.Sprint(" engine ", engine.Rank)
	}
	return strings.TrimSpace(name)
}

// WhyNoSamples explains a log without periodic lines.
func (l *Log) WhyNoSamples() string {
	if l.Silent || (l.Engine == VLLM && l.Argument("api_server_count", "data_parallel_size").Num > 1) {
		return "vLLM does not log its statistics with several API servers, which data parallelism has by default"
	}
	return "the server was idle, or it does not log its statistics"
}

// Death is a start that has ended with a fatal error or a lack of memory.
type Death struct {
	Server    string
	Memory    Memory
	Served    bool // the server was ready before it died
	Restarted bool
}

// Start is what a server logs as it starts. Zero values are unknown.
type Start struct {
	Engine, Version string
	// Arguments is a JSON object, which may hold secrets. It lists all arguments if HasDefaults is set, and otherwise
	// only the user's.
	Arguments   string
	HasDefaults bool
	isDataclass bool
	// Stated is a JSON object of the few arguments that other lines state. It says nothing of the rest.
	Stated string

	CacheTokens     float64 // of one engine
	CheckpointBytes float64
	Sequences       float64 // the limit on running requests that SGLang has derived
	Ready           bool    // the server has begun to serve
	Drafts          bool    // it uses speculative decoding
	Aggregated      bool    // a sample is the sum of several engines
	Silent          bool    // it has several API servers, and so logs no periodic lines
	Partial         bool    // each of several API servers logs the whole batch, but only its own requests' tokens
	Memory          Memory

	// draftsByMinAccepted[i] is proportional to the number of drafts of which at least i tokens were accepted.
	draftsByMinAccepted []float64
}

// Acceptance returns the logged probability that each draft token is accepted if those before it were, or nil.
func (s *Start) Acceptance() (rates []float64) {
	for i := 1; i < len(s.draftsByMinAccepted); i++ {
		rates = append(rates, min(1, s.draftsByMinAccepted[i]/cmp.Or(s.draftsByMinAccepted[i-1], 1)))
	}
	return rates
}

// Release returns the version whose rules apply, or "" for the newest. SGLang logs none, but printed its arguments
// as a dataclass before 1.0, and lost the argument enable_cp_decode_attn_tp in 1.0.2. A recent build of vLLM without a
// tag calls itself 0.1.dev.
func (s *Start) Release() string {
	switch {
	case s.isDataclass:
		return "0.5"
	case s.Argument("enable_cp_decode_attn_tp").Exists():
		return "1.0.1"
	case strings.HasPrefix(s.Version, "0.1.dev"):
		return ""
	}
	return s.Version
}

// Argument returns the value of the first of the named arguments that the server has.
func (s *Start) Argument(names ...string) gjson.Result {
	return gjson.Get(cmp.Or(s.Arguments, s.Stated), "["+strings.Join(names, ",")+"].0")
}

// Model returns the name or the path of the model, or "".
func (s *Start) Model() string { return s.Argument("model_tag", "model_path", "model").Str }

var disaggregationRole = lazyregexp.New(`prefill|decode|kv_producer|kv_consumer|NixlConnector`)

// HandsOver reports whether the server is a prefill or a decode worker.
func (s *Start) HandsOver() bool {
	return disaggregationRole.MatchString(
		s.Argument("disaggregation_mode", "kv_transfer_config.[kv_role,kv_connector]").Raw)
}

// Memory is what a server logs of a lack of memory.
type Memory struct {
	Lacking     bool     // the server ran out of memory, and has not served since
	InCache     bool     // the cache was too small; otherwise the GPU was full
	NeededBytes float64  // the KV cache that the longest request needs
	LeastShare  float64  // the fraction of memory that the weights take
	CacheBytes  *float64 // left for the KV cache; it may be negative
	Context     float64  // the longest context that would fit
	Sequences   float64  // the most sequences whose recurrent states would fit
	FreeShare   float64  // the free fraction of the GPU's memory, if the server asked for more
}

// Server is one start of a server.
type Server struct {
	Name string // the text before the engine's own start of line, without times
	Start
	Counts
	FromStart bool // the log has all its requests
	// Mixed is set if several servers log under this name, which may be empty.
	// The source of each sample is then a guess.
	Mixed bool
	// Further counts the servers beyond the first that its mixed lines show.
	Further int

	// scatteredArgs collects the arguments for Stated, in Python's syntax, each between a space and a comma.
	scatteredArgs       string
	nextVersion         string // the version of its next start
	onlyTransfers       bool   // its connector stores no KV
	overlapsStart       bool   // it began while another start under its name was in progress
	isStopping, hasDied bool
	workerFailed        bool // a worker's call has failed, which vLLM survives unless it was a forward pass
	sourcesByRank       map[int]*Source
	clock               logClock

	pendingPosts, pendingFinished int // since they were last counted
	cancelCounter                 CancelCounter
}

// Sample is a periodic line. Its counts are of one moment, and its rates are means since the line before.
type Sample struct {
	Server *Server
	Source *Source
	Rank   int // the data-parallel engine
	// At counts the seconds from the start of the year of the server's first line. It is 0 if the line has no time.
	At float64
	// Seconds is the time that vLLM's rates cover. An idle engine logs nothing, so the line before may be older.
	Seconds float64

	Running, Waiting float64
	Usage            float64 // the used fraction of the KV cache
	Held             float64 // the tokens in the KV cache; only SGLang logs them
	Output           float64 // tokens per second
	// Prompt is vLLM's prompt tokens per second, and Cached is the part of Prompt that was reused.
	Prompt, Cached float64
	// HandedOver is set if a prefill server has computed the prompts. Prompt is then 0 if the cache's size is unknown.
	HandedOver bool
	// Hits is the fraction of recent prompt tokens that any cache has held. It is negative if the log does not say.
	Hits float64

	// Finished is set if the engine logs its finished requests. Requests then counts the requests that have ended since
	// the line before. Otherwise it counts the access lines of the whole server since the last sample of any engine. A
	// streamed answer gets its access line when it begins.
	Requests float64
	Finished bool
	Unserved float64 // further requests, whose clients have left the queue
	Delayed  bool    // requests wait long, in a standing queue, or for an unknown time
	// DecodeOnly reports that the same requests were decoded since the line before, and nothing else was done.
	DecodeOnly bool
	// Interrupted reports that several requests ran throughout the interval,
	// beside a prefill that is still in progress.
	Interrupted bool
	// Blocked reports that requests waited throughout the interval, although no prompt was computed.
	Blocked bool
	// Stuck reports that the engine had requests throughout the interval,
	// but computed no token and its cache did not change.
	Stuck bool
	// Recounted reports that the hit rate has moved in a Blocked interval. Before its pull request 48860, vLLM counted
	// each attempt to admit a request as a cache lookup. It makes no attempts at max_num_seqs.
	Recounted bool

	loggedPromptRate, gpuHitRate float64 // as logged
	numDeferred                  float64 // the waiting requests that load their KV
	numServed                    float64 // the requests of this engine alone
	usageGrowth                  float64 // since the line before; only for vLLM
	sameBatch                    bool    // no request has ended or had its first token
	keptRunning                  bool    // several requests ran throughout, and none had its first token
}

// Classify recomputes DecodeOnly and Interrupted of the recent samples, once the server's KV cache is known.
func (l *Log) Classify(cacheTokens, blockSize float64) {
	for i := range l.Recent {
		l.Recent[i].classify(cacheTokens, blockSize)
	}
}

// classify sets DecodeOnly and Interrupted. It infers a prefill in progress if the cache has grown by more than
// decoding explains. vLLM counts a prompt only at its first output token, so a long prefill shows in no other way.
func (s *Sample) classify(cacheTokens, blockSize float64) {
	const rounding = 0.001
	hasPrompt := (s.usageGrowth-rounding)*cacheTokens > float64(2*s.Output*s.Seconds)+float64(s.Running*blockSize)
	s.DecodeOnly = s.sameBatch && !hasPrompt
	s.Interrupted = s.keptRunning && hasPrompt
}

// Counts sums up all samples and access lines.
type Counts struct {
	Sources      int     `json:"sources"` // the engines that have samples
	Seconds      float64 `json:"seconds"` // the longest that one server's samples span
	Samples      int     `json:"samples"`
	Busy         int     `json:"busy_samples"` // with a request
	DecodeOnly   int     `json:"steady_samples"`
	Queued       int     `json:"queued_samples"` // with a waiting request
	Posts        int     `json:"answered_posts"`
	Finished     float64 `json:"finished_requests,omitempty"`
	numCancelled float64

	MostRunning float64 `json:"most_running"`
	MostWaiting float64 `json:"most_waiting"`
	// The sums of Running and Usage over the queued samples.
	QueuedRunning, QueuedUsage float64 `json:"-"`
}

// Requests returns the number of ended requests if the engine logs them, and otherwise the number of answered posts.
func (c *Counts) Requests() int {
	return cmp.Or(int(c.Finished+c.numCancelled), c.Posts)
}

func (c *Counts) addSample(s *Sample) {
	c.Samples++
	c.MostRunning = max(c.MostRunning, s.Running)
	c.MostWaiting = max(c.MostWaiting, s.Waiting)

	if s.Running+s.Waiting > 0 {
		c.Busy++
	}
	if s.DecodeOnly {
		c.DecodeOnly++
	}
	if s.Finished {
		c.Finished += s.numServed
		c.numCancelled += s.Requests + s.Unserved - s.numServed
	}
	if s.Waiting > 0 {
		c.Queued++
		c.QueuedRunning += s.Running
		c.QueuedUsage += s.Usage
	}
}

func (c *Counts) add(other *Counts) {
	c.Sources += other.Sources
	c.Seconds = max(c.Seconds, other.Seconds)
	c.Samples += other.Samples
	c.Busy += other.Busy
	c.DecodeOnly += other.DecodeOnly
	c.Queued += other.Queued
	c.Posts += other.Posts
	c.Finished += other.Finished
	c.numCancelled += other.numCancelled
	c.MostRunning = max(c.MostRunning, other.MostRunning)
	c.MostWaiting = max(c.MostWaiting, other.MostWaiting)
	c.QueuedRunning += other.QueuedRunning
	c.QueuedUsage += other.QueuedUsage
}
