package config

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/traces/retokenize"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
)

// tokenized converts an opened trace to the tokens of trace.tokenizer, if that is set. It does not
// check context lengths; the engine or server does.
func (t *Trace) tokenized(source trace.Trace, err error) (trace.Trace, error) {
	if err != nil || t.Tokenizer == "" {
		return source, err
	}
	target, err := retokenize.Open(t.Tokenizer, "", retokenize.Day(source.Header().Date))
	if err != nil {
		return nil, err
	}
	target.Context = 0
	result, err := retokenize.Trace(source, target)
	if err != nil {
		return nil, err
	}
	return result, nil
}

// Open opens and validates the configured trace.
func (t *Trace) Open() (trace.Trace, error) {
	o := formats.Options{Format: t.Format, IDs: t.IDs, IDsCover: t.IDsCover, Prompts: t.Prompts, Sessions: t.Sessions, OutputTokens: t.OutputTokens,
		Rows: t.Rows, TimeUnit: t.TimeUnit, Sharing: t.Sharing, SharedPrefix: t.SharedPrefix, OnlyModel: t.OnlyModel, ClassColumn: t.ClassColumn}
	if t.BlockSize != nil {
		o.BlockSize = *t.BlockSize
	}
	return t.tokenized(formats.Open(t.Path, o))
}

// openTrace opens the configured trace, and refuses to repeat a run whose trace has changed.
func (c *Config) openTrace() (trace.Trace, error) {
	was := c.repeats()
	// Older versions took every row as a request. A run that starts from one of theirs looks as old,
	// so it states how it reads rows.
	if c.earlier != nil && c.earlier.opaque && c.Trace.Rows == "" {
		c.Trace.Rows = formats.Auto
		if was != nil {
			c.Trace.Rows = formats.RowsPlain
		}
	}
	t, err := c.Trace.Open()
	// A run that read whole prompts overrides a guess that they are deltas: older versions made none.
	guessed := err == nil && c.Trace.Format == formats.Auto && c.Trace.Prompts == "" && t.Header().Reading.Prompts == trace.PromptsAdded
	if guessed && was != nil && was.Format == "mooncake" {
		c.Trace.Prompts = trace.PromptsWhole
		t, err = c.Trace.Open()
	}
	switch {
	case err != nil:
		return nil, inSection("trace", err)
	case was != nil && was.Digest != rundir.Digest(t):
		return nil, fmt.Errorf("%s: the trace is not what it was when %s was written: its digest is %s, that of the run is %s; pass the trace with --trace to use it anyway",
			c.Trace.Path[0], c.earlier.file, rundir.Digest(t), was.Digest)
	}
	return t, nil
}
