package lineage_test

import (
	"io"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/record/internal/lineage"
)

// common returns the length of the common prefix.
func common(a, b []uint32) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// disk is a spill file in memory that fails once it is full.
type disk struct {
	text []byte
	room int
}

func (d *disk) ReadAt(p []byte, at int64) (int, error) { return copy(p, d.text[at:]), nil }

func (d *disk) WriteAt(p []byte, at int64) (int, error) {
	if int(at)+len(p) > d.room {
		return 0, io.ErrShortWrite
	}
	d.text = append(d.text[:at], p...)
	return len(p), nil
}

// Longest matches a brute-force search, even when outputs are added late and tokens are spilled.
// On a full disk, a match may be shorter.
func TestTheLongestContextIsFound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		full := rapid.Bool().Draw(t, "full")
		spill := &disk{room: 1 << 20}
		if full {
			spill.room = rapid.IntRange(0, 200).Draw(t, "room")
		}
		tree := lineage.New(rapid.IntRange(0, 200).Draw(t, "limit"), spill)
		contexts := [][]uint32{nil} // by call, from 1
		tokens := rapid.SliceOfN(rapid.Uint32Range(0, 1), 0, 40)
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			if seq := rapid.IntRange(0, len(contexts)-1).Draw(t, "late"); seq > 0 {
				output := tokens.Draw(t, "output")
				contexts[seq] = append(contexts[seq], output...)
				tree.Add(int64(seq), output)
				continue
			}
			of := rapid.SampledFrom(contexts).Draw(t, "of")
			ids := slices.Concat(of[:rapid.IntRange(0, len(of)).Draw(t, "keep")], tokens.Draw(t, "own"))
			longest := 0
			for _, c := range contexts {
				longest = max(longest, common(c, ids))
			}
			base, keep := tree.Longest(ids)
			if keep != longest && !full || (base == 0) != (keep == 0) || common(contexts[base], ids) < keep {
				t.Fatalf("%d kept of call %d, which shares %d; %d are shared", keep, base, common(contexts[base], ids), longest)
			}
			tree.Add(int64(len(contexts)), ids)
			contexts = append(contexts, ids)
		}
	})
}
