package cli

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
)

// version and commit can be set at build time (-ldflags -X, as the Makefile does). The wheel takes its
// version from this line.
var (
	version = "0.21.0.dev0"
	commit  = ""
)

// unknownCommit is reported if the commit cannot be determined.
const unknownCommit = "unknown"

type buildInfo struct {
	Version string `json:"version"`
	Commit  string `json:"commit"`
	Go      string `json:"go"`
}

func (b buildInfo) String() string {
	return fmt.Sprintf("reprise %s (commit %s, %s)", b.Version, b.Commit, b.Go)
}

// currentBuild identifies this build from linker flags,
// Go's build information or the source checkout, in that order.
func currentBuild() buildInfo {
	b := buildInfo{version, commit, runtime.Version()}
	if b.Commit == "" {
		if info, ok := debug.ReadBuildInfo(); ok {
			b.Commit = embeddedCommit(info)
		}
	}
	if b.Commit == "" {
		b.Commit = cmp.Or(checkoutCommit(), unknownCommit)
	}
	return b
}

// embeddedCommit returns the commit that the go command embedded, or "".
func embeddedCommit(info *debug.BuildInfo) string {
	revision, modified := "", ""
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			revision = s.Value
		case "vcs.modified":
			if s.Value == "true" {
				modified = "-dirty"
			}
		}
	}

	if revision == "" {
		return commitOfVersion(info.Main.Version)
	}
	return revision + modified
}

// pseudoVersion matches a version that ends in a commit prefix: v0.0.0-20260101120000-0123456789ab.
var pseudoVersion = lazyregexp.New(`[-.]\d{14}-([0-9a-f]{12})$`)

// commitOfVersion extracts the commit from a pseudo-version ("go install MODULE@VERSION"). It
// returns "" for other versions.
func commitOfVersion(version string) string {
	if m := pseudoVersion.FindStringSubmatch(version); m != nil {
		return m[1]
	}
	return ""
}

// toolInfo identifies this build in run.json.
func toolInfo() rundir.Tool {
	b := currentBuild()
	return rundir.Tool{Version: b.Version, Commit: b.Commit}
}

func newVersion() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version and the commit",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asJSON {
				return asRunFailure(printJSON(cmd.OutOrStdout(), currentBuild()))
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), currentBuild())
			return asRunFailure(err)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// addVersionFlag adds --version. Cobra's own flag needs a template for our line, and a
// template keeps the linker from dropping unused methods.
func addVersionFlag(root *cobra.Command) {
	wantsVersion := root.Flags().BoolP("version", "v", false, "print the version")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if !*wantsVersion {
			return cmd.Help()
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), currentBuild())
		return err
	}
}
