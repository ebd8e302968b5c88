package enginelog

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

// These limit the memory that a log of any length takes.
const (
	mostRecent  = 50_000
	mostServers = 2048
)

// tableHeader matches the first line of a table, whose cells may hold pasted logs.
var tableHeader = regexp.MustCompile(`^"?\w[\w." -]*([,;\t]"?\w[\w." -]*)+\r?\n`)

// Is reports whether the start of a file, which may be compressed, has a line that only an engine logs.
func Is(head []byte) bool {
	const mostBytes = 4 << 20
	text, err := textfile.NewReader(bytes.NewReader(head))
	if err != nil {
		return false
	}
	head, _ = io.ReadAll(io.LimitReader(text, mostBytes)) // it ends anywhere
	if tableHeader.Match(head) {
		return false
	}
	r := reader{named: map[string]*Server{}}
	_ = eachLine(bytes.NewReader(head), r.line) // too many servers make a log too
	return slices.ContainsFunc(r.servers, func(s *Server) bool { return s.Engine != "" || s.Posts > 0 || s.Memory.Lacking })
}

// Read reads a log, which may be compressed. Unless each is nil, it gets the samples of all starts of all servers.
func Read(name string, from io.Reader, each func(Sample) error) (*Log, error) {
	r := reader{log: Log{Name: name}, named: map[string]*Server{}, each: each}
	text, err := textfile.NewReader(from)
	if err == nil {
		err = eachLine(text, r.line)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return r.finish(), nil
}

// Open reads a file, or standard input for "-", and refuses one without a line of an engine.
func Open(path string) (*Log, error) {
	f, err := input.Stream(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if path == "-" {
		path = "standard input"
	}
	l, err := Read(path, f, nil)
	if err == nil && l.Engine == "" && !l.Memory.Lacking {
		return nil, fmt.Errorf("%s: a log without start-up or periodic lines: want that of vLLM or SGLang at the level INFO", path)
	}
	return l, err
}

type reader struct {
	log     Log
	servers []*Server // in the order of their last starts
	named   map[string]*Server
	each    func(Sample) error
	err     error
}

// line reads the first message in a line. One that is quoted belongs to a prompt or a traceback.
func (r *reader) line(text string) error {
	for i := range messages {
		m := &messages[i]
		at := strings.Index(text, m.mark)
		if at < 0 || isQuoting(text[:at]) {
			continue
		}
		if strings.Contains(text[at:], "[repeated ") {
			r.log.Deduplicated = true
			return nil
		}
		m.read(r, line{server: r.server(serverName(text[:at])), before: text[:at], text: text[at:], rest: text[at+len(m.mark):]})
		break
	}
	return r.err
}

func (r *reader) server(name string) *Server {
	s := r.named[name]
	if s == nil {
		s = &Server{Name: strings.Clone(name), sources: map[int]*source{}}
		r.named[s.Name] = s
		r.servers = append(r.servers, s)
	}
	if len(r.servers) > mostServers {
		r.err = fmt.Errorf("more than %d servers: want the log of fewer", mostServers)
	}
	return s
}

// restart replaces a server by its next start. vLLM logs its version before its arguments.
func (r *reader) restart(old *Server, engine string) *Server {
	r.log.Earlier += old.Samples
	r.servers = slices.DeleteFunc(r.servers, func(s *Server) bool { return s == old })
	delete(r.named, old.Name)
	old.printed = ""
	old.sources = nil
	s := r.server(old.Name)
	s.Engine = engine
	s.clock = old.clock
	if old.Engine == engine {
		s.Version = old.Version
	}
	return s
}

// finish chooses the last start. A server without start-up lines is taken to be like it.
func (r *reader) finish() *Log {
	l := &r.log
	for _, s := range r.servers {
		s.Arguments = pythonObject(s.printed)
		s.Stated = pythonObject("(" + s.stated + ")")
		isOnlyTraceback := l.Engine == "" && s.Memory.Lacking
		isLater := s.Arguments != "" || l.Arguments == "" && s.Engine != "" || isOnlyTraceback
		isStartingReplica := l.Ready && !s.Ready && !s.Memory.Lacking && s.settings() == l.settings()
		if isLater && !isStartingReplica {
			l.Start = s.Start
		}
	}
	counted := map[*Server]bool{}
	for _, s := range r.servers {
		switch {
		case s.Engine == "": // a router, say
		case s.Engine != l.Engine, s.Arguments != "" && s.settings() != l.settings(), l.Arguments == "" && s.Stated != "" && s.Stated != l.Stated:
			l.Others++
		default:
			counted[s] = true
			l.Servers++
			l.Counts.add(&s.Counts)
			l.Drafts = l.Drafts || s.Drafts
			l.CacheTokens = cmp.Or(l.CacheTokens, s.CacheTokens)
		}
	}
	l.Recent = slices.DeleteFunc(l.Recent, func(s Sample) bool { return !counted[s.Server] })
	l.Recent = l.Recent[max(0, len(l.Recent)-mostRecent):]
	return l
}

// settings is equal for replicas, whatever their ports and seeds.
func (s *Start) settings() string {
	arguments := gjson.Parse(s.Arguments)
	return s.Version + dialect.SettingsLabels(arguments) + arguments.Get("disaggregation_mode").Str
}
