package routing

import "cmp"

// Observed is what cache_aware or llm_d knew of a candidate. Fields that the router does not use are 0.
type Observed struct {
	Match   float64 `json:"match"`              // fraction of the prompt that was sent to the target before
	Waiting int32   `json:"waiting,omitempty"`  // at the last scrape; optimized_baseline adds what it has sent since
	KVUsage float64 `json:"kv_usage,omitempty"` // at the last scrape
	// InFlight counts the requests that were sent to the target and have not ended, if active_request_scorer_weight
	// is above 0.
	InFlight int32 `json:"in_flight,omitempty"`

	// Tokens counts the unmatched prompt tokens of this request,
	// and of the target's requests that have no first token yet.
	Tokens int64   `json:"tokens,omitempty"`
	Score  float64 `json:"score,omitempty"` // the highest wins
}

// Observe records what the router knew of a target.
func (d *Decision) Observe(target int, o Observed) {
	if d != nil {
		d.ensureInstance(target).Observed = new(o)
	}
}

// compareObserved sorts the better candidate first.
func compareObserved(a, b *Observed) int {
	if a == nil || b == nil {
		return 0
	}
	return cmp.Or(
		cmp.Compare(b.Score, a.Score),
		cmp.Compare(a.Tokens, b.Tokens),
		cmp.Compare(b.Match, a.Match),
	)
}

func (o *Observed) appendTo(j *jsonWriter) {
	j.buf = append(j.buf, '{')
	j.writeFloat("match", o.Match)
	j.writeNonZeroInt("waiting", int(o.Waiting))
	j.writeNonZeroFloat("kv_usage", o.KVUsage)
	j.writeNonZeroInt("in_flight", int(o.InFlight))
	j.writeNonZeroInt("tokens", int(o.Tokens))
	j.writeNonZeroFloat("score", o.Score)
	j.buf = append(j.buf, '}')
}
