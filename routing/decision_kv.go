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
		c := d.instance(target)
		c.Score, c.Terms = ptr(cost), ptr(t)
	}
}

// Overlaps records the cached prefix blocks of the chosen target and of the best one. The regret is their difference.
// The KV router gives its own overlaps, in place of the meta store's prefixes.
func (d *Decision) Overlaps(chosen, best int32) {
	if d != nil {
		d.BestAvailable, d.Regret = best, ptr(best-chosen)
	}
}

// Classify records the queue class of the request.
func (d *Decision) Classify(class string) {
	if d != nil {
		d.Class = class
	}
}

// instance returns the record of a target. It adds a record if the target has not been read yet (see
// [Decision.SeeLater]), or became ready while the request was queued.
func (d *Decision) instance(target int) *InstanceCandidate {
	if len(d.Instances) > maxCandidates { // the router names many, so read them all at once
		d.seeAll()
	}
	at, ok := slices.BinarySearchFunc(d.Instances, target, func(c InstanceCandidate, id int) int { return int(c.ID) - id })
	if !ok {
		c := InstanceCandidate{ID: int32(target)}
		if v := d.unseen.view; v != nil {
			c = seeInstance(v, target, v.Prefix()[target], d.unseen.loadAlpha)
		}
		d.Instances = slices.Insert(d.Instances, at, c)
	}
	return &d.Instances[at]
}

func (t *Terms) appendTo(j *object) {
	j.b = append(j.b, '{')
	j.integer("overlap_blocks", int64(t.Overlap))
	j.integer("active_prefill_tokens", t.PrefillTokens)
	j.number("prefill_blocks", t.PrefillBlocks)
	j.number("credit_blocks", t.Credit)
	j.integer("decode_blocks", t.DecodeBlocks)
	j.integer("active_requests", int64(t.Requests))
	j.total("host_overlap_blocks", int(t.HostOverlap))
	j.b = append(j.b, '}')
}

// appendOptional writes the fields that exist only with prefill/decode pools, data-parallel ranks, router queues or
// policy programs.
func (d *Decision) appendOptional(j *object) {
	if d.Pool != "" {
		j.text("pool", d.Pool)
	}
	j.total("ranks", d.Ranks)
	if d.Class != "" {
		j.text("class", d.Class)
	}
	if d.Queue != nil {
		j.key("queue")
		j.b = append(j.b, '{')
		j.number("entered_ms", d.Queue.EnteredMs)
		j.number("released_ms", d.Queue.ReleasedMs)
		j.b = append(j.b, '}')
	}
	if d.Priority != nil {
		j.integer("priority", int64(*d.Priority))
	}
}
