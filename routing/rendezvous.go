package routing

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/token"
)

// rendezvousSeed seeds all affinity hashes.
const rendezvousSeed = 1337

// rendezvousRanking ranks targets for a key by descending weight; the first is the owner. Adding or
// removing a target never moves a key between the other targets.
//
//	weight(key, target) = XXH3-64 (seed 1337) of (key, target), 8 bytes little-endian each
type rendezvousRanking struct{ ranking[uint64] }

func (r *rendezvousRanking) rankTargets(v View, key uint64) []int32 {
	// The weight is inverted, so that the largest sorts first.
	return r.ranking.rankTargets(v, func(i int) uint64 { return ^rendezvousWeight(key, i) })
}

func rendezvousWeight(key uint64, target int) uint64 {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:8], key)
	binary.LittleEndian.PutUint64(b[8:], uint64(target))
	return xxh3.HashSeed(b[:], rendezvousSeed)
}

func sessionKey(session string) uint64 { return xxh3.HashStringSeed(session, rendezvousSeed) }

func prefixKey(keys []token.Key) uint64 {
	var stack [16 * 8]byte
	b := stack[:0]
	for _, key := range keys {
		b = binary.LittleEndian.AppendUint64(b, uint64(key))
	}
	return xxh3.HashSeed(b, rendezvousSeed)
}
