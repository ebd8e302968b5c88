package telemetry

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidwall/gjson"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/keepalive"
)

// HeadersVariable is OpenTelemetry's standard variable for the headers of a collector.
const HeadersVariable = "OTEL_EXPORTER_OTLP_HEADERS"

const (
	queueTasks  = 1 << 16 // more are dropped
	batchSpans  = 512
	batchDelay  = time.Second
	attempts    = 3
	timeout     = 10 * time.Second // per request, and for Close
	longestWait = time.Minute      // for Retry-After
)

// Exporter sends spans to a collector in the background, as OTLP/HTTP with protobuf.
type Exporter struct {
	url    string
	header http.Header
	client http.Client
	queue  chan *openTask
	cancel func()
	done   chan struct{}

	tasks, sent int
	err         error // first error
	rejected    int64 // spans of delivered batches
	reason      string
	granted     atomic.Int64 // ns of Retry-After that Close has not yet allowed for
}

// NewExporter starts an exporter. An endpoint without a path gets /v1/traces. headers is the
// value of [HeadersVariable].
func NewExporter(endpoint, headers string) (*Exporter, error) {
	u, err := url.Parse(endpoint)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return nil, usererr.New("the address is not an HTTP or HTTPS URL").
			Remedy("Give the URL of the collector's OTLP/HTTP port, such as http://localhost:4318")
	}
	if strings.HasSuffix(u.Host, ":") {
		return nil, usererr.New("the address has no port after its colon").Remedy("Add the port, as in http://localhost:4318")
	}
	u.Path = cmp.Or(strings.TrimSuffix(u.Path, "/"), "/v1/traces")
	e := &Exporter{url: u.String(), header: http.Header{"Content-Type": {"application/x-protobuf"}},
		queue: make(chan *openTask, queueTasks), done: make(chan struct{})}
	for pair := range strings.FieldsFuncSeq(headers, func(r rune) bool { return r == ',' }) {
		name, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		value, err := url.PathUnescape(value)
		if !ok || err != nil || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, usererr.New("%s has an entry that is not a valid header", HeadersVariable).
				Remedy("Write NAME=VALUE pairs with commas between them.")
		}
		e.header.Set(name, value)
	}
	// Headers hold secrets, so a redirect is not followed.
	e.client = http.Client{Timeout: timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	ctx, cancel := context.WithCancel(context.Background())
	e.cancel = cancel
	go e.run(ctx)
	return e, nil
}

func (e *Exporter) enqueue(t *openTask) {
	e.tasks++
	select {
	case e.queue <- t:
	default:
	}
}

// Close flushes the queue. It returns an error if any spans were not delivered.
func (e *Exporter) Close() (err error) {
	defer e.cancel()
	close(e.queue)
	e.await()
	if e.sent < e.tasks {
		err = fmt.Errorf("the spans of %s did not reach the collector: %w", human.Plural(e.tasks-e.sent, "task"), cmp.Or(e.err, errors.New("it is too slow")))
	}
	if e.rejected > 0 {
		err = errors.Join(err, fmt.Errorf("the collector rejected %s: %.200q", human.Plural(int(e.rejected), "span"), cmp.Or(e.reason, "no reason given")))
	}
	return err
}

// await gives the queue its timeout, and as much more as the collector has asked to wait, up to longestWait.
func (e *Exporter) await() {
	for left, more := timeout, longestWait; left > 0; more -= left {
		select {
		case <-e.done:
			return
		case <-time.After(left):
		}
		left = min(more, time.Duration(e.granted.Swap(0)))
	}
	e.cancel()
	<-e.done
}

func (e *Exporter) run(ctx context.Context) {
	defer close(e.done)
	for first := range e.queue {
		batch, tasks := e.gather(first)
		if err := e.post(ctx, batch); err != nil {
			e.err = cmp.Or(e.err, err)
		} else {
			e.sent += tasks
		}
	}
}

// gather batches t with the tasks that arrive within batchDelay.
func (e *Exporter) gather(t *openTask) (batch ptrace.Traces, tasks int) {
	batch = ptrace.NewTraces()
	resource := batch.ResourceSpans().AppendEmpty()
	resource.Resource().Attributes().PutStr("service.name", "reprise")
	spans, due := resource.ScopeSpans().AppendEmpty().Spans(), time.After(batchDelay)
	for t != nil {
		t.appendTo(spans)
		t, tasks = nil, tasks+1
		if spans.Len() < batchSpans {
			select {
			case t = <-e.queue:
			case <-due:
			}
		}
	}
	return batch, tasks
}

// post sends a batch. After a transient failure it waits as long as the collector asks.
func (e *Exporter) post(ctx context.Context, batch ptrace.Traces) error {
	body, err := new(ptrace.ProtoMarshaler).MarshalTraces(batch)
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		again, asked, err := e.attempt(ctx, body)
		if !again || attempt == attempts {
			return err
		}
		if asked > longestWait {
			return fmt.Errorf("%w and asked to wait %.0f s", err, asked.Seconds())
		}
		e.granted.Add(int64(asked))
		select {
		case <-time.After(max(asked, time.Duration(attempt)*250*time.Millisecond)):
		case <-ctx.Done():
			return err
		}
	}
}

// attempt posts once. The OTLP specification allows a retry after 429, 502, 503 and 504, not before
// Retry-After, and none after a partial success.
func (e *Exporter) attempt(ctx context.Context, body []byte) (again bool, wait time.Duration, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
	if err != nil {
		return false, 0, err
	}
	request.Header = e.header
	answer, err := e.client.Do(request)
	if err != nil {
		return true, 0, errors.Unwrap(err) // without the URL, which may hold a secret
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<16))
	if code := answer.StatusCode; code/100 != 2 {
		return code == 429 || 502 <= code && code <= 504, keepalive.RetryAfter(answer.Header, time.Now()), fmt.Errorf("it answered with status %d", code)
	}
	if n, why := rejectedIn(text); n > 0 {
		e.rejected, e.reason = e.rejected+n, cmp.Or(e.reason, why)
	}
	return false, 0, nil
}

// rejectedIn reads partial_success from an ExportTraceServiceResponse, in either encoding. The
// package that has its type would add gRPC to the program.
func rejectedIn(response []byte) (spans int64, why string) {
	if v := gjson.ParseBytes(response); v.IsObject() {
		return v.Get("partialSuccess.rejectedSpans").Int() + v.Get("partial_success.rejected_spans").Int(),
			v.Get("partialSuccess.errorMessage").Str + v.Get("partial_success.error_message").Str
	}
	partial, _ := protowire.ConsumeBytes(field(response, 1))
	n, _ := protowire.ConsumeVarint(field(partial, 1))
	why, _ = protowire.ConsumeString(field(partial, 2))
	return int64(n), why
}

// field returns a protobuf message from the value of a field on, or nil.
func field(message []byte, number protowire.Number) []byte {
	for {
		found, _, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if found == number {
			_, _, tag := protowire.ConsumeTag(message)
			return message[tag:]
		}
		message = message[size:]
	}
}
