package sheet

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/internal/tracetest"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// servedIn formats the TTFT, latency, instance and end of each request of a log.
func servedIn(t *testing.T, text string) string {
	t.Helper()
	tr, err := openWith(t, Options{}, text)
	if err != nil {
		return err.Error()
	}
	tracetest.Check(t, tr)

	var parts []string
	for _, task := range tracetest.Tasks(t, tr) {
		n := &task.Nodes[0]
		if r := tasks.Recorded(n); r != nil {
			ttftMs, latencyMs := r.FirstTokenMs-r.StartMs, r.EndMs-r.StartMs
			part := fmt.Sprintf("%.0f %.0f %s%s", ttftMs, latencyMs, r.Instance, n.Details.Finish)
			parts = append(parts, strings.TrimSpace(part))
		}
	}
	return strings.Join(parts, ", ")
}

// The first token takes 80 ms, and the other 100 take 20 ms each, which makes 2080 ms.
func TestEverySpellingGivesTheSameMeasuredTimes(t *testing.T) {
	for _, c := range []struct{ names, cells string }{
		{"ttft_ms,latency_ms", "80,2080"},
		{"TTFT (s),Duration (s)", "0.08,2.08"},
		{"ttft,latency", "80,2080"},
		{"ttft,latency", "0.08,2.08"},
		{"ttft,latency", "80,2.08"},
		{"ttft,latency", "0.08,2080"},
		{"ttft,duration", "80000000,2080000000"},
		{"time_to_first_token,e2e_us", "80,2080000"},
		{"ttft,latency", "80 ms,2.08s"},
		{"ttft_ms,tpot_ms", "80,20"},
		{"ttft,tpot", "0.08,0.02"},
		{"gen_ai.server.time_to_first_token,gen_ai.server.request.duration", "0.08,2.08"},
		{"completionStartTime,endTime", "2026-03-02T14:00:00.080Z,2026-03-02T14:00:02.080Z"},
	} {
		text := "timestamp,prompt_tokens,completion_tokens," + c.names + "\n2026-03-02T14:00:00Z,500,101," + c.cells + "\n"
		if got := servedIn(t, text); got != "80 2080" {
			t.Errorf("%s = %s: %s", c.names, c.cells, got)
		}
	}

	for _, text := range []string{
		"timestamp;prompt_tokens;completion_tokens;ttft_s;latency_s\n1,5;500;101;0,08;2,08\n",
		"start_time,prompt_tokens,completion_tokens,first_token_at,end_time\n1772460000,500,101,1772460000.08,1772460002.08\n",
		`{"call_type":"acompletion","startTime":1772460000,"completionStartTime":1772460000.08,"endTime":1772460002.08,"response_time":0.08,"prompt_tokens":500,"completion_tokens":101}`,
		`{"request_created_at":"2026-03-02T14:00:00Z","request_model":"m","prompt_tokens":500,"completion_tokens":101,"time_to_first_token":80,"delay_ms":2080}`,
		`{"timestamp":"2026-03-02T14:00:00Z","usage":{"prompt_tokens":500,"completion_tokens":101},"metrics":{"ttft_ms":80,"latency_ms":2080}}`,
	} {
		if got := servedIn(t, text); got != "80 2080" {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func TestNoMeasuredCellRefusesARow(t *testing.T) {
	got := servedIn(t, `timestamp,prompt_tokens,completion_tokens,ttft_ms,latency_ms,pod,status,error
1,500,101,80,2080,a,200,
2,500,101,,2080,b,OK,false
3,500,101,-1,timeout,,,
4,500,101,0,1e999,,,
5,500,50,80,1000,,499,
6,500,50,80,1000,,503,
7,500,50,80,1000,,200,connection reset
8,500,50,80,1000,,Cancelled,
`)

	want := "80 2080 a, NaN 2080 b, NaN NaN, NaN NaN, 80 1000 cancelled, 80 1000 error, 80 1000 error, 80 1000 cancelled"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestALogWithoutMeasuredTimesRecordsNothing(t *testing.T) {
	for _, text := range []string{
		"timestamp,prompt_tokens,completion_tokens,pod,status\n1,500,101,a,500\n",
		"prompt_tokens,completion_tokens,ttft_ms\n500,101,80\n",
		"timestamp,prompt_tokens,completion_tokens,first_token_time\n100,500,101,0.08\n",
	} {
		if got := servedIn(t, text); got != "" {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func TestARetriedRequestBelongsToTheLastServer(t *testing.T) {
	got := servedIn(t, `timestamp,prompt_tokens,completion_tokens,ttft_ms,latency_ms,upstream_addr
1,500,101,80,2080,a:80
2,500,101,80,2080,"a:80, b:80"
3,500,101,80,2080,"a:80, b:80 : [::1]:80"
`)

	if want := "80 2080 a:80, 80 2080 b:80, 80 2080 [::1]:80"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAVagueTotalGivesWayToTheTimesOfItsRequest(t *testing.T) {
	for _, c := range []struct{ columns, cells string }{
		{"end_time,wall_time", "3.58,183.2"},
		{"end_time,total_s", "3.58,183.2"},
		{"tpot_ms,wall_time", "20,183.2"},
		{"region,total_s", "eu,2.08"},
	} {
		text := "start_time,input_tokens,output_tokens,ttft_ms," + c.columns + "\n1.5,500,101,80," + c.cells + "\n"

		expect.Equal(t, text, servedIn(t, text), "80 2080")
	}
}

func TestAVagueTotalGivesWayToTheTPOTOfARequestWithoutAStart(t *testing.T) {
	log, err := openWith(t, Options{Measurement: true}, "input_tokens,output_tokens,ttft_ms,tpot_ms,wall_time\n500,101,80,20,183.2\n")

	expect.NoError(t, err)
	recorded := tasks.Recorded(&tracetest.Tasks(t, log)[0].Nodes[0])
	expect.Equal(t, "latency", recorded.EndMs-recorded.StartMs, 2080)
}
