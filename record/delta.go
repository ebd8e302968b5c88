package record

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/record/internal/chathistory"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/lineage"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// deltaEncoder tracks the journal's contents, so that each call stores only its new tokens,
// messages and experts. It only learns of successful writes. It is safe for concurrent use.
type deltaEncoder struct {
	mu    sync.Mutex
	tree  *lineage.Tree             // the token ids of the calls
	spill *scratch                  // the part of tree that is not in memory
	talks *chathistory.HistoryIndex // the messages of the calls
	// routed maps each call to the number of its leading tokens whose MoE expert ids are in the journal.
	routed map[int64]int
	// images has the image digests of each conversation that the server may hold, by response id and conversation id.
	images map[string][]uint64
}

// residentTokens is how many tokens are kept in memory to find shared prefixes: 32 MiB. The others
// are in a scratch file.
const residentTokens = 8 << 20

// newDeltaEncoder returns an encoder whose scratch file is in dir.
func newDeltaEncoder(dir string, redacted bool) *deltaEncoder {
	spill := &scratch{dir: dir}
	return &deltaEncoder{
		tree: lineage.New(residentTokens, spill), spill: spill, talks: chathistory.New(redacted),
		routed: map[int64]int{}, images: map[string][]uint64{},
	}
}

// close frees the memory and the scratch file.
func (k *deltaEncoder) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.spill.close()
	k.tree, k.talks = lineage.New(0, k.spill), chathistory.New(true)
}

// ids holds a call's token ids and their sources.
type ids struct {
	input, output         []uint32
	inputFrom, outputFrom string // "" if there are none
	images                promptImages
}

// whole reports whether both the prompt and the output have ids.
func (i *ids) whole() bool { return i.inputFrom != "" && i.outputFrom != "" }

// ids encodes a call's token ids for the journal: the longest prefix of the prompt that an earlier call has becomes a
// reference to that call (Base and Keep). It returns nil if there are no ids.
func (k *deltaEncoder) ids(i *ids) *journal.IDs {
	if i.inputFrom == "" && i.outputFrom == "" {
		return nil
	}
	input, placeholders := i.images.mark(i.input)
	k.mu.Lock()
	base, keep := k.tree.Longest(input)
	k.mu.Unlock()
	return &journal.IDs{
		InputFrom: i.inputFrom, OutputFrom: i.outputFrom, Placeholders: placeholders,
		Base: base, Keep: int32(keep), Own: journal.Pack(input[keep:]), Output: journal.Pack(i.output),
	}
}

// learnIDs indexes ids that have been written. Output ids may be added after the prompt's.
func (k *deltaEncoder) learnIDs(seq int64, i *ids) {
	input, _ := i.images.mark(i.input)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree.Len(seq) == 0 {
		k.tree.Add(seq, input)
	}
	k.tree.Add(seq, i.output)
}

// imagesOf returns the images of a call's prompt, including those of the earlier turns that the server holds. It
// remembers them for requests that will continue this conversation.
func (k *deltaEncoder) imagesOf(q *wire.Request, a *wire.Reply) promptImages {
	k.mu.Lock()
	defer k.mu.Unlock()
	digests := slices.Concat(k.images[cmp.Or(q.Previous, q.Conversation)], q.Images)
	for _, id := range []string{a.ID, q.Conversation} {
		if id != "" && len(digests) > 0 && q.API != wire.Chat {
			k.images[strings.Clone(id)] = digests
		}
	}
	return promptImages{digests, a.ImageTokens}
}

// talk encodes a conversation relative to earlier ones.
func (k *deltaEncoder) talk(q *wire.Request, a *wire.Reply) *journal.Talk {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.talks.Entry(q, a)
}

// routes returns the length of the prompt's prefix whose expert ids earlier calls have stored.
func (k *deltaEncoder) routes(i *journal.IDs) int {
	if i == nil {
		return 0
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return min(int(i.Keep), k.routed[i.Base])
}

// learn indexes a call that has been written. routed is the length of its prefix with expert ids.
func (k *deltaEncoder) learn(e *journal.Call, found *ids, a *wire.Reply, routed int) {
	if found.inputFrom != "" {
		k.learnIDs(e.Seq, found)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if e.Talk != nil {
		k.talks.Learn(e.Seq, e.Talk, a)
	}
	if routed > 0 {
		k.routed[e.Seq] = routed
	}
}
