package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// fakeMeasurement describes a program for which any file is a benchmark, or else metrics.
type fakeMeasurement struct {
	isMetrics   bool
	tpotRatio   float64 // real servers have up to 1.4
	factor      float64 // of the fit; 0 refuses it
	findingCode string  // of the fit
}

// run finds a fleet of three GPUs, or of five if the margin is 60 %.
func (m fakeMeasurement) run(_ context.Context, args []string, _ io.Reader, stdout, _ io.Writer) error {
	var text string
	switch args[0] {
	case "trace":
		text = `{"format":"vllm-bench"}`
		if m.isMetrics {
			text = `{"format":"rebuilt"}`
		}
	case "simulate":
		return writeRebuiltTraffic(flagValue(args, "out"))
	case "explain":
		text = fmt.Sprintf(`{"normal":%t,"loads":[{"tpot_ms":{"measured":%g,"expected":1,"low":0.7,"high":1.4}}]}`,
			m.tpotRatio > 0.7 && m.tpotRatio < 1.4, m.tpotRatio)
	case "fit":
		if m.factor == 0 {
			return errors.New("the times are implausible")
		}
		const card = `{"schema":"reprise.latency","settings":{"gpu":"l4","model_name":"qwen3-32b"},"weights":[%g],"findings":[{"code":%q}],"digest":"one"}`
		return os.WriteFile(flagValue(args, "out"), fmt.Appendf(nil, card, m.factor, m.findingCode), 0o600)
	case "sweep":
		engine := cmp.Or(flagValue(args, "engine"), "vllm")
		text = strings.Replace(sweepJSON(4, true), `"model":`, `"engine":"`+engine+`","model":`, 1)
	case "recommend":
		percent := toNumber(strings.TrimSuffix(cmp.Or(flagValue(args, "margin"), "15"), "%"))
		text = fmt.Sprintf(`{"margin":%g,`, percent/100) + threeReplicas[1:]
		if percent == 60 {
			text = strings.Replace(text, `"Three","gpus":3`, `"Five","gpus":5`, 1)
		}
	}

	_, err := io.WriteString(stdout, text)
	return err
}

func writeRebuiltTraffic(dir string) error {
	return errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(dir+"/"+tasks.RebuiltFile, nil, 0o600))
}

// searchedMargins returns the value of --margin in each search since the last time.
func (s *testServer) searchedMargins() (margins []string) {
	for _, c := range s.takeCommands() {
		if c.args[0] == "recommend" {
			margins = append(margins, flagValue(c.args, "margin"))
		}
	}
	return margins
}

func TestTheSearchAllowsForASlowerMeasurementOrSaysThatItDoesNot(t *testing.T) {
	const meets, unsized = "within the SLO", "not sized for the speed that you measured"
	for _, c := range []struct {
		name        string
		measurement fakeMeasurement
		entered     string
		margins     []string
		want        string
	}{
		{name: "as predicted", measurement: fakeMeasurement{tpotRatio: 1.1, factor: 1.1}, margins: []string{""}, want: meets},
		{name: "faster", measurement: fakeMeasurement{tpotRatio: 0.5, factor: 0.5}, margins: []string{""}, want: meets},
		{name: "faster, and refused", measurement: fakeMeasurement{tpotRatio: 0.2}, margins: []string{""}, want: meets},
		{
			name: "slower, but as some real servers are", measurement: fakeMeasurement{tpotRatio: 1.3, factor: 1.25},
			margins: []string{"25%"}, want: meets + "*The margin comes from your benchmark",
		},
		{
			name: "slower metrics", measurement: fakeMeasurement{isMetrics: true, tpotRatio: 1.5, factor: 1.5},
			margins: []string{"50%"}, want: meets + "*The margin comes from your metrics",
		},
		{
			name: "in doubt", measurement: fakeMeasurement{tpotRatio: 1.8, factor: 1.6, findingCode: "description_in_doubt"},
			margins: []string{"", "60%"}, want: unsized + "*not as you have described it*you need 5 GPUs",
		},
		{
			name: "refused", measurement: fakeMeasurement{tpotRatio: 4},
			margins: []string{""}, want: unsized + "*4.00 times*may be too small",
		},
		{
			name: "a smaller margin is entered", measurement: fakeMeasurement{tpotRatio: 1.8, factor: 1.6}, entered: "0",
			margins: []string{"0%", "60%"}, want: unsized + "*you have entered*you need 5 GPUs",
		},
		{
			name: "a larger margin is entered", measurement: fakeMeasurement{tpotRatio: 1.8, factor: 1.6}, entered: "70",
			margins: []string{"70%"}, want: meets,
		},
	} {
		s := startServer(t, c.measurement.run)
		form := s.formAfterDrop("a.gpu=l4&margin="+c.entered, "a measurement")

		text := visibleText(s.postForm("/fleet", form...)["fleet"])

		expect.Equal(t, c.name+": margins", s.searchedMargins(), c.margins)
		expect.Says(t, c.name, text, c.want)
		expect.Equal(t, c.name+": meets the SLO", strings.Contains(text, meets), strings.HasPrefix(c.want, meets))
	}
}

// formAfterFit returns a form in which the page's fit has been applied to a dropped measurement.
func (s *testServer) formAfterFit(query string) []string {
	form := s.formAfterDrop(query, "a measurement")
	offers := buttonSettings(s.postForm("/answer", form...)["explained"])
	return slices.Clip(withValues(form, offers[len(offers)-1]))
}

func TestAnAppliedFitLeavesTheMarginToTheSearch(t *testing.T) {
	s := startServer(t, fakeMeasurement{tpotRatio: 1.8, factor: 1.6}.run)
	form := s.formAfterFit("a.gpu=l4")

	s.postForm("/fleet", form...)
	expect.Equal(t, "with the fit", s.searchedMargins(), []string{""})

	s.postForm("/fleet", append(form, "a.unfitted", "on")...)
	expect.Equal(t, "after opting out", s.searchedMargins(), []string{"60%"})
}

func TestAContradictionHoldsForEachSetupWithTheMeasuredGPUAndEngine(t *testing.T) {
	for _, c := range []struct {
		name           string
		measurement    fakeMeasurement
		setupB         string
		headline, card string
	}{
		{name: "a copy", measurement: fakeMeasurement{tpotRatio: 2}, setupB: "b.gpu=l4&b.tp=8", headline: "benchmark contradicts", card: "No verdict"},
		{name: "another GPU", measurement: fakeMeasurement{tpotRatio: 2}, setupB: "b.gpu=h100-sxm", headline: "contradicts", card: "Meets the SLO"},
		{name: "another engine", measurement: fakeMeasurement{tpotRatio: 2}, setupB: "b.gpu=l4&b.engine=sglang", headline: "contradicts", card: "Meets the SLO"},
		{name: "slower metrics", measurement: fakeMeasurement{isMetrics: true, tpotRatio: 1.5}, setupB: "b.gpu=l4", headline: "metrics contradict", card: "No verdict"},
		{name: "faster metrics", measurement: fakeMeasurement{isMetrics: true, tpotRatio: 0.5}, setupB: "b.gpu=l4", headline: "can serve", card: "Meets the SLO"},
	} {
		s := startServer(t, c.measurement.run)

		got := s.postForm("/answer", s.formAfterDrop("a.gpu=l4&"+c.setupB, "a measurement")...)

		expect.Says(t, c.name+": headline", visibleText(got["headline"]), c.headline)
		expect.Says(t, c.name+": setup B", visibleText(got["result-b"]), c.card)
	}
}

func TestOnlyAFitInDoubtLeavesWhenItsServerChanges(t *testing.T) {
	for _, c := range []struct {
		name, findingCode string
		change            []string
		stays             bool
	}{
		{name: "another layout", findingCode: "description_in_doubt", change: []string{"a.tp", "8"}},
		{name: "another GPU", findingCode: "ttft_unexplained", change: []string{"a.gpu", "h100-sxm"}},
		{name: "another price", findingCode: "description_in_doubt", change: []string{"a.price", "9"}, stays: true},
		{name: "another setup", findingCode: "description_in_doubt", change: []string{"b.gpu", "h100-sxm"}, stays: true},
		{name: "a sound fit", change: []string{"a.tp", "8"}, stays: true},
	} {
		s := startServer(t, fakeMeasurement{tpotRatio: 0.6, factor: 0.66, findingCode: c.findingCode}.run)
		form := s.formAfterFit("a.gpu=l4&a.tp=4")

		got := s.postForm("/answer", append(form, c.change...)...)

		expect.Equal(t, c.name+": is used", strings.Contains(got["commands"], "--fitted"), c.stays)
		expect.Equal(t, c.name+": is shown", got["file-fitted"] != "", c.stays)
		expect.Equal(t, c.name+": leaves its field", strings.Contains(got["upload"], `data-dropped="fitted=`), !c.stays)
		expect.Equal(t, c.name+": is offered anew", strings.Contains(got["explained"], "Use the measured speed"), !c.stays)
	}
}
