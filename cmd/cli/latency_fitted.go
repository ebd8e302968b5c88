package cli

import (
	"cmp"
	"io"

	"github.com/spf13/pflag"

	"github.com/reprise-sim/reprise/internal/base/text/screen"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// startFromFit gives the flags that the user has not set the values of the server that --fitted has measured.
func (f *latencyShowFlags) startFromFit(flags *pflag.FlagSet, loader *predict.Loader) error {
	run := f.settings
	run.Model, run.Path = "fitted", f.fittedFile
	measured, err := loader.MeasuredServerOf(run)
	if err != nil {
		return usererr.Of(err).OfFlag("--fitted")
	}

	userValues := map[*pflag.Flag]string{}
	flags.Visit(func(flag *pflag.Flag) {
		if _, isList := flag.Value.(pflag.SliceValue); !isList {
			userValues[flag] = flag.Value.String()
		}
	})

	defaultMethod := f.deployment.Draft.Method
	f.settings, f.deployment = measured.Settings, measured.Deployment
	f.settings.Model, f.settings.Path = run.Model, run.Path
	f.deployment.DecodeContextParallel = max(1, f.deployment.DecodeContextParallel)
	f.deployment.Draft.Method = cmp.Or(f.deployment.Draft.Method, defaultMethod)
	f.draftTokens = uint8(f.deployment.Draft.Tokens)

	for flag, value := range userValues {
		_ = flag.Value.Set(value) // it has been parsed before
	}
	return nil
}

// withSpeedup returns a pass's time and parts under the speed-ups that a correction was fitted with.
func (f *latencyShowFlags) withSpeedup(d latency.Duration, parts []roofline.ScaledPart) (float64, []roofline.ScaledPart) {
	speedup := cmp.Or(f.settings.Speedup, 1)
	if d.PrefillMs == 0 {
		speedup *= cmp.Or(f.settings.DecodeSpeedup, 1)
	}

	for i := range parts {
		parts[i].Ms /= speedup
	}
	return d.Ms() / speedup, parts
}

// printParts prints the parts of a pass to which the scales of a correction apply.
func printParts(w io.Writer, parts []roofline.ScaledPart, isCorrected bool) error {
	table := screen.NewTable("part", "ms", "<is")
	if isCorrected {
		table = screen.NewTable("part", "ms", "without the fit", "<is")
	}

	for _, part := range parts {
		if isCorrected {
			table.Addf("%s\t%.3f\t%.3f\t%s", part.Name, part.Ms, part.BuiltInMs, partMeanings[part.Name])
		} else {
			table.Addf("%s\t%.3f\t%s", part.Name, part.Ms, partMeanings[part.Name])
		}
	}
	return table.Write(w)
}

var partMeanings = map[string]string{
	roofline.FixedPart:    "what the lightest forward pass takes too",
	roofline.BatchPart:    "what further requests add",
	roofline.PrefillPart:  "what further tokens add",
	roofline.ContextPart:  "the attention of the decodes",
	roofline.PairsPart:    "the attention of the prompts",
	roofline.LaunchesPart: "the host's time to launch the kernels, while the GPU works",
}
