package formats

import (
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/trace/sheet"
)

// option is a bit set of the [Options] that a format accepts.
type option uint8

const (
	blockSize option = 1 << iota
	idRules          // IDs and IDsCover
	prompts
	sessions
	outputTokens
	timeUnit
	logRules // Sharing, SharedPrefix, OnlyModel, ClassColumn and Columns

	ofLogs = timeUnit | logRules
)

// chosen returns a setting with Auto replaced by "".
func chosen(word string) string {
	if word == Auto {
		return ""
	}
	return word
}

// forReader returns the options with Auto replaced by "".
func (o Options) forReader() readerkit.Options {
	return readerkit.Options{BlockSize: o.BlockSize, IDs: chosen(o.IDs), IDsCover: chosen(o.IDsCover), Prompts: chosen(o.Prompts),
		Sessions: o.Sessions, OutputTokens: o.OutputTokens, Plain: o.Rows == RowsPlain}
}

// TimeUnits lists the values of [Options.TimeUnit].
func TimeUnits() []string { return []string{"s", "ms", "us", "ns"} }

// forLog returns the options of a request log.
func (o Options) forLog() sheet.Options {
	return sheet.Options{Sharing: chosen(o.Sharing), SharedPrefix: o.SharedPrefix, OnlyModel: o.OnlyModel, ClassColumn: o.ClassColumn, Columns: o.Columns,
		TimeUnit: o.TimeUnit, Plain: o.Rows == RowsPlain, Logged: o.Rows == RowsLogged, Milliseconds: o.milliseconds}
}

// check returns setting errors for the options that a format does not accept.
func (takes option) check(format string, o Options) error {
	var p setting.Problems
	refuseUnless := func(needed option, isSet bool, field string, value any) {
		if !isSet || takes&needed != 0 {
			return
		}

		message := usererr.New("%s does not apply to the format %s", usererr.This, format).Remedy("Remove it.")
		if field == "column" {
			message = message.Advise("trace.format", "Or read the rows as a request log with --format csv.")
		}
		p.Add(invalid.Setting(field, value, message))
	}

	refuseUnless(blockSize, o.BlockSize != 0, "block_size", o.BlockSize)
	refuseUnless(idRules, chosen(o.IDs) != "", "ids", o.IDs)
	refuseUnless(idRules, chosen(o.IDsCover) != "", "ids_cover", o.IDsCover)
	refuseUnless(prompts, chosen(o.Prompts) != "", "prompts", o.Prompts)
	refuseUnless(sessions, o.Sessions, "sessions", o.Sessions)
	refuseUnless(outputTokens, o.OutputTokens != 0, "output_tokens", o.OutputTokens)
	refuseUnless(timeUnit, o.TimeUnit != "", "time_unit", o.TimeUnit)
	refuseUnless(logRules, chosen(o.Sharing) != "", "sharing", o.Sharing)
	refuseUnless(logRules, o.SharedPrefix != 0, "shared_prefix", o.SharedPrefix)
	refuseUnless(logRules, o.OnlyModel != "", "only_model", o.OnlyModel)
	refuseUnless(logRules, o.ClassColumn != "", "class_column", o.ClassColumn)
	refuseUnless(logRules, o.Columns != sheet.Columns{}, "column", o.Columns)
	return p.Err()
}

// registerReader registers a format built on package readerkit. By default, the format is detected by
// the fields in Needs.
func registerReader(f Format, open func([]*trace.Input, readerkit.Options) (trace.Trace, error)) {
	registerOpener(f, func(inputs []*trace.Input, o Options) (trace.Trace, error) { return open(inputs, o.forReader()) })
}

// registerOpener is [registerReader] for a format that needs all options.
func registerOpener(f Format, open func([]*trace.Input, Options) (trace.Trace, error)) {
	if f.signs == nil && f.Needs != nil {
		f.signs = func(s *leadingFields) bool { return s.has(f.Needs...) }
	}
	if isTable := f.Sniff; f.signs != nil {
		f.Sniff = func(head []byte) bool { return f.table && isTable(head) || f.signs(signsOf(head)) }
	}
	f.Open = func(inputs []*trace.Input, o Options) (trace.Trace, error) {
		if o.BlockSize < 0 {
			return nil, &setting.Error{Field: "block_size", Value: o.BlockSize, Want: "a number of tokens above 0"}
		}
		if err := f.takes.check(f.Name, o); err != nil {
			return nil, err
		}
		return open(inputs, o)
	}
	register(f)
}
