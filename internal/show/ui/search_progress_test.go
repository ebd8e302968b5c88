package ui

import (
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAConfirmedFleetStaysOnThePageUntilAnotherIsConfirmed(t *testing.T) {
	progress := searchProgress{setupLetter: "a", priorBestSize: "40 GPUs", priorBestCost: 40}

	for _, c := range []struct {
		event string
		gpus  float64
		want  string
	}{
		{study.EventBest, 48, "the cheapest so far has 40 GPUs"},
		{study.EventBest, 28, "has 28 GPUs, but is not yet confirmed"},
		{study.EventAnswer, 32, "The confirmed answer has 32 GPUs"},
		{study.EventBest, 24, "The confirmed answer has 32 GPUs"},
		{study.EventAnswer, 24, "The confirmed answer has 24 GPUs"},
	} {
		event := study.Event{Event: c.event, Fleet: &study.Fleet{GPUs: c.gpus}}

		var text strings.Builder
		expect.NoError(t, progress.applyEvent(event).Render(&text))

		wantIn(t, text.String(), c.want)
	}
}

func TestAnEstimateIsShownOnlyWhileThereIsNoOtherFleet(t *testing.T) {
	for want, progress := range map[string]searchProgress{
		"an estimate from an excerpt has 28 GPUs, but is not yet confirmed": {priorBestCost: math.Inf(1)},
		"the cheapest so far has 40 GPUs":                                   {priorBestSize: "40 GPUs", priorBestCost: 40},
	} {
		event := study.Event{Event: study.EventEstimate, Fleet: &study.Fleet{GPUs: 28, Estimated: true}}

		var text strings.Builder
		expect.NoError(t, progress.applyEvent(event).Render(&text))

		wantIn(t, text.String(), want)
	}
}

func TestAWithdrawnEstimateLeavesThePage(t *testing.T) {
	progress := searchProgress{setupLetter: "a", priorBestCost: math.Inf(1)}
	progress.applyEvent(study.Event{Event: study.EventEstimate, Fleet: &study.Fleet{GPUs: 28, Estimated: true}})

	var text strings.Builder
	expect.NoError(t, progress.applyEvent(study.Event{Event: study.EventEstimate, Trials: 9}).Render(&text))

	expect.Equal(t, "progress", text.String(), "9 simulations for setup A")
}

func TestADroppedLimitTakesEarlierFleetsOffThePage(t *testing.T) {
	progress := searchProgress{setupLetter: "a", priorBestCost: math.Inf(1)}
	progress.applyEvent(study.Event{Event: study.EventBest, Fleet: &study.Fleet{GPUs: 8}})
	progress.applyEvent(study.Event{Event: study.EventAnswer, Fleet: &study.Fleet{GPUs: 8}})

	var text strings.Builder
	expect.NoError(t, progress.applyEvent(study.Event{Event: study.EventLimitDropped, Trials: 9}).Render(&text))

	expect.Equal(t, "progress", text.String(), "9 simulations for setup A")
}

func TestADroppedLimitTakesEarlierTrialsOffTheCard(t *testing.T) {
	trialAt := func(load float64) study.Event {
		return study.Event{Event: study.EventTrial, Point: &study.Point{Load: &load, Purpose: study.Given}}
	}
	var setup setupResult
	setup.applyEvent(trialAt(4))
	setup.applyEvent(study.Event{Event: study.EventKnee, Knee: &study.Knee{Meets: new(40.0)}})

	setup.applyEvent(study.Event{Event: study.EventLimitDropped})
	setup.applyEvent(trialAt(2))

	expect.Equal(t, "trials", setup.points, []study.Point{*trialAt(2).Point})
	expect.Equal(t, "has a capacity", setup.knee != nil, false)
}
