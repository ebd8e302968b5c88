//go:build linux

// Package suite tests replays and predictions against real vLLM servers with dummy weights.
// The command in the folder above runs it on a GPU, and test/e2e on a CPU.
package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hardware"
)

// Options say what the suite runs.
type Options struct {
	Reprise   string // the program
	PluginDir string // the source of the vLLM plug-in
	OutDir    string
	GPU       hardware.GPU
	Models    []*arch.Model
	Loads     Loads
	Progress  io.Writer
	// PlainOnly leaves out the two servers that force.
	PlainOnly bool
	// TimePerModel limits all servers of a model together, with their starts.
	TimePerModel time.Duration
	// Command returns the command that starts a server. The suite sets its environment.
	Command func(Launch) *exec.Cmd
	// PredictionFlags are added to every simulation and to the fit.
	PredictionFlags []string
}

// modelRun holds the state of one model's tests.
type modelRun struct {
	Options
	model      *arch.Model
	table      *Table
	dir        string // for the results
	scratchDir string // for the files that a report does not need
	startTime  time.Time
}

// Run tests each model, also after another has failed, and writes the table to table.txt.
// Its error names what was forced wrongly or could not be measured. No time causes one.
func Run(ctx context.Context, options Options) (*Table, error) {
	table := &Table{GPU: options.GPU.Name}

	// The servers and the runs may have another working directory.
	for _, path := range []*string{&options.Reprise, &options.PluginDir, &options.OutDir} {
		absolute, err := filepath.Abs(*path)
		if err != nil {
			return table, err
		}
		*path = absolute
	}

	var failures []error
	for _, model := range options.Models {
		if ctx.Err() != nil {
			failures = append(failures, context.Cause(ctx))
			break
		}

		run := &modelRun{
			Options:   options,
			model:     model,
			table:     table,
			dir:       filepath.Join(options.OutDir, model.Name),
			startTime: time.Now(),
		}
		table.addModel(model.Name)
		if err := run.testModel(ctx); err != nil {
			run.set(exactnessSection, "result", "", "FAILED")
			failures = append(failures, fmt.Errorf("%s: %w", model.Name, err))
		} else {
			run.set(exactnessSection, "result", "", "passed")
		}
		run.report("done")

		tablePath := filepath.Join(options.OutDir, "table.txt")
		failures = append(failures, os.WriteFile(tablePath, []byte(table.String()), 0o644))
	}
	return table, errors.Join(failures...)
}

// testModel runs the servers of a model. A failure on one of them does not keep the others from being measured.
func (r *modelRun) testModel(ctx context.Context) (err error) {
	timeIsOver := fmt.Errorf("the model's time of %s is over", r.TimePerModel)
	ctx, cancel := context.WithTimeoutCause(ctx, r.TimePerModel, timeIsOver)
	defer cancel()

	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}

	if r.PlainOnly {
		return r.measurePlainServer(ctx, nil)
	}

	r.scratchDir, err = os.MkdirTemp("", "reprise-gpu-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(r.scratchDir)

	checking, err := r.startServer(Checking)
	if err != nil {
		return err
	}
	defer checking.Stop()

	// A start takes most of the time, so the forcing server starts beside the checking one if the GPU has room for both.
	var exactnessErr error
	if !r.hasRoomForTwoServers() {
		exactnessErr = r.checkExactness(ctx, checking)
	}

	forcing, err := r.startServer(Forcing)
	if err != nil {
		return errors.Join(exactnessErr, err)
	}
	defer forcing.Stop()

	// A server times its kernels as it starts, to choose among them. So the check's load waits until it is ready.
	forcingErr := r.awaitServer(ctx, forcing)
	if r.hasRoomForTwoServers() {
		exactnessErr = r.checkExactness(ctx, checking)
	}

	var forcedSteps []decodeStep
	if forcingErr == nil {
		forcedSteps, forcingErr = r.measureForcing(ctx, forcing)
	}
	forcing.Stop()

	plainErr := r.measurePlainServer(ctx, forcedSteps)
	return errors.Join(exactnessErr, forcingErr, plainErr)
}

// measureForcing times the server that forces tokens and experts.
func (r *modelRun) measureForcing(ctx context.Context, forcing *server) ([]decodeStep, error) {
	steps, err := r.timeDecodeSteps(ctx, forcing, r.forcingModes())
	if err != nil {
		return nil, err
	}
	return steps, errors.Join(r.measureAgent(ctx, forcing), r.measureTouchedExperts(ctx, forcing))
}

// measurePlainServer times the server without the plug-in, and compares it with the forcing one and with predictions.
func (r *modelRun) measurePlainServer(ctx context.Context, forcedSteps []decodeStep) error {
	plain, err := r.startServer(Plain)
	if err != nil {
		return err
	}
	defer plain.Stop()
	if err := r.awaitServer(ctx, plain); err != nil {
		return err
	}

	if len(forcedSteps) > 0 {
		plainSteps, err := r.timeDecodeSteps(ctx, plain, []forcingMode{unforced})
		if err != nil {
			return err
		}
		r.addCosts(plainSteps, forcedSteps)
	}

	return r.checkPredictions(ctx, plain)
}

// set fills this model's cell in a row of the table.
func (r *modelRun) set(section section, check, reference, cell string) {
	r.table.set(row{section: section, check: check, reference: reference}, r.model.Name, cell)
}

// report prints a line of progress.
func (r *modelRun) report(event string) {
	fmt.Fprintf(r.Progress, "gpu: %s, after %.0f s: %s\n", r.model.Name, time.Since(r.startTime).Seconds(), event)
}
