package metrics

import "github.com/reprise-sim/reprise/internal/tier"

// From returns the field that counts the blocks from a tier, such as that of a kvcache.Source.
func (t *Tiers) From(source tier.Tier) *int32 {
	return [tier.Count]*int32{tier.Device: &t.L0, tier.Host: &t.L1, tier.Remote: &t.Remote}[source]
}

// from returns the field that sums the blocks from a tier.
func (b *BucketSummary) from(source tier.Tier) *float64 {
	return [tier.Count]*float64{tier.Device: &b.L0Blocks, tier.Host: &b.L1Blocks, tier.Remote: &b.RemoteBlocks}[source]
}

// Found returns the blocks from all tiers together. They must be known.
func (t *Tiers) Found() (blocks int32) {
	for source := range tier.Count {
		blocks += *t.From(source)
	}
	return blocks
}

// unknown marks the counts of all tiers as unknown.
func (t *Tiers) unknown() {
	for source := range tier.Count {
		*t.From(source) = -1
	}
}
