package deploy

import (
	"math"
)

// TightCache returns the bytes of a tight KV cache without the usual error of its estimate, or 0 if the cache is not
// tight. isRisky reports a greater uncertainty: the server may not start, or its weights may take far more.
func (d *Deployment) TightCache() (bytes float64, isRisky bool) {
	if !d.hasUncertainCache() {
		return 0, false
	}

	cacheBytes := d.Memory.Bytes(d.Memory.Blocks)
	repacks := d.repacksExperts() && d.Memory.Weights >= cacheBytes
	if cacheBytes > tightCacheBytes {
		return 0, repacks
	}
	return max(0, cacheBytes-estimateErrorBytes), repacks || cacheBytes <= estimateErrorBytes || d.riskAtStart() != ""
}

// tightCacheBytes is the size up to which the error of its estimate matters to a KV cache.
const tightCacheBytes = 4 * estimateErrorBytes

// LongestRequest returns the most tokens of a prompt and its answer that the server accepts.
func (d *Deployment) LongestRequest() int {
	context, _ := d.contextLimit()
	if context <= 0 {
		return math.MaxInt32
	}
	return context
}
