package live

import (
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/live/wire"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// activeCall is a call between its release and its end. The loop's goroutine owns it. The goroutine of an attempt only
// reads the request from it, and writes no field but wants.
type activeCall struct {
	workload.Call
	n       *trace.Node
	row     int32 // the call's row in the collector; Call.Row is the driver's, which counts tools too
	release *release
	payload *payload
	at      int32 // index of the target that the router chose

	decision            *routing.Decision // nil if decisions are not logged
	added               []dialect.Member  // JSON fields to add to the encoded body, which depend on the routing
	heldSinceMs, heldMs float64           // since when, and for how long, the router has held the call back

	attempts int32
	failures []attempt    // failed attempts that were retried
	sentMs   float64      // time of the first attempt; NaN until known
	begun    bool         // the loop has seen the first token
	wants    atomic.Int32 // the token count at which the loop wants its next report, see [loop.wanted]
}

// attempt describes a failed attempt.
type attempt struct {
	SendMs number         `json:"send_ms"`
	EndMs  number         `json:"end_ms"`
	Kind   metrics.Reason `json:"kind"`
	Status int            `json:"status,omitempty"`
	Detail string         `json:"detail"`
}

// launch starts an attempt in its own goroutine, which waits for the encoded body and posts the outcome to the loop.
// The goroutine posts a token count only when the count reaches f.wants, so most tokens cost the loop nothing.
func (l *loop) launch(f *activeCall) {
	f.attempts++
	mode := f.payload.modes[f.at]
	request := &wire.Request{
		URL: l.targets.list[f.at].url + mode.Path(), Header: l.headerOf(f),
		Tokens: func(n int32, atMs float64) {
			if n < f.wants.Load() {
				return
			}
			f.wants.Store(math.MaxInt32) // no more reports until the loop has handled this one
			l.events <- func() { l.progress(f, n, atMs) }
		},
	}
	go func() {
		<-f.payload.ready
		if f.payload.err != nil {
			l.events <- func() { l.fail(fmt.Errorf("call %s: %w", f.n.ID, f.payload.err), f) }
			return
		}
		request.Body, request.Most = f.payload.bodies[f.at], force.Most(mode, f.payload.call)
		for _, member := range f.added {
			request.Body = member.AddTo(request.Body)
		}
		request.PromptTokens = len(f.payload.call.Prompt)
		l.sent.add(f.payload.prefixes) // to tell later whether this run explains a cache hit (warm.go)
		a := l.client.Do(l.sending, request)
		l.events <- func() { l.attemptEnded(f, a) }
	}()
}

// progress handles a call's new token count.
func (l *loop) progress(f *activeCall, tokens int32, atMs float64) {
	if !f.begun {
		l.targets.firstToken(f, atMs)
	}
	l.driver.Progress(f.Row, tokens, atMs)
	f.wants.Store(l.wanted(f))
}

// wanted returns the output token count at which the loop next needs a report, or MaxInt32 for none. A router needs the
// first token, if there are several targets or a policy program. The driver needs the counts at which other nodes of
// the task start.
func (l *loop) wanted(f *activeCall) int32 {
	if !f.begun && (len(l.targets.list) > 1 || l.program != nil) {
		return 1
	}
	if position := l.driver.WantsProgress(f.Row); position > 0 {
		return position
	}
	return math.MaxInt32
}

// attemptEnded retries or ends a call.
func (l *loop) attemptEnded(f *activeCall, a *wire.Answer) {
	if math.IsNaN(f.sentMs) {
		f.sentMs = a.SendMs
	}
	if a.Failure != nil && l.retry(f, a) {
		return
	}
	l.end(f, a)
}

// retry schedules another attempt and reports whether it did. It retries only transient server or
// network failures that occurred before the first token.
func (l *loop) retry(f *activeCall, a *wire.Answer) bool {
	failure := a.Failure
	transient := failure.Kind == metrics.Unreachable || failure.Kind == metrics.ServerError || failure.Status == http.StatusTooManyRequests
	if int(f.attempts) > l.Retries || !transient || len(a.Chunks) > 0 || l.ended != "" {
		return false
	}
	if most := duration(l.MaxRetryWaitMs); most > 0 && failure.RetryAfter > most {
		failure.Detail += fmt.Sprintf(" (the server asks to retry after %.0f s; --max-retry-wait is %v)", failure.RetryAfter.Seconds(), most)
		return false
	}
	f.failures = append(f.failures, attempt{number(a.SendMs), number(a.LastByteMs), failure.Kind, failure.Status, failure.Detail})
	wait := math.Ldexp(l.RetryDelayMs, int(min(f.attempts-1, 20))) // exponential backoff
	wait = max(wait, float64(failure.RetryAfter.Microseconds())/1000)
	l.timers.add(a.LastByteMs+wait, func() { l.launch(f) })
	return true
}

// headerOf returns the HTTP headers of an attempt.
func (l *loop) headerOf(f *activeCall) http.Header {
	h := l.header.Clone()
	id := fmt.Sprintf("%s-%d-%s-%d", l.Run, l.repetition, nameOf(f.n.ID), f.attempts)
	h.Set("X-Request-Id", id)
	session := sessionOf(f.Task, f.n)
	if l.SessionHeader != "" {
		h.Set(l.SessionHeader, nameOf(session))
	}
	if l.DPRanks > 0 {
		h.Set("X-data-parallel-rank", strconv.FormatUint(token.Identity(session)%uint64(l.DPRanks), 10))
	}
	return h
}

// nameOf maps a trace id to a name that is safe in a header. Servers refuse duplicate request ids, so a hash of the id
// is appended if shortening or replacing characters could give two ids the same name.
func nameOf(id string) string {
	const most = 100
	name := safeName(id)
	reversible := name == strings.ReplaceAll(id, "/", "_") && !strings.Contains(id, "_")
	if len(name) <= most && reversible {
		return name
	}
	return fmt.Sprintf("%s-%016x", name[:min(len(name), most)], token.Identity(id))
}

// saltOf returns the cache salt that isolates a call's prefixes (vLLM 0.32).
func (l *loop) saltOf(t *trace.Task) string {
	switch l.CacheSalt {
	case SaltTask:
		return salt(l.salt, strconv.Itoa(l.repetition), t.ID)
	case SaltRun:
		return salt(l.salt, strconv.Itoa(l.repetition))
	}
	return ""
}

// saltUse is a cache salt on one server.
type saltUse struct {
	target int32
	salt   string
}

// coldStart imitates cache salts on a server that has none, which is llama.cpp. The first call of each salt on that
// server gets a field (Endpoint.Cold) that makes it read nothing from the cache.
func (l *loop) coldStart(f *activeCall) {
	cold := force.StyleOf(f.payload.modes[f.at]).Endpoint.Cold
	if cold == nil || l.CacheSalt == SaltNone {
		return
	}
	if use := (saltUse{f.at, l.saltOf(f.Task)}); !l.salted[use] {
		l.salted[use] = true
		f.added = append(f.added, *cold)
	}
}

// salt joins parts into a cache salt. It hashes salts that vLLM 0.32 would reject: those longer
// than 128 characters or with forbidden characters.
func salt(parts ...string) string {
	word := strings.Join(parts, ":")
	if len(word) > 128 || strings.ContainsAny(word, "@/\\\x00") {
		return fmt.Sprintf("%016x", token.Identity(word))
	}
	return word
}
