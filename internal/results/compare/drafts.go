package compare

import (
	"encoding/json"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/draftreuse"
)

// drafts returns the draft tokens that a replay's servers accepted, or nil if they are not known.
func (r *run) drafts() (d *draftreuse.Run) {
	if json.Unmarshal([]byte(r.Live.Get("drafts").Raw), &d) != nil || d == nil || d.Outputs <= 0 {
		return nil
	}
	return d
}

// weighDrafts gives each side its share of accepted drafts, and withholds the verdicts if its server has learnt
// the outputs. Runs of separate replays know nothing of each other, so each is also held against the first.
func (c *comparison) weighDrafts() {
	for i, side := range []*Side{&c.Base, &c.New} {
		counted := slices.DeleteFunc(slices.Clone(c.sides[i]), func(r *run) bool { return r.drafts() == nil })
		if len(counted) == 0 {
			continue
		}
		first := slices.MinFunc(counted, func(a, b *run) int { return a.Info.Wall.Started.Compare(b.Info.Wall.Started) })
		hasLearnt := slices.ContainsFunc(counted, func(r *run) bool { return r.drafts().Exceeded() != nil })
		var sum draftreuse.Count
		for _, r := range counted {
			d := draftreuse.Run{Count: r.drafts().Count, Earlier: []draftreuse.Earlier{{In: first.Name, Count: first.drafts().Count}}}
			if !hasLearnt && r.Digest() == first.Digest() && d.Exceeded() != nil {
				hasLearnt = true
				d.Examine(&c.Findings, "The "+sideNames[i]+" server")
			}
			sum.Add(d.Count)
		}
		side.DraftShare = new(sum.Share())
		if hasLearnt && c.Method != Crossed {
			c.NoVerdict = "the " + sideNames[i] + " server has learnt the replayed outputs, so it is faster than on new work"
		}
	}
}
