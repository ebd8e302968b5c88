package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/screen"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/drafting"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/footprint"
)

type latencyShowFlags struct {
	settings    latency.Settings
	deployment  latency.Deployment
	memory      capacity.Settings
	fittedFile  string
	prompts     []string
	decodes     []string
	ranks       []string
	draftTokens uint8
	noPadding   bool
	json        bool
}

func newLatencyShow() *cobra.Command {
	f := latencyShowFlags{settings: latency.Defaults()}
	f.settings.Model = "roofline"
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show what a forward pass costs, operator by operator",
		Long: `Show the time of a forward pass on a GPU by operator: milliseconds, share, FLOPs, bytes, fraction of peak speed
and the source of its constants. Also show the parts of the pass that reprise fit corrects, and the memory plan;
unset memory flags get the engine's defaults for the GPU. With --fitted, unset flags are those of the measured server.

--prefill N@BEFORE adds a chunk of N prompt tokens after BEFORE cached tokens. --decodes N@CONTEXT adds N decoding
requests with CONTEXT tokens each. With several --decodes, or with neither flag, each forward pass gets one row.
--rank describes one attention data-parallel (DP) rank; repeat it to see a step of unequal ranks.`,
		Example: `  reprise latency show --gpu h100-sxm --model llama-3.1-8b --decodes 32@2048
  reprise latency show --gpu h200-sxm --model deepseek-v3 --tp 8 --prefill 2048@0 --decodes 64@4096
  reprise latency show --gpu b200-sxm --model llama-3.1-70b --tp 2 --weights fp8 --decodes 1@1024 --decodes 32@1024 --decodes 256@1024
  reprise latency show --gpu h200-sxm --model deepseek-v3 --dp 8 --ep 8 --drafts 2 --rank prefill=512@0 --rank decodes=32@4096`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}

	flags, s := cmd.Flags(), &f.settings
	flags.StringVar(&s.GPU, "gpu", "", "`GPU` from the catalogue, or a .csv file that describes one")
	flags.StringVar(&s.ModelName, "model", "", "`MODEL` from the catalogue, or the path of its config.json")
	flags.StringVar(&s.Weights, "weights", "",
		"number `FORMATS` of the weights, as in latency.weights; default: the checkpoint's")
	flags.StringVar(&s.KVCache, "kv-cache-dtype", "",
		"number `FORMAT` of the KV cache; default: the checkpoint's or the engine's")
	flags.StringVar(&s.Routing, "routing", "", "expert popularity, as in latency.routing: `recorded|random|uniform`")
	flags.StringVar(&s.Engine, "engine", "vllm",
		"engine `PRESET` for host time and CUDA graphs, such as vllm or sglang, as in latency.engine")
	flags.StringVar(&s.Calibration, "calibration", "",
		"corrections from measured runs, as in latency.calibration: `auto|engine|off`")

	flags.StringVar(&f.fittedFile, "fitted", "", "apply a `FILE` that reprise fit wrote")

	flags.IntVar(&f.deployment.TensorParallel, "tp", 1, "tensor parallel size: GPUs per data-parallel rank")
	flags.IntVar(&f.deployment.DecodeContextParallel, "dcp", 1,
		"GPUs of a DP rank that divide the cached tokens among them")
	flags.IntVar(&f.deployment.DataParallel, "dp", 1, "attention data-parallel ranks")
	flags.IntVar(&s.Pipeline, "pp", 0, "pipeline stages")
	flags.IntVar(&s.ExpertGPUs, "ep", 0, "expert-parallel ranks")
	flags.StringVar(&s.AllToAll, "all2all-backend", "",
		"`METHOD` by which tokens reach their experts, as in latency.all2all_backend")
	flags.BoolVar(&s.TwoBatches, "two-batch-overlap", false,
		"overlap the all-to-all of one half of a step with the other half")

	flags.Float64Var(&f.memory.Utilization, "gpu-memory-utilization", 0,
		"fraction of the memory that the engine may use")
	flags.IntVar(&f.memory.BlockSize, "block-size", 0, "tokens in a KV block")
	flags.IntVar(&f.memory.MaxTokens, "max-num-batched-tokens", 0, "token budget of a forward pass")
	flags.IntVar(&f.memory.MaxSeqs, "max-num-seqs", 0, "maximum concurrent requests")

	flags.StringArrayVar(&f.prompts, "prefill", nil,
		"`N@BEFORE` adds N prompt tokens after BEFORE cached ones; repeatable")
	flags.StringArrayVar(&f.decodes, "decodes", nil,
		"`N@CONTEXT` adds N decodes of CONTEXT tokens; repeat for more forward passes")
	flags.StringArrayVar(&f.ranks, "rank", nil,
		"`WORK` of one DP rank: prefill=N@BEFORE,decodes=N@CONTEXT or idle; repeatable")
	flags.BoolVar(&f.noPadding, "no-padding", false,
		"do not pad DP ranks to the largest one, even where the engine does")
	flags.Uint8Var(&f.draftTokens, "drafts", 0, "speculative decoding: each decode verifies `N` draft tokens")
	flags.StringVar(&f.deployment.Draft.Method, "draft-method", "ngram",
		"`METHOD` of --drafts: ngram, or eagle, eagle3, mtp, dflash or dspark, which run a draft model")

	cmd.MarkFlagsMutuallyExclusive("rank", "prefill")
	cmd.MarkFlagsMutuallyExclusive("rank", "decodes")
	flags.BoolVar(&f.json, "json", false, "print JSON")
	return cmd
}

// predictedPass is a forward pass with its predicted time and its operators.
type predictedPass struct {
	Name  string                `json:"name"`
	Ms    float64               `json:"ms"`
	Parts []roofline.ScaledPart `json:"parts,omitempty"`
	Lines []roofline.Line       `json:"lines,omitempty"` // without any correction
	Ranks []stepRank            `json:"ranks,omitempty"`
	sums  latency.Pass
}

type latencyReport struct {
	Model    string `json:"model"`
	Predicts string `json:"predicts"`
	// Correction is the factor of --fitted, if that is a correction which applies.
	Correction float64             `json:"correction,omitempty"`
	Memory     *capacity.Breakdown `json:"memory"`
	Problem    string              `json:"memory_problem,omitempty"`
	Shortage   *study.Shortage     `json:"shortage,omitempty"`
	Findings   metrics.Findings    `json:"findings"`
	Passes     []predictedPass     `json:"passes"`
	Expected   []string            `json:"expected,omitempty"`

	blockSize int
}

// defaultPasses is used if none of --prefill, --decodes and --rank is given.
var defaultPasses = struct{ prompts, decodes []string }{
	[]string{"2048@0"},
	[]string{"1@2048", "32@2048", "256@2048"},
}

// validate checks the flags, and removes a count of 1 from --gpu.
func (f *latencyShowFlags) validate(isSet func(flag string) bool) error {
	for _, c := range []struct {
		flag  string
		value int
	}{
		{"tp", f.deployment.TensorParallel}, {"dcp", f.deployment.DecodeContextParallel},
		{"dp", f.deployment.DataParallel}, {"block-size", f.memory.BlockSize},
		{"max-num-batched-tokens", f.memory.MaxTokens}, {"max-num-seqs", f.memory.MaxSeqs},
	} {
		if c.value < 1 && isSet(c.flag) {
			return usererr.Invalid("--"+c.flag, c.value, "at least 1")
		}
	}
	if u := f.memory.Utilization; !(u > 0 && u <= 1) && isSet("gpu-memory-utilization") {
		return usererr.Invalid("--gpu-memory-utilization", u, "a fraction above 0 and at most 1, such as 0.9")
	}

	if dp := f.deployment.DataParallel; len(f.ranks) > dp {
		return usererr.New("--rank is given %d times, but --dp is only %d", len(f.ranks), dp).
			Remedy("Use --dp %d, or describe fewer ranks.", len(f.ranks))
	}
	draftMethods := drafting.Methods()
	if m := f.deployment.Draft.Method; !slices.Contains(draftMethods, m) {
		return usererr.Unknown("--draft-method", "method", m, draftMethods)
	}
	if isSet("draft-method") && f.draftTokens == 0 {
		return usererr.Needs("--draft-method "+f.deployment.Draft.Method, "at least one draft token").
			Remedy("Add their number, such as --drafts 2.")
	}
	f.deployment.Draft.Method = drafting.SimulatedMethod(f.deployment.Draft.Method)

	name, gpuCount := deploy.CutGPUCount(f.settings.GPU)
	if gpuCount > 1 {
		return usererr.New("--gpu %s has a count, but latency show takes the layout of one instance", f.settings.GPU).
			Remedy("Use a layout such as --gpu %q --tp %d.", name, gpuCount)
	}
	f.settings.GPU = name
	f.settings.Weights = weightsOfFlag(f.settings.Weights, f.settings.ModelName)
	return f.settings.Validate()
}

func (f *latencyShowFlags) run(cmd *cobra.Command) error {
	w := cmd.OutOrStdout()
	loader := new(predict.Loader)
	if cmd.Flags().Changed("fitted") {
		if err := f.startFromFit(cmd.Flags(), loader); err != nil {
			return err
		}
	}

	if !cmd.Flags().Changed("dp") {
		f.deployment.DataParallel = max(f.deployment.DataParallel, len(f.ranks))
	}
	f.deployment.Backend, _, _ = strings.Cut(cmp.Or(f.settings.Engine, f.deployment.Backend, "vllm"), "-")
	f.deployment.Draft.Tokens = int(f.draftTokens)
	if err := f.validate(cmd.Flags().Changed); err != nil {
		return f.explainError(cmd, err)
	}

	deployment, resolveErr := f.resolve(loader) // the model's own errors are reported first
	graphs := deployment.Graphs()
	f.deployment.GraphTokens, f.deployment.PromptGraphTokens = graphs.Tokens, graphs.PromptTokens

	named, model, err := loader.RooflineFor(f.settings, f.deployment)
	if err != nil {
		return f.explainError(cmd, err)
	}
	passes, err := f.predictPasses(model)
	if err != nil {
		return err
	}

	report := latencyReport{Model: named.Name(), Predicts: latency.Predicts(named), Passes: passes}

	// The range to expect on real servers is given for the longest context of any pass.
	var longestContext int64
	for _, p := range passes {
		longestContext = max(longestContext, p.sums.DecodeLongest,
			(p.sums.PrefillBefore+p.sums.PrefillNew)/max(1, p.sums.PrefillSeqs))
	}
	if correction := loader.Correction(f.settings, f.deployment); correction != nil && correction.Applies {
		report.Correction = correction.Factor
	} else {
		report.Expected = model.Expect(longestContext, 0, 0)
	}

	if settingErr, ok := errors.AsType[*setting.Error](resolveErr); ok { // unlike withFlagNames, this leaves the key for JSON
		settingErr.Wording = settingErr.Message().Named(func(key string) usererr.Name {
			return nameByFlag(cmd.Flags(), key)
		})
	}
	if resolveErr != nil {
		return resolveErr
	}

	report.Memory = deployment.Memory
	report.blockSize = deployment.Engine.BlockSize
	report.Findings = deployment.StartUp("")
	report.Findings.Join((&simulate.Pool{Deployment: deployment}).CorrectionFindings()...)
	if deployment.Shortage != nil {
		report.Problem = f.explainShortage(&deployment, report.Findings)
	}
	if shortage, ok := errors.AsType[*capacity.Shortage](deployment.Shortage); ok {
		report.Shortage = shortageOf(shortage)
	}

	if f.json {
		return asRunFailure(printJSON(w, report))
	}
	return asRunFailure(f.print(w, &report))
}

// explainError rewrites an error to name flags. An error about the GPU or the model also carries the model's size, and
// one that depends on the layout gets remedies.
func (f *latencyShowFlags) explainError(cmd *cobra.Command, err error) error {
	named := withFlagNames(cmd.Flags(), err)
	if !slices.ContainsFunc(setting.All(err), func(e *setting.Error) bool {
		return e.Field == "gpu" || e.Field == "model_name"
	}) {
		return f.withRemedies(named)
	}
	return &footprint.Refusal{
		Cause:    named,
		Question: footprint.Question{Latency: f.settings, GPUs: []string{f.settings.GPU}},
	}
}

// predictPasses times all prompts and decodes as one pass, or separately if --decodes is repeated.
func (f *latencyShowFlags) predictPasses(model *roofline.Model) ([]predictedPass, error) {
	if f.ranks != nil {
		return f.predictStep(model)
	}
	if len(f.prompts)+len(f.decodes) == 0 {
		f.prompts, f.decodes = defaultPasses.prompts, defaultPasses.decodes
	}

	var passes []predictedPass
	for i, text := range slices.Concat(f.prompts, f.decodes) {
		kind := "decodes"
		if i < len(f.prompts) {
			kind = "prefill"
		}
		switch {
		case i == 0 || len(f.decodes) > 1:
			passes = append(passes, predictedPass{
				Name: kind + " " + text,
				sums: latency.Pass{Window: model.Window()},
			})
		case kind == "prefill":
			passes[0].Name += ", " + text
		default:
			passes[0].Name += " and decodes " + text
		}

		p := &passes[len(passes)-1]
		if err := f.addChunks(&p.sums, kind, text); err != nil {
			return nil, err
		}
		duration, err := model.Cost(&p.sums)
		if err != nil {
			return nil, err
		}
		p.Ms, p.Parts = f.withSpeedup(duration, model.ScaledParts([]latency.Pass{p.sums}))
		p.Lines = model.Explain(&p.sums)
	}
	return passes, nil
}

// resolve returns the deployment that the flags describe, with the server's defaults for unset flags. The model need
// not fit in memory.
func (f *latencyShowFlags) resolve(loader *predict.Loader) (deploy.Deployment, error) {
	engineCfg := engine.Defaults()
	engineCfg.TensorParallelSize = f.deployment.TensorParallel
	engineCfg.DecodeContextParallelSize = &f.deployment.DecodeContextParallel
	engineCfg.DPSize = f.deployment.DataParallel
	if f.deployment.Backend == "plain" { // no server, so no defaults by GPU
		engineCfg.Rules = engine.Reference.Name
	} else {
		engineCfg.Backend = f.deployment.Backend
	}
	if d := f.deployment.Draft; d.Tokens > 0 {
		engineCfg.Speculative = &engine.Speculative{Method: d.Method, NumTokens: d.Tokens}
	}

	memory := &f.memory
	engineCfg.GPUMemoryUtilization = cmp.Or(memory.Utilization, engineCfg.GPUMemoryUtilization)
	engineCfg.BlockSize = cmp.Or(memory.BlockSize, engineCfg.BlockSize)
	engineCfg.MaxNumSeqs = cmp.Or(memory.MaxSeqs, engineCfg.MaxNumSeqs)
	if engineCfg.Backend == "sglang" {
		engineCfg.SGLang.ChunkedPrefillSize = cmp.Or(memory.MaxTokens, engineCfg.SGLang.ChunkedPrefillSize)
	} else {
		engineCfg.MaxNumBatchedTokens = cmp.Or(memory.MaxTokens, engineCfg.MaxNumBatchedTokens)
	}

	d, _, err := deploy.Resolve(loader, engineCfg, f.settings, metrics.Aggregated, f.isUserSet)

	// A deployment that has a memory plan can be shown despite an error.
	if d.Memory != nil {
		return d, nil
	}
	return d, err
}

// isUserSet reports whether a flag gives one of the engine's memory settings.
func (f *latencyShowFlags) isUserSet(key string) bool {
	return map[string]bool{
		"engine.gpu_memory_utilization":      f.memory.Utilization > 0,
		"engine.block_size":                  f.memory.BlockSize > 0,
		"engine.max_num_seqs":                f.memory.MaxSeqs > 0,
		"engine.max_num_batched_tokens":      f.memory.MaxTokens > 0,
		"engine.sglang.chunked_prefill_size": f.memory.MaxTokens > 0,
	}[key]
}

// parseCounts parses N@M, where @M is optional.
func parseCounts(flag, text string) (n, m int64, err error) {
	first, second, hasSecond := strings.Cut(text, "@")
	n, err = strconv.ParseInt(first, 10, 32)
	if err == nil && hasSecond {
		m, err = strconv.ParseInt(second, 10, 32)
	}
	if err != nil || n < 1 || m < 0 {
		return 0, 0, usererr.Invalid(flag, text, "N or N@M in whole numbers, with N at least 1").
			Remedy("Write --prefill 512@0 for 512 new tokens after 0 cached ones.").
			Remedy("Write --decodes 32@1024 for 32 requests with a context of 1024 tokens.")
	}
	return n, m, nil
}

func (f *latencyShowFlags) print(out io.Writer, report *latencyReport) error {
	w := screen.Fit(out)
	width := screen.WidthUpTo(w, screen.DefaultWidth)
	for _, line := range report.Findings.Opening(width) {
		fmt.Fprintln(w, line)
	}
	if err := printPasses(w, report.Passes, report.Correction > 0); err != nil {
		return err
	}

	lines := append([]string{"", report.Predicts}, report.Expected...)
	if report.Problem == "" {
		lines = append(lines, "memory: "+predict.Explain(report.Memory, report.blockSize))
	}
	_, err := fmt.Fprintln(w, strings.Join(append(lines, report.Findings.Closing(width, "--json")...), "\n"))
	return err
}

// printPasses prints a row for each of several forward passes, or for each part and operator of a single one.
func printPasses(w io.Writer, passes []predictedPass, isCorrected bool) error {
	if len(passes) > 1 {
		fmt.Fprintln(w, "Time of a forward pass (prefill TOKENS@CACHED, decodes REQUESTS@CONTEXT):")
		t := screen.Table{Numbered: true}
		for _, p := range passes {
			t.Rows = append(t.Rows, textRow(fmt.Sprintf("%.3f ms", p.Ms), p.Name))
		}
		return t.Write(w)
	}

	pass := &passes[0]
	fmt.Fprintf(w, "%s: %.3f ms\n\n", pass.Name, pass.Ms)
	if err := printParts(w, pass.Parts, isCorrected); err != nil {
		return err
	}
	fmt.Fprintln(w)
	if err := printRanks(w, pass.Ranks); err != nil {
		return err
	}

	builtInMs := 0.0
	for _, l := range pass.Lines {
		builtInMs += l.Ms
	}
	if isCorrected {
		fmt.Fprintf(w, "Without the fit, its operators take %.3f ms:\n\n", builtInMs)
	}

	t := screen.NewTable("operator", "ms", "share", "GFLOP", "GB", "of full speed", "<from")
	for _, l := range pass.Lines {
		ofPeak, source := "–", human.Join(": ", l.From.String(), l.Source)
		if l.LimitMs > 0 {
			ofPeak = fmt.Sprintf("%.0f %%", 100*l.LimitMs/l.Ms)
		}
		t.Addf("%s\t%.3f\t%.1f %%\t%.4g\t%.4g\t%s\t%s",
			l.Name, l.Ms, 100*l.Ms/builtInMs, l.FLOPs/1e9, (l.Bytes+l.Message)/1e9, ofPeak, source)
	}
	return t.Write(w)
}
