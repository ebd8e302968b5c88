package sweep

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/servers/traffic"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// rebuiltTracePath is where the folder of a study keeps rebuilt traffic. The name follows the content, so that a study
// on a later period replaces nothing that an earlier answer needs.
func rebuiltTracePath(dir string, t trace.Trace) string {
	return filepath.Join(dir, fmt.Sprintf("rebuilt-%.8s.jsonl", strings.TrimPrefix(rundir.Digest(t), "sha256:")))
}

// Keep stores the rebuilt traffic that a [TrialBuilder] has opened.
func (f *Folder) Keep(builder *TrialBuilder) error {
	for _, t := range builder.rebuiltTraces {
		if err := atomicfile.Write(rebuiltTracePath(f.Dir, t), t.Write); err != nil {
			return err
		}
	}
	return nil
}

// WithKeptTrace returns a configuration that reads the point's traffic from the folder of its study, if that is rebuilt.
func (p *Point) WithKeptTrace(b *config.Base, dir string) *config.Base {
	if p.trace == nil || p.trace.Header().Format != frommetrics.Format {
		return b
	}
	b, _ = b.Without("trace").With(newAssignment("trace.path", strconv.Quote(rebuiltTracePath(dir, p.trace)))) // a valid assignment
	return b
}

// checkVariedPaths rejects a secret in the value of an axis, which the results name.
func checkVariedPaths(base, varied *config.Base) error {
	for _, path := range varied.Written().Trace.Path {
		if path != traffic.RedactURL(path) && !slices.Contains(base.Written().Trace.Path, path) {
			return usererr.New(
				"a URL that is varied cannot have a user or a query, because the results would show them").
				At(traffic.RedactURL(path)).
				Remedy("Remove them, and put a token into the environment variable REPRISE_PROMETHEUS_TOKEN.")
		}
	}
	return nil
}
