package enginelog

import (
	"cmp"
	"math"
	"regexp"
)

// countRequests completes the requests of a sample of vLLM, and returns how many its engine has admitted.
func (server *Server) countRequests(s *Sample) (admitted float64) {
	from := s.Source
	if !s.Finished {
		s.Requests = float64(server.posts)
		server.posts = 0
		round := s.Requests // the access lines of the last interval, whichever engine's line has taken them
		for _, other := range server.sources {
			if other != from && s.At-other.last.At < s.Seconds {
				round += other.last.Requests
			}
		}
		s.served = round / float64(len(server.sources))
		return s.served
	}
	s.served = s.Requests
	if cancelled := server.cancelled(s); s.waitsLong() {
		s.Unserved = cancelled
	} else {
		s.Requests += cancelled
	}
	if from.last.Server == nil && !server.FromStart {
		return s.Requests
	}
	return max(0, s.Requests+s.Running-from.last.Running)
}

// cancelled returns the requests whose clients have left. Access lines name no engine, so the balance is drawn once
// all busy engines have logged. Those of a mixed server never log together.
func (server *Server) cancelled(s *Sample) (n float64) {
	server.finished += int(s.Requests)
	open := s.Running + s.Waiting
	s.Source.postsThen = server.Posts
	late := 0 // the requests that began after a busy engine's line, and may be open there
	for _, other := range server.sources {
		if other == s.Source {
			continue
		}
		if other.last.Output > 0 && s.At-other.last.At > s.Seconds/2 && !server.Mixed {
			return 0
		}
		if other.last.Output > 0 && s.At-other.last.At < s.Seconds {
			late = max(late, server.Posts-other.postsThen)
		}
		open += other.last.Running + other.last.Waiting
	}
	isAlone := !server.Mixed && server.Argument("data_parallel_size").Num <= 1
	coversPosts := s.Source.last.Server != nil || server.FromStart && isAlone
	if coversPosts && !s.Source.disturbed {
		n = float64(server.ends.Add(server.posts, server.finished, int(open)+late))
	}
	server.posts = 0
	server.finished = 0
	return n
}

// countsHits matches the versions whose prompt throughput includes cache hits, which are those before 0.16
// (LoggingStatLogger._track_iteration_stats).
var countsHits = regexp.MustCompile(`^0\.(\d|1[0-5])(\.\d|$)`)

// countPrompts sets the prompt tokens of a sample of vLLM. external is the hit rate among what the GPU's cache lacks.
func (from *Source) countPrompts(s *Sample, version string, admitted, external float64) {
	server := s.Server
	external = float64((1 - s.hitRate) * external)
	s.HandedOver = IsHandOver(1, s.hitRate, external) || external > 0 && server.onlyTransfers
	if external >= 0 && !s.HandedOver {
		s.Hits = s.hitRate + external
	}
	rate := min(max(0, s.Hits), 0.999)
	// The attempts to admit a request into a full cache may have filled the window: see [Sample.Recounted].
	mayRecount := s.Waiting > 0 && s.Usage > 0.5
	isCut := from.last.Server == nil && !server.FromStart
	if !s.Finished && (mayRecount || isCut || server.Posts == 0) {
		from.window = window{isUnknown: true}
		admitted = 0
	}
	now := lookups{requests: admitted, tokens: float64(s.prompt * s.Seconds)}
	s.Prompt = s.prompt
	switch {
	case countsHits.MatchString(cmp.Or(server.Version, version)):
		s.Cached = from.window.add(now, rate, now.tokens) / s.Seconds
	case s.HandedOver:
		s.Prompt = from.transferred(s, admitted) / s.Seconds
	default:
		s.Cached = from.window.add(now, rate/(1-rate), math.Inf(1)) / s.Seconds
		s.Prompt += s.Cached
	}
}

// transferred returns the prompt tokens that a decode server has received. Its throughput lacks them, but each request
// in its cache holds its prompt and, on average, half of its output.
func (from *Source) transferred(s *Sample, admitted float64) (tokens float64) {
	if holding := s.Running + s.deferred; holding > 0 {
		from.context = s.Usage * s.Server.CacheTokens / holding
	}
	from.unsized += admitted
	if from.context > 0 {
		tokens = max(0, float64(from.unsized*from.context)-float64(s.Output*s.Seconds/2))
		from.unsized = 0
	}
	return tokens
}

// lookups are those of one line in the prefix cache. tokens are the logged ones.
type lookups struct{ requests, tokens, hits float64 }

// window holds the requests that vLLM's hit rate covers (CachingMetrics), while the throughput covers only one line.
type window struct {
	lines     []lookups
	isUnknown bool // it has requests that the log does not show
	isAssumed bool // the first of the lines stands for those
}

const windowRequests = 1000

// add returns the hits of a line, up to a limit: those of the window, less those of its earlier lines. perToken is
// the window's hits for each logged token. An unknown window is taken to be full of requests like the line's.
func (w *window) add(now lookups, perToken, limit float64) (hits float64) {
	if now.tokens == 0 || w.isUnknown && now.requests == 0 {
		return now.tokens * perToken
	}
	now.requests = max(1, now.requests)
	if w.isUnknown {
		tokens := windowRequests * now.tokens / now.requests
		*w = window{lines: []lookups{{windowRequests, tokens, tokens * perToken}}, isAssumed: true}
	}
	hits = float64(now.tokens * perToken)
	first := len(w.lines)
	for room := windowRequests - now.requests; first > 0 && room > 0; first-- {
		earlier := w.lines[first-1]
		hits += float64(min(1, room/earlier.requests) * (float64(earlier.tokens*perToken) - earlier.hits))
		room -= earlier.requests
	}
	w.lines = w.lines[first:]
	w.isAssumed = w.isAssumed && first == 0
	if w.isAssumed && isFarFrom(w.lines[0], (hits+now.tokens)/now.requests) {
		*w = window{lines: w.lines[1:]}
		return w.add(now, perToken, limit)
	}
	now.hits = min(max(0, hits), limit)
	w.lines = append(w.lines, now)
	return now.hits
}

// isFarFrom reports whether a line's mean prompt refutes the assumed requests. The rate of a server that has just
// started moves so fast that a full window would need huge or negative prompts.
func isFarFrom(assumed lookups, prompt float64) bool {
	const times = 20
	return math.Abs(prompt) > times*(assumed.tokens+assumed.hits)/assumed.requests
}
