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

// pieceBytes is the length of the pieces in which the text of a part is indexed: about one block of 16 tokens.
const pieceBytes = 64

// prefixIndex finds the earlier prompt that has the longest common prefix with a new one. A prompt is a list of keys,
// each of which is a chained hash of everything up to that point, and the index maps a key to a recent prompt that has
// it. A prompt is entered only to one key beyond what it shares, so text that occurs once takes no memory. The hashes
// are never written to a file.
type prefixIndex map[uint64]*pendingNode

// enter adds a prompt, whose keys keysOf gives. It returns the earlier prompt that shares most leading keys, or nil,
// the number of those keys, and whether the earlier prompt has further keys after them.
func (x prefixIndex) enter(it *pendingNode, keysOf func(*pendingNode) []uint64) (with *pendingNode, common int, goesOn bool) {
	own := keysOf(it)
	known := len(own)
	for known > 0 && x[own[known-1]] == nil {
		known--
	}
	if known > 0 {
		with = x[own[known-1]]
		theirs := keysOf(with)
		common = max(known, lists.CommonPrefixLen(own, theirs)) // the two may agree beyond the keys that were entered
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

// longest adds a prompt, and returns the earlier prompt with the longest common prefix and the number of their equal
// parts. It compares the digests of whole parts first, and then the text of the first part that no earlier prompt has.
func (x prefixIndex) longest(it *pendingNode, texts *journalReader) (with *pendingNode, parts int) {
	with, parts, goesOn := x.enter(it, partKeys)
	if parts < systemPart { // the model or the tools differ, so no text is compared
		return with, parts
	}
	own := partKeys(it)
	fork := tasks.BlockID(own[parts-1], pieceBytes) // this key means that some prompt goes on after the equal parts
	if goesOn {
		x[fork] = cmp.Or(x[fork], with)
	}
	switch {
	case parts == len(own):
	case x[fork] == nil: // no other prompt goes on from here, as with a conversation's next turn, so no text is read
		x[fork] = it
	default:
		with, _, _ = x.enter(it, func(o *pendingNode) []uint64 {
			return pieceKeys(fork, wire.Weighed(texts.part(o, parts), 2*pieceBytes)) // an image fills a piece
		})
	}
	return with, parts
}

// partKeys returns a prompt's keys by parts: key i is a hash of parts 0 to i.
func partKeys(it *pendingNode) []uint64 {
	p := preambleOf(it)
	model := token.Identity(p.model)
	tools := tasks.BlockID(model, p.tools)
	keys := []uint64{model, tools, tasks.BlockID(tools, p.system)}
	for _, run := range runsOf(it) {
		keys = append(keys, tasks.BlockID(keys[systemPart], run))
	}
	return keys
}

// pieceKeys returns first, followed by a chained hash for each whole piece of a text.
func pieceKeys(first uint64, text []byte) []uint64 {
	keys := []uint64{first}
	for ; len(text) >= pieceBytes; text = text[pieceBytes:] {
		keys = append(keys, xxh3.HashSeed(text[:pieceBytes], keys[len(keys)-1]))
	}
	return keys
}

// part returns the text of a prompt's system prompt or of a later part. It is "" in a redacted recording.
func (c *journalReader) part(it *pendingNode, i int) string {
	switch {
	case i == systemPart:
		return string(c.shared(preambleOf(it).system))
	case it.call.Talk.Len() == 0:
		return c.loader.Text(it.call).Talk.Prompt
	}
	return c.message(it, i-preambleParts)
}
