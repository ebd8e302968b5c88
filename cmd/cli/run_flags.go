package cli

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/rundir"
)

// runFlags describe a simulation. The commands simulate, sweep and recommend share them, and replay
// has those of the workload and the fleet.
type runFlags struct {
	trace      []string
	out        string // each command adds the flag, and says what goes there
	set        []string
	overwrite  bool
	unroutable string
	json       bool
	quiet      bool
	keys       keyFlags
	failOn     failOn
	likeServer bool
}

func (f *runFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.overwrite, "overwrite", false, "replace existing output")
	flags.BoolVar(&f.json, "json", false, "print JSON")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "hide progress and remarks")
	f.addFleetForTrace(cmd)
	f.keys.addSystem(cmd)
	f.addWorkload(cmd)
	f.failOn.add(cmd)
}

// addFleetForTrace adds the flags of a simulated fleet that refer to the trace.
func (f *runFlags) addFleetForTrace(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.unroutable, "on-unroutable", "", "if a request fits no bucket, refuse the trace or reject the request: `refuse|reject` (cluster.on_unroutable)")
	complete(cmd, "on-unroutable", oneOf("refuse", "reject"))
	flags.BoolVar(&f.likeServer, "like-server", false, "start from the recorded server's settings")
}

// addWorkload adds the flags that say what is sent, in a simulation or to real servers.
func (f *runFlags) addWorkload(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.trace, "trace", nil, "trace `FILE`; repeatable (trace.path)")
	flags.StringArrayVar(&f.set, "set", nil, "set a configuration `key=value`; repeatable")
	complete(cmd, "set", settings(config.Defaults()))
	f.keys.addLoad(cmd)
	f.keys.addTraffic(cmd)
}

// setupsOf replaces the folder of a run, or of a recommendation, by the file that holds its setup.
func setupsOf(args []string) []string {
	args = slices.Clone(args)
	for i, dir := range args {
		for _, files := range [][2]string{{study.RecommendationFile, study.ConfigFile}, {rundir.InfoFile, rundir.InfoFile}} {
			if _, err := os.Stat(filepath.Join(dir, files[0])); err == nil {
				args[i] = filepath.Join(dir, files[1])
			}
		}
	}
	return args
}

// sources returns the inputs of the configuration that the command line describes.
func (f *runFlags) sources(cmd *cobra.Command, args []string) (sources config.Sources, err error) {
	sources = config.Sources{Trace: f.trace, OnUnroutable: f.unroutable, Set: f.set}
	if err := checkReplayInputs(cmd, slices.Concat(args, f.trace), f.quiet); err != nil {
		return sources, err
	}
	if err := sources.AddFiles(setupsOf(args)...); err != nil {
		return sources, err
	}
	if f.out == "" && cmd.Flags().Changed("out") {
		return sources, usererr.Invalid("--out", "", "the name of a folder")
	}
	if f.unroutable == "" && cmd.Flags().Changed("on-unroutable") {
		return sources, usererr.Invalid("--on-unroutable", "", "refuse or reject")
	}
	if cmd.Flags().Changed("input") && len(sources.Trace) == 0 { // it replaces the trace of a configuration
		sources.Short = append(sources.Short, config.Short{Flag: "--input", Set: "trace.path=[]"})
	}
	if f.likeServer {
		sources.LikeServer = func(string) {} // --verbose has these lines
	}
	err = f.keys.apply(cmd.Flags(), &sources)
	return sources, err
}
