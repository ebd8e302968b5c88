package config

import (
	"github.com/reprise-sim/reprise/internal/traces/retokenize"
	"github.com/reprise-sim/reprise/trace"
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
