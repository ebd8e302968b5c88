package token

// Skip returns s without its first n tokens, so that s.Extend(n, s.Skip(n)) has the content of s.
// It is nil if no token is left.
func (s *Seq) Skip(n int) (rest *Seq) {
	for _, p := range s.parts(nil) {
		if n >= p.numTokens {
			n -= p.numTokens
			continue
		}

		l := p.leaf.firstTokens(p.numTokens)
		l.Length -= n
		switch {
		case l.BlockIDs != nil: // the remainder of the split block becomes its own leaf
			l.BlockIDs = l.BlockIDs[n/l.BlockSize:]
			head := l.firstTokens(min(l.BlockSize-n%l.BlockSize, l.Length))
			rest = rest.withLeaf(rest.Len(), head)
			l.BlockIDs, l.Length = l.BlockIDs[1:], l.Length-head.Length
		case l.Tokens != nil:
			l.Tokens = l.Tokens[n:]
		default:
			l.Offset += n
		}

		rest, n = rest.withLeaf(rest.Len(), l), 0
	}
	return rest
}
