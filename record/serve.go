package record

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	"github.com/reprise-sim/reprise/record/internal/wire"
)

// ownPaths is the prefix of the recorder's own endpoints, which are not forwarded.
const ownPaths = "/reprise/v1/"

// callKey is the context key for a request's call.
type callKey struct{}

// callOf returns the call in ctx, or nil.
func callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// ServeHTTP forwards a request, and records it if it is an inference call.
func (r *Recorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	session := takeSession(req.URL)
	if path, ok := strings.CutPrefix(req.URL.Path, ownPaths); ok {
		r.serveOwn(w, req, path)
		return
	}
	// Keep net/http from adding headers that the upstream did not send.
	w.Header()["Date"], w.Header()["Content-Type"] = nil, nil
	api := wire.Of(req.Method, req.URL.Path)
	if wire.Unsupported(req.Method, req.URL.Path) {
		api = wire.Completions // for the journal, which counts the call as lost
	}
	if api == "" {
		r.forward(w, req)
		return
	}
	held := 0
	defer r.hold(&held, 0)
	body, err := r.readBody(req, &held)
	if err != nil {
		http.Error(w, "the request cannot be read: "+err.Error(), http.StatusBadRequest)
		return
	}
	c := r.begin(api, req, body, session)
	// The proxy panics to abort a response, and the call must still end.
	defer c.end()
	if body == nil { // too large to record, so it is streamed through
		_ = http.NewResponseController(w).EnableFullDuplex() // as in forward
	} else {
		setBody(req, c.requestIDs(req, body))
	}
	ctx, cancel := context.WithCancel(context.WithValue(req.Context(), callKey{}, c))
	defer cancel()
	defer context.AfterFunc(r.traffic, cancel)()
	r.proxy.ServeHTTP(w, req.WithContext(ctx))
}

// forward proxies a request without recording it.
func (r *Recorder) forward(w http.ResponseWriter, req *http.Request) {
	r.count(func(c *Counts) { c.PassedOn++ })
	// The upstream may respond before it has read the whole request. Without full duplex, net/http
	// would then discard the rest of the body.
	_ = http.NewResponseController(w).EnableFullDuplex() // HTTP/2 is always full duplex
	r.proxy.ServeHTTP(w, req)
}

// takeSession strips and returns the session in a path /s/<session>/v1/…, which lets any client
// name one in its base URL. The rest of the path keeps its encoding.
func takeSession(u *url.URL) (session string) {
	after, ok := strings.CutPrefix(u.EscapedPath(), "/s/")
	if !ok {
		return ""
	}
	session, rest, ok := strings.Cut(after, "/")
	name, err := url.PathUnescape(session)
	path, broken := url.PathUnescape(rest)
	if !ok || name == "" || err != nil || broken != nil {
		return ""
	}
	u.Path, u.RawPath = "/"+path, "/"+rest
	return name
}

// setBody sets an in-memory request body.
func setBody(req *http.Request, body []byte) {
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	req.Body, _ = req.GetBody()
	if req.ContentLength != int64(len(body)) {
		req.Header.Del("Content-Length")
		req.ContentLength = int64(len(body))
		req.TransferEncoding = nil
	}
}

// restoreForwarded restores the query and forwarding headers that ReverseProxy strips.
func restoreForwarded(out, in *http.Request) {
	out.URL.RawQuery = in.URL.RawQuery
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		if v, ok := in.Header[name]; ok {
			out.Header[name] = v
		}
	}
}

func (r *Recorder) newProxy() *httputil.ReverseProxy {
	return &httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(r.opts.Upstream)
			restoreForwarded(p.Out, p.In)
			authorize(p.Out.Header, r.opts.Upstream)
			if c := callOf(p.Out.Context()); c != nil {
				c.sent()
			}
		},
		FlushInterval: -1,
		Transport:     fallback{r.opts.Transport},
		BufferPool:    &buffers,
		ErrorLog:      log.New(io.Discard, "", 0), // aborted responses are in the journal
		ModifyResponse: func(resp *http.Response) error {
			if c := callOf(resp.Request.Context()); c != nil {
				resp.Body = c.wrapResponse(resp)
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, req *http.Request, err error) {
			if c := callOf(req.Context()); c != nil {
				c.unreachable(err)
			}
			if !errors.Is(err, context.Canceled) {
				r.opts.Log("no response from the server: " + err.Error())
			}
			reply(w, http.StatusBadGateway, map[string]any{"error": map[string]any{
				"message": "reprise record: no response from the server: " + err.Error(), "code": http.StatusBadGateway}})
		},
	}
}
