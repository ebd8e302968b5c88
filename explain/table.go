package explain

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/routing"
)

// bucketTable lists the buckets as the global router saw them.
func bucketTable(b *page, d *routing.Decision) {
	t := screen.NewTable("", "<bucket", "lengths", "penalty", "load", "miss", "score", "waiting", "active", "KV used", "prefix", "drain ms")
	for i := range d.Buckets {
		c := &d.Buckets[i]
		t.Addf("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%d\t%s\t%d\t%s",
			mark(d.ChosenBucket, c.ID), c.Name, lengths(c), number(c.LengthPenalty), number(c.Load), number(c.Miss), optional(c.Score),
			c.QueueSum, c.Active, share(c.BlocksUsed, c.BlocksTotal), c.PredictedPrefix, optional(c.DrainMs))
	}
	b.table(t)
	noteTruncated(b, len(d.Buckets), d.BucketsTotal)
}

// instanceTable lists the instances as the local router saw them.
func instanceTable(b *page, d *routing.Decision) {
	t := screen.NewTable("", "<"+targetHeading(d), "waiting", "running", "KV blocks", "load", "prefix", "score", "probed")
	for i := range d.Instances {
		c := &d.Instances[i]
		probed := "–"
		if c.Probed != nil {
			probed = fmt.Sprint(*c.Probed)
		}
		t.Addf("%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\t%s",
			mark(d.ChosenInstance, c.ID), target(d, c.ID), serverCount(d, c.Queue), c.Running,
			serverCount(d, c.BlocksUsed), number(c.Load), serverCount(d, c.Prefix), optional(c.Score), probed)
	}
	b.table(t)
	noteTruncated(b, len(d.Instances), d.InstancesTotal)
}

// serverCount formats a server-side count, or a dash in a live run.
func serverCount(d *routing.Decision, n int32) string {
	if d.Outside {
		return "–"
	}
	return fmt.Sprint(n)
}

// noteTruncated adds a note if the log omits candidates.
func noteTruncated(b *page, shown, total int) {
	if total > shown {
		fmt.Fprintf(b, "  The log lists only the best of %d candidates.\n", total)
	}
}

// mark returns an arrow for the chosen candidate.
func mark(chosen *int32, id int32) string {
	if chosen != nil && *chosen == id {
		return "→"
	}
	return ""
}

// lengths formats the range of a bucket.
func lengths(c *bucket) string {
	if c.Max == nil {
		return fmt.Sprintf("%d..", c.Min)
	}
	return fmt.Sprintf("%d..%d", c.Min, *c.Max)
}

// optional formats a number, or a dash for nil.
func optional(v *float64) string {
	if v == nil {
		return "–"
	}
	return number(*v)
}

// share formats part / whole as a percentage.
func share(part, whole int64) string {
	if whole == 0 {
		return "–"
	}
	return number(100*float64(part)/float64(whole)) + "%"
}
