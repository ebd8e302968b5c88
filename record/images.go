package record

import (
	"slices"

	"github.com/reprise-sim/reprise/token"
)

// A server gives all images the same placeholder ids, and tells them apart in its prefix cache by their hashes
// (vllm/v1/core/kv_cache_utils.py). A trace has only ids, so the first placeholders of an image become the bytes of
// its digest. Every vocabulary has those ids, so a replay can send them.
const digestTokens = 8

// promptImages describes the images of a prompt.
type promptImages struct {
	Digests []uint64 `json:"digests"`
	Tokens  int32    `json:"tokens,omitempty"` // as the server reported them, or 0
}

// idRun is a range of a prompt in which one id repeats.
type idRun struct{ from, to int }

// mark returns a copy of a prompt in which different images have different ids, and the number of its placeholders.
// Normally each image has one run of placeholders. If the numbers of runs and images differ, as when images are cut
// into tiles, the first run gets one digest of all images. Without any run, the start of the prompt gets that digest.
func (p promptImages) mark(prompt []uint32) (marked []uint32, placeholders int32) {
	if len(p.Digests) == 0 || len(prompt) == 0 {
		return prompt, 0
	}
	runs := p.placeholders(prompt)
	for _, r := range runs {
		placeholders += int32(r.to - r.from)
	}
	digests := p.Digests
	if len(runs) != len(digests) {
		var all token.Key
		for _, digest := range digests {
			all = token.Chain(all, digest)
		}
		digests = []uint64{uint64(all)}
		runs = append(runs, idRun{0, len(prompt)})
	}
	marked = slices.Clone(prompt)
	for i, digest := range digests {
		for k := range min(digestTokens, runs[i].to-runs[i].from) {
			marked[runs[i].from+k] = uint32(byte(digest >> (8 * k)))
		}
	}
	return marked, placeholders
}

// placeholders returns the runs of the placeholder id. That id depends on the model, so it is guessed: it is the id
// whose runs add up to the reported image tokens, or else the id with the longest run.
func (p promptImages) placeholders(prompt []uint32) []idRun {
	const shortest = 4 // tokens; shorter runs are ignored
	runs, tokens := map[uint32][]idRun{}, map[uint32]int{}
	var order []uint32 // of the ids that have runs
	var longest idRun
	for r := (idRun{}); r.to < len(prompt); r.from = r.to {
		id := prompt[r.from]
		for r.to < len(prompt) && prompt[r.to] == id {
			r.to++
		}
		if r.to-r.from < shortest {
			continue
		}
		order = append(order, id)
		runs[id] = append(runs[id], r)
		tokens[id] += r.to - r.from
		if r.to-r.from > longest.to-longest.from {
			longest = r
		}
	}
	if i := slices.IndexFunc(order, func(id uint32) bool { return tokens[id] == int(p.Tokens) }); i >= 0 {
		return runs[order[i]]
	}
	return runs[prompt[longest.from]]
}
