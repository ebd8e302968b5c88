package cli

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/screen"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/prefixbreak"
	"github.com/reprise-sim/reprise/internal/trace/stats"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// The distinct blocks of a large trace fill most of the heap. They hold no pointers, so
// collecting often is cheap and keeps the peak near their size.
const (
	largeTraceTokens    = 1e9
	largeTraceGCPercent = 40
)

type infoFlags struct {
	in            traceFlags
	cacheBlocks   []int
	cache         cacheFlags
	json, verbose bool
}

func newTraceInfo() *cobra.Command {
	var f infoFlags
	cmd := &cobra.Command{
		Use:   "info FILE...",
		Short: "Show what is in a trace",
		Long: `Show what is in a trace without simulating it: counts, lengths, the arrival rate over time,
the hit rate of LRU prefix caches, and where calls change an earlier part of their prompt.
For agents, -v adds turns, sub-agents, context growth, tool times, the critical path and
tasks in flight. On a terminal, it also shows the text that changed.`,
		Example: `  reprise trace info examples/mooncake.jsonl.gz
  reprise trace info examples/sessions.jsonl --block-size 16 --cache-blocks 10,100 --json
  reprise trace info examples/mooncake.jsonl.gz --set cluster.num_instances=4 --cache-curve curve.csv`,
		Args: requireFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			defer guardMemory(&aborter{})()
			return f.run(cmd, args)
		},
	}

	f.in.add(cmd)
	f.cache.add(cmd)
	cmd.Flags().IntSliceVar(&f.cacheBlocks, "cache-blocks", stats.DefaultCacheBlocks,
		"cache sizes to evaluate, in `blocks` of the trace")
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON")
	cmd.Flags().BoolVarP(&f.verbose, "verbose", "v", false,
		"add histograms, hit rates by cache size, and the details of agents")
	return cmd
}

// open reads the trace as the flags and the configuration say, and names the keys that have no effect.
func (f *infoFlags) open(cmd *cobra.Command, paths []string) (trace.Trace, error) {
	settings, err := f.cache.loadConfig(cmd, paths)
	if err != nil {
		return nil, err
	}
	if settings == nil {
		ofFlags, err := f.in.settingsFor(cmd, paths)
		if err != nil {
			return nil, err
		}
		settings = &ofFlags
	} else {
		remarkOnFindings(cmd, f.cache.unusedKeyFindings)
	}

	t, err := settings.OpenToDescribe()
	return t, withFlagNames(cmd.Flags(), err)
}

func (f *infoFlags) run(cmd *cobra.Command, args []string) error {
	for _, n := range f.cacheBlocks {
		if n < 1 {
			return usererr.Invalid("--cache-blocks", n, "at least 1")
		}
	}

	_, stop := abortUntilWriting(cmd.Context())
	defer stop()
	t, err := f.open(cmd, args)
	if err != nil {
		return err
	}
	if err := endCheck(cmd); err != nil {
		return err
	}

	if t.Report().InputTokens > largeTraceTokens {
		defer setGCPercent(largeTraceGCPercent)()
	}
	breaks := prefixbreak.NewSummary(t.Header())
	traceStats, err := stats.Of(countingBreaks(t, breaks), stats.Options{CacheBlocks: f.cacheBlocks, Order: f.cache.order})
	if err != nil {
		return asRunFailure(err)
	}
	if err := f.cache.writeCurve(traceStats.Sharing); err != nil {
		return err
	}
	store, err := f.cache.storeSize(t, traceStats)
	if err != nil {
		return asRunFailure(err)
	}

	check, tiers := newTraceCheck(t), f.cache.hitsAtTiers(traceStats.Sharing)
	if f.json {
		return asRunFailure(printJSON(cmd.OutOrStdout(), struct {
			traceReading
			*stats.Stats
			Tiers  []tierHits           `json:"tiers,omitempty"`
			Store  *storeSize           `json:"store_pays_up_to,omitempty"`
			Breaks *prefixbreak.Summary `json:"prefix_breaks"`
		}{check.traceReading, traceStats, tiers, store, breaks}))
	}

	var text strings.Builder
	w := screen.Writer{Out: &text, Width: screen.Fit(cmd.OutOrStdout()).Width}
	fmt.Fprintln(w, traceHeadline(&check, traceStats))
	if check.Altered != nil || (f.verbose && len(check.Files) > maxNamedFiles) {
		printFileVerdicts(w, check)
	}
	printCheck(w, check, describeTimestamps(&check, f.verbose))
	printAssumptions(w, &check, f.verbose)
	printStats(w, traceStats, f.verbose)

	asksForSizes := f.verbose || tiers != nil || f.cache.order != "" || cmd.Flags().Changed("cache-blocks")
	if traceStats.Sharing != nil && asksForSizes {
		printSharing(w, traceStats.Sharing, tiers, human.Task(traceStats.Agents == nil))
	} else if traceStats.Sharing != nil {
		fmt.Fprintf(w,
			"\nAn unlimited prefix cache would have a hit rate of %.1f %% (from a cold start, caching only prompts).\n",
			100*traceStats.Sharing.HitRate)
	}
	if store != nil {
		fmt.Fprintln(w, store)
	}

	if breaks.Headline() != "" {
		printBreaks(w, breaks)
		if f.verbose {
			printFirstDifferences(w, breaks, writesToTerminal(cmd.OutOrStdout()))
		}
	}

	_, err = io.WriteString(cmd.OutOrStdout(), text.String())
	nextStep := "next: give this trace to reprise simulate with --gpu and --model"
	if !f.verbose {
		nextStep += ". Add -v for details."
	}
	printRemark(cmd.ErrOrStderr(), nextStep)
	return asRunFailure(err)
}

// barWidth is the width of a histogram's longest bar.
const barWidth = 40

// barLabelWidth is the room for the bin's bounds, the count and the percentage of a bar.
const barLabelWidth = 42

func printStats(w screen.Writer, traceStats *stats.Stats, verbose bool) {
	onlyRequests := traceStats.Agents == nil
	taskNoun := human.Task(onlyRequests)
	turns := traceStats.Turns
	if onlyRequests {
		turns = nil
	}

	if traceStats.Characters > 0 {
		fmt.Fprintf(w, "%s of text. To count its tokens, add --tokenizer DIR.\n",
			human.Counted(traceStats.Characters, "character"))
	}
	if n := traceStats.Retokenized; n > 0 {
		fmt.Fprintf(w, "%s retokenized: an exact replay forces the ids of the output's text, but %s\n",
			human.Counted(n, "call"), tasks.RetokenizedCaveat)
	}
	for _, h := range []distributionRow{{"prompt tokens", traceStats.Input}, {"output tokens", traceStats.Output}} {
		if h.distribution != nil && verbose {
			fmt.Fprintf(w, "\n%s\n%s",
				h.name, h.distribution.Bars(max(1, screen.WidthUpTo(w, barLabelWidth+barWidth)-barLabelWidth)))
		}
	}

	if r := traceStats.Rate; r != nil && len(r.PerS) > 1 {
		fmt.Fprintf(w, "\n%ss per second in windows of %s: mean %s, peak %s, %s\n",
			taskNoun, human.Bound(r.WindowMs), human.Short(r.Mean), human.Short(r.Peak), formatPeakTime(r.PeakAtMs-r.FromMs))
		printSparkline(w, r.Spark())
	}

	fmt.Fprintln(w)
	printDistributions(w, []distributionRow{
		{"prompt tokens", traceStats.Input},
		{"output tokens", traceStats.Output},
		{"calls per task", turns},
		{"ms between " + taskNoun + "s", traceStats.Gaps},
		{"images, if any", traceStats.Images},
		{"image tokens", traceStats.ImageTokens},
		{"ms of think time", traceStats.Pauses},
		{"ms per tool run", traceStats.Tool},
		{"ms per wait", traceStats.Wait},
	})
	if traceStats.Agents != nil && verbose {
		printAgents(w, traceStats)
	}
}

// printSparkline prints a sparkline, in pieces if it is wider than the screen.
func printSparkline(w screen.Writer, spark string) {
	for piece := range slices.Chunk([]rune(spark), max(1, screen.WidthUpTo(w, math.MaxInt)-2)) {
		fmt.Fprintf(w.Out, "|%s|\n", string(piece))
	}
}

// assumptionTexts describes how a trace was interpreted. Each key is the name of a flag and one of its values.
var assumptionTexts = map[[2]string]string{
	{"prompts", trace.PromptsWhole}:   "each row holds its whole prompt",
	{"prompts", trace.PromptsAdded}:   "each row holds only the tokens that its turn adds",
	{"prompts", trace.PromptsKept}:    "each row holds the length of the kept context, and the tokens that its turn adds",
	{"ids", trace.IDsGlobal}:          "equal block ids mean equal content in all files",
	{"ids", trace.IDsFile}:            "equal block ids mean equal content within a file",
	{"ids", trace.IDsSession}:         "equal block ids mean equal content within a session",
	{"ids-cover", trace.CoverStarted}: "a partly filled block has an id too",
	{"ids-cover", trace.CoverFull}:    "only full blocks have ids",
}

// maxNamedFiles is the number of files above which the first line only counts them.
const maxNamedFiles = 2

// traceHeadline returns the first line of trace info.
func traceHeadline(check *traceCheck, traceStats *stats.Stats) string {
	text := usererr.And(check.Files) + " have "
	if len(check.Files) == 1 {
		text = check.Files[0] + " has "
	} else if len(check.Files) > maxNamedFiles {
		text = "The " + human.Counted(len(check.Files), "file") + " have "
	} else if len(check.Files) == 0 {
		text = "The trace has "
	}

	taskNoun := human.Task(check.Tasks == check.Calls)
	text += human.Counted(check.Tasks, taskNoun)
	if rate := traceStats.Rate; rate != nil {
		text += fmt.Sprintf(" over %s (%s per second)", human.Duration(check.LastMs-check.FirstMs), human.Short(rate.Mean))
	}

	hasLengths := traceStats.Input != nil && traceStats.Output != nil && check.Depth != depthText
	var content []string
	if check.Tasks != check.Calls {
		content = append(content, human.Counted(check.Calls, "call"))
	}
	if hasLengths {
		content = append(content, fmt.Sprintf("a mean of %s input and %s",
			human.Count(traceStats.Input.Mean), human.Counted(int64(math.RoundToEven(traceStats.Output.Mean)), "output token")))
	}
	text = human.Join(", with ", text, usererr.And(content))
	if hasLengths && check.Tasks != check.Calls {
		text += " per call"
	}
	return text + "."
}

// timeUnitNames spells out the units in which a trace may give its timestamps as numbers.
var timeUnitNames = map[string]string{
	"s": "seconds", "ms": "milliseconds", "us": "microseconds", "µs": "microseconds", "ns": "nanoseconds",
}

// describeTimestamps says how the timestamps were read. Dates leave no doubt, so only verbose mentions them.
func describeTimestamps(check *traceCheck, verbose bool) string {
	unit, isNumber := timeUnitNames[check.Unit]
	if !isNumber {
		unit = check.Unit
	}
	if unit == "" || check.Untimed == check.Tasks || (!isNumber && !verbose) {
		return ""
	}

	text := "timestamps read as " + unit
	if verbose && check.Origin != "" && check.Origin != "0" {
		text += " (time 0: " + check.Origin + ")"
	}
	return text
}

// printAssumptions prints how the reader understood the prompts. Without verbose, it prints only the choice that
// changes their lengths.
func printAssumptions(w io.Writer, check *traceCheck, verbose bool) {
	var texts []string
	for _, choice := range [][2]string{{"prompts", check.Prompts}, {"ids", check.IDs}, {"ids-cover", check.IDsCover}} {
		changesLengths := choice[0] == "prompts" && check.Prompts != trace.PromptsWhole
		if text := assumptionTexts[choice]; text != "" && (verbose || changesLengths) {
			texts = append(texts, text)
		}
	}

	if texts != nil {
		fmt.Fprintln(w, strings.Join(texts, "; "))
	}
}

type distributionRow struct {
	name         string
	distribution *stats.Distribution
}

func printDistributions(w io.Writer, rows []distributionRow) {
	t := screen.NewTable("", "mean", "min", "p50", "p90", "p95", "p99", "max", "samples")
	for _, row := range rows {
		if d := row.distribution; d != nil {
			t.Addf("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s", row.name, human.Fixed(d.Mean, 1),
				formatNumber(d.Min), formatNumber(d.Median), formatNumber(d.P90),
				formatNumber(d.P95), formatNumber(d.P99), formatNumber(d.Max), human.Count(float64(d.Count)))
		}
	}
	t.Write(w)
}

// tierNames replaces the cache tiers' names in JSON with the names that a run's summary prints.
var tierNames = strings.NewReplacer("L0", "GPU memory", "L1", "CPU offload cache")

// printSharing prints the hit rate of each cache size.
func printSharing(w io.Writer, s *stats.Sharing, tiers []tierHits, taskNoun string) {
	order := map[string]string{stats.ByTask: taskNoun + " by " + taskNoun, stats.ByTime: "in order of time"}[s.Order]
	fmt.Fprintf(w, "\n%s of %s in all prompts, %s distinct\n",
		human.Counted(s.Blocks, "block"), human.Counted(s.BlockSize, "token"), human.Count(float64(s.Distinct)))
	fmt.Fprintf(w,
		"%s shared between sessions; the hit rates below take the prompts %s (--order)\n",
		human.Counted(s.Shared, "distinct block"), order)

	t := screen.NewTable("LRU cache of", "hits", "hit rate")
	for _, c := range s.Caches {
		t.Addf("%s\t%s\t%.2f %%", human.Counted(c.Blocks, "block"), human.Count(float64(c.Hits)), 100*c.HitRate)
	}
	for _, c := range tiers {
		t.Addf("%s, %s\t%s\t%.2f %%",
			tierNames.Replace(c.Tier), human.Counted(c.Blocks, "block"), human.Count(float64(c.Hits)), 100*c.HitRate)
	}
	t.Addf("no limit\t%s\t%.2f %%", human.Count(float64(s.Hits)), 100*s.HitRate)
	t.Write(w)
}

// formatPeakTime words the time since a trace's first arrival: in seconds, or in hours and minutes after the first hour.
func formatPeakTime(ms float64) string {
	elapsed := formatNumber(ms/1000) + " s"
	if ms >= 3_600_000 {
		elapsed = human.Clock(ms)
	}
	return "at " + elapsed + " after the first arrival"
}

// formatNumber formats a number with up to six significant digits, or as a whole number with separators from 1,000 on.
func formatNumber(v float64) string {
	if math.Abs(v) >= 1000 && math.Abs(v) < 1e15 {
		return human.Count(v)
	}
	return fmt.Sprintf("%.6g", v)
}
