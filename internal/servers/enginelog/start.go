package enginelog

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
)

var versionForm = regexp.MustCompile(`^\d+\.\d[\w.+]{0,60}`)

// banner reads the version that vLLM logs before its arguments.
func (r *reader) banner(l line) {
	s := l.server
	s.Engine = VLLM
	s.announced = strings.Clone(versionForm.FindString(l.rest))
	if s.Samples == 0 {
		s.Version = s.announced
		s.FromStart = true
	}
}

func (r *reader) arguments(l line, engine string, hasDefaults bool) {
	s := r.restart(l.server, engine)
	printed, isDataclass := strings.CutPrefix(l.rest, "ServerArgs")
	s.Arguments = pythonObject(printed)
	s.HasDefaults = hasDefaults
	s.isDataclass = isDataclass
	s.onlyTransfers = s.Argument("kv_transfer_config.kv_connector").Str == "NixlConnector"
}

// config reads what vLLM prints when it initializes an engine, and again when a pass fails (dump_engine_exception).
func (r *reader) config(l line) {
	s := l.server
	if strings.Contains(l.before, "Initializing") {
		if s.Samples > 0 || s.died { // a program that embeds the engine logs no arguments
			s = r.restart(s, VLLM)
		}
		s.FromStart = true
		s.stated = ""
	}
	s.Engine = VLLM
	s.Ready = s.Ready || strings.Contains(l.before, "Dumping")
	s.Version = strings.Clone(versionForm.FindString(l.rest))
	s.Drafts = s.Drafts || strings.Contains(l.rest, "SpeculativeConfig(")
	for _, m := range configField.FindAllStringSubmatch(l.rest, -1) {
		s.state(strings.Replace(m[1], "max_seq_len", "max_model_len", 1), m[2])
	}
}

func (r *reader) ready(l line) {
	l.server.FromStart = l.server.FromStart || l.server.Samples == 0
	l.server.stopping = false
	l.server.serve()
}

// serve notes a sign of life. The API server may still log after its engine has died.
func (s *Server) serve() {
	s.Ready = true
	s.workerFailed = false
	s.Memory.Lacking = s.Memory.Lacking && s.died
}

// stop reads the beginning of an ordinary shutdown, in which vLLM may report its engine as dead (AsyncMPClient).
func (r *reader) stop(l line) { l.server.stopping = true }

// fatal reads a line with which an engine ends. A soft watchdog of SGLang only reports.
func (r *reader) fatal(l line) {
	s := l.server
	if s.stopping || strings.Contains(l.rest, "soft=True") {
		return
	}
	if strings.HasSuffix(l.before, "WorkerProc ") {
		s.workerFailed = true
	} else {
		s.died = true
	}
	if strings.HasSuffix(l.before, "] Scheduler ") {
		s.Engine = SGLang
	}
	if strings.Contains(l.rest, "out of memory") {
		r.fullGPU(l)
	}
}

// failingProcess matches the processes of both engines that report an exception as they end.
var failingProcess = regexp.MustCompile(`\b(?:WorkerProc|Scheduler|DataParallelController|(?:T|Det)okenizerManager|Multi(?:T|Det)okenizerRouter|(?:TpModel|EAGLE)WorkerClient) $`)

// processFailed reads words that an application may log too.
func (r *reader) processFailed(l line) {
	if failingProcess.MatchString(l.before) {
		r.fatal(l)
	}
}

// engineDead reads a fatal line that vLLM logs only once its engine has started. Its clients get the same words.
func (r *reader) engineDead(l line) {
	if strings.Contains(l.before, "ERROR ") {
		l.server.Engine = VLLM
		l.server.Ready = true
	}
	r.fatal(l)
}

func (s *Server) hasFailed() bool { return s.died || s.workerFailed || s.Memory.Lacking }

// end records the faults of a start that gets no further lines.
func (r *reader) end(s *Server, restarted bool) {
	isEngine := s.Engine != "" || s.Name == "" // a router may fail too
	if s.hasFailed() && isEngine && len(r.log.Deaths) < mostRecent {
		r.log.Deaths = append(r.log.Deaths, Death{Server: s.Name, Memory: s.Memory, Served: s.Ready, Restarted: restarted})
	}
	for _, rank := range slices.Sorted(maps.Keys(s.sources)) {
		r.judgeTimes(s.sources[rank])
	}
}

// restart replaces a server by its next start.
func (r *reader) restart(old *Server, engine string) *Server {
	r.end(old, true)
	r.log.Earlier += old.Samples
	r.servers = slices.DeleteFunc(r.servers, func(s *Server) bool { return s == old })
	delete(r.named, old.Name)
	overlaps := old.Arguments != "" && !old.Ready && !old.hasFailed()
	old.Arguments = ""
	old.sources = nil
	s := r.server(old.Name)
	s.Engine = engine
	s.FromStart = true
	s.overlaps = overlaps
	s.clock = old.clock
	if old.Engine == engine {
		s.Version = cmp.Or(old.announced, old.Version)
	}
	return s
}

// finish chooses the last start. A server without start-up lines is taken to be like it.
func (r *reader) finish() *Log {
	l := &r.log
	for _, s := range r.servers {
		r.end(s, false)
		s.Stated = pythonObject("(" + s.stated + ")")
		isOnlyTraceback := l.Engine == "" && s.Memory.Lacking
		isLater := s.Arguments != "" || l.Arguments == "" && s.Engine != "" || isOnlyTraceback
		isStartingReplica := l.Ready && !s.Ready && s.settings() == l.settings()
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
			l.Ready = l.Ready || s.Ready
			l.Drafts = l.Drafts || s.Drafts
			l.Partial = l.Partial || s.Partial
			l.Mixed = l.Mixed || s.Mixed
			l.CacheTokens = cmp.Or(l.CacheTokens, s.CacheTokens)
			for _, from := range s.sources {
				l.Engines = append(l.Engines, from)
			}
		}
	}
	slices.SortFunc(l.Engines, func(a, b *Source) int { return cmp.Or(cmp.Compare(a.Server.Name, b.Server.Name), a.Rank-b.Rank) })
	slices.SortStableFunc(l.Deaths, func(a, b Death) int { return cmp.Compare(a.Server, b.Server) })
	l.Recent = slices.DeleteFunc(l.Recent, func(s Sample) bool { return !counted[s.Server] })
	l.Recent = l.Recent[max(0, len(l.Recent)-mostRecent):]
	return l
}

// settings is equal for replicas, whatever their ports and seeds.
func (s *Start) settings() string {
	arguments := gjson.Parse(s.Arguments)
	return s.Version + dialect.SettingsLabels(arguments) + arguments.Get("disaggregation_mode").Str
}
