package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/mingpus"
	"github.com/reprise-sim/reprise/internal/run/footprint"
	"github.com/reprise-sim/reprise/internal/text/example"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

var modelUses = uses{sections: []string{"engine", "latency", "seed"}, why: "without traffic and --slo no fleet is sized"}

// readBase reads the configuration of the question, and checks its GPUs.
func (f *recommendFlags) readBase(cmd *cobra.Command, args []string) (err error) {
	q := &f.question
	onGPU := func(name string) []config.Short {
		return []config.Short{{Flag: "--gpu", Set: "latency.gpu=" + strconv.Quote(name)}}
	}
	first := firstGPU(slices.Concat(q.Axes, q.Also))
	if q.GPUs != nil {
		first = onGPU(q.GPUs[0])
	}
	q.Base, err = f.base(cmd, args, first...)
	if err != nil {
		return err
	}
	// A server's command gives its model only to a configuration with a GPU. Files may be pipes, and are not read again.
	if f.keys.command != "" && len(args) == 0 && q.Base.Written().Latency.GPU == "" && !q.Frontier && !mingpus.HasWork(q.Base) {
		q.GPUs = mingpus.CommonGPUs
		q.Base, err = f.base(cmd, args, onGPU(q.GPUs[0])...)
		return err
	}
	for _, gpu := range q.GPUs {
		if _, err := q.Base.Loader().GPU(gpu); err != nil {
			return &footprint.Refusal{Cause: invalid.FileOfFlag("--gpu", gpu, err), Question: mingpus.SizeOf(q.Base)}
		}
	}
	return nil
}

// onOwnGPUs tells a refusal of all GPUs in the flags, since a configuration has only one type and no count.
func (f *recommendFlags) onOwnGPUs(err error) error {
	if refusal, ok := errors.AsType[*footprint.Refusal](err); ok && f.question.GPUs != nil {
		refusal.GPUs = f.question.GPUs
		refusal.Count = f.owned
	}
	return err
}

// sizeModel answers a question that has a model, but no traffic, load or SLO.
func (f *recommendFlags) sizeModel(ctx context.Context, cmd *cobra.Command) error {
	for _, name := range []string{"out", "deployment-out", "fail-on", "attain", "window", "vary", "space", "also", "borders", "policy"} {
		if cmd.Flags().Changed(name) {
			return usererr.Needs("--"+name, "traffic and an SLO").Because("a model alone is not enough to size a fleet").
				Remedy("Remove --%s, or add both: %s %s", name, example.TrafficFlags, example.SLOFlag)
		}
	}
	b := f.question.Base
	gpus := f.question.GPUs
	switch configured := b.Written().Latency.GPU; {
	case configured == "":
		gpus = mingpus.CommonGPUs
	case len(gpus) < 2:
		gpus = []string{configured}
	}
	r, err := mingpus.Find(ctx, b, gpus, f.owned)
	if err != nil {
		return err
	}
	r.Findings.Join(slices.Concat(f.unused, modelUses.others(b.Without(tunable.Price)))...)
	remarkOnFlags(cmd, modelUses.why, "price", "max-trials", "thorough", "model-error", "overwrite")
	if out := cmd.OutOrStdout(); f.json {
		err = printJSON(out, r)
	} else {
		_, err = fmt.Fprintln(out, strings.Join(mingpus.Lines(r, cmp.Or(screen.Width(out), screen.Standard)), "\n"))
		remarkOnFindings(cmd, slices.Concat(r.Findings.Of(metrics.Void), r.Findings.Of(metrics.Caution)))
	}
	if err == nil && !mingpus.Fits(r) {
		return &failure{regressed, usererr.New("the server does not start on these GPUs")}
	}
	return fail(err)
}
