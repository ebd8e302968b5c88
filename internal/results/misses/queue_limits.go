package misses

import (
	"cmp"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/runs"
)

// limitDuring names the limit that a call's rank had reached while the call waited. Each limit needs its own evidence,
// and none is named merely because the others were not reached.
func (t *causeTester) limitDuring(k *rank, fromMs, admitMs float64) queueLimit {
	running := k.runningCalls.loadDuring(justBefore(admitMs), admitMs)
	switch p := k.pool; {
	case p.MaxSeqs == 0: // the limits are unknown
		return limitUnknown
	case running.calls >= fullFraction*float64(p.MaxSeqs):
		return limitMaxSeqs
	case t.hadFullCache(k, fromMs, admitMs, running):
		return limitKVMemory
	}

	// A forward pass that uses up the token budget has a prompt in it.
	const minPrefillFraction = 0.9
	if k.prefillTime.msBetween(fromMs, admitMs) >= minPrefillFraction*(admitMs-fromMs) {
		return limitTokenBudget
	}
	return limitUnknown
}

// hadFullCache reports whether a rank's KV cache was full in most samples of a period. Without samples, the tokens of the
// running calls decide, which overlooks shared prefixes and sliding windows.
func (t *causeTester) hadFullCache(k *rank, fromMs, toMs float64, running callLoad) bool {
	t.readCacheSamples.Do(t.addCacheSamples)
	if samples := k.cacheSamples.sumBetween(fromMs, toMs); samples.total > 0 {
		return 2*samples.full >= samples.total
	}
	return running.tokens >= fullFraction*float64(k.pool.KVTokens)
}

// cacheSamples counts the rows of instances.csv, and those in which the KV cache is full.
type cacheSamples struct{ total, full float64 }

//lint:ignore U1000 a type parameter calls it, which staticcheck does not see
func (s cacheSamples) plus(o cacheSamples, sign float64) cacheSamples {
	return cacheSamples{s.total + float64(sign*o.total), s.full + float64(sign*o.full)}
}

// addCacheSamples reads the use of the KV caches from instances.csv. A cache is also full if it has no room for one more
// call of the mean size. The file sums up the ranks of an instance, so it says nothing of an instance with several.
func (r *Run) addCacheSamples() {
	// A file that cannot be read counts as missing, since the explanation does not need it.
	table, _ := (&runs.Run{Dir: r.Dir}).Table(rundir.SamplesFile, runs.SampleColumns)

	type instanceName struct {
		bucket, pool string
		instance     float64
	}
	rankByInstance := map[instanceName]*rank{}
	for key, k := range r.fleet.ranks {
		if key.rank == 0 && r.fleet.ranks[rankKey{key.poolKey, key.instance, 1}] == nil {
			rankByInstance[instanceName{r.bucketName(key.bucket), key.role.String(), float64(key.instance)}] = k
		}
	}

	buckets, pools := table.Texts("bucket"), table.Texts("pool")
	instances, running := table.Numbers("instance"), table.Numbers("running")
	usedBlocks, allBlocks := table.Numbers("kv_blocks_used"), table.Numbers("kv_blocks_total")
	for i, atMs := range table.Numbers("time_ms") {
		k := rankByInstance[instanceName{buckets.At(i), pools.At(i), instances[i]}]
		usage := usedBlocks[i] / allBlocks[i]
		if k == nil || !(usage >= 0 && atMs >= 0) {
			continue
		}

		sample := cacheSamples{total: 1}
		if usage >= fullFraction || usage+usage/max(1, running[i]) > 1 {
			sample.full = 1
		}
		k.cacheSamples = append(k.cacheSamples, timedAmount[cacheSamples]{atMs, sample})
	}

	for _, k := range rankByInstance {
		k.cacheSamples.accumulate()
	}
}

// busyTime holds the periods in which something went on. The method merge joins those that overlap, which
// [busyTime.msBetween] requires.
type busyTime []busyPeriod

type busyPeriod struct {
	fromMs, toMs float64
	earlierMs    float64 // the length of all earlier periods
}

func (b *busyTime) merge() {
	slices.SortFunc(*b, func(p, q busyPeriod) int { return cmp.Compare(p.fromMs, q.fromMs) })

	merged := (*b)[:0]
	for _, p := range *b {
		if len(merged) == 0 {
			merged = append(merged, p)
		} else if last := &merged[len(merged)-1]; p.fromMs <= last.toMs {
			last.toMs = max(last.toMs, p.toMs)
		} else {
			p.earlierMs = last.earlierMs + last.toMs - last.fromMs
			merged = append(merged, p)
		}
	}
	*b = merged
}

func (b busyTime) msBetween(fromMs, toMs float64) float64 {
	msUntil := func(atMs float64) float64 {
		n := sort.Search(len(b), func(i int) bool { return b[i].fromMs > atMs })
		if n == 0 {
			return 0
		}
		return b[n-1].earlierMs + min(atMs, b[n-1].toMs) - b[n-1].fromMs
	}
	return msUntil(toMs) - msUntil(fromMs)
}
