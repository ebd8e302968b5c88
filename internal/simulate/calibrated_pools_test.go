package simulate

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const (
	sparseMoE   = "vllm h200-sxm deepseek-v3.2 8"
	ordinaryMoE = "vllm h200-sxm deepseek-v3 8"
)

func TestAThinlyMeasuredModelGetsAFindingInsideTheMeasuredRegion(t *testing.T) {
	single := SingleBucketPlan(rooflinePool(t, sparseMoE))
	pair := SingleBucketPlan(rooflinePool(t, sparseMoE, asPrefill), rooflinePool(t, sparseMoE, asDecode))

	for name, c := range map[string]struct {
		plan     *Plan
		prompt   int64
		finding  string
		inRegion bool
	}{
		"other attention": {SingleBucketPlan(rooflinePool(t, ordinaryMoE)), 1000, "", true},
		"one pool":        {single, 1000, "Few measurements cover*engine's version. Benchmark", true},
		"huge prompts":    {single, 1e6, "prompts of*Few measurements cover", false},
		"a pair":          {pair, 1000, "Few measurements cover*P/D disaggregation", false},
	} {
		expect.Says(t, name, textOf(Unmeasured(c.plan, c.prompt)), c.finding)
		expect.Equal(t, name, IsInMeasuredRegion(c.plan, c.prompt), c.inRegion)
	}
}

func TestAFitGivesAThinlyMeasuredModelTheRangesOfOthers(t *testing.T) {
	ordinary := calibratedPools(SingleBucketPlan(rooflinePool(t, ordinaryMoE)), 1000)
	for _, carried := range []bool{false, true} {
		pools := calibratedPools(SingleBucketPlan(rooflinePool(t, sparseMoE)), 1000)
		pools[0].hasCorrection = true
		pools[0].isCarriedOver = carried

		expect.Says(t, "finding", textOf(unmeasuredFindings(pools)), "")
		expect.Equal(t, "TPOT", widestRange(pools, calibration.TPOT), calibration.CorrectedRange(carried))
		expect.Equal(t, "TTFT", widestRange(pools, calibration.TTFT), widestRange(ordinary, calibration.TTFT))
	}
}

func TestAGPUIsUnmeasuredWithoutPublishedRunsOrAFit(t *testing.T) {
	onH200 := SingleBucketPlan(rooflinePool(t, ordinaryMoE))
	onT4 := SingleBucketPlan(rooflinePool(t, "vllm t4 qwen3-0.6b 1"))
	fittedPools := calibratedPools(onT4, 1000)
	fittedPools[0].hasCorrection = true

	expect.Equal(t, "with published runs", len(UnmeasuredGPUs(onH200)), 0)
	expect.Equal(t, "without any", UnmeasuredGPUs(onT4), []string{"t4"})
	expect.Equal(t, "with a fit", len(unmeasuredGPUsOf(fittedPools)), 0)
}
