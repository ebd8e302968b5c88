package sweep

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/memory"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload/frommetrics"
	"github.com/reprise-sim/reprise/internal/workload/transform"
)

type openedTrace struct {
	trace  trace.Trace
	digest string
	opener *config.Base // the configuration that has opened the trace, or nil
}

// Open reads the traces of a grid. A grid's only trace stays in memory, unless it is large and has an excerpt. Of
// several traces, as many stay in memory as [AreSmallTraces] accepts. The others are read again for each trial, and
// must not change.
func (tb *TrialBuilder) Open(base *config.Base, g Grid) error {
	const maxPooled = 3 // large traces, each of which stays in memory once it is scaled or repeated
	tb.tracesBySettings = map[string]openedTrace{}
	tb.Target.SLA = base.Written().SLA

	// Only the axes that change the trace matter here.
	g = slices.DeleteFunc(slices.Clone(g), func(a keys.Axis) bool { return !Grid{a}.Sets(base, "trace") })
	var opened []trace.Trace
	for i := range g.Size() {
		cfg, err := g.Apply(base, g.Choice(i))
		if err != nil {
			return err
		}
		if len(g) == 0 {
			cfg = base // so that OpenTrace records in base how the trace is read
			if err := tb.checkMemoryEarly(cfg.Written(), memory.Available()); err != nil {
				return err
			}
		}
		if err := checkVariedPaths(base, cfg); err != nil {
			return err
		}

		keyBeforeOpen := traceKey(cfg)
		if tokens := tb.sharedContexts.ofMeans(cfg); tokens > 0 {
			cfg = withContext(cfg, tokens)
		}
		t, err := cfg.OpenTraceForFleet()
		if err != nil {
			return err
		}
		opened = append(opened, t)
		if rebuilt, ok := t.(*frommetrics.Trace); ok {
			tb.rebuiltTraces = append(tb.rebuiltTraces, rebuilt)
		}

		var entry openedTrace
		if g.Size() == 1 {
			entry, err = tb.loadOnlyTrace(t, cfg.Written())
		} else {
			entry, err = newOpenedTrace(t, AreSmallTraces(opened...))
		}
		if err != nil {
			return err
		}
		if g.Size() <= maxPooled || AreSmallTraces(opened...) {
			entry.trace = transform.Pooled(entry.trace)
		}

		entry.opener = cfg

		// Opening a trace can add to its settings, so it is stored under both keys.
		tb.tracesBySettings[keyBeforeOpen] = entry
		tb.tracesBySettings[traceKey(cfg)] = entry
	}

	if g.Size() == 1 {
		tb.Target.TraceDigest = rundir.Digest(opened[0])
	}
	return checkFilesUnchanged(opened)
}

// Use is like [TrialBuilder.Open] for one configuration whose trace is already in memory.
func (tb *TrialBuilder) Use(base *config.Base, t trace.Trace) error {
	opened, err := newOpenedTrace(t, false)
	tb.tracesBySettings = map[string]openedTrace{traceKey(base): opened}
	return err
}

// loadOnlyTrace prepares the one trace that all trials of a study use. It returns an error if the memory is too small.
func (tb *TrialBuilder) loadOnlyTrace(t trace.Trace, c *config.Config) (openedTrace, error) {
	thinning := tb.Thinning(t, c)
	if err := checkMemory(t, thinning, memory.Available(), 1); err != nil {
		return openedTrace{}, err
	}
	return newOpenedTrace(t, thinning == 0 || t.Report().Rows <= maxSmallRows)
}

func newOpenedTrace(t trace.Trace, inMemory bool) (opened openedTrace, err error) {
	opened.trace = t
	if inMemory {
		opened.trace, err = trace.InMemory(t)
		if err != nil {
			return opened, err
		}
	} else {
		for _, f := range filesRead(t) {
			input.Watch(f.Path)
		}
	}
	opened.digest, err = traceDigest(opened.trace)
	return opened, err
}

// filesRead returns the files that a pass over a trace reads. Traffic that was rebuilt from metrics reads none,
// although its report names its source.
func filesRead(t trace.Trace) []trace.File {
	if t.Header().Format == frommetrics.Format {
		return nil
	}
	return t.Report().Files
}

// maxSmallRows bounds the memory of a search. If a log has more rows and an excerpt, each trial on the whole log reads
// it again.
const maxSmallRows = 200_000

// AreSmallTraces reports whether traces may be kept in memory together at little cost.
func AreSmallTraces(traces ...trace.Trace) bool {
	const maxBytes = 32 << 20
	var rows, bytes int64
	for _, t := range traces {
		rows += int64(t.Report().Rows)
		for _, f := range t.Report().Files {
			bytes += f.Bytes
		}
	}
	return rows <= maxSmallRows && bytes <= maxBytes
}

// checkFilesUnchanged returns an error if two traces have read the same file and found different content.
func checkFilesUnchanged(traces []trace.Trace) error {
	digests := map[string]string{}
	for _, t := range traces {
		for _, f := range filesRead(t) {
			digests[f.Path] = cmp.Or(digests[f.Path], f.Digest)
			if digests[f.Path] != f.Digest {
				return &input.ChangedError{Path: f.Path}
			}
		}
	}
	return nil
}

func traceKey(b *config.Base) string {
	text, _ := json.Marshal(b.Written().Trace) // it holds only texts and whole numbers
	return string(text)
}

// Trace returns the trace of a configuration of the grid that was opened.
func (tb *TrialBuilder) Trace(b *config.Base) trace.Trace {
	return tb.tracesBySettings[traceKey(b)].trace
}
