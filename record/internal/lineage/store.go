package lineage

import (
	"encoding/binary"
	"io"
	"slices"
)

// Spill is a scratch file.
type Spill interface {
	io.ReaderAt
	io.WriterAt
}

// store holds the tokens of the tree's runs: those most recently added or read back in memory, and the others in a
// file.
type store struct {
	limit, held int    // the most tokens to keep in memory, and their current number
	resident    []*run // oldest first
	spill       Spill
	size        int64 // bytes in spill
	buffer      []byte
}

// add creates a run with a copy of tokens.
func (s *store) add(seq int64, from int, tokens []uint32) *run {
	r := &run{seq: seq, from: from, length: len(tokens), offset: -1}
	s.admit(r, slices.Clone(tokens))
	return r
}

// tokens returns the tokens of a run, or nil if they are lost.
func (s *store) tokens(r *run) []uint32 {
	if r.tokens != nil || r.offset < 0 {
		return r.tokens
	}
	s.buffer = slices.Grow(s.buffer[:0], 4*r.length)[:4*r.length]
	if _, err := s.spill.ReadAt(s.buffer, r.offset); err != nil {
		return nil
	}
	tokens := make([]uint32, r.length)
	for i := range tokens {
		tokens[i] = binary.LittleEndian.Uint32(s.buffer[4*i:])
	}
	s.admit(r, tokens)
	return tokens
}

// admit keeps a run's tokens in memory, and evicts the oldest runs to make room.
func (s *store) admit(r *run, tokens []uint32) {
	for len(s.resident) > 0 && s.held+r.length > s.limit {
		s.evict(s.resident[0])
		s.resident = s.resident[1:]
	}
	r.tokens = tokens
	s.held = s.held + r.length
	s.resident = append(s.resident, r)
}

// evict frees a run's tokens, after writing them to the file unless they are there. If that fails, they are lost.
func (s *store) evict(r *run) {
	if r.offset < 0 {
		s.buffer = s.buffer[:0]
		for _, id := range r.tokens {
			s.buffer = binary.LittleEndian.AppendUint32(s.buffer, id)
		}
		if _, err := s.spill.WriteAt(s.buffer, s.size); err == nil {
			r.offset, s.size = s.size, s.size+int64(len(s.buffer))
		}
	}
	r.tokens, s.held = nil, s.held-r.length
}
