package metrics

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
)

// bucketLatencies renders a row for each of several buckets, and one for the requests that reached none.
func bucketLatencies(s *Summary, width int) []string {
	if len(s.PerBucket) < 2 {
		return nil
	}
	t := screen.NewTable("bucket (ms)", "requests", "completed", "TTFT mean", "p99", "TPOT mean", "E2E mean", "p99")
	for i := range s.PerBucket {
		b := &s.PerBucket[i]
		l := &b.Latencies
		t.Add(b.Name, b.Requests, b.Completed,
			figure(l.TTFT.Mean), figure(l.TTFT.P99), figure(l.TPOT.Mean), figure(l.E2E.Mean), figure(l.E2E.P99))
	}
	if n := s.Accounting.Reasons[Rejected.String()][NoBucket]; n > 0 {
		t.Add("(no bucket)", n, 0, "–", "–", "–", "–", "–")
	}
	return t.Lines(width)
}

// bucketShares renders each bucket's cache sources, length match rate and utilisation.
func (v view) bucketShares(width int) []string {
	buckets := v.PerBucket
	if len(buckets) < 2 || v.brief {
		return nil
	}
	heads := []string{"bucket (%)"}
	for _, source := range shownTiers(buckets) {
		heads = append(heads, source.String())
	}
	t := screen.NewTable(append(heads, "miss", "length match", "utilisation")...)
	for i := range buckets {
		b := &buckets[i]
		all, row := b.blocks(), []any{b.Name}
		for _, source := range shownTiers(buckets) {
			row = append(row, percentage(ratio(*b.from(source), all)))
		}
		t.Add(append(row, percentage(ratio(b.MissBlocks, all)), percentage(b.LengthMatchRate), percentage(b.Utilisation))...)
	}
	return t.Lines(width)
}

// blocks returns the full blocks of the prompts of all admitted requests.
func (b *BucketSummary) blocks() float64 {
	all := b.MissBlocks
	for source := range tier.Count {
		all += *b.from(source)
	}
	return all
}

// tiered reports whether some pool is known to have a lower cache tier.
func (s *Summary) tiered() bool {
	return slices.ContainsFunc(s.Deployments, func(d Deployment) bool { return d.Tiered })
}

// tierLine describes the loads from lower cache tiers over all buckets. It returns "" if there were
// none, unless the fleet is tiered.
func tierLine(buckets []BucketSummary, tiered, brief bool) string {
	var sum BucketSummary
	for i := range buckets {
		b := &buckets[i]
		if math.IsNaN(b.blocks()) { // no request was admitted
			continue
		}
		sum.Requests += b.Requests
		for source := range tier.Count {
			*sum.from(source) += *b.from(source)
		}
		sum.MissBlocks += b.MissBlocks
		sum.RemoteStaleBlocks += b.RemoteStaleBlocks
		sum.LoadWaitMs += b.LoadWaitMs
	}
	all := sum.blocks()
	fetched := all-sum.L0Blocks-sum.MissBlocks+sum.RemoteStaleBlocks > 0
	if all == 0 || !fetched && !tiered {
		return ""
	}
	var shares []string
	for _, source := range shownTiers(buckets) {
		shares = append(shares, source.String()+" "+human.Percent(*sum.from(source)/all))
	}
	line := "hit rates: " + strings.Join(shares, ", ")
	if brief {
		return line
	}
	line += fmt.Sprintf("; %s of the prompt blocks were computed; %.0f were evicted before they could be fetched", human.Percent(sum.MissBlocks/all), sum.RemoteStaleBlocks)
	if sum.LoadWaitMs == 0 { // the loads were part of the passes
		return line
	}
	return line + fmt.Sprintf("; loads took %s ms per request", figure(sum.LoadWaitMs/float64(sum.Requests)))
}

// storeLine describes the shared stores of all buckets, or returns "" if there are none.
func storeLine(buckets []BucketSummary, durationMs float64, brief bool) string {
	var sum StorageSummary
	for i := range buckets {
		if s := buckets[i].Storage; s != nil {
			sum.Stores += s.Stores
			sum.GiB += s.GiB
			sum.UsedGiB += s.UsedGiB
			sum.WrittenGiB += s.WrittenGiB
			sum.ReadGiB += s.ReadGiB
		}
	}
	if sum.Stores == 0 {
		return ""
	}
	line := fmt.Sprintf("%s of %s GiB used", figure(sum.UsedGiB), figure(sum.GiB))
	if sum.Stores > 1 {
		line += fmt.Sprintf(" in %d stores", sum.Stores)
	}
	if brief {
		return line
	}
	if len(buckets) > 1 {
		line += " (each bucket has its own store, and no fetch crosses a border)"
	}
	rate := func(gib float64) string { return figure(ratio(gib*(1<<30)/1e6, durationMs)) }
	return line + fmt.Sprintf("; %s GiB written, %s GiB read, or %s and %s GB/s on average", figure(sum.WrittenGiB), figure(sum.ReadGiB), rate(sum.WrittenGiB), rate(sum.ReadGiB))
}
