package enginelog

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// These limit the memory that a log of any length takes.
const (
	mostRecent  = 50_000
	mostServers = 2048
)

// Is reports whether the start of a file, which may be compressed, has a line that only an engine logs.
func Is(head []byte) bool {
	const mostBytes = 4 << 20
	text, err := textfile.NewReader(bytes.NewReader(head))
	if err != nil {
		return false
	}
	head, _ = io.ReadAll(io.LimitReader(text, mostBytes))                           // it ends anywhere
	if tableHeader.Match(head) && !isDownload(head[:min(len(head), longestLine)]) { // its cells may hold pasted logs
		return false
	}
	r := newReader("")
	// Too many servers make a log too.
	_ = eachLine(bytes.NewReader(head), func(line serverLine) error { return r.take(entryOf(line)) })
	mayBeGateway := bytes.Contains(head, []byte(`"message"`)) // its records have access lines and errors too
	return slices.ContainsFunc(r.servers, func(s *Server) bool { return s.Engine != "" || !mayBeGateway && (s.Posts > 0 || s.Memory.Lacking) })
}

// Read reads a log, which may be compressed. Unless each is nil, it gets the samples of all starts of all servers.
func Read(name string, from io.Reader, each func(Sample) error) (*Log, error) {
	r := newReader(name)
	r.each = each
	return r.read(from)
}

func (r *reader) read(from io.Reader) (*Log, error) {
	text, err := textfile.NewReader(from)
	if err == nil {
		err = r.readAll(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.log.Name, err)
	}
	return r.finish(), nil
}

// Open reads a file, or standard input for "-", and refuses one without a line of an engine.
func Open(path string) (*Log, error) { return OpenAs(path, "") }

// OpenAs is [Open] with the version of vLLM to assume if the log states none.
func OpenAs(path, version string) (*Log, error) {
	if err := CheckSize(path); err != nil {
		return nil, err
	}
	f, err := input.Stream(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if path == "-" {
		path = "standard input"
	}
	r := newReader(path)
	r.assumed = version
	l, err := r.read(f)
	if err == nil && l.Engine == "" && !l.Memory.Lacking {
		return nil, usererr.New("the log has no start-up or throughput lines of vLLM or SGLang").At(path).
			Remedy("Give the log of the engine itself, written at the level INFO.")
	}
	return l, err
}

type reader struct {
	log     Log
	servers []*Server // in the order of their last starts
	named   map[string]*Server
	each    func(Sample) error
	err     error

	assumed string // a version
	layouts map[string]layout
	export
	// A paste may have broken the last exception into lines, of which so many more are joined to it.
	exception line
	toJoin    int
}

func newReader(name string) *reader {
	return &reader{
		log: Log{Name: name}, named: map[string]*Server{}, layouts: map[string]layout{},
		export: export{mixed: map[string]bool{}, seconds: map[string]float64{}},
	}
}

// take reads a line.
func (r *reader) take(e entry) error {
	switch text := e.Text[e.at:]; {
	case e.message != nil && strings.Contains(text, "[repeated "):
		r.log.Deduplicated = true
	case e.message != nil:
		r.toJoin = 0
		e.message.read(r, line{server: r.server(r.serverName(e.Server, e.before())), before: e.before(), text: text, rest: text[len(e.message.mark):]})
	case r.toJoin > 0:
		r.toJoin--
		r.exception.text += " " + text
		r.exception.readShortage()
	}
	return r.err
}

func (r *reader) server(name string) *Server {
	s := r.named[name]
	if s == nil {
		s = &Server{Name: strings.Clone(name), Mixed: r.mixed[name], sources: map[int]*Source{}}
		r.named[s.Name] = s
		r.servers = append(r.servers, s)
	}
	if len(r.servers) > mostServers {
		r.err = usererr.New("the log seems to come from more than %s servers", human.Count(mostServers)).
			Remedy("Export the log of fewer servers, with only a server's name and a time before each line.")
	}
	return s
}
