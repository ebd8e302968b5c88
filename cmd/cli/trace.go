package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
	"github.com/reprise-sim/reprise/trace/sheet"
)

func newTrace() *cobra.Command {
	return newCommandGroup("trace", "Inspect, convert, transform and generate traces", `  reprise trace info examples/mooncake.jsonl.gz
  reprise trace generate --tasks 200 --out made.jsonl`,
		newTraceInfo(), newTraceValidate(), newTraceSlice(), newTraceConvert(),
		newTraceScale(), newTraceMix(), newTraceResample(), newTraceRedact(), newTraceDiff(),
		newTraceRetokenize(), newTraceExperts(), newTraceGenerate())
}

// traceFlags control how a trace is read.
type traceFlags struct {
	settings  config.Trace
	blockSize int
}

func (f *traceFlags) add(cmd *cobra.Command) {
	defer beginGroup(cmd, readingGroup)()
	flags := cmd.Flags()
	f.settings = config.Defaults().Trace
	flags.StringVar(&f.settings.Format, "format", f.settings.Format,
		"format of the files (see: reprise catalog formats)")
	flags.IntVar(&f.blockSize, "block-size", 0, "tokens per block id (default: the format's)")
	if flags.Lookup("ids") == nil { // trace mix and trace redact have their own
		flags.StringVar(&f.settings.IDs, "ids", f.settings.IDs,
			"scope in which equal block ids mean equal content: global, file, session")
		addCompletion(cmd, "ids", oneOf(f.settings.IDs, trace.IDsGlobal, trace.IDsFile, trace.IDsSession))
	}

	flags.StringVar(&f.settings.Prompts, "prompts", "",
		"what a turn's row holds: its whole prompt, or the added tokens: `whole|added` (default: as the file says)")
	flags.BoolVar(&f.settings.Sessions, "sessions", false,
		"infer conversations from the block hashes of a vllm-vcr capture")
	flags.IntVar(&f.settings.OutputTokens, "output-tokens", 0,
		"output length of requests that have neither an output nor a token limit")
	flags.StringVar(&f.settings.IDsCover, "ids-cover", f.settings.IDsCover,
		"whether a prompt's partial last block has an id (started) or not (full)")
	flags.StringVar(&f.settings.Tokenizer, "tokenizer", "",
		"`DIR` with a model's tokenizer.json and chat template, to turn the text of the trace into tokens")

	flags.StringVar(&f.settings.Rows, "rows", "",
		"auto drops a log's duplicates and warm-ups and fills in what it lacks, logged fills in nothing, and plain takes every row as written: `auto|logged|plain`")
	flags.StringVar(&f.settings.TimeUnit, "time-unit", "",
		"unit of the times in a request log or Mooncake trace: `s|ms|us|ns`")
	flags.StringVar(&f.settings.Sharing, "sharing", "",
		"whether shared prefixes are inferred from logged cache hits, from sessions, or not at all: `logged|sessions|none` (default: the columns that it has)")
	flags.IntVar(&f.settings.SharedPrefix, "shared-prefix", 0,
		"all prompts of a request log start with the same `N` tokens")
	flags.StringVar(&f.settings.OnlyModel, "only-model", "",
		"read only the rows of a request log whose model is `NAME`")
	flags.StringVar(&f.settings.ClassColumn, "class-column", "",
		"the column `NAME` of a request log holds each request's class, such as its tenant or tier")
	flags.StringVar(&f.settings.Match, "match", "",
		"read only the series of a Prometheus with these `LABELS`, such as model_name=chat")
	flags.StringVar(&f.settings.Period, "period", "",
		"`PERIOD` to read from a Prometheus or an engine's log: a duration such as 7d, or FROM..TO in RFC 3339 (default: 24h, or all of a file)")
	flags.Var(columnFlag{&f.settings.Column}, "column",
		"name a column or nested field of a request log: `THING=FIELD`, such as input=usage.in; THING is "+
			strings.Join(f.settings.Column.Keys(), ", "))

	addCompletion(cmd, "rows", oneOf(formats.Auto, formats.RowsLogged, formats.RowsPlain))
	addCompletion(cmd, "time-unit", oneOf(formats.TimeUnits()...))
	addCompletion(cmd, "sharing", oneOf(sheet.SharingLogged, sheet.SharingSessions, sheet.SharingNone))
	addCompletion(cmd, "format", oneOf(append([]string{f.settings.Format}, formats.Names()...)...))
	addCompletion(cmd, "prompts", oneOf(trace.PromptsWhole, trace.PromptsAdded))
	addCompletion(cmd, "ids-cover", oneOf(f.settings.IDsCover, trace.CoverStarted, trace.CoverFull))
}

func requireFiles(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return usererr.Missing("trace file").Remedy("Name one: %s", cmd.UseLine())
	}
	return nil
}

// settingsFor returns validated settings for reading paths.
func (f *traceFlags) settingsFor(cmd *cobra.Command, paths []string) (config.Trace, error) {
	s := f.settings
	s.Path = paths
	if cmd.Flags().Changed("block-size") {
		s.BlockSize = &f.blockSize
	}
	return s, withFlagNames(cmd.Flags(), s.Validate())
}

func (f *traceFlags) open(cmd *cobra.Command, paths []string) (trace.Trace, error) {
	s, err := f.settingsFor(cmd, paths)
	if err != nil {
		return nil, err
	}
	t, err := s.Open()
	return t, withFlagNames(cmd.Flags(), err)
}

func sortedKeys[V any](m map[string]V) []string {
	return slices.Sorted(maps.Keys(m))
}
