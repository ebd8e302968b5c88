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

// fakeMeasurement describes a program for which any file is a benchmark, or else metrics or a request log.
type fakeMeasurement struct {
	isMetrics   bool
	logged      string  // the attainment by the times of a request log; "" for a benchmark or metrics
	tpotRatio   float64 // real servers have up to 1.4
	factor      float64 // of the fit; 0 refuses it
	findingCode string  // of the fit
}

// run finds a fleet of three GPUs, or of five if the margin is 60 %, or none if it is 90 %.
func (m fakeMeasurement) run(_ context.Context, args []string, _ io.Reader, stdout, _ io.Writer) error {
	var text string
	switch args[0] {
	case "trace":
		text = `{"format":"vllm-bench"}`
		if m.isMetrics {
			text = `{"format":"rebuilt"}`
		}
		if m.logged != "" {
			text = `{"format":"csv","tasks":500,"calls":500,"measured_calls":500}`
		}
	case "simulate":
		if m.logged != "" {
			const summary = `{"sla":{"attain":0.95},"logged":{"attainment":{"measured":%s},"median_tpot":{"measured_ms":%g,"simulated_ms":1}}}`
			text = fmt.Sprintf(summary, m.logged, m.tpotRatio)
			break
		}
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
		if m.logged == "0.03" {
			text = fmt.Sprintf(`{"missed_log":{"attainment":0.03,"needs_today":%t},`, percent == 15) + text[1:]
		}
		if percent == 60 {
			text = strings.Replace(text, `"Three","gpus":3`, `"Five","gpus":5`, 1)
		}
		if percent == 90 {
			text = `{"margin":0.9}`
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
			name: "in doubt, but the fleet holds", measurement: fakeMeasurement{tpotRatio: 1.5, factor: 1.4, findingCode: "thin_evidence"},
			margins: []string{"", "40%"}, want: meets + "*this fleet is still enough",
		},
		{
			name: "a slower log", measurement: fakeMeasurement{logged: "0.03", tpotRatio: 2, factor: 1.33},
			margins: []string{"33%"}, want: meets + "*The margin comes from your log",
		},
		{
			name: "a slower log of a fleet with room to spare", measurement: fakeMeasurement{logged: "1", tpotRatio: 2, factor: 1.33},
			margins: []string{"33%"}, want: meets + "*The margin comes from your log",
		},
		{
			name: "a log as predicted", measurement: fakeMeasurement{logged: "1", tpotRatio: 1.1},
			margins: []string{""}, want: meets,
		},
		{
			name: "a log of another fleet", measurement: fakeMeasurement{logged: "0.03", tpotRatio: 4},
			margins: []string{""}, want: unsized + "*The TPOT in your log is 4.00 times",
		},
		{
			name: "no fleet holds at the log's speed", measurement: fakeMeasurement{logged: "0.03", tpotRatio: 2, factor: 1.9},
			margins: []string{"90%", "", "90%"}, want: unsized + "*no fleet was found with a margin of 90",
		},
		{
			name: "too slow for any margin", measurement: fakeMeasurement{tpotRatio: 2.5, factor: 2.2},
			margins: []string{""}, want: unsized + "*no margin can be so large*may be too small",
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
		{
			name: "refused, but within the entered margin", measurement: fakeMeasurement{tpotRatio: 1.3}, entered: "50",
			margins: []string{"50%"}, want: meets,
		},
	} {
		s := startServer(t, c.measurement.run)
		form := s.formAfterDrop("a.gpu=l4&a.instances=1&margin="+c.entered, "a measurement")

		text := visibleText(s.postForm("/fleet", form...)["fleet"])

		expect.Equal(t, c.name+": margins", s.searchedMargins(), c.margins)
		expect.Says(t, c.name, text, c.want)
		expect.Equal(t, c.name+": meets the SLO", strings.Contains(text, meets), strings.HasPrefix(c.want, meets))
	}
}

func TestALogIsFittedOnlyToAFleetWhoseSizeTheUserHasGiven(t *testing.T) {
	const hint = "enter the fleet that wrote it as setup A"
	for query, want := range map[string]string{"": "", "a.gpu=l4": "", "a.instances=1": "33%", "a.instances=4": "33%"} {
		s := startServer(t, fakeMeasurement{logged: "0.03", tpotRatio: 2, factor: 1.33}.run)

		text := visibleText(s.postForm("/fleet", s.formAfterDrop(query, "a log")...)["fleet"])

		expect.Equal(t, query+": margins", s.searchedMargins(), []string{want})
		expect.Equal(t, query+": asks for the fleet", strings.Contains(text, hint), want == "")
	}
}

func TestALogThatMayProveADeploymentIsLeftToItsSearch(t *testing.T) {
	const compose = "services:\n  vllm:\n    image: vllm/vllm-openai\n    command: --model Qwen/Qwen3-32B\n"
	for attainment, want := range map[string]string{"1": "", "0.03": "33%"} {
		s := startServer(t, fakeMeasurement{logged: attainment, tpotRatio: 2, factor: 1.33}.run)
		_, id := s.dropFile("compose.yaml", compose)

		s.postForm("/fleet", append(s.formAfterDrop("a.gpu=l4", "a log"), "a.files", id)...)

		expect.Equal(t, attainment+": margins", s.searchedMargins(), []string{want})
	}
}

func TestALogThatMissesTheSLOQualifiesTheFirstSetup(t *testing.T) {
	for _, c := range []struct{ logged, headline, cardA string }{
		{logged: "0.032", headline: "in the simulation, but your log misses it*3.2 % of its requests", cardA: "missed in your log"},
		{logged: "0.96", headline: "can serve", cardA: "Meets the SLO"},
	} {
		s := startServer(t, fakeMeasurement{logged: c.logged, tpotRatio: 2}.run)

		got := s.postForm("/answer", s.formAfterDrop("a.gpu=l4&b.gpu=l4&b.instances=2", "a log")...)

		expect.Says(t, c.logged+": headline", visibleText(got["headline"]), c.headline)
		expect.Says(t, c.logged+": setup A", visibleText(got["result-a"]), c.cardA)
		expect.Says(t, c.logged+": setup B", visibleText(got["result-b"]), "Meets the SLO")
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
