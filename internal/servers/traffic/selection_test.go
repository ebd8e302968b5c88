package traffic

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAPeriodLastsFromASecondTo90Days(t *testing.T) {
	for _, c := range []struct{ period, wantError string }{
		{period: "1s"},
		{period: "90d"},
		{period: "999ms", wantError: "period"},
		{period: "90d1s", wantError: "period"},
		{period: "soon", wantError: "period"},
	} {
		_, err := ParseSelection("", c.period)
		expect.Says(t, c.period, err, c.wantError)
	}
}

func TestAQueryNamesItsMetricsAndMatchers(t *testing.T) {
	selection, err := ParseSelection(`job=a,pod!~'b.*'`, "")
	expect.NoError(t, err)

	expect.Equal(t, "a server", selection.selector("vllm:num_requests_waiting"),
		`{__name__="vllm:num_requests_waiting",job="a",pod!~"b.*"}`)

	// Only the matchers that exclude apply to a gateway's queue.
	expect.Equal(t, "a gateway", selection.selector(pickerQueue),
		`{__name__="llm_d_epp_flow_control_queue_size",pod!~"b.*"}`)

	expect.Equal(t, "all names", len(namesOf()), len(roleByName))
}

func TestAtMostEightValuesOfALabelAreListed(t *testing.T) {
	const minValues = 2 // leaves out job
	labels := labelValues{"job": {"a"}, "p": strings.Split("0123456789", "")}
	expect.Equal(t, "list", labels.format(minValues), `p="0", p="1", p="2", p="3", p="4", p="5", p="6", p="7", 2 more`)
}

func TestThePublicPartOfAnAddressHasNoSecret(t *testing.T) {
	for path, want := range map[string]string{
		"HTTPS://u:p@host:1/a?k=v": "https://host:1/a",

		// Nothing of an invalid URL is shown.
		"http://u:1/p@host": "the URL",
		"http:///a":         "the URL",
		"http://u:p/q@host": "the URL",

		// What is no HTTP URL stays as it is.
		"http":     "http",
		"s3://a?b": "s3://a?b",
	} {
		expect.Equal(t, path, RedactURL(path), want)
	}
}

func TestRebuiltTrafficTakesNoSelection(t *testing.T) {
	const file = `{"schema":"reprise.rebuilt","version":1,"rows":1,"servers":1,"step_ms":1,"waits_ms":[0]}` + "\n[0,1,1,0]\n"

	for _, c := range []struct{ match, period, wantError string }{
		{}, // no selection
		{match: "a=b", wantError: "match*already"},
		{period: "1h", wantError: "period*already"},
	} {
		_, err := readTexts(t, c.match, c.period, file)
		expect.Says(t, c, err, c.wantError)
	}
}

func TestProgressCountsTheHoursOfTheSecondReading(t *testing.T) {
	type progressReport struct{ doneHours, totalHours int }
	var reports []progressReport
	Progress.Store(new(func(done, hours int) {
		reports = append(reports, progressReport{done, hours})
	}))
	defer Progress.Store(nil)

	// Fetch first reads the counts of requests, in two batches that report 0 hours done, and then all metrics at once.
	address, selection := fakePrometheus{requestsPerMinute: 2}.start(t)
	selection.length = 61 * time.Minute
	_, err := Fetch(address, selection, 0)
	expect.NoError(t, err)
	expect.Equal(t, "61 minutes", reports,
		[]progressReport{{0, 2}, {0, 2}, {2, 2}})

	// The default period is the last day. It has no samples, so Fetch stops after the counts.
	_, err = Fetch(address, Selection{}, 0)
	expect.Says(t, "the last day", err, "no series")
	expect.Equal(t, "the last day", reports[len(reports)-1], progressReport{doneHours: 0, totalHours: 24})
}

func TestAServersOwnPageIsRefusedWithItsMeans(t *testing.T) {
	// Without the commas before their empty labels, the series are in the format of a /metrics page.
	const finishedRequests = 3
	page := strings.ReplaceAll(vllmSeries("", finishedRequests), ",", "")
	servePage := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) }
	address, selection := fakePrometheus{requestsPerMinute: 2, override: servePage}.start(t)

	pageAddress := strings.Replace(address, "?", "/metrics?", 1)
	_, err := Fetch(pageAddress, selection, 0)
	expect.Says(t, "error", err, "no rate*--input 100 --output 10")
}
