package record

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

const (
	// vLLM builds its OpenAPI document on first request, which can take many seconds. The recorder's startup waits for
	// the document until startWait after the fetch began, and a call waits until callWait after it began.
	startWait, callWait = time.Second, 100 * time.Millisecond
	// describeTimeout bounds the fetch. A slower server is treated as having no document.
	describeTimeout = time.Minute
	// describePause is the retry delay for a server that is not ready.
	describePause = 10 * time.Second
	// maxDescription limits the document's size in bytes.
	maxDescription = 16 << 20
)

// description caches the server's /openapi.json, which tells how to get token ids from that server. The document is
// fetched on demand, and retried until the server responds.
type description struct {
	r       *Recorder
	mu      sync.Mutex
	cached  *capabilities
	done    chan struct{} // closed when the current fetch ends; nil if none is running
	retryAt time.Time     // earliest next attempt
	started time.Time
}

// capabilities lists the fields that ask for token ids and experts, and the APIs with a render endpoint.
type capabilities struct {
	asks    map[requestKind][]string // the request fields that make the server return ids and experts
	renders map[wire.API]bool        // the APIs whose prompts the server can render as token ids
	pending bool                     // the fetch is still running
}

// read returns the server's capabilities, which are empty until known. It waits for a running fetch, but no longer than
// until maxWait after that fetch began.
func (d *description) read(ctx context.Context, maxWait time.Duration) capabilities {
	if done, started := d.start(); done != nil {
		late := time.NewTimer(maxWait - time.Since(started))
		defer late.Stop()
		select {
		case <-done:
		case <-late.C:
		case <-ctx.Done():
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cached == nil {
		return capabilities{pending: d.done != nil}
	}
	return *d.cached
}

// start starts a fetch if one is needed. It returns a channel that closes when the fetch ends, or
// nil if none is running.
func (d *description) start() (done chan struct{}, started time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cached == nil && d.done == nil && time.Now().After(d.retryAt) {
		d.done, d.started = make(chan struct{}), time.Now()
		go d.update(d.done)
	}
	return d.done, d.started
}

// update runs a fetch and stores its result.
func (d *description) update(done chan struct{}) {
	defer close(done)
	caps, retryAt := d.fetch()
	mayHideIDs := caps != nil && len(caps.asks) == 0 && d.r.speaks.Load() != dialect.LlamaCpp
	if mayHideIDs && d.r.ctx.Err() == nil && d.r.opts.Ask == AskAuto {
		d.r.opts.Log("the server does not say that it can return token ids; if it can, ask it with --return-token-ids always")
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cached = caps
	d.done = nil
	d.retryAt = retryAt
}

// fetch reads the description. If the server is not ready, caps is nil and retryAt is the time of
// the next attempt.
func (d *description) fetch() (caps *capabilities, retryAt time.Time) {
	switch text, status, err := d.r.get("/openapi.json"); {
	case err != nil && !errors.Is(err, context.DeadlineExceeded):
		return nil, retryAt // the call itself will report the error
	case status >= http.StatusInternalServerError:
		return nil, time.Now().Add(describePause)
	case json.Valid(text):
		return capabilitiesOf(gjson.ParseBytes(text)), retryAt
	}
	return &capabilities{}, retryAt
}

// get fetches a page from the server. text is nil unless the status is 200.
func (r *Recorder) get(page string) (text []byte, status int, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, describeTimeout)
	defer cancel()
	return r.getWithin(ctx, page)
}

// getWithin is [Recorder.get] with the caller's deadline.
func (r *Recorder) getWithin(ctx context.Context, page string) (text []byte, status int, err error) {
	path, query, _ := strings.Cut(page, "?")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.upstream(path).String(), nil)
	if err != nil {
		return nil, 0, err
	}
	req.URL.RawQuery = query
	authorize(req.Header, r.opts.Upstream)
	resp, err := r.opts.Transport.RoundTrip(req)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	if resp.Header.Get("Server") == dialect.LlamaCpp.Name {
		r.speaks.Store(dialect.LlamaCpp)
	}
	text, err = io.ReadAll(io.LimitReader(resp.Body, maxDescription))
	if err != nil || resp.StatusCode != http.StatusOK {
		text = nil
	}
	return text, resp.StatusCode, nil
}

// capabilitiesOf parses an OpenAPI document.
func capabilitiesOf(doc gjson.Result) *capabilities {
	a := &capabilities{asks: map[requestKind][]string{}, renders: map[wire.API]bool{}}
	schemas := doc.Get("components.schemas").Map()
	doc.Get("paths").ForEach(func(path, item gjson.Result) bool {
		if of, ok := strings.CutSuffix(path.Str, renderPath); ok {
			a.renders[wire.Of(http.MethodPost, of)] = true
			return true
		}
		api, schema := wire.Of(http.MethodPost, path.Str), item.Get(`post.requestBody.content.application/json.schema`)
		if api == "" {
			return true
		}
		lacks := func(field string) bool { return !hasField(schema, field, schemas, 8) }
		// Take the longest list of fields, among those of all known servers, that the schema has in full.
		for _, kind := range []requestKind{{api, false}, {api, true}} {
			for _, d := range dialect.All {
				if fields := kind.fields(d); len(fields) > len(a.asks[kind]) && !slices.ContainsFunc(fields, lacks) {
					a.asks[kind] = fields
				}
			}
		}
		return true
	})
	return a
}

// hasField reports whether a schema has a field, following at most depth references.
func hasField(schema gjson.Result, field string, schemas map[string]gjson.Result, depth int) bool {
	if depth == 0 {
		return false
	}
	if schema.Get("properties." + field).Exists() {
		return true
	}
	if ref, ok := strings.CutPrefix(schema.Get(`$ref`).Str, "#/components/schemas/"); ok && hasField(schemas[ref], field, schemas, depth-1) {
		return true
	}
	for _, kind := range []string{"allOf", "anyOf", "oneOf"} {
		for _, s := range schema.Get(kind).Array() {
			if hasField(s, field, schemas, depth-1) {
				return true
			}
		}
	}
	return false
}
