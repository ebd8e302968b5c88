package tokenize

import (
	"slices"
	"strings"
	"sync"
)

// maxMemoBytes bounds the texts and the ids of a [Memo].
var maxMemoBytes = 64 << 20

// Memo keeps one model's token ids of the texts between special tokens. Its zero value is empty, and it is safe for
// concurrent use. A full memo starts anew, so each open conversation has its history tokenized once more.
type Memo struct {
	mu        sync.Mutex
	idsByText map[string][]uint32
	numBytes  int
}

func (m *Memo) find(text string) (ids []uint32, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	ids, found = m.idsByText[text]
	return ids, found
}

func (m *Memo) add(text string, ids []uint32) {
	const bytesPerID, bytesPerEntry = 4, 64

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.idsByText == nil || m.numBytes > maxMemoBytes {
		m.idsByText = map[string][]uint32{}
		m.numBytes = 0
	}

	// The text is a part of a whole prompt, which it would otherwise keep in memory.
	m.idsByText[strings.Clone(text)] = ids
	m.numBytes += len(text) + bytesPerID*cap(ids) + bytesPerEntry
}

// EncodeAgain is [Model.Encode] with special unset, for prompts that repeat the messages of earlier ones. It tokenizes
// only the messages that the memo lacks.
func (m *Model) EncodeAgain(text string, memo *Memo) ([]uint32, error) {
	segments := m.rawAddedTokens.split(text)
	idsBySegment := make([][]uint32, len(segments))

	for i, s := range segments {
		var err error
		switch {
		case s.token != nil:
			idsBySegment[i] = []uint32{s.token.ID}
		case i == 0 && (m.metaspace.prependScheme == "first" || len(segments) == 1):
			// That scheme puts a space only before the first segment. A text without special tokens seldom comes again.
			idsBySegment[i], err = m.Encode(s.text, false)
		default:
			idsBySegment[i], err = m.encodeSegment(s.text, memo)
		}
		if err != nil {
			return nil, err
		}
	}
	return slices.Concat(idsBySegment...), nil
}

// encodeSegment returns the ids of a text that follows a special token. The caller must not change them.
func (m *Model) encodeSegment(text string, memo *Memo) ([]uint32, error) {
	if ids, found := memo.find(text); found {
		return ids, nil
	}

	ids, err := m.appendIDs(nil, text, afterToken)
	if err == nil {
		memo.add(text, ids)
	}
	return ids, err
}
