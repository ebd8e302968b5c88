package routing

import "slices"

// Retry is the GlobalReason of a request that is placed again after a crash. It stays in
// its bucket.
const Retry = "retry"

// Terms are the parts of a candidate's cost under the KV router. An overlap is the number of leading prompt blocks that
// the candidate has cached.
type Terms struct {
	// Overlap is the overlap that earns credit: 0 if overlap_score_credit is 0.
	Overlap       int32   `json:"overlap_blocks"`
	PrefillTokens int64   `json:"active_prefill_tokens"`
	PrefillBlocks float64 `json:"prefill_blocks"` // with this request, before the credit
	Credit        float64 `json:"credit_blocks"`
	DecodeBlocks  int64   `json:"decode_blocks"` // with this request
	Requests      int32   `json:"active_requests"`
	HostOverlap   int32   `json:"host_overlap_blocks,omitempty"` // further blocks in the host memory
}

// Wait is the time that a request spent in a placement's queue.
type Wait struct {
	EnteredMs  float64 `json:"entered_ms"`
	ReleasedMs float64 `json:"released_ms"`
}

// Weigh records the cost of a target and its terms.
func (d *Decision) Weigh(target int, cost float64, t Terms) {
	if d != nil {
		c := d.ensureInstance(target)
		c.Score, c.Terms = new(cost), new(t)
	}
}

// Overlaps records the cached prefix blocks of the chosen target and of the best one. The regret is their difference.
// The KV router gives its own overlaps, in place of the meta store's prefixes.
func (d *Decision) Overlaps(chosen, best int32) {
	if d != nil {
		d.BestAvailable, d.Regret = best, new(best-chosen)
	}
}

// Classify records the queue class of the request.
func (d *Decision) Classify(class string) {
	if d != nil {
		d.Class = class
	}
}

// ensureInstance returns the record of a target. It adds a record if the target has not been read yet (see
// [Decision.SeeLater]), or became ready while the request was queued.
func (d *Decision) ensureInstance(target int) *InstanceCandidate {
	if len(d.Instances) > maxLoggedCandidates { // the router records many targets, so read them all at once
		d.readDeferred()
	}

	i, ok := slices.BinarySearchFunc(d.Instances, target, func(c InstanceCandidate, id int) int {
		return int(c.ID) - id
	})
	if !ok {
		c := InstanceCandidate{ID: int32(target)}
		if v := d.deferred.view; v != nil {
			c = newInstanceCandidate(v, target, v.Prefix()[target], d.deferred.loadAlpha)
		}
		d.Instances = slices.Insert(d.Instances, i, c)
	}
	return &d.Instances[i]
}

func (t *Terms) appendTo(j *jsonWriter) {
	j.buf = append(j.buf, '{')
	j.writeInt("overlap_blocks", int64(t.Overlap))
	j.writeInt("active_prefill_tokens", t.PrefillTokens)
	j.writeFloat("prefill_blocks", t.PrefillBlocks)
	j.writeFloat("credit_blocks", t.Credit)
	j.writeInt("decode_blocks", t.DecodeBlocks)
	j.writeInt("active_requests", int64(t.Requests))
	j.writeNonZeroInt("host_overlap_blocks", int(t.HostOverlap))
	j.buf = append(j.buf, '}')
}

// appendOptional writes the fields that exist only with prefill/decode pools, data-parallel ranks, router queues or
// policy programs.
func (d *Decision) appendOptional(j *jsonWriter) {
	if d.Pool != "" {
		j.writeString("pool", d.Pool)
	}
	j.writeNonZeroInt("ranks", d.Ranks)
	if d.Class != "" {
		j.writeString("class", d.Class)
	}
	if d.Queue != nil {
		j.writeKey("queue")
		j.buf = append(j.buf, '{')
		j.writeFloat("entered_ms", d.Queue.EnteredMs)
		j.writeFloat("released_ms", d.Queue.ReleasedMs)
		j.buf = append(j.buf, '}')
	}
	if d.Priority != nil {
		j.writeInt("priority", int64(*d.Priority))
	}
}
