package metrics

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/screen"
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
func bucketShares(buckets []BucketSummary, width int) []string {
	if len(buckets) < 2 {
		return nil
	}
	t := screen.NewTable("bucket (%)", "GPU", "host", "remote", "miss", "length match", "utilisation")
	for i := range buckets {
		b := &buckets[i]
		all := b.blocks()
		row := []any{b.Name}
		for _, share := range []float64{
			ratio(b.L0Blocks, all), ratio(b.L1Blocks, all), ratio(b.RemoteBlocks, all), ratio(b.MissBlocks, all),
			b.LengthMatchRate, b.Utilisation,
		} {
			row = append(row, figure(100*share))
		}
		t.Add(row...)
	}
	return t.Lines(width)
}

// blocks returns the full blocks of the prompts of all admitted requests.
func (b *BucketSummary) blocks() float64 {
	return b.L0Blocks + b.L1Blocks + b.RemoteBlocks + b.MissBlocks
}

// tierLine describes the loads from lower cache tiers over all buckets, or returns "" if there were
// none.
func tierLine(buckets []BucketSummary) string {
	var sum BucketSummary
	for i := range buckets {
		b := &buckets[i]
		if math.IsNaN(b.blocks()) { // no request was admitted
			continue
		}
		sum.Requests += b.Requests
		sum.L0Blocks += b.L0Blocks
		sum.L1Blocks += b.L1Blocks
		sum.RemoteBlocks += b.RemoteBlocks
		sum.MissBlocks += b.MissBlocks
		sum.RemoteStaleBlocks += b.RemoteStaleBlocks
		sum.LoadWaitMs += b.LoadWaitMs
	}
	if !(sum.L1Blocks+sum.RemoteBlocks+sum.RemoteStaleBlocks > 0) {
		return ""
	}
	all := sum.blocks()
	return fmt.Sprintf("%s %% of prompt blocks from GPU memory, %s %% from host memory, %s %% from other instances, %s %% computed; %.0f were gone when fetched; loads took %s ms per request",
		figure(100*sum.L0Blocks/all), figure(100*sum.L1Blocks/all), figure(100*sum.RemoteBlocks/all), figure(100*sum.MissBlocks/all),
		sum.RemoteStaleBlocks, figure(sum.LoadWaitMs/float64(sum.Requests)))
}
