package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/trace"
)

// writeCompared is [outputFlags.write], and then prints the reusable share of each trace that the
// result was made from and of the result.
func (f *outputFlags) writeCompared(ctx context.Context, cmd *cobra.Command, t trace.Trace, src trace.Source, from ...trace.Trace) error {
	if !hasContent(t) {
		return f.write(ctx, cmd, t, src)
	}
	var before []string
	for _, one := range from {
		reuse := transform.NewReuse(one.Header())
		if err := trace.Each(one, func(task *trace.Task) error { reuse.Add(task); return ctx.Err() }); err != nil {
			src.Close()
			return fail(err)
		}
		before = append(before, reusable(reuse))
	}
	after := transform.NewReuse(t.Header())
	if err := f.write(ctx, cmd, t, tasks.Map(src, func(task *trace.Task) bool { after.Add(task); return true })); err != nil {
		return err
	}
	remark(cmd.ErrOrStderr(), fmt.Sprintf("reusable share of the prompts: %s before, %s after", strings.Join(before, " and "), reusable(after)))
	return nil
}

func hasContent(t trace.Trace) bool { return t.Header().Depth != trace.Lengths || t.Header().Extended }

func reusable(r *transform.Reuse) string {
	share, known := r.Share()
	if !known {
		return "none"
	}
	return human.Percent(share)
}
