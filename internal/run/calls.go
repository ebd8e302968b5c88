package run

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
)

// calls counts the properties of a run's calls that findings and expected ranges depend on.
type calls struct {
	all     int64
	prompts []int64 // in bins of promptBin tokens
	session bool    // some call belongs to a session
	buckets []bucketCalls
}

// bucketCalls counts the served calls of a bucket that are longer than its model's context.
type bucketCalls struct {
	pool    *Pool // the one that generates the output
	model   string
	context int32 // math.MaxInt32 if unknown

	beyond  int64
	longest int32
}

const promptBin = 1024

func newCalls(plan *Plan) *calls {
	c := &calls{buckets: make([]bucketCalls, len(plan.Buckets))}
	for i := range plan.Pools {
		p := &plan.Pools[i]
		b := bucketCalls{pool: p, context: math.MaxInt32}
		if d := p.deployed(); d != nil && d.Model.Positions > 0 {
			b.model, b.context = d.Model.Name, int32(min(d.Model.Positions, math.MaxInt32))
		}
		c.buckets[p.Bucket] = b
	}
	return c
}

func (c *calls) add(r *metrics.Row) {
	bin := (int(max(r.InputTokens, 0)) + promptBin - 1) / promptBin
	if missing := bin + 1 - len(c.prompts); missing > 0 {
		c.prompts = append(c.prompts, make([]int64, missing)...)
	}
	c.prompts[bin]++
	c.all++
	c.session = c.session || r.Session != ""
	if r.Bucket < 0 || r.Status == metrics.Rejected {
		return
	}
	if b, tokens := &c.buckets[r.Bucket], r.InputTokens+r.OutputTokens; tokens > b.context {
		b.beyond, b.longest = b.beyond+1, max(b.longest, tokens)
	}
}

// p90Prompt returns the 90th percentile of the prompts' lengths, rounded up to a whole bin.
func (c *calls) p90Prompt() int64 {
	var below int64
	for bin, n := range c.prompts {
		if below += n; 10*below >= 9*c.all {
			return int64(bin) * promptBin
		}
	}
	return 0
}
