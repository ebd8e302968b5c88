package deploy

import (
	"math"
)

// TightCache returns the bytes of a tight KV cache without the usual error of its estimate, or 0 if the cache is not
// tight. worse reports a greater doubt: the server may not start, or its weights may take far more.
func (d *Deployment) TightCache() (bytes float64, worse bool) {
	if !d.hasUncertainCache() {
		return 0, false
	}
	cache := d.Memory.Bytes(d.Memory.Blocks)
	repacks := d.repacksExperts() && d.Memory.Weights >= cache
	if cache > tightBytes {
		return 0, repacks
	}
	return max(0, cache-reserveError), repacks || cache <= reserveError || d.riskAtStart() != ""
}

// tightBytes is the size up to which the error of its estimate matters to a KV cache.
const tightBytes = 4 * reserveError

// LongestRequest returns the most tokens of a prompt and its answer that the server accepts.
func (d *Deployment) LongestRequest() int {
	context, _ := d.context()
	if context <= 0 {
		return math.MaxInt32
	}
	return context
}
