package graph

import (
	"cmp"

	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/record/internal/wire"
	"github.com/reprise-sim/reprise/token"
)

// The parts of a prompt are its model, its tools, its system prompt and each of its messages.
const (
	systemPart    = 2 // the index of the system prompt
	preambleParts = 3 // the number of parts before the first message
)

// pieceBytes is the length of the pieces in which the text of a part is indexed. They take about one block.
const pieceBytes = 64

// prefixIndex finds the earlier prompt that has the longest common beginning with a new one. It maps the chained hash
// of a beginning to a recent prompt that has it. A prompt is entered only to one step beyond what it shares, so text
// that occurs once takes no memory. The hashes are never written to a file.
type prefixIndex map[uint64]*item

// enter adds a prompt with the keys of its beginnings. It returns the earlier prompt that has most of them, or nil,
// their number, and whether that prompt has further keys.
func (x prefixIndex) enter(it *item, keysOf func(*item) []uint64) (with *item, common int, goesOn bool) {
	own := keysOf(it)
	known := len(own)
	for known > 0 && x[own[known-1]] == nil {
		known--
	}
	if known > 0 {
		with = x[own[known-1]]
		theirs := keysOf(with)
		common = max(known, lists.Common(own, theirs))
		goesOn = common < len(theirs)
		if goesOn {
			// Index the earlier prompt one key past the fork, so that a third prompt can tell the two apart.
			x[theirs[common]] = cmp.Or(x[theirs[common]], with)
		}
	}
	for _, key := range own[max(0, known-1):min(common+1, len(own))] {
		x[key] = it
	}
	return with, common, goesOn
}

// longest adds a prompt, and returns the earlier one with the longest common beginning and their equal parts. It
// compares the digests of whole parts first, and then the text of the first part that no earlier prompt has.
func (x prefixIndex) longest(it *item, texts *content) (with *item, parts int) {
	with, parts, goesOn := x.enter(it, partKeys)
	if parts < systemPart {
		return with, parts
	}
	own := partKeys(it)
	fork := tasks.BlockID(own[parts-1], pieceBytes) // the key of the next part before its first piece
	if goesOn {
		x[fork] = cmp.Or(x[fork], with)
	}
	switch {
	case parts == len(own):
	case x[fork] == nil: // as with the next turn of a conversation, no text is read
		x[fork] = it
	default:
		with, _, _ = x.enter(it, func(o *item) []uint64 {
			return pieceKeys(fork, wire.Weighed(texts.part(o, parts), 2*pieceBytes)) // an image fills a piece
		})
	}
	return with, parts
}

// partKeys returns a key for each run of leading parts.
func partKeys(it *item) []uint64 {
	p := preambleOf(it)
	model := token.Identity(p.model)
	tools := tasks.BlockID(model, p.tools)
	keys := []uint64{model, tools, tasks.BlockID(tools, p.system)}
	for _, run := range runsOf(it) {
		keys = append(keys, tasks.BlockID(keys[systemPart], run))
	}
	return keys
}

// pieceKeys returns a first key, and one for each run of leading pieces of a text.
func pieceKeys(first uint64, text []byte) []uint64 {
	keys := []uint64{first}
	for ; len(text) >= pieceBytes; text = text[pieceBytes:] {
		keys = append(keys, xxh3.HashSeed(text[:pieceBytes], keys[len(keys)-1]))
	}
	return keys
}

// part returns the text of a prompt's system prompt or of a later part. It is "" in a redacted recording.
func (c *content) part(it *item, i int) string {
	switch {
	case i == systemPart:
		return string(c.shared(preambleOf(it).system))
	case it.call.Talk.Len() == 0:
		return c.loader.Text(it.call).Talk.Prompt
	}
	return c.message(it, i-preambleParts)
}
