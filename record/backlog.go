package record

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"

	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/record/internal/journal"
)

// backlog keeps pending lookups of token ids in the journal's blob file until their turn comes. A lookup contains the
// text of its call, so it is encrypted if it holds a secret or the recording is redacted. Only this process has the
// key.
type backlog struct {
	r      *Recorder
	cipher cipher.AEAD
}

func newBacklog(r *Recorder) backlog {
	key := make([]byte, 32)
	_, _ = rand.Read(key)                         // it never fails
	block, _ := aes.NewCipher(key)                // the key has a valid length
	gcm, _ := cipher.NewGCMWithRandomNonce(block) // the block is AES
	return backlog{r, gcm}
}

// put writes a lookup. It returns nil if that fails.
func (b backlog) put(l *lookup) *journal.Waiting {
	text, err := json.Marshal(l)
	if err != nil { // the request is not JSON, so it has no ids
		return nil
	}
	w := &journal.Waiting{Seq: l.Seq, Encrypted: b.r.opts.Redact || b.r.journal.Reveals(l.Body) || b.r.journal.Reveals(text)}
	if w.Encrypted {
		text = b.cipher.Seal(nil, nil, text, nil)
	}
	var ok bool
	w.Offset, ok = b.r.journal.Blob(text)
	w.Size, w.Checksum = int32(len(text)), linelog.Checksum(text)
	if !ok || !b.r.append(&journal.Entry{Waiting: w}) {
		return nil
	}
	return w
}

// get reads a lookup back.
func (b backlog) get(w *journal.Waiting) (*lookup, error) {
	f, err := os.Open(journal.BlobPath(b.r.opts.Journal))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text := make([]byte, max(0, w.Size))
	if _, err := f.ReadAt(text, w.Offset); err != nil || linelog.Checksum(text) != w.Checksum {
		return nil, errors.New(f.Name() + " is damaged")
	}
	if w.Encrypted {
		text, err = b.cipher.Open(nil, nil, text, nil)
		if err != nil {
			return nil, err
		}
	}
	l := new(lookup)
	return l, json.Unmarshal(text, l)
}
