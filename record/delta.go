package record

import (
	"sync"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/lineage"
	"github.com/reprise-sim/reprise/record/internal/talk"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// deltaEncoder tracks the journal's contents, so that each call stores only its new tokens,
// messages and experts. It only learns of successful writes. It is safe for concurrent use.
type deltaEncoder struct {
	mu    sync.Mutex
	tree  *lineage.Tree
	spill *scratch
	talks *talk.Book
	// routed maps each call to the length of its prefix that has expert ids.
	routed map[int64]int
}

// residentTokens is how many tokens are kept in memory to find shared prefixes: 32 MiB. The others
// are in a scratch file.
const residentTokens = 8 << 20

// newDeltaEncoder returns an encoder whose scratch file is in dir.
func newDeltaEncoder(dir string, redacted bool) *deltaEncoder {
	spill := &scratch{dir: dir}
	return &deltaEncoder{tree: lineage.New(residentTokens, spill), spill: spill, talks: talk.New(redacted), routed: map[int64]int{}}
}

// close frees the memory and the scratch file.
func (k *deltaEncoder) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.spill.close()
	k.tree, k.talks = lineage.New(0, k.spill), talk.New(true)
}

// ids holds a call's token ids and their sources.
type ids struct {
	input, output         []uint32
	inputFrom, outputFrom string // "" if there are none
}

// whole reports whether both the prompt and the output have ids.
func (i *ids) whole() bool { return i.inputFrom != "" && i.outputFrom != "" }

// ids encodes i relative to earlier calls. It returns nil if there are no ids.
func (k *deltaEncoder) ids(i *ids) *journal.IDs {
	if i.inputFrom == "" && i.outputFrom == "" {
		return nil
	}
	k.mu.Lock()
	base, keep := k.tree.Longest(i.input)
	k.mu.Unlock()
	return &journal.IDs{
		InputFrom: i.inputFrom, OutputFrom: i.outputFrom,
		Base: base, Keep: int32(keep), Own: journal.Pack(i.input[keep:]), Output: journal.Pack(i.output),
	}
}

// learnIDs indexes ids that have been written. Output ids may be added after the prompt's.
func (k *deltaEncoder) learnIDs(seq int64, input, output []uint32) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree.Len(seq) == 0 {
		k.tree.Add(seq, input)
	}
	k.tree.Add(seq, output)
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
		k.learnIDs(e.Seq, found.input, found.output)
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
