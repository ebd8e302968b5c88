package cli

import (
	"context"
	"fmt"
	"math"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/imagesize"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
	"github.com/reprise-sim/reprise/internal/workload/servegen"
	"github.com/reprise-sim/reprise/internal/workload/synth"
)

// generateFlags are the flags of `reprise trace generate`. Short forms override --spec, and --set
// overrides both.
type generateFlags struct {
	out            traceOutputFlags
	spec           string
	set            []string
	serveGen       bool
	cachedFraction string
	imageSize      string
	assignments    []config.Short // from the short flags that were given
}

func newTraceGenerate() *cobra.Command {
	var f generateFlags
	cmd := &cobra.Command{
		Use:   "generate [--servegen FILE...]",
		Short: "Generate a synthetic trace",
		Long: `Generate a synthetic trace with random arrivals, lengths, shared prefixes and sessions.
The same settings and seed give the same trace on every machine. More tasks extend it.

--spec reads the settings from a YAML file, and --set sets any of these keys:
  tasks, seed, block_size      task count, seed, tokens per block
  arrival                      process: burst, constant, poisson, gamma; rate (per second),
                               smoothness or cv; diurnal: rate, amplitude, period_s
  input, turn_input, output    distribution: fixed (value), uniform (mean, range_ratio),
                               normal, lognormal (mean, std), exponential (mean),
                               empirical (values, weights); min, max
  turns, think, keep_output    sessions: calls, think times in ms, outputs in later prompts
                               (left out unless keep_output=true)
  system_prefix_tokens, prefix_groups, shared_prefix_ratio
                               what prompts have in common
  images, tokens_per_image     the new images of each call, besides its input`,
		Example: `  reprise trace generate --tasks 500 --rate 4 --input 2000 --output 200 --out made.jsonl
  reprise trace generate --spec examples/chat.yaml --set tasks=50 --out chat.jsonl
  reprise trace generate --tasks 3 --to mooncake`,
		Args: func(cmd *cobra.Command, args []string) error {
			if !f.serveGen {
				return cobra.NoArgs(cmd, args)
			}
			if len(args) == 0 {
				return usererr.Needs("--servegen", "ServeGen's files").
					Remedy("Name the files after it, or remove --servegen.")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args) },
	}

	f.out.add(cmd, trace.Native, "")
	flags := cmd.Flags()
	flags.StringVar(&f.spec, "spec", "", "YAML `FILE` that describes the trace")
	flags.StringArrayVar(&f.set, "set", nil, "set a configuration `key=value`; repeatable")
	flags.BoolVar(&f.serveGen, "servegen", false, "sample from the given ServeGen files; takes --seed and --tasks")
	flags.StringVar(&f.cachedFraction, "cached", "",
		"generate the traffic that simulate uses without a trace: --input and --output are means, --rate counts requests, and a prefix cache could hit this `SHARE` of the prompt tokens")
	flags.StringVar(&f.imageSize, "image-size", "",
		"`SIZE` of an image: tokens, or pixels such as 1280x720, which count as under Qwen3-VL")
	addCompletion(cmd, "set", keyCompletions(synth.Defaults()))

	for _, short := range []struct{ flag, key, doc string }{
		{"tasks", "tasks=%s", "`number` of tasks"},
		{"seed", "seed=%s", "random `seed`"},
		{"rate", "arrival={process: poisson, rate: %s}", "Poisson arrival `rate` per second"},
		{"input", "input={distribution: fixed, value: %s}", "prompt `tokens` per request"},
		{"output", "output={distribution: fixed, value: %s}", "output `tokens` per request"},
		{"images", "images=%s", "`number` of images that each call adds to --input"},
		{"turns", "turns={distribution: fixed, value: %s}", "`calls` per session"},
		{"think-ms", "think={distribution: fixed, value: %s}", "think time between calls, in `ms`"},
	} {
		flags.Func(short.flag, short.doc, func(value string) error {
			f.assignments = append(f.assignments, config.Short{
				Flag: "--" + short.flag,
				Set:  fmt.Sprintf(short.key, value),
			})
			return nil
		})
	}
	return cmd
}

func (f *generateFlags) run(cmd *cobra.Command, serveGenFiles []string) error {
	beginWriting, stop := abortUntilWriting(cmd.Context())
	defer stop()

	if err := f.applyImageSize(cmd); err != nil {
		return err
	}
	spec, err := config.LoadSpec(f.spec, f.assignments, f.set)
	if err != nil {
		return err
	}
	if f.serveGen {
		return f.runServeGen(beginWriting(), cmd, serveGenFiles, spec)
	}

	t, err := f.generate(cmd, spec)
	if err != nil {
		return err
	}
	src, err := t.Tasks()
	if err != nil {
		return asRunFailure(err)
	}
	if cmd.Flags().Changed("cached") && cmd.Flags().Changed("tasks") {
		src = trace.Slice(src, 0, spec.Tasks)
	}
	return f.out.writeTrace(beginWriting(), cmd, t, src)
}

// applyImageSize turns --image-size into assignments. Without --images or --spec, it implies one image for each call.
func (f *generateFlags) applyImageSize(cmd *cobra.Command) error {
	if !cmd.Flags().Changed("image-size") || f.serveGen {
		return nil
	}

	size, valid := imagesize.Parse(f.imageSize)
	if !valid {
		return usererr.Invalid("--image-size", f.imageSize, imagesize.ValidSizes)
	}
	tokens := size.In(arch.Vision{}.ImageTokens)
	if size.Tokens == 0 {
		printRemark(cmd.ErrOrStderr(), fmt.Sprintf(
			"an image of %s has %d tokens, as under Qwen3-VL and Qwen3.5; for another model give its tokens, which simulate --image-size prints",
			f.imageSize, tokens))
	}

	flag := "--image-size " + f.imageSize
	if !cmd.Flags().Changed("images") && f.spec == "" {
		f.assignments = append(f.assignments, config.Short{Flag: flag, Set: "images=1"})
	}
	f.assignments = append(f.assignments, config.Short{Flag: flag, Set: fmt.Sprint("tokens_per_image=", tokens)})
	return nil
}

// generate returns the trace of a spec. With --cached, it takes the spec's lengths and rate as mean values instead.
func (f *generateFlags) generate(cmd *cobra.Command, spec synth.Spec) (trace.Trace, error) {
	if cmd.Flags().Changed("cached") {
		return f.generateFromMeans(cmd, spec)
	}
	t, err := synth.New(spec)
	if err != nil {
		return nil, err
	}

	r := t.Report()
	printRemark(cmd.ErrOrStderr(), r.Notes...)
	if spec.Arrival == nil && r.Tasks > 1 {
		printRemark(cmd.ErrOrStderr(),
			"by default, one task a second arrives at random; --rate changes that, and --set arrival.process=burst makes a batch job")
	}

	meanInputTokens := float64(r.InputTokens) / float64(r.Calls)
	hasInput := cmd.Flags().Changed("input") && spec.Input.Value != nil
	imageTokens := float64(spec.Images * spec.TokensPerImage)
	if hasInput && math.Abs(meanInputTokens-*spec.Input.Value-imageTokens) >= 1 {
		printRemark(cmd.ErrOrStderr(), fmt.Sprintf(
			"prompts have %s tokens on average, because --input counts only what a call adds; with --cached it is the mean of the whole prompt",
			human.Count(math.Round(meanInputTokens))))
	}
	return t, nil
}

// generateFromMeans returns the traffic that a simulation assumes for the same flags.
func (f *generateFlags) generateFromMeans(cmd *cobra.Command, spec synth.Spec) (trace.Trace, error) {
	flags := cmd.Flags()
	for _, name := range []string{"spec", "set", "turns"} {
		if flags.Changed(name) {
			return nil, usererr.Conflict("--"+name, "--cached").
				Because("the conversations follow from the cached share").
				Remedy("Remove one of them.")
		}
	}
	for _, name := range []string{"input", "output", "rate"} {
		if !flags.Changed(name) {
			return nil, usererr.Needs("--cached", "--"+name).
				Remedy("Give both lengths and the rate, such as %s.", example.TrafficFlags)
		}
	}

	// --cached takes a percentage or a plain fraction.
	cachedFraction, isPercent := setting.UnitOf("cached").Parse(f.cachedFraction)
	if number, err := strconv.ParseFloat(f.cachedFraction, 64); err == nil {
		cachedFraction = number
	} else if !isPercent {
		return nil, usererr.Invalid("--cached", f.cachedFraction, "a share such as 60% or 0.6")
	}

	traffic := frommeans.Traffic{
		Input: *spec.Input.Value, Output: *spec.Output.Value, Cached: cachedFraction,
		Spread: frommeans.DefaultSpread, PauseS: frommeans.DefaultPauseS,
	}
	traffic.Images = spec.Images
	traffic.ImageTokens = spec.Images * spec.TokensPerImage
	if spec.Think != nil {
		traffic.PauseS = *spec.Think.Value / 1000
	}
	if err := traffic.Validate(); err != nil {
		return nil, withFlagNames(flags, err)
	}

	load := workload.Defaults()
	load.Rate = spec.Arrival.Rate
	lengths := traffic.Need(&load)

	// Make the window long enough for --tasks conversations, which have 1 ÷ (1 − cachedFraction) calls on average.
	if flags.Changed("tasks") {
		lengths.WindowS = 1.5 * float64(spec.Tasks) / (1 - cachedFraction) / *load.Rate
	}

	if !flags.Changed("seed") {
		spec.Seed = uint64(config.DefaultSeed(&load, traffic.Spread))
	}

	t, err := traffic.AtRate(&load, lengths, spec.Seed, flags.Changed("tasks"))
	if err == nil && !flags.Changed("tasks") {
		printRemark(cmd.ErrOrStderr(), fmt.Sprintf(
			"to measure the steady part of this trace: --set metrics.warm_up.seconds=%v --set metrics.window_s=%v",
			lengths.WarmUpS, lengths.WindowS))
	}
	return t, withFlagNames(flags, err)
}

func (f *generateFlags) runServeGen(ctx context.Context, cmd *cobra.Command, files []string, spec synth.Spec) error {
	for _, name := range []string{
		"spec", "set", "rate", "input", "output", "turns", "think-ms", "cached", "images", "image-size",
	} {
		if cmd.Flags().Changed(name) {
			return usererr.Conflict("--"+name, "--servegen").
				Because("ServeGen's files set the arrivals and the lengths").
				Remedy("Remove --%s.", name)
		}
	}

	t, err := servegen.New(files, uint64(spec.Seed))
	if err != nil {
		return err
	}
	src, err := t.Tasks()
	if err != nil {
		return asRunFailure(err)
	}
	if cmd.Flags().Changed("tasks") {
		src = trace.Slice(src, 0, spec.Tasks)
	}

	printRemark(cmd.ErrOrStderr(), t.Report().Notes...)
	return f.out.writeTrace(ctx, cmd, t, src)
}
