package enginelog

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// UsualSeconds is the default of VLLM_LOG_STATS_INTERVAL.
const UsualSeconds = 10

// Source is an engine of a server.
type Source struct {
	Server *Server
	Rank   int
	Counts // of its samples

	last      Sample
	postsThen int // the access lines of its server at that sample
	firstAt   float64
	gap       float64 // before the last sample
	disturbed bool    // since then, it has computed a prompt or lost a line
	cadence   cadence // of all lines with its rank
	backward  int     // the samples that are older than the one before, less those that are newer
	queue     queue

	window           window
	context, unsized float64 // of a decode server: the tokens of a request, and the requests before that was known
	cached, computed float64 // the prompt tokens of SGLang so far
}

const mostRanks = 1024

// rankOf returns the data-parallel rank in the text before a message.
func rankOf(before string) int { return int(min(max(0, field(before, " Engine ", " DP")), mostRanks)) }

// source returns the engine with a rank.
func (s *Server) source(rank int) *Source {
	if s.sources[rank] == nil {
		s.sources[rank] = &Source{Server: s, Rank: rank, window: window{isUnknown: !s.FromStart}}
	}
	return s.sources[rank]
}

// throughput reads the periodic line of vLLM (LoggingStatLogger.log).
func (r *reader) throughput(l line) {
	s := Sample{
		Server: l.server, At: l.server.clock.read(l.before),
		prompt: field(l.rest, ""), Output: field(l.rest, "generation throughput: "),
		Running: field(l.rest, "Running: "), Waiting: field(l.rest, "Waiting: ", "Pending: "), deferred: max(0, field(l.rest, "Deferred: ")),
		Usage: field(l.rest, "KV cache usage: ") / 100, Hits: field(l.rest, "Prefix cache hit rate: ") / 100,
		Requests: field(l.rest, "Finished: "),
	}
	l.server.Partial = l.server.Partial || strings.Contains(l.before, "(ApiServer_1 ")
	from := l.server.source(rankOf(l.before))
	if !strings.Contains(l.rest, "Pending: ") { // the engine V0 logged at uneven times
		from.cadence.add(&s)
	}
	if l.server.Mixed {
		from = from.likeliest(&s)
	}
	s.Source = from
	s.Rank = from.Rank
	if s.At < from.last.At { // the log of another pod follows
		from.window = window{isUnknown: true}
		from.disturbed = true
		l.server.ends = Ends{}
	}
	s.Seconds = UsualSeconds
	if !l.server.Mixed {
		s.Seconds = cmp.Or(from.covered(s.At), r.seconds[l.server.Name], UsualSeconds)
	}
	isWhole := strings.Count(l.rest, "%") >= 2 || strings.HasSuffix(l.rest, "%")
	if !isWhole || s.isGarbled() {
		from.disturbed = true
		return
	}
	s.Finished = s.Requests >= 0
	s.hitRate = max(0, s.Hits)
	s.growth = s.Usage - from.last.Usage
	s.sameBatch = s.prompt == 0 && s.growth >= 0 && s.Requests <= 0
	s.Stuck = s.prompt+s.Output == 0 && s.growth == 0 && min(s.Running+s.Waiting, from.last.Running+from.last.Waiting) > 0
	admitted := l.server.countRequests(&s)
	from.countPrompts(&s, r.assumed, admitted, field(l.rest, "External prefix cache hit rate: ")/100)
	l.server.Aggregated = strings.Contains(l.before, "Engines Aggregated")
	r.keep(s, VLLM)
}

// covered returns the seconds of a sample of vLLM, or 0 for the first. A long gap is idle time or a loss of lines, unless it repeats.
func (from *Source) covered(at float64) float64 {
	const longest = 60
	gap := at - from.last.At
	isRegular := gap <= longest || math.Abs(gap-from.gap) <= 1
	from.gap = gap
	if wasBusy := from.last.Output+from.last.prompt > 0; wasBusy && gap > 0 && isRegular {
		return gap
	}
	return from.last.Seconds
}

// decodeBatch reads the line that SGLang logs every 40 decode passes. Its rate covers prefills and idle time too.
func (r *reader) decodeBatch(l line) {
	from := l.server.source(rankOf(l.before))
	s := Sample{
		Server: l.server, Source: from, Rank: from.Rank, At: l.server.clock.read(l.before),
		Running: field(l.rest, "#running-req: "), Waiting: field(l.rest, "#queue-req: "),
		Held: field(l.rest, "#token: ", "#full token: "), Usage: field(l.rest, "usage: "), Output: field(l.rest, "gen throughput (token/s): "),
	}
	if s.isGarbled() {
		from.disturbed = true
		return
	}
	// A decode server has further queues for room in its cache. Those in #transfer-req have theirs.
	s.Waiting += max(0, field(l.rest, "#prealloc-req: ")) + max(0, field(l.rest, "#retracted-req: "))
	s.sameBatch = s.Held > from.last.Held
	s.Hits = -1
	if from.computed > 0 {
		s.Hits = from.cached / (from.cached + from.computed)
	}
	l.server.Drafts = l.server.Drafts || strings.Contains(l.rest, "accept len")
	r.keep(s, SGLang)
}

func (r *reader) prefillBatch(l line) {
	from := l.server.source(rankOf(l.before))
	from.disturbed = true
	if cached := field(l.rest, "#cached-token: "); cached >= 0 {
		from.cached += cached
		from.computed += max(0, field(l.rest, "#new-token: "))
	}
	if strings.Contains(l.rest, "#new-seq: ") {
		l.server.Engine = SGLang
		l.server.serve()
	}
}

func (s *Sample) isGarbled() bool {
	const mostRunning = 1 << 16
	return min(s.prompt, s.Output, s.Running, s.Waiting, s.Usage, s.Held) < 0 || s.Running > mostRunning
}

// keep compares a sample with the one before, and counts it.
func (r *reader) keep(s Sample, engine string) {
	const smallCache, largeBlock = 20_000, 64 // tokens; in doubt, decoding explains a growth
	server, from := s.Server, s.Source
	follows := !from.disturbed && !r.log.Deduplicated && !server.Mixed
	s.sameBatch = s.sameBatch && follows && s.Running == from.last.Running && s.Running > 0 && s.Output > 0
	s.keptRunning = follows && s.prompt == 0 && !s.HandedOver && min(s.Running, from.last.Running) > 1
	s.classify(cmp.Or(server.CacheTokens, smallCache), largeBlock)
	s.Blocked = s.DecodeOnly && min(s.Waiting-s.deferred, from.last.Waiting) > 0
	s.Recounted = s.Blocked && s.hitRate != from.last.hitRate
	from.queue.add(&s)
	from.count(&s)
	if from.last.Server == nil {
		server.Sources++
	} else {
		from.backward += cmp.Compare(from.last.At, s.At)
	}
	from.firstAt = cmp.Or(from.firstAt, s.At)
	from.last = s
	from.disturbed = false

	server.Engine = engine
	server.Seconds = max(server.Seconds, s.At-from.firstAt)
	server.count(&s)
	server.serve()
	if len(r.log.Recent) == 2*mostRecent {
		r.log.Recent = slices.Delete(r.log.Recent, 0, mostRecent)
	}
	r.log.Recent = append(r.log.Recent, s)
	if r.each != nil {
		r.err = cmp.Or(r.err, r.each(s))
	}
}
