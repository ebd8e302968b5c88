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
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"golang.org/x/net/http/httpguts"

	"github.com/reprise-sim/reprise/internal/human"
)

// HeadersVariable is OpenTelemetry's standard variable for the headers of a collector.
const HeadersVariable = "OTEL_EXPORTER_OTLP_HEADERS"

const (
	queueTasks = 1 << 16 // more are dropped
	batchSpans = 512
	batchDelay = time.Second
	attempts   = 3
	timeout    = 10 * time.Second // per request, and for Close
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
}

// NewExporter starts an exporter. An endpoint without a path gets /v1/traces. headers is the
// value of [HeadersVariable].
func NewExporter(endpoint, headers string) (*Exporter, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("want the URL of a collector's OTLP/HTTP port, such as http://localhost:4318")
	}
	u.Path = cmp.Or(strings.TrimSuffix(u.Path, "/"), "/v1/traces")
	e := &Exporter{url: u.String(), header: http.Header{"Content-Type": {"application/x-protobuf"}},
		queue: make(chan *openTask, queueTasks), done: make(chan struct{})}
	for pair := range strings.FieldsFuncSeq(headers, func(r rune) bool { return r == ',' }) {
		name, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		value, err := url.PathUnescape(value)
		if !ok || err != nil || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, errors.New(HeadersVariable + ": want NAME=VALUE pairs with commas between them")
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
func (e *Exporter) Close() error {
	defer e.cancel()
	defer time.AfterFunc(timeout, e.cancel).Stop()
	close(e.queue)
	<-e.done
	if e.sent == e.tasks {
		return nil
	}
	return fmt.Errorf("the spans of %s did not reach the collector: %w", human.Plural(e.tasks-e.sent, "task"), cmp.Or(e.err, errors.New("it is too slow")))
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
		if t, tasks = nil, tasks+1; spans.Len() < batchSpans {
			select {
			case t = <-e.queue:
			case <-due:
			}
		}
	}
	return batch, tasks
}

func (e *Exporter) post(ctx context.Context, batch ptrace.Traces) error {
	body, err := new(ptrace.ProtoMarshaler).MarshalTraces(batch)
	for attempt, again := 0, err == nil; again && attempt < attempts; attempt++ {
		select {
		case <-time.After(time.Duration(attempt) * 250 * time.Millisecond):
		case <-ctx.Done():
		}
		again, err = e.attempt(ctx, body)
	}
	return err
}

// attempt posts once. The OTLP specification allows a retry after 429, 502, 503 and 504.
func (e *Exporter) attempt(ctx context.Context, body []byte) (again bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	request.Header = e.header
	answer, err := e.client.Do(request)
	if err != nil {
		return true, errors.Unwrap(err) // without the URL, which may hold a secret
	}
	defer answer.Body.Close()
	io.CopyN(io.Discard, answer.Body, 1<<16)
	if code := answer.StatusCode; code/100 != 2 {
		return code == 429 || 502 <= code && code <= 504, fmt.Errorf("it answered with status %d", code)
	}
	return false, nil
}
