//go:build linux

// Command gpu tests Reprise against the installed vLLM on a GPU. README.md describes what it checks.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/test/gpu/suite"
)

var (
	reprisePath = flag.String("reprise", "bin/reprise", "the program to test")
	gpuName     = flag.String("gpu", "", "the GPU's name in Reprise's catalogue (default: ask nvidia-smi)")
	plainOnly   = flag.Bool("plain-only", false, "test only the predictions, on the server that forces nothing")
	outDir      = flag.String("out", "bin/gpu-"+time.Now().Format("20060102-150405"), "a new folder for the results")
)

func main() {
	flag.Parse()

	options, err := readOptions()
	if err != nil {
		fmt.Fprintln(os.Stderr, "gpu:", err)
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	table, err := suite.Run(ctx, options)
	stop()

	fmt.Print(table)
	fmt.Printf("\nThe raw runs are in %s.\n", *outDir)
	if err != nil {
		fmt.Fprintln(os.Stderr, "gpu: failed:", err)
		os.Exit(1)
	}
}

// readOptions checks the command line and the machine. The arguments name the models, and the default is all.
func readOptions() (suite.Options, error) {
	if _, err := os.Stat(*outDir); err == nil {
		return suite.Options{}, fmt.Errorf("%s exists already.\n  Name a new folder with OUT=FOLDER", *outDir)
	}

	vllm, err := exec.LookPath("vllm")
	if err != nil {
		return suite.Options{}, errors.New("vllm is not on the PATH.\n  Activate the Python environment that has it")
	}

	gpu, err := findGPU()
	if err != nil {
		return suite.Options{}, fmt.Errorf("%w\n  GPU=NAME names a GPU of \"reprise catalog gpus\"", err)
	}

	models, err := suite.ModelsFor(gpu, flag.Args())
	if err != nil {
		return suite.Options{}, err
	}

	return suite.Options{
		Reprise:   *reprisePath,
		PluginDir: "integrations/vllm",
		OutDir:    *outDir,
		GPU:       gpu,
		Models:    models,
		Loads:     suite.GPULoads,
		Progress:  os.Stderr,
		PlainOnly: *plainOnly,
		// This leaves time to stop the servers within ten minutes.
		TimePerModel: 10*time.Minute - 20*time.Second,
		Command: func(launch suite.Launch) *exec.Cmd {
			return exec.Command(vllm, append([]string{"serve", launch.ModelDir}, launch.Flags...)...)
		},
	}, nil
}

// findGPU returns the GPU that vLLM will use, which is the first visible one.
func findGPU() (hardware.GPU, error) {
	if *gpuName != "" {
		return hardware.Find(*gpuName)
	}

	device, _, _ := strings.Cut(os.Getenv("CUDA_VISIBLE_DEVICES"), ",")
	if device == "" {
		device = "0"
	}

	name, err := exec.Command("nvidia-smi", "--id="+device, "--query-gpu=name", "--format=csv,noheader").Output()
	if err != nil {
		return hardware.GPU{}, fmt.Errorf("nvidia-smi names no GPU: %w", err)
	}
	return hardware.Find(strings.TrimSpace(string(name)))
}
