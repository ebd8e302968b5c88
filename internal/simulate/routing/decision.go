package routing

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
)

// Decision is one routing decision with all its inputs: a line of routing_log.jsonl. Pointers are
// nil where a value does not exist.
//
// The caller fills it in this order: Reset, the fields TimeMs to LocalMode, SeeBuckets, the global router,
// ChooseBucket, SeeInstances, the placement, ChooseInstance. If no bucket takes the request, ChooseBucket is the last
// step. Routers record their scores through [Request].Decision. The methods that fill a Decision do nothing on a
// nil one.
type Decision struct {
	TimeMs      float64 `json:"time_ms"`
	RequestID   string  `json:"request_id"`
	SessionID   string  `json:"session_id"`
	InputLength int32   `json:"input_length"`
	GlobalMode  string  `json:"global_mode"`
	LocalMode   string  `json:"local_mode"`

	ChosenBucket     *int32  `json:"chosen_bucket"`
	ChosenBucketName *string `json:"chosen_bucket_name"`
	ChosenInstance   *int32  `json:"chosen_instance"`

	// The candidates are sorted by id. Of more than 64, only the chosen one and the best 16 are kept, and BucketsTotal
	// or InstancesTotal gives the full count. Otherwise these totals are 0.
	Buckets        []BucketCandidate   `json:"bucket_candidates"`
	BucketsTotal   int                 `json:"bucket_candidates_total,omitempty"`
	Instances      []InstanceCandidate `json:"instance_candidates"`
	InstancesTotal int                 `json:"candidates_total,omitempty"`

	GlobalReason      string  `json:"global_reason"`
	LocalReason       *string `json:"local_reason"`
	LengthBucketMatch *bool   `json:"length_bucket_match"` // nil: no bucket's range holds the length
	ProbeMs           float64 `json:"probe_ms"`
	ViewAgeMs         float64 `json:"view_age_ms,omitempty"` // age of the bucket views

	// BestAvailable is the longest cached prefix of the prompt in the whole service. Regret is BestAvailable minus the
	// chosen instance's prefix. Both are in blocks, according to the meta stores at the decision,
	// or to KV events under the KV router.
	BestAvailable int32  `json:"best_available_prefix_blocks"`
	Regret        *int32 `json:"regret_blocks"`

	// Considered lists the instances that the policy chose from, in its own order. It is empty if the
	// policy considered all instances without ranking them.
	Considered []int32 `json:"considered,omitempty"`

	// Outside marks a decision in a live replay on real servers. A client cannot see their queues, blocks, prefixes and
	// prefill times, so those fields are null.
	Outside bool `json:"-"`

	// Pool is prefill or decode in disaggregated serving, where each pool makes a decision.
	Pool string `json:"pool,omitempty"`
	// Ranks is the number of ranks of an instance if it has several. The ids of the chosen
	// instance and the candidates are then targets: instance × Ranks + rank.
	Ranks int    `json:"ranks,omitempty"`
	Class string `json:"class,omitempty"` // in the placement's queue
	Queue *Wait  `json:"queue,omitempty"` // nil: the request was placed at once
	// Priority is set if a policy program gave the request a priority. Smaller is more urgent, whatever the engine.
	Priority *int32 `json:"priority,omitempty"`

	deferred deferredView // the candidates that are still to be read; see [Decision.SeeLater]
}

// Clone returns a copy that stays valid when the record is reused.
func (d *Decision) Clone() Decision {
	c := *d
	c.Buckets = slices.Clone(d.Buckets)
	c.Instances = slices.Clone(d.Instances)
	c.Considered = slices.Clone(d.Considered)
	return c
}

// BucketCandidate is a bucket as the global router saw it, with its terms.
type BucketCandidate struct {
	ID              int32    `json:"bucket_id"`
	Name            string   `json:"name"`
	Min             int32    `json:"input_length_min"`
	Max             *int32   `json:"input_length_max"` // nil: unlimited
	Instances       int32    `json:"num_instances"`
	QueueSum        int32    `json:"queue_len_sum"`
	QueueMax        int32    `json:"queue_len_max"`
	BlocksUsed      int64    `json:"kv_blocks_used_sum"`
	BlocksTotal     int64    `json:"kv_blocks_total_sum"`
	Active          int32    `json:"active_requests"`
	PredictedPrefix int32    `json:"predicted_prefix_blocks"`
	DrainMs         *float64 `json:"estimated_drain_ms"` // nil: the latency model has no estimate
	LengthPenalty   float64  `json:"length_penalty"`
	Load            float64  `json:"load"`
	Miss            float64  `json:"miss"`
	Score           *float64 `json:"score"` // nil: the policy has none
}

// InstanceCandidate is an instance as the local router saw it.
type InstanceCandidate struct {
	ID         int32     `json:"id"`
	Queue      int32     `json:"queue_len"`
	Running    int32     `json:"running"`
	BlocksUsed int32     `json:"kv_blocks_used"`
	Load       float64   `json:"load"`
	Prefix     int32     `json:"prefix_blocks"`
	Score      *float64  `json:"score"`              // nil: the policy has none, or did not consider it
	Probed     *int32    `json:"probed"`             // resident blocks; nil: not probed
	Terms      *Terms    `json:"terms,omitempty"`    // components of the KV router's cost
	Observed   *Observed `json:"observed,omitempty"` // by cache_aware or llm_d
}

// Reset empties the record; its storage is reused.
func (d *Decision) Reset() {
	if d != nil {
		*d = Decision{
			Buckets:    d.Buckets[:0],
			Instances:  d.Instances[:0],
			Considered: d.Considered[:0],
		}
	}
}

// SeeBuckets records the inputs of the global router.
func (d *Decision) SeeBuckets(r *Request, buckets []BucketView) {
	if d == nil {
		return
	}

	for _, v := range buckets {
		b, c := v.Bucket(), v.Counts()
		candidate := BucketCandidate{
			ID: b.ID, Name: b.Name, Min: b.Min, Instances: c.Instances,
			QueueSum: c.QueueSum, QueueMax: c.QueueMax, BlocksUsed: c.BlocksUsed, BlocksTotal: c.BlocksTotal,
			Active: c.Active, PredictedPrefix: v.Predicted(),
			LengthPenalty: LengthPenalty(r.InputTokens, b), Load: BucketLoad(v), Miss: BucketMiss(r.InputTokens, v),
		}
		if b.Max != Unlimited {
			candidate.Max = new(b.Max)
		}
		if ms, ok := v.DrainMs(); ok {
			candidate.DrainMs = new(ms)
		}

		d.Buckets = append(d.Buckets, candidate)
		d.ViewAgeMs = v.AgeMs()
	}
}

// ScoreBucket records the score of a bucket.
func (d *Decision) ScoreBucket(bucket int32, score float64) {
	if d != nil {
		d.Buckets[bucket].Score = new(score)
	}
}

// ChooseBucket records the choice of the global router; home is the [Home] of the
// request.
func (d *Decision) ChooseBucket(c BucketChoice, home int32) {
	if d == nil {
		return
	}
	d.GlobalReason = c.Reason
	if c.Bucket >= 0 {
		d.ChosenBucket, d.ChosenBucketName = new(c.Bucket), new(d.Buckets[c.Bucket].Name)
		if home >= 0 {
			d.LengthBucketMatch = new(home == c.Bucket)
		}
	}
	d.truncateBuckets(c.Bucket)
}

// SeeInstances records the inputs of the local router; loadAlpha is its load_alpha.
func (d *Decision) SeeInstances(v View, loadAlpha float64) {
	if d == nil {
		return
	}
	prefix := v.Prefix()
	for i := range Candidates(v) {
		d.Instances = append(d.Instances, newInstanceCandidate(v, i, prefix[i], loadAlpha))
	}
}

// Score records the score of a target.
func (d *Decision) Score(target int, score float64) {
	if d != nil {
		d.ensureInstance(target).Score = new(score)
	}
}

// Probe records how many leading prompt blocks a probe found on a target.
func (d *Decision) Probe(target int, blocks int32) {
	if d != nil {
		d.ensureInstance(target).Probed = new(blocks)
	}
}

// Consider records the candidate targets, in the policy's order.
func (d *Decision) Consider(targets []int32) {
	if d != nil {
		d.Considered = append(d.Considered[:0], targets...)
	}
}

// ConsiderAll records all targets as candidates.
func (d *Decision) ConsiderAll() {
	if d == nil {
		return
	}
	d.readDeferred()
	for i := range d.Instances {
		d.Considered = append(d.Considered, d.Instances[i].ID)
	}
}

// ChooseInstance records the choice of the placement; bestAvailable is the longest
// prefix(i) in the whole service.
func (d *Decision) ChooseInstance(c Choice, bestAvailable int32) {
	if d == nil {
		return
	}
	if c.Rejected {
		d.LocalReason = new(c.Reason)
		d.truncateInstances(-1)
		return
	}

	d.ChosenInstance = new(c.Target)
	d.LocalReason = new(c.Reason)
	d.ProbeMs = c.DelayMs
	if chosen := d.ensureInstance(int(c.Target)); chosen.Terms == nil { // else the KV router has recorded the regret
		d.Overlaps(chosen.Prefix, bestAvailable)
	}
	d.truncateInstances(c.Target)
}

// ptr returns a pointer to a copy of v. Taking a parameter's address in the caller would allocate
// even when no decision is recorded.

const (
	maxLoggedCandidates = 64 // up to this many, all are kept
	numBestCandidates   = 16 // otherwise, this many of the best
)

// truncateBuckets trims a long list to the chosen bucket and the best by score, penalty and id.
func (d *Decision) truncateBuckets(chosen int32) {
	if len(d.Buckets) <= maxLoggedCandidates {
		return
	}
	d.BucketsTotal = len(d.Buckets)
	d.Buckets = keepBest(d.Buckets,
		func(b *BucketCandidate) bool { return b.ID == chosen },
		func(a, b *BucketCandidate) int {
			return cmp.Or(
				compareScores(a.Score, b.Score),
				cmp.Compare(a.LengthPenalty, b.LengthPenalty),
				cmp.Compare(a.ID, b.ID),
			)
		})
}

// truncateInstances trims a long list to the chosen instance and the best by score, observed values, the policy's
// order, load and id.
func (d *Decision) truncateInstances(chosen int32) {
	// A nonzero InstancesTotal means that [Decision.Seen] has already left candidates out.
	if d.InstancesTotal == 0 && len(d.Instances) <= maxLoggedCandidates {
		return
	}

	d.InstancesTotal = max(d.InstancesTotal, len(d.Instances))
	policyOrder := map[int32]int{}
	for i, id := range d.Considered {
		policyOrder[id] = i - len(d.Considered) // negative, so they sort before the others
	}

	d.Instances = keepBest(d.Instances,
		func(i *InstanceCandidate) bool { return i.ID == chosen },
		func(a, b *InstanceCandidate) int {
			return cmp.Or(
				compareScores(a.Score, b.Score),
				compareObserved(a.Observed, b.Observed),
				cmp.Compare(policyOrder[a.ID], policyOrder[b.ID]),
				cmp.Compare(a.Load, b.Load),
				cmp.Compare(a.ID, b.ID))
		})
	d.Considered = d.Considered[:min(len(d.Considered), numBestCandidates)]
}

// keepBest keeps the chosen candidate and the numBestCandidates best ones, in their original order. It overwrites list.
func keepBest[C any](list []C, isChosen func(*C) bool, compare func(a, b *C) int) []C {
	// An insertion sort into a bounded list finds the best candidates without sorting them all.
	keep := make([]int, 0, numBestCandidates+1) // indexes into list, best first
	for i := range list {
		pos := len(keep)
		for pos > 0 && compare(&list[i], &list[keep[pos-1]]) < 0 {
			pos--
		}
		keep = slices.Insert(keep, pos, i)
		keep = keep[:min(len(keep), numBestCandidates)]
	}

	for i := range list {
		if isChosen(&list[i]) && !slices.Contains(keep, i) {
			keep = append(keep, i)
		}
	}

	// The indexes must ascend, so that moving a candidate forward overwrites none that is still needed.
	slices.Sort(keep)
	for n, i := range keep {
		list[n] = list[i]
	}
	return list[:len(keep)]
}

// compareScores sorts nil scores last.
func compareScores(a, b *float64) int {
	return cmp.Compare(optional.Or(a, math.Inf(1)), optional.Or(b, math.Inf(1)))
}
