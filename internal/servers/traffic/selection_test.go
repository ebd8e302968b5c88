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
	for period, want := range map[string]string{"1s": "", "90d": "", "999ms": "period", "90d1s": "period", "soon": "period"} {
		_, err := Select("", period)
		expect.Says(t, period, err, want)
	}
}

func TestAQueryNamesItsMetricsAndMatchers(t *testing.T) {
	s, err := Select(`job=a,pod!~'b.*'`, "")
	expect.NoError(t, err)
	expect.Equal(t, "a server", s.selector("vllm:num_requests_waiting"), `{__name__="vllm:num_requests_waiting",job="a",pod!~"b.*"}`)
	expect.Equal(t, "a gateway", s.selector(pickerQueue), `{__name__="llm_d_epp_flow_control_queue_size",pod!~"b.*"}`)
	expect.Equal(t, "all names", len(namesOf()), len(roles))
}

func TestAtMostEightValuesOfALabelAreListed(t *testing.T) {
	v := labelValues{"job": {"a"}, "p": strings.Split("0123456789", "")}
	expect.Equal(t, "list", v.list(2), `p="0", p="1", p="2", p="3", p="4", p="5", p="6", p="7", 2 more`)
}

func TestThePublicPartOfAnAddressHasNoSecret(t *testing.T) {
	for path, want := range map[string]string{
		"HTTPS://u:p@host:1/a?k=v": "https://host:1/a", "http://u:1/p@host": "the URL", "http:///a": "the URL", "http://u:p/q@host": "the URL",
		"http": "http", "s3://a?b": "s3://a?b",
	} {
		expect.Equal(t, path, Public(path), want)
	}
}

func TestRebuiltTrafficTakesNoSelection(t *testing.T) {
	const file = `{"schema":"reprise.rebuilt","version":1,"rows":1,"servers":1,"step_ms":1,"waits_ms":[0]}` + "\n[0,1,1,0]\n"
	for _, c := range []struct{ match, period, want string }{{}, {match: "a=b", want: "match*already"}, {period: "1h", want: "period*already"}} {
		_, err := readTexts(t, c.match, c.period, file)
		expect.Says(t, c, err, c.want)
	}
}

func TestProgressCountsTheHoursOfTheSecondReading(t *testing.T) {
	var heard [][2]int
	Progress.Store(new(func(done, hours int) { heard = append(heard, [2]int{done, hours}) }))
	defer Progress.Store(nil)
	address, s := standIn(t, 2, never, http.NotFound)
	s.length = 61 * time.Minute
	_, err := Fetch(address, s, 0)
	expect.NoError(t, err)
	expect.Equal(t, "61 minutes", heard, [][2]int{{0, 2}, {0, 2}, {1, 2}, {2, 2}})
	_, err = Fetch(address, Selection{}, 0)
	expect.Says(t, "the last day", err, "no series")
	expect.Equal(t, "the last day", heard[len(heard)-1], [2]int{0, 24})
}

func TestAServersOwnPageIsRefusedWithItsMeans(t *testing.T) {
	address, s := standIn(t, 2, 0, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, strings.ReplaceAll(vllm("", 3), ",", "")) })
	_, err := Fetch(strings.Replace(address, "?", "/metrics?", 1), s, 0)
	expect.Says(t, "error", err, "no rate*--input 100 --output 10")
}
