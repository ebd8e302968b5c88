package ui

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/results/page"
)

//go:embed assets
var assets embed.FS

// The Content-Security-Policy headers of the page and of a report. A report has inline styles and scripts, so it runs
// in a sandbox that cannot reach the page's token.
const (
	pagePolicy   = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
	reportPolicy = "sandbox allow-scripts; default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:; frame-ancestors 'none'"
)

// Options describe a [Server].
type Options struct {
	Program string   // the path of reprise
	Port    int      // on 127.0.0.1; 0 takes a free one
	Runs    []string // the folders whose reports the page links to
	Run     Runner   // takes the place of Program, if not nil
}

// Server serves the page on the loopback interface. The browser knows files only by random ids.
type Server struct {
	listener    net.Listener
	host, token string
	tempDir     string // private, and deleted by Close
	executor    *executor
	catalogue   catalogue
	linkedRuns  []linkedRun

	uploadMu    sync.Mutex // held during an upload, so that at most one file is stored beyond the size limit
	uploads     *lruCache[upload]
	launchLines *lruCache[[]byte]
	rebuilds    *lruCache[rebuiltTraffic]
	searchDirs  *lruCache[string] // the folders of the last searches for a fleet

	setupsBeforeUpload *lruCache[formValues] // see [Server.rememberSetups]; the fields' names lack a letter
}

// Listen opens the port and reads the catalogue. The caller must call [Server.Close].
func Listen(ctx context.Context, options Options) (*Server, error) {
	if options.Port < 0 || options.Port > math.MaxUint16 {
		return nil, usererr.Invalid("--port", options.Port, "from 1 to 65,535, or 0 for any free port")
	}

	listener, err := net.Listen("tcp4", fmt.Sprint("127.0.0.1:", options.Port))
	if err != nil {
		return nil, usererr.Of(err).OfFlag("--port").Remedy("To take any free port, use --port 0.")
	}

	s := &Server{
		listener:    listener,
		host:        strings.TrimSuffix(listener.Addr().String(), ":80"), // browsers leave that port out
		token:       rand.Text(),
		uploads:     newLRUCache(maxTotalUploadBytes, func(file upload) { os.Remove(file.path) }),
		launchLines: newLRUCache[[]byte](maxTotalLineBytes, nil),
		rebuilds:    newLRUCache(maxRebuilds, func(t rebuiltTraffic) { os.Remove(t.file.path) }),
		searchDirs:  newLRUCache(maxSearches, func(dir string) { os.RemoveAll(dir) }),

		setupsBeforeUpload: newLRUCache[formValues](maxTotalUploadBytes/minUploadBytes, nil),
	}

	if err := s.prepare(ctx, options); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Server) prepare(ctx context.Context, options Options) (err error) {
	s.tempDir, err = os.MkdirTemp("", "reprise-ui-")
	if err != nil {
		return err
	}

	if options.Run == nil {
		options.Run = childRunner(options.Program, s.tempDir)
	}
	s.executor = newExecutor(options.Run)

	for _, path := range options.Runs {
		if err := s.addRun(ctx, path); err != nil {
			return &RunError{path, err}
		}
	}
	return s.catalogue.load(ctx, s.executor)
}

// Address returns the URL for the user to open. The token is in the fragment, which a browser sends to no server.
func (s *Server) Address() string { return "http://" + s.host + "/#" + s.token }

// Serve answers requests until ctx ends, and returns when all child processes have ended.
func (s *Server) Serve(ctx context.Context) error {
	web := &http.Server{
		Handler:           s.guard(s.routes()),
		ReadHeaderTimeout: 10 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { web.Close() })()
	err := web.Serve(s.listener)
	if ctx.Err() == nil {
		return err
	}

	s.uploadMu.Lock() // waits for an upload that is still being written
	defer s.uploadMu.Unlock()

	// Taking every slot waits for the running children, and lets no new one start.
	for range maxChildren {
		s.executor.childSlots <- struct{}{}
	}
	return nil
}

// Close closes the port, and deletes the uploads and all other temporary files.
func (s *Server) Close() error {
	s.listener.Close() // Serve may have closed it
	return os.RemoveAll(s.tempDir)
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /assets/{file}", http.FileServerFS(assets))
	mux.HandleFunc("GET /assets/base.css", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		io.WriteString(w, page.BaseStyle)
	})
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_ = s.renderPage(formValues(r.URL.Query())).Render(w) // it fails only if the browser has left
	})
	mux.HandleFunc("GET /report/{id}", s.handleReport)
	mux.HandleFunc("POST /answer", s.streamingHandler(s.streamResults))
	mux.HandleFunc("POST /fleet", s.streamingHandler(s.streamFleetSearch))
	mux.HandleFunc("POST /upload", s.handleUpload)
	mux.HandleFunc("POST /take", s.handleTake)
	mux.HandleFunc("POST /pasted/{id}", s.handleLoadPasted)
	mux.HandleFunc("POST /keep/{id}", s.handleSaveLine)
	mux.HandleFunc("POST /kept/{id}", s.handleLoadLine)
	return mux
}

// guard rejects requests for another host (as after DNS rebinding), and requests other than GET that come from another
// origin or lack the token. The token is not in a cookie, because a browser sends cookies to every port of a host.
func (s *Server) guard(next http.Handler) http.Handler {
	next = http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", pagePolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "same-origin")
		w.Header().Set("Cache-Control", "no-store")

		hasToken := subtle.ConstantTimeCompare([]byte(r.Header.Get("X-Token")), []byte(s.token)) == 1
		switch {
		case r.Host != s.host:
			http.Error(w, "Open the address that reprise ui printed, which begins with http://"+s.host+".",
				http.StatusMisdirectedRequest)
		case r.Method != http.MethodGet && !hasToken:
			http.Error(w, "Open the whole address that reprise ui printed, with the part after the #. Then open this link again.",
				http.StatusUnauthorized)
		default:
			next.ServeHTTP(w, r)
		}
	})
}
