package docs_test

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/mooncake"
)

func TestTheBucketStudyCanBeRepeated(t *testing.T) {
	rows := regexp.MustCompile(`(?m)^\| (.+?) \| ([\d.]+) \| ([\d.]+) \| ([\d.]+) \| ([\d.]+) \|(.*)\|$`).FindAllStringSubmatch(page(t, "../examples/buckets/README.md"), -1)
	if len(rows) == 0 {
		t.Fatal("the study has no table")
	}
	hour := filepath.Join(t.TempDir(), "hour.jsonl")
	drawn := longPrompts(t)
	w, err := mooncake.Create(hour, drawn.Header())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(trace.Each(drawn, w.Write), w.Close()); err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		t.Run(row[1], func(t *testing.T) {
			t.Parallel()
			sources := config.Sources{File: "../examples/buckets/buckets.yaml", Trace: []string{hour}}
			if set := strings.Trim(row[6], " `"); set != "" {
				sources.Set = strings.Split(set, "` `")
			}
			result, err := simulate(t.Context(), sources)
			if err != nil {
				t.Fatal(err)
			}
			l := result.Summary.Latencies
			for i, got := range []float64{l.TTFT.Mean, l.TTFT.P99, l.TPOT.Mean, l.E2E.Mean} {
				if want, _ := strconv.ParseFloat(row[2+i], 64); math.Abs(got/want-1) > 5e-4 {
					t.Errorf("figure %d is %v, the page says %v", i+1, got, want)
				}
			}
		})
	}
}

func simulate(ctx context.Context, sources config.Sources) (*config.Result, error) {
	c, err := config.Load(sources)
	if err != nil {
		return nil, err
	}
	run, err := config.Prepare(ctx, c, config.Options{})
	if err != nil {
		return nil, err
	}
	return run.Run(ctx)
}
