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

	lastSample        Sample
	postsAtLastSample int // the number of its server's access lines
	firstSampleAt     float64
	lastGapSeconds    float64     // before the last sample
	isDisturbed       bool        // since the last sample, it has computed a prompt or lost a line
	cadence           lineCadence // of all lines with its rank
	netBackwardSteps  int         // the samples that are older than the one before, less the newer ones
	overload          overloadTracker

	hitWindow                      hitRateWindow
	contextTokens, unsizedRequests float64 // of a decode server: the tokens of a request, and the requests before that was known
	cachedTokens, computedTokens   float64 // the prompt tokens of SGLang so far
}

const maxRanks = 1024

// rankOf returns the data-parallel rank in the text before a message.
func rankOf(prefix string) int {
	return int(min(max(0, numberAfter(prefix, " Engine ", " DP")), maxRanks))
}

// sourceFor returns the engine with a rank, and creates it if it is new.
func (s *Server) sourceFor(rank int) *Source {
	if s.sourcesByRank[rank] == nil {
		s.sourcesByRank[rank] = &Source{Server: s, Rank: rank, hitWindow: hitRateWindow{isUnknown: !s.FromStart}}
	}
	return s.sourcesByRank[rank]
}

// readThroughput reads the periodic line of vLLM (LoggingStatLogger.log).
func (r *logReader) readThroughput(l messageLine) {
	s := Sample{
		Server:           l.server,
		At:               l.server.clock.parseSeconds(l.prefix),
		loggedPromptRate: numberAfter(l.afterMarker, ""),
		Output:           numberAfter(l.afterMarker, "generation throughput: "),
		Running:          numberAfter(l.afterMarker, "Running: "),
		Waiting:          numberAfter(l.afterMarker, "Waiting: ", "Pending: "),
		numDeferred:      max(0, numberAfter(l.afterMarker, "Deferred: ")),
		Usage:            numberAfter(l.afterMarker, "KV cache usage: ") / 100,
		Hits:             numberAfter(l.afterMarker, "Prefix cache hit rate: ") / 100,
		Requests:         numberAfter(l.afterMarker, "Finished: "),
	}

	l.server.Partial = l.server.Partial || strings.Contains(l.prefix, "(ApiServer_1 ")
	src := l.server.sourceFor(rankOf(l.prefix))
	if !strings.Contains(l.afterMarker, "Pending: ") { // the engine V0 logged at uneven times
		src.cadence.add(&s)
	}
	if l.server.Mixed {
		src = src.likeliestSource(&s)
	}
	s.Source = src
	s.Rank = src.Rank

	// Time runs backwards where the log of another pod follows, so the state of the earlier lines no longer applies.
	if s.At < src.lastSample.At {
		src.hitWindow = hitRateWindow{isUnknown: true}
		src.isDisturbed = true
		l.server.cancelCounter = CancelCounter{}
	}

	s.Seconds = UsualSeconds
	if !l.server.Mixed {
		s.Seconds = cmp.Or(src.measureInterval(s.At), r.intervalByName[l.server.Name], UsualSeconds)
	}

	// A line that was cut off or garbled counts as lost.
	isComplete := strings.Count(l.afterMarker, "%") >= 2 || strings.HasSuffix(l.afterMarker, "%")
	if !isComplete || s.isGarbled() {
		src.isDisturbed = true
		return
	}

	s.Finished = s.Requests >= 0
	s.gpuHitRate = max(0, s.Hits)
	s.usageGrowth = s.Usage - src.lastSample.Usage
	s.sameBatch = s.loggedPromptRate == 0 && s.usageGrowth >= 0 && s.Requests <= 0
	s.Stuck = s.loggedPromptRate+s.Output == 0 &&
		s.usageGrowth == 0 &&
		min(s.Running+s.Waiting, src.lastSample.Running+src.lastSample.Waiting) > 0

	admitted := l.server.countRequests(&s)
	src.countPrompts(&s, r.assumedVersion, admitted, numberAfter(l.afterMarker, "External prefix cache hit rate: ")/100)
	l.server.Aggregated = strings.Contains(l.prefix, "Engines Aggregated")
	r.recordSample(s, VLLM)
}

// measureInterval returns the seconds that a sample of vLLM covers, or 0 for the first. A long gap is idle time or a
// loss of lines, unless it repeats.
func (src *Source) measureInterval(atSeconds float64) float64 {
	const maxGapSeconds = 60
	gap := atSeconds - src.lastSample.At
	isRegular := gap <= maxGapSeconds || math.Abs(gap-src.lastGapSeconds) <= 1
	src.lastGapSeconds = gap
	if wasBusy := src.lastSample.Output+src.lastSample.loggedPromptRate > 0; wasBusy && gap > 0 && isRegular {
		return gap
	}
	return src.lastSample.Seconds
}

// readDecodeBatch reads the line that SGLang logs every 40 decode passes. Its rate covers prefills and idle time too.
func (r *logReader) readDecodeBatch(l messageLine) {
	src := l.server.sourceFor(rankOf(l.prefix))
	s := Sample{
		Server:  l.server,
		Source:  src,
		Rank:    src.Rank,
		At:      l.server.clock.parseSeconds(l.prefix),
		Running: numberAfter(l.afterMarker, "#running-req: "),
		Waiting: numberAfter(l.afterMarker, "#queue-req: "),
		Held:    numberAfter(l.afterMarker, "#token: ", "#full token: "),
		Usage:   numberAfter(l.afterMarker, "usage: "),
		Output:  numberAfter(l.afterMarker, "gen throughput (token/s): "),
	}
	if s.isGarbled() {
		src.isDisturbed = true
		return
	}

	// A decode server has further queues for room in its cache. The requests in #transfer-req already have room.
	s.Waiting += max(0, numberAfter(l.afterMarker, "#prealloc-req: ")) +
		max(0, numberAfter(l.afterMarker, "#retracted-req: "))
	s.sameBatch = s.Held > src.lastSample.Held
	s.Hits = -1
	if src.computedTokens > 0 {
		s.Hits = src.cachedTokens / (src.cachedTokens + src.computedTokens)
	}

	l.server.Drafts = l.server.Drafts || strings.Contains(l.afterMarker, "accept len")
	r.recordSample(s, SGLang)
}

func (r *logReader) readPrefillBatch(l messageLine) {
	src := l.server.sourceFor(rankOf(l.prefix))
	src.isDisturbed = true
	if cached := numberAfter(l.afterMarker, "#cached-token: "); cached >= 0 {
		src.cachedTokens += cached
		src.computedTokens += max(0, numberAfter(l.afterMarker, "#new-token: "))
	}
	if strings.Contains(l.afterMarker, "#new-seq: ") {
		l.server.Engine = SGLang
		l.server.markServing()
	}
}

func (s *Sample) isGarbled() bool {
	const maxRunning = 1 << 16
	return min(s.loggedPromptRate, s.Output, s.Running, s.Waiting, s.Usage, s.Held) < 0 ||
		s.Running > maxRunning
}

// recordSample compares a sample with the one before, and counts it.
func (r *logReader) recordSample(s Sample, engine string) {
	const smallCache, largeBlock = 20_000, 64 // tokens; in doubt, decoding explains a growth
	server, src := s.Server, s.Source

	// Two samples can be compared only if they are consecutive lines of one engine, with no prefill line between them.
	isConsecutive := !src.isDisturbed && !r.log.Deduplicated && !server.Mixed
	s.sameBatch = s.sameBatch &&
		isConsecutive &&
		s.Running == src.lastSample.Running &&
		s.Running > 0 &&
		s.Output > 0
	s.keptRunning = isConsecutive &&
		s.loggedPromptRate == 0 &&
		!s.HandedOver &&
		min(s.Running, src.lastSample.Running) > 1
	s.classify(cmp.Or(server.CacheTokens, smallCache), largeBlock)
	s.Blocked = s.DecodeOnly && min(s.Waiting-s.numDeferred, src.lastSample.Waiting) > 0
	s.Recounted = s.Blocked && s.gpuHitRate != src.lastSample.gpuHitRate

	src.overload.add(&s)
	src.addSample(&s)
	if src.lastSample.Server == nil {
		server.Sources++
	} else {
		src.netBackwardSteps += cmp.Compare(src.lastSample.At, s.At)
	}
	src.firstSampleAt = cmp.Or(src.firstSampleAt, s.At)
	src.lastSample = s
	src.isDisturbed = false

	server.Engine = engine
	server.Seconds = max(server.Seconds, s.At-src.firstSampleAt)
	server.addSample(&s)
	server.markServing()

	// Drop old samples in bulk, so that the slice is rarely moved.
	if len(r.log.Recent) == 2*maxRecent {
		r.log.Recent = slices.Delete(r.log.Recent, 0, maxRecent)
	}
	r.log.Recent = append(r.log.Recent, s)
	if r.onSample != nil {
		r.err = cmp.Or(r.err, r.onSample(s))
	}
}
