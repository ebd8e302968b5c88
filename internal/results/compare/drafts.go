package compare

import (
	"encoding/json"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/draftreuse"
)

// acceptedDrafts returns the draft tokens that a replay's servers accepted, or nil if they are not known.
func (r *comparedRun) acceptedDrafts() (d *draftreuse.Run) {
	if json.Unmarshal([]byte(r.Live.Get("drafts").Raw), &d) != nil || d == nil || d.Outputs <= 0 {
		return nil
	}
	return d
}

// checkDraftReuse sets each side's fraction of accepted draft tokens, and withholds the verdicts if a side's server has
// learnt the outputs. Separate replays do not record each other's counts, so each run is also compared with the
// earliest run of its side.
func (c *comparison) checkDraftReuse() {
	for i, side := range []*Side{&c.Base, &c.New} {
		withDrafts := slices.DeleteFunc(slices.Clone(c.runsBySide[i]), func(r *comparedRun) bool {
			return r.acceptedDrafts() == nil
		})
		if len(withDrafts) == 0 {
			continue
		}

		first := slices.MinFunc(withDrafts, func(a, b *comparedRun) int {
			return a.Info.Wall.Started.Compare(b.Info.Wall.Started)
		})
		hasLearnt := slices.ContainsFunc(withDrafts, func(r *comparedRun) bool {
			return r.acceptedDrafts().Exceeded() != nil
		})
		var sum draftreuse.Count
		for _, r := range withDrafts {
			d := draftreuse.Run{
				Count:   r.acceptedDrafts().Count,
				Earlier: []draftreuse.EarlierPass{{In: first.Name, Count: first.acceptedDrafts().Count}},
			}
			if !hasLearnt && r.Digest() == first.Digest() && d.Exceeded() != nil {
				hasLearnt = true
				d.Examine(&c.Findings, "The "+sideNames[i]+" server")
			}
			sum.Add(d.Count)
		}

		side.DraftShare = new(sum.Share())
		if hasLearnt && c.Method != Crossed {
			c.NoVerdict = "the " + sideNames[i] +
				" server has learnt the replayed outputs, so it is faster than on new work"
		}
	}
}
