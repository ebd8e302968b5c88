package report

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// agentTrace writes tasks whose calls alternate with a tool. In task N, the tool takes N times 100 ms.
func agentTrace(t *testing.T, numTasks, numCalls int) string {
	text := []byte(`{"schema":"reprise.trace","version":1}` + "\n")
	for task := 1; task <= numTasks; task++ {
		start := `"not_before_ms":0`
		for call := range numCalls {
			id := fmt.Sprint(task, "-", call)
			text = fmt.Appendf(text, `{"id":"c%s","task":"t%d","kind":"llm",%s,"input":{"length":9},"output":{"length":2}}`+"\n",
				id, task, start)
			text = fmt.Appendf(text, `{"id":"r%s","task":"t%d","kind":"tool","name":%q,"duration_ms":%d,"after":[{"id":"c%[1]s"}]}`+"\n",
				id, task, nameWithMarkup, 100*task)
			start = fmt.Sprintf(`"after":[{"id":"r%s"}]`, id)
		}
	}

	path := filepath.Join(t.TempDir(), "agent.jsonl")
	mustSucceed(t, os.WriteFile(path, text, 0o666))
	return path
}

func simulateTrace(t *testing.T, name, path string, set ...string) string {
	return simulateExample(t, name, "sessions.yaml", append(set, "trace.path="+path, "trace.block_size=null")...)
}

func simulateAgent(t *testing.T, name string, set ...string) string {
	return simulateTrace(t, name, agentTrace(t, 5, 2), set...)
}

func tasksHTML(t *testing.T, dirs ...string) string {
	section, err := reportOf(t, dirs...).renderTasks()
	mustSucceed(t, err)

	var html strings.Builder
	mustSucceed(t, section.Render(&html))
	return html.String()
}

func TestTheSlowestAndAMedianTaskComeFirst(t *testing.T) {
	html := tasksHTML(t, simulateAgent(t, "run"))

	expect.Says(t, "table", html, ">t5 (slowest)<*>t3 (median)<*>600 ms<*>t4<*>t2<*>t1<")
	expect.Says(t, "a tool's name", html, "tool &lt;img src=x&gt;")
}

func TestOnlyTheSlowestCopyOfATaskIsDrawn(t *testing.T) {
	section := taskSection{ids: []string{"a~round2", "b", "a~round3", "a~2", "c~2~round2", "b~2", "c", "d"}}

	// The first two are the slowest task and the median one.
	expect.Equal(t, "positions", section.positionsToDraw(), []int{0, 1, 4, 7})
}

func TestEachSideHasItsOwnToolTimes(t *testing.T) {
	html := tasksHTML(t, simulateAgent(t, "base"), simulateAgent(t, "slow", "arrival.tools=scaled:1.5"))

	firstChart, _, _ := strings.Cut(html[strings.Index(html, "<details open"):], "</details>")
	expect.Says(t, "chart", firstChart, "t5 (slowest)*base: *takes 500 ms*slow: *takes 750 ms")
}

func TestARunWithoutItsTraceShowsItsCalls(t *testing.T) {
	path := agentTrace(t, 1, 2)
	dir := simulateTrace(t, "run", path)
	mustSucceed(t, os.Remove(path))

	html := tasksHTML(t, dir)

	expect.Says(t, "section", html, "only its calls are drawn*>200 ms<*call c1-0*call c1-1")
}

func TestTasksAddAtMostAMegabyte(t *testing.T) {
	slow.Skip(t)
	for _, c := range []struct {
		numTasks, numCalls int
		note               string
	}{
		{numTasks: 10_000, numCalls: 2, note: "20 of 10,000 tasks are drawn"},
		{numTasks: 3, numCalls: 2000, note: "2 of 3 tasks are drawn*Only the first"},
	} {
		html := tasksHTML(t, simulateTrace(t, "run", agentTrace(t, c.numTasks, c.numCalls), "output.samples=false"))

		expect.Says(t, "note", html, c.note)
		expect.Equal(t, len(html), len(html) <= 1e6, true)
	}
}

func TestAPageHasNoEmptyPlotAndNoCurveOfOnePoint(t *testing.T) {
	for _, limit := range []string{"limits.requests=0", "limits.requests=1"} {
		var html strings.Builder

		mustSucceed(t, reportOf(t, simulateExample(t, "run", "mooncake.yaml", limit)).WriteHTML(&html))

		expect.Equal(t, limit, strings.Contains(html.String(), `id="plot-ttft`), false)
		expect.Equal(t, limit, strings.Contains(html.String(), `id="tasks"`), false)
	}
}
