package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-sim/reprise/internal/base/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/screen"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/plan/fit"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

type fitFlags struct {
	passLogs     []string
	fitsRequests bool
	configFile   string
	outFile      string
	settings     latency.Settings
	deployment   latency.Deployment
	json         bool
	correction   correctionFlags
	targetURL    string
	whileBusy    bool
}

func newFit() *cobra.Command {
	f := fitFlags{settings: latency.Defaults()}
	f.settings.Model = "roofline"
	cmd := &cobra.Command{
		Use:   "fit [RUN | LOG | METRICS | RESULT]…",
		Short: "Correct the prediction by measuring a server, or with a log or benchmark",
		Long: `Correct Reprise's predictions with measurements of your servers. --out FILE saves the correction,
and other commands apply it with --fitted FILE. Give one of these measurements:

A running server: --target URL sends short loads to an idle vLLM or SGLang for about two minutes, with up to
192 requests at a time. It fits all but the last, and reports the error on that one. Bursts of up to 1,024
small requests find vLLM's --max-num-seqs. --concurrency sets the heaviest load and limits all others.
Give --gpu, and --tp or --server-command; a server without /metrics also needs --instances. The runs are
kept in FILE.runs, so the same command resumes after Ctrl-C.
REPRISE_API_KEY is sent as a bearer token and never written to a file.

An engine's log: the log of vLLM or SGLang has the server's settings, so it needs only --gpu.

An engine's metrics: the URL of a Prometheus that scrapes vLLM or SGLang, or its saved answer; choose the
servers with --match and the time with --period. A URL that ends in /metrics is a server's own page, which
is read every second for --period (default: 3m) or until Ctrl-C. No inference request is sent. Give --gpu,
and --deployment or --server-command. The fit finds one factor, which holds best near the measured load.
It leaves out slow pods, and the time before the speed last changed.

Request latencies: a result of vllm bench serve, SGLang, guidellm, AIPerf, evalscope or inference-perf,
a request log with TTFT or total latency, or, with --requests, the folder of a replay or a load test.
Describe the servers as for simulate; a request log also needs --instances. The fit finds a factor on
forward-pass times and an overhead per request. They apply to every deployment of the same model, so other
GPUs and engines are assumed to have the same error. If you measure both a light load and your peak, the
fit also corrects prefill and decode separately for the measured deployment.

Forward-pass times: passes.jsonl of a RUN, or --pass-log of a real server. With --gpu and --model the
fit adjusts the roofline model; without them it fits a model that is linear in the token counts.
If a RUN has per_request.csv, the fit also finds the time for HTTP and tokenization.

Exit codes: 0 success, 1 the fit or the measurement failed, 2 bad input, or the measurements contradict
the deployment that you described, 130 interrupted.`,
		Example: `  reprise fit --requests examples/gateway.csv --gpu h100-sxm --model llama-3.1-70b --tp 4 --instances 4 --router session_affinity --out mine.json
  reprise simulate examples/gateway.csv --gpu h100-sxm --model llama-3.1-70b --tp 8 --fitted mine.json
  reprise simulate examples/mooncake.yaml --limit 200 --set output.passes=true --out measured
  reprise fit measured --out model.json
  reprise simulate examples/mooncake.yaml --fitted model.json --limit 50
  reprise simulate examples/hardware.yaml --limit 200 --set latency.request_us=12000 --out slow
  reprise simulate examples/hardware.yaml --limit 200 --set latency.request_us=12000 --speedup 8 --out fast
  reprise fit --requests slow fast --gpu h100-sxm --model llama-3.1-8b --out requests.json`,
		RunE: f.run,
	}

	flags := cmd.Flags()
	flags.StringVar(&f.targetURL, "target", "", "measure the server at `URL`")
	flags.BoolVar(&f.whileBusy, "while-busy", false,
		"with --target: measure even if the server is serving other requests, or does not report them")
	flags.StringArrayVar(&f.passLogs, "pass-log", nil, "`FILE` that logs a server's forward passes; repeatable")
	flags.BoolVar(&f.fitsRequests, "requests", false, "fit to request times instead of forward passes")
	flags.StringVar(&f.outFile, "out", "", "write the model to `FILE`; with --target, "+defaultFitFile+" by default")
	flags.BoolVar(&f.json, "json", false, "print JSON")
	f.addServerFlags(cmd)
	return cmd
}

// addServerFlags adds the flags that describe measured servers, their load and their files.
func (f *fitFlags) addServerFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.configFile, "config", "", "configuration `FILE` of the servers (default: a simulation's own)")
	flags.StringVar(&f.settings.Engine, "engine", "vllm",
		"engine `PRESET` for host time and CUDA graphs, as in latency.engine")
	f.correction.add(cmd)
}

const measurementRemedy = "Name a benchmark's result, a log, or the folder of a run."

// run chooses and runs the kind of fit that the arguments call for.
func (f *fitFlags) run(cmd *cobra.Command, args []string) error {
	if err := checkFitOutput(f.outFile); err != nil {
		return err
	}

	switch {
	case cmd.Flags().Changed("target"):
		return f.runTarget(cmd, args)
	case f.whileBusy:
		return usererr.Needs("--while-busy", "--target").
			Remedy("Add --target URL to measure a server, or remove --while-busy.")
	case len(args) == 1 && len(f.passLogs) == 0 && stored.At(args[0]).Kind == stored.FitRuns:
		if checkOf(cmd) != nil {
			return errUncheckable
		}
		return f.refitSavedRuns(cmd, stored.At(args[0]).Dir)
	case slices.ContainsFunc(args, holdsMetrics):
		return f.runMetrics(cmd, args)
	case slices.ContainsFunc(args, isEngineLog):
		return f.runEngineLog(cmd, args)
	case f.fitsRequests && len(f.passLogs) > 0:
		return usererr.Conflict("--pass-log", "--requests").
			Because("a fit uses the times of either forward passes or requests").
			Remedy("Remove one of them.")
	case f.fitsRequests && len(args) == 0:
		return usererr.Needs("--requests", "measured requests").Remedy(measurementRemedy)
	case len(args) == 0 && len(f.passLogs) == 0:
		return usererr.Needs("fit", "a measurement of your server").
			Remedy(measurementRemedy).
			Remedy("Or measure a running server with --target URL, or give its forward passes with --pass-log FILE.")
	case f.fitsRequests, len(f.passLogs) == 0 && slices.ContainsFunc(args, holdsRequests):
		return f.runCorrection(cmd, args)
	}

	// Report a missing file first, because a misspelt name does not show which kind of fit was meant.
	for _, path := range args {
		if _, err := os.Stat(path); err != nil && len(f.passLogs) == 0 {
			return usererr.Of(err).Remedy(measurementRemedy)
		}
	}

	if err := cmp.Or(f.correction.checkUnset(cmd), f.readPassFlags(cmd.Flags())); err != nil {
		return err
	}
	if f.settings.GPU == "" {
		remarkOnUnusedFlags(cmd, "without --gpu and --model a forward pass is linear in its token counts",
			"weights", "kv-cache-dtype", "engine", "tp", "dp", "ep")
	}
	if err := endCheckOfFiles(cmd, slices.Concat(args, f.passLogs)...); err != nil {
		return err
	}

	// The time in front of the engine is fitted by simulating a run again, with its own configuration or --config.
	if len(args) > 0 {
		file := cmp.Or(f.configFile, filepath.Join(args[0], rundir.InfoFile))
		_, _ = loadToRun(cmd, config.Sources{File: file, Traceless: true}) // that fit reports any error
	}
	return f.runPassLogs(cmd.Context(), cmd.OutOrStdout(), args)
}

// passFitFlags are the flags of the table that a fit of forward passes takes.
var passFitFlags = []string{"gpu", "model", "weights", "kv-cache-dtype", "tp", "dp", "ep"}

// readPassFlags copies [passFitFlags] into the settings of the latency model.
func (f *fitFlags) readPassFlags(flags *pflag.FlagSet) (err error) {
	text := func(name string) string { return flags.Lookup(name).Value.String() }
	size := func(name string, byDefault int) int {
		if !flags.Changed(name) {
			return byDefault
		}
		number, parseErr := strconv.ParseInt(text(name), 0, 0)
		if parseErr != nil {
			err = usererr.Invalid("--"+name, text(name), "a whole number")
		}
		return int(number)
	}

	f.settings.GPU = text("gpu")
	f.settings.ModelName = text("model")
	f.settings.Weights = weightsOfFlag(text("weights"), text("model"))
	f.settings.KVCache = text("kv-cache-dtype")
	f.settings.ExpertGPUs = size("ep", 0)
	f.deployment.TensorParallel = size("tp", 1)
	f.deployment.DataParallel = size("dp", 1)
	return err
}

// defaultGraphs returns the CUDA graphs of a server that has the flags of a fit of forward passes, and no others.
func (f *fitFlags) defaultGraphs() deploy.Graphs {
	server := engine.Defaults()
	server.TensorParallelSize = f.deployment.TensorParallel
	server.DPSize = f.deployment.DataParallel

	// The fit reports invalid settings.
	d, _, _ := deploy.Resolve(nil, server, f.settings, metrics.Aggregated, func(string) bool { return false })
	return d.Graphs()
}

// runPassLogs fits a latency model to the forward passes in --pass-log and in the passes.jsonl of the runs.
func (f *fitFlags) runPassLogs(ctx context.Context, w io.Writer, runs []string) error {
	if f.configFile != "" && len(runs) == 0 {
		return usererr.Needs("--config "+f.configFile, "the run that it describes").
			Remedy("Name the run's folder, or remove --config.")
	}
	switch s := f.settings; {
	case s.GPU != "" && s.ModelName == "":
		return usererr.Needs("--gpu", "--model").
			Remedy("Add the measured model, such as --model %s, or remove --gpu.", example.Model)
	case s.GPU == "" && s.ModelName != "":
		return usererr.Needs("--model", "--gpu").
			Remedy("Add the measured GPU, such as --gpu %s, or remove --model.", example.GPU)
	}

	paths := f.passLogs
	for _, run := range runs {
		if info, err := os.Stat(run); err == nil && info.IsDir() {
			run = filepath.Join(run, stored.PassesFile)
			if f.passLogs != nil && !pathExists(run) {
				continue // a replay, whose passes the server logged
			}
			if _, err := os.Stat(run); errors.Is(err, os.ErrNotExist) {
				return usererr.New("the folder %s has no passes.jsonl with the times of forward passes",
					filepath.Dir(run)).
					Remedy("Add --requests to fit the times of its requests, or give a server's forward passes with --pass-log FILE.").
					Remedy("To get that file from a simulation, run it with --set output.passes=true.")
			}
		}
		paths = append(paths, run)
	}

	logs, digest, err := readPassLogs(paths)
	if err != nil {
		return err
	}

	// With a GPU and a model, the fit adjusts the roofline. Otherwise it is linear in the token counts.
	f.deployment.Backend = f.settings.Engine
	base := regression.SumsBase
	if predict.Hardware(f.settings) {
		graphs := f.defaultGraphs()
		f.deployment.GraphTokens, f.deployment.PromptGraphTokens = graphs.Tokens, graphs.PromptTokens
		base = func([]regression.Logged) (regression.Base, error) {
			return predict.RooflineBase(f.settings, f.deployment)
		}
	}
	card, err := regression.PassLog(slices.Concat(logs...), base)
	if err != nil {
		return err
	}

	card.Data, card.Digest = strings.Join(paths, ", "), digest
	if predict.Hardware(f.settings) {
		card.Settings, card.Deployment = &f.settings, &f.deployment
	} else {
		card.Hardware = fit.HardwareOfRuns(runs, f.configFile)
	}
	frontEndSummary, err := fit.FitFrontEnd(ctx, card, runs, f.configFile)
	if err != nil {
		return err
	}
	if err := storeReferences(card, logs); err != nil {
		return err
	}

	if err := f.saveCard(card); err != nil {
		return asRunFailure(err)
	}
	if f.json {
		return asRunFailure(printJSON(w, card))
	}
	return asRunFailure(printCard(w, card, frontEndSummary))
}

// storeReferences stores some passes of each log in a fit of the roofline. A fit of sums does not use built-in times.
func storeReferences(card *regression.Card, logs [][]regression.Logged) error {
	if card.Settings == nil {
		return nil
	}

	var samples []*regression.PassSample
	for _, log := range logs {
		samples = append(samples, regression.SampleLog(log))
	}
	_, err := new(predict.Loader).StoreReferences(card, regression.ChooseReferences(samples...))
	return err
}

// readPassLogs returns the passes of each log, and the digest of all logs.
func readPassLogs(paths []string) (logs [][]regression.Logged, digest string, err error) {
	sum := sha256.New()
	for _, path := range paths {
		file, err := input.Stream(path)
		if err != nil {
			return nil, "", err
		}
		passes, err := regression.ReadPassLog(path, io.TeeReader(file, sum))
		file.Close()
		if err != nil {
			return nil, "", err
		}
		logs = append(logs, passes)
	}
	return logs, "sha256:" + hex.EncodeToString(sum.Sum(nil)), nil
}

func (f *fitFlags) saveCard(card *regression.Card) error {
	if f.outFile == "" {
		return nil
	}
	return atomicfile.WriteJSON(f.outFile, card)
}

// printCard prints a fitted model's formula, errors and domain.
func printCard(out io.Writer, card *regression.Card, frontEndSummary string) error {
	w := screen.Fit(out)
	fmt.Fprintf(w, "%s: %s\n", card.Base, predict.Formula(card))
	fmt.Fprintf(w, "fitted to %d forward passes; left out: %d of warm-up, %d stalled, %d empty, %d mistimed, %d of frequent kinds\n",
		card.Passes, card.Dropped.WarmUp, card.Dropped.Stalled,
		card.Dropped.Empty, card.Dropped.Mistimed, card.Dropped.Crowded)

	for _, e := range []struct {
		name string
		regression.Errors
	}{
		{"held out", card.HeldOut.All},
		{"  decodes", card.HeldOut.Decode},
		{"  prompts", card.HeldOut.Prefill},
		{"  mixed", card.HeldOut.Mixed},
		{"in sample", card.InSample},
	} {
		if e.Count > 0 {
			fmt.Fprintf(w, "%-10s %6d forward passes: mean error %.1f %%, median %.1f %%, P90 %.1f %%, P99 %.1f %%, bias %+.1f %%\n",
				e.name, e.Count, e.MAPE, e.Median, e.P90, e.P99, e.Bias)
		}
	}

	fmt.Fprintf(w, "all forward passes together: %.3f of the logged time\n%s\n", card.Total, frontEndSummary)
	_, err := fmt.Fprintf(w, "domain: %d to %d new tokens, %d to %d decodes, %d to %d tokens of context\n",
		card.Domain.Tokens[0], card.Domain.Tokens[1],
		card.Domain.Decodes[0], card.Domain.Decodes[1],
		card.Domain.Context[0], card.Domain.Context[1])
	return err
}

func pathExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
