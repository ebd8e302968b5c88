package explain

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/routing"
)

// target formats a candidate: "3", or "1/2" for rank 2 of instance 1.
func target(d *routing.Decision, id int32) string {
	if ranks := int32(d.Ranks); ranks > 1 {
		return fmt.Sprintf("%d/%d", id/ranks, id%ranks)
	}
	return fmt.Sprint(id)
}

// targetHeading returns the heading of a column of targets.
func targetHeading(d *routing.Decision) string {
	if d.Ranks > 1 {
		return "instance/rank"
	}
	return "instance"
}

// hasCosts reports whether the KV router made the decision.
func hasCosts(d *routing.Decision) bool {
	return slices.ContainsFunc(d.Instances, func(c instance) bool { return c.Terms != nil })
}

// queueing describes the request's wait in the router's queue, or its rejection there.
func queueing(b *page, d *routing.Decision) {
	queue := "the router's queue"
	if d.Class != "" {
		queue += " of class " + human.Printable(d.Class)
	}
	switch q := d.Queue; {
	case d.ChosenInstance == nil && d.LocalReason != nil:
		b.WriteByte('\n')
		say(b, "No instance: %s rejected it (%s).", queue, *d.LocalReason)
	case q != nil && (q.ReleasedMs > q.EnteredMs || d.LocalMode != routing.Program):
		b.WriteByte('\n')
		say(b, "It waited %s ms in %s, from %s to %s ms.", number(q.ReleasedMs-q.EnteredMs), queue, number(q.EnteredMs), number(q.ReleasedMs))
		if d.LocalMode == routing.Program {
			say(b, "The table below shows the instances when it arrived.")
		}
	}
}

// costTable lists the terms of each candidate's cost.
func costTable(b *page, d *routing.Decision, s *routing.Settings) {
	t := screen.NewTable("", "<"+targetHeading(d), "requests", "prefill tokens", "overlap", "prefill blocks", "credit", "decode blocks", "cost")
	for _, c := range d.Instances {
		if k := c.Terms; k != nil {
			t.Addf("%s\t%s\t%d\t%d\t%d\t%s\t%s\t%d\t%s", mark(d.ChosenInstance, c.ID), target(d, c.ID),
				k.Requests, k.PrefillTokens, k.Overlap, number(k.PrefillBlocks), number(k.Credit), k.DecodeBlocks, optional(c.Score))
		}
	}
	b.table(t)
	noteTruncated(b, len(d.Instances), d.InstancesTotal)
	fmt.Fprintf(b, "  cost = %s × max(prefill blocks − credit, 0) + decode blocks + %s × requests\n",
		number(s.PrefillLoadScale), number(s.DecodeActiveRequestWeight))
}
