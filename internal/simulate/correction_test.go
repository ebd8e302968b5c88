package simulate

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// fittedOn writes the correction of a pool by some weights, and returns the change that gives it to another.
func fittedOn(t *testing.T, measured Pool, change func(*regression.Card), weights ...float64) func(*Pool) {
	card := regression.Card{
		Schema:     regression.CardSchema,
		Version:    regression.CardVersion,
		Revision:   regression.RooflineRevision,
		Base:       regression.BaseFactor,
		Settings:   &measured.Latency,
		Deployment: new(measured.Server()),
		Weights:    weights,
		Parts:      make([]string, len(weights)),
	}
	if change != nil {
		change(&card)
	}

	text, err := json.Marshal(card)
	path := filepath.Join(t.TempDir(), "mine.json")
	expect.NoError(t, errors.Join(err, os.WriteFile(path, text, 0o666)))

	return func(p *Pool) {
		p.Latency.Model = "fitted"
		p.Latency.Path = path
	}
}

func TestADoubtOfAFitKeepsItsAdvice(t *testing.T) {
	remedy := advice.On("latency.gpu", "check --gpu")
	addDoubt := func(card *regression.Card) {
		card.Findings = []regression.Finding{
			{Code: "description_in_doubt", Text: "It is slow."},
			{Code: "description_in_doubt", Text: "It is small: check --gpu.", Advice: remedy},
		}
	}

	pool := rooflinePool(t, llamaOnH100, fittedOn(t, rooflinePool(t, llamaOnH100), addDoubt, 1.5))
	expect.Equal(t, "advice", pool.CorrectionFindings()[0].Advice, remedy)
}

func TestOnlyACorrectionOfTheFirstTwoRevisionsIsNotedAsOutdated(t *testing.T) {
	measured := rooflinePool(t, llamaOnH100)
	const note = "outdated_fit note mine.json is from Reprise 0.16.0 or earlier*run reprise fit on a.csv again"
	for revision, want := range []string{note, note, "", ""} {
		fitted := fittedOn(t, measured, func(card *regression.Card) { card.Revision, card.Data = revision, "a.csv" }, 1.5)

		pool := rooflinePool(t, llamaOnH100, fitted)
		otherModel := rooflinePool(t, "vllm h100 qwen3-8b 1", fitted)

		expect.Says(t, revision, textOf(pool.CorrectionFindings()), want)
		expect.Same(t, "for another model", otherModel.CorrectionFindings().Has("outdated_fit"), false)
	}
}

func TestACorrectionSaysHowFarItApplies(t *testing.T) {
	const otherGPU, otherLayout = "vllm h200 llama-3.1-8b 1", "vllm h100 llama-3.1-8b 2"
	one := rooflinePool(t, llamaOnH100)
	slower := fittedOn(t, one, nil, 1.5)
	withTerms := fittedOn(t, one, nil, 1.25, 1.2, 1.2, 1.2) // the factor includes the terms
	hastened := rooflinePool(t, llamaOnH100, func(p *Pool) { p.Latency.Speedup = 2 })

	for _, c := range []struct {
		pool               Pool
		described, finding string
		factor             float64
		assumed            bool
	}{
		{pool: one},
		{pool: rooflinePool(t, llamaOnH100, slower), described: "corrected by mine.json", factor: 1.5},
		{pool: rooflinePool(t, llamaOnH100, withTerms), described: "corrected by mine.json", factor: 1.5},
		{pool: rooflinePool(t, otherLayout, slower), described: "corrected by mine.json", factor: 1.5},
		{pool: rooflinePool(t, otherLayout, withTerms), described: "corrected by mine.json", factor: 1.5},
		{
			pool:      rooflinePool(t, "vllm h100 qwen3-8b 1", slower),
			described: "not corrected", finding: "fit_not_applied*of qwen3-8b on h100-sxm under vllm",
		},
		{
			pool:      rooflinePool(t, otherGPU, slower),
			described: "assumed to be as much slower as in mine.json", finding: "fit_assumed*as much slower",
			factor: 1.5, assumed: true,
		},
		{
			pool:      rooflinePool(t, otherGPU, fittedOn(t, one, nil, 1)),
			described: "assumed to be as much slower as in mine.json", finding: "fit_assumed",
			factor: 1, assumed: true,
		},
		{
			pool:      rooflinePool(t, otherGPU, fittedOn(t, hastened, nil, 1.5)),
			described: "assumed to be as much faster as in mine.json", finding: "as much faster",
			factor: 1.5, assumed: true,
		},
	} {
		expect.Same(t, c.described, c.pool.describeCorrection(), c.described)
		expect.Says(t, c.described, textOf(c.pool.CorrectionFindings()), c.finding)

		d := SingleBucketPlan(c.pool).Deployments()[0]
		expect.Near(t, c.described+": factor", d.Correction, c.factor)
		expect.Equal(t, c.described+": assumed", d.CorrectionAssumed, c.assumed)
	}

	expect.Says(t, "system", DescribeSystem(SingleBucketPlan(rooflinePool(t, llamaOnH100, slower))), "; corrected by mine.json")
}

func TestEveryDoubtIsRepeatedUnderOneOpening(t *testing.T) {
	doubts := func(c *regression.Card) {
		c.Findings = []regression.Finding{
			{Code: "thin_evidence", Text: "First."},
			{Code: "rows_left_out", Text: "Third."},
			{Code: "thin_evidence", Text: "Second."},
			{Code: "no_effect", Text: "Other."},
		}
	}
	pool := rooflinePool(t, llamaOnH100, fittedOn(t, rooflinePool(t, llamaOnH100), doubts, 1.25))

	found := pool.CorrectionFindings()

	expect.Same(t, "findings", len(found), 2)
	expect.Says(t, "doubt", found[0].Text, "factor of 1.25, is in doubt. First. Second.")
	expect.Same(t, "another kind", found[1].Text, "Also for mine.json: Third.")
}

func TestOnlyWhatTheUserMeasuredCountsAsCorrected(t *testing.T) {
	fitted := fittedOn(t, rooflinePool(t, llamaOnH100), nil, 1.5)
	onlyTTFT := fittedOn(t, rooflinePool(t, llamaOnH100), func(c *regression.Card) {
		c.Requests = &regression.RequestCard{Points: []regression.PointCard{{}}}
	}, 1.5)

	type status struct{ corrected, carriedOver bool }
	for want, pools := range map[status][]Pool{
		{corrected: true}: {rooflinePool(t, llamaOnH100, fitted)},
		{corrected: true, carriedOver: true}: {
			rooflinePool(t, "vllm h100 llama-3.1-8b 2", fitted),
			rooflinePool(t, llamaOnH100, fitted, asDecode),
		},
		{corrected: false}: {
			rooflinePool(t, "vllm h200 llama-3.1-8b 1", fitted),
			rooflinePool(t, "vllm h100 qwen3-8b 1", fitted),
			rooflinePool(t, llamaOnH100, onlyTTFT),
		},
	} {
		for i, pool := range pools {
			d := calibratedPools(SingleBucketPlan(pool), 1000)[0]
			expect.Equal(t, i, status{d.hasCorrection, d.isCarriedOver}, want)
		}
	}

	expect.Says(t, "huge prompts on a measured server", textOf(Unmeasured(SingleBucketPlan(rooflinePool(t, llamaOnH100, fitted)), 1e6)), "")

	beyond := calibratedPools(SingleBucketPlan(rooflinePool(t, "vllm h100 llama-3.1-8b 2", fitted)), 1e6)[0]
	expect.Same(t, "huge prompts in another layout", beyond.rangeOf(calibration.TPOT), beyond.Range(calibration.TPOT))

	short := SingleBucketPlan(rooflinePool(t, llamaOnH100))
	short.Buckets[0].Max = 1000
	expect.Says(t, "huge prompts in another bucket", textOf(Unmeasured(short, 1e6)), "")
}

func TestACorrectionOfRandomTokensSaysWhatTextChanges(t *testing.T) {
	const moe = "vllm h100 qwen3-30b-a3b 1"
	fitted := fittedOn(t, rooflinePool(t, moe), func(c *regression.Card) {
		c.Requests = &regression.RequestCard{Points: []regression.PointCard{
			{Predicted: regression.Medians{TPOTMs: 10}, AsText: regression.Medians{TPOTMs: 12}},
			{Predicted: regression.Medians{TPOTMs: 20}, AsText: regression.Medians{TPOTMs: 21}},
			{Predicted: regression.Medians{TPOTMs: 30}},
		}}
	}, 1)

	for routing, want := range map[string]string{"": "of text (TPOT +5.0 % to +20.0 %", "random": "of random tokens", "recorded": ""} {
		p := rooflinePool(t, moe, fitted, func(p *Pool) { p.Latency.Routing = routing })
		expect.Says(t, routing, p.DescribeRouting(), want)
	}
}

func TestTheRangeCoversTheWorstLoadOfAMeasuredServer(t *testing.T) {
	for _, c := range []struct{ measuredMs, low, high float64 }{ // for a predicted TPOT of 10 ms
		{measuredMs: 10.5, low: 0.85, high: 1.17},
		{measuredMs: 13, low: 0.85, high: 1.3},
		{measuredMs: 7, low: 0.7, high: 1.17},
	} {
		addCheck := func(card *regression.Card) {
			check := &regression.PointCard{}
			check.Measured.TPOTMs, check.Predicted.TPOTMs = c.measuredMs, 10
			card.Requests = &regression.RequestCard{Check: check}
		}
		pool := rooflinePool(t, llamaOnH100, fittedOn(t, rooflinePool(t, llamaOnH100), addCheck, 1.2))

		r, _ := RangeOf(SingleBucketPlan(pool), calibration.TPOT, 1000, false)

		expect.Near(t, c, r.Low, c.low)
		expect.Near(t, c, r.High, c.high)
	}
}
