package record

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"math"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/keepalive"
	"github.com/reprise-sim/reprise/record/internal/journal"
)

// Recorder forwards requests to a server and records them. It is safe for concurrent use.
//
// It owns the journal, the memory budget of the calls in flight, and the background lookups of token ids. A failure to
// record, such as a full disk or a panic, is logged and counted, and the traffic passes as before.
type Recorder struct {
	opts              Options
	proxy             *httputil.ReverseProxy
	journal           *journal.Writer
	began             time.Time
	salt              uint64 // for digests; never written to disk
	cacheSalts        tasks.SaltAliases
	seq               atomic.Int64
	ctx               context.Context // for the recorder's own requests to the server
	stop              context.CancelFunc
	server            *description  // which fields and endpoints for token ids the server has
	ids               *resolver     // looks up the token ids that responses lack
	deltas            *deltaEncoder // reduces a call to what the journal does not have yet
	mu                sync.Mutex    // guards counts
	counts            Counts
	calls             sync.WaitGroup                  // in flight
	memory            budget                          // shared by the calls in flight
	accepts           sync.Map                        // by ask: whether the server accepts those fields for token ids
	speaks            atomic.Pointer[dialect.Dialect] // the kind of server, once its responses reveal it; else nil
	topK              atomic.Int64                    // experts per token, once inferred
	survey            *survey                         // reads the server's configuration for the trace's header
	drafts            draftCounts
	traffic           context.Context // hangUp cancels it, to end the calls in flight
	hangUp            context.CancelFunc
	large             sync.Mutex // held while a large call is written
	lossLogged        sync.Once
	loggedLossReasons sync.Map  // the reasons for which a lost call has been logged
	dropLogged        sync.Once // logs once that a gateway drops ids
}

// Counts summarizes the traffic so far.
type Counts struct {
	Calls      int `json:"calls"`      // finished calls to recorded endpoints
	InFlight   int `json:"in_flight"`  // begun and not ended
	Failed     int `json:"failed"`     // without a complete response
	Cancelled  int `json:"cancelled"`  // by the client
	WithIDs    int `json:"with_ids"`   // prompt and output ids came with the response
	Marks      int `json:"marks"`      // sent by the agent
	PassedOn   int `json:"passed_on"`  // requests to other endpoints
	Lost       int `json:"lost"`       // entries that could not be written
	PromptIDs  int `json:"prompt_ids"` // tokens
	OutputIDs  int `json:"output_ids"` // tokens
	Unresolved int `json:"unresolved"` // calls still waiting for their ids
	TooLarge   int `json:"too_large"`  // calls forwarded unrecorded
	LostCalls  int `json:"lost_calls"` // calls among the lost entries
}

// New starts a recording. Its journal is created at once.
func New(o Options) (*Recorder, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	start := &journal.Start{
		Upstream: public(o.Upstream), Started: time.Now().UTC().Format(time.RFC3339),
		Redacted: o.Redact, PauseTool: o.PauseTool,
	}
	if o.Tokenizer != nil {
		start.Tokenizer, start.Template = o.Tokenizer.Digest(), o.Tokenizer.TemplateDigest()
	}
	w, err := journal.Create(o.Journal, start)
	if err != nil {
		return nil, err
	}
	w.Hide(secretsIn(o.Upstream)...)
	r := newRecorder(o, w)
	r.survey = newSurvey(r)
	if r.opts.Ask != AskNever {
		r.server.read(r.ctx, startWait)
	}
	r.proxy = r.newProxy()
	return r, nil
}

// newRecorder returns a recorder that can look up ids, but not yet forward requests.
func newRecorder(o Options, w *journal.Writer) *Recorder {
	if o.Log == nil {
		o.Log = func(string) {}
	}
	o.Ask, o.MaxCallBytes = cmp.Or(o.Ask, AskAuto), cmp.Or(o.MaxCallBytes, DefaultMaxCallBytes)
	if o.Transport == nil {
		o.Transport = transport()
	}
	r := &Recorder{opts: o, journal: w, began: time.Now(), salt: random(), deltas: newDeltaEncoder(filepath.Dir(o.Journal), o.Redact)}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.traffic, r.hangUp = context.WithCancel(r.ctx)
	r.memory.left.Store(inFlightShare * int64(o.MaxCallBytes))
	r.server = &description{r: r}
	r.ids = newResolver(r)
	return r
}

// transport returns a transparent transport: it leaves compression alone, ignores proxy settings
// and keeps enough idle connections for many streams.
func transport() http.RoundTripper {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.Proxy = nil
	t.DisableCompression = true
	t.ForceAttemptHTTP2 = false
	t.MaxIdleConns, t.MaxIdleConnsPerHost = 0, 1024
	t.ResponseHeaderTimeout = 0
	t.ReadBufferSize, t.WriteBufferSize = bufferSize, bufferSize
	return keepalive.Transport{Transport: t}
}

// public formats a URL for files, without the parts that may hold credentials: user, password and query.
func public(u *url.URL) string {
	v := *u
	v.User = nil
	v.RawQuery = ""
	v.Fragment = ""
	return v.String()
}

// random returns a cryptographically random number.
func random() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return binary.LittleEndian.Uint64(b[:])
}

// now returns the ms since the recording began, rounded to microseconds.
func (r *Recorder) now() float64 {
	return math.Round(float64(time.Since(r.began))/float64(time.Microsecond)) / 1000
}

// Counts returns the current counts.
func (r *Recorder) Counts() Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.counts
	lost := r.journal.Lost()
	c.Lost, c.LostCalls = lost.Entries, lost.Calls
	c.Unresolved = r.ids.pending()
	return c
}

// count updates the counts under the lock.
func (r *Recorder) count(change func(c *Counts)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.counts)
}

// append writes an entry and reports whether it succeeded. It logs the first failure.
func (r *Recorder) append(e *journal.Entry) bool {
	if r.journal.Append(e) {
		return true
	}
	if lost := r.journal.Lost(); lost.Entries > 0 {
		r.lossLogged.Do(func() { r.opts.Log("the recording is incomplete from now on; traffic passes as before: " + lost.Why) })
	}
	return false
}

// lose logs the first call that is lost for a reason, while the user can still start again.
func (r *Recorder) lose(why string) {
	if _, told := r.loggedLossReasons.LoadOrStore(why, true); !told {
		r.opts.Log("the trace will lack a call, and every later one like it: " + why)
	}
}

// guard reports whether work ran without a panic, so that a recorder bug cannot affect the traffic.
func (r *Recorder) guard(work func()) (ok bool) {
	defer func() {
		if recover() != nil {
			r.opts.Log("a call could not be recorded (internal error in the recorder)")
		}
	}()
	work()
	return true
}

// EndCalls waits for the calls in flight until ctx ends, then cancels them and takes up to a second
// more to record them. The HTTP server must have stopped accepting requests.
func (r *Recorder) EndCalls(ctx context.Context) {
	if r.traffic.Err() != nil {
		return
	}
	await(ctx, &r.calls)
	r.hangUp()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	await(last, &r.calls)
	await(last, &r.survey.running)
}

// Close ends the recording. After [Recorder.EndCalls], it waits for missing token ids until ctx ends, or for a second
// if ctx has ended already. The remaining lookups stay in the journal, for [LookUp].
func (r *Recorder) Close(ctx context.Context) error {
	r.EndCalls(ctx)
	if ctx.Err() != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		ctx = last
	}
	accepted := r.acceptedDrafts(ctx)
	r.ids.close(ctx)
	r.deltas.close()
	r.append(&journal.Entry{End: &journal.End{Ms: r.now(), Unrecorded: r.Counts().PassedOn, Hurried: ctx.Err() != nil, Drafts: accepted}})
	return r.journal.Close()
}

// await waits for a group, or until ctx ends.
func await(ctx context.Context, group *sync.WaitGroup) {
	idle := make(chan struct{})
	go func() {
		group.Wait()
		close(idle)
	}()
	select {
	case <-idle:
	case <-ctx.Done():
	}
}
