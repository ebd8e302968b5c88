package record_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/replay/record/internal/graph"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/journal"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/otlp"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// wrongShapesFile lists the shapes whose tasks are not their jobs.
const wrongShapesFile = "testdata/wrong_job_shapes.txt"

// stepShapes are the jobs of the table. A job of one step has no link.
var stepShapes = []struct {
	kind  stepKind
	steps []int
	links []stepLink
}{
	{kind: singleCalls, steps: []int{1}, links: []stepLink{noLink}},
	{kind: singleCalls, steps: []int{2, 3, 5}, links: []stepLink{noLink, quoteLink, conversationLink}},
	{kind: toolLoops, steps: []int{1, 2}, links: []stepLink{noLink}},
	{kind: toolLoops, steps: []int{2}, links: []stepLink{quoteLink}},
	{kind: subAgents, steps: []int{1, 2}, links: []stepLink{noLink}},
	{kind: parallelFirst, steps: []int{2}, links: []stepLink{noLink, quoteLink}},
	{kind: parallelSecond, steps: []int{3}, links: []stepLink{noLink, quoteLink}},
}

// tableOfShapes has each job of stepShapes under each client.
func tableOfShapes() (shapes []jobShape) {
	for _, row := range stepShapes {
		for _, steps := range row.steps {
			for _, link := range row.links {
				job := jobShape{kind: row.kind, steps: steps, link: link, reaction: 6 * time.Millisecond}
				shapes = append(shapes, underEachClient(job)...)
				if steps == 1 || link != noLink { // otherwise nothing shows where a job ends
					shapes = append(shapes, underRateLimits(job)...)
				}
			}
		}
	}
	return shapes
}

func underEachClient(shape jobShape) (shapes []jobShape) {
	for _, shape.systemNamesJob = range []bool{false, true} {
		for _, shape.jobs = range []int{3, 12} {
			for _, shape.workers = range []int{1, 3} {
				for _, shape.pause = range []time.Duration{0, 30 * time.Second} {
					shapes = append(shapes, shape)
				}
			}
		}
	}
	return shapes
}

// underRateLimits returns a job under clients that pause after every few jobs, with each kind of system prompt.
func underRateLimits(shape jobShape) (shapes []jobShape) {
	shape.jobs = 12
	shape.pause = 3 * time.Second
	for _, shape.workers = range []int{1, 3} {
		shape.jobsPerPause = 3 + shape.workers

		numbered, quoting := shape, shape
		numbered.systemNamesJob = true
		quoting.systemQuotesJob = true
		shapes = append(shapes, shape, numbered, quoting)
	}
	return shapes
}

// journalRoutes are the ways in which calls reach a journal.
var journalRoutes = map[string]func(t *testing.T, calls []*plannedCall, namesJobs bool) *journal.Journal{
	"spans": journalOfSpans,
	"proxy": journalOfProxy,
}

// A rule that mends one shape easily breaks another. A change may remove shapes from wrongShapesFile, but not add any.
func TestEachJobBecomesOneTaskOrTheRecorderWarns(t *testing.T) {
	if slow.RaceDetector() {
		t.Skip("the grouping is not concurrent")
	}
	t.Parallel()

	text, err := os.ReadFile(wrongShapesFile)
	expect.NoError(t, err)
	wrongShapes := strings.Split(string(text), "\n")

	for route, journalOf := range journalRoutes {
		t.Run(route, func(t *testing.T) {
			t.Parallel()
			for _, shape := range tableOfShapes() {
				isSmall := shape.jobs == 3
				if testing.Short() && !isSmall {
					continue
				}

				calls := planCalls(shape, 1)
				recording := graph.Build(journalOf(t, calls, false))

				isRight := tasksAreJobs(recording, calls)
				isListed := slices.Contains(wrongShapes, shape.String())
				switch {
				case isRight && isListed:
					t.Errorf("%v: it is right now, so remove it from %s", shape, wrongShapesFile)
				case isRight:
				case !isListed:
					t.Errorf("%v: the tasks have the calls %v, want %v", shape, callsByTask(recording), callsByJob(calls))
				case !warnsOfTasks(recording):
					t.Errorf("%v: the tasks are wrong without a warning: %q", shape, recording.Notes)
				case isSmall && !tasksAreJobs(graph.Build(journalOf(t, calls, true)), calls):
					t.Errorf("%v: the tasks stay wrong if the jobs have names", shape)
				}
			}
		})
	}
}

func tasksAreJobs(recording *graph.Recording, calls []*plannedCall) bool {
	return slices.EqualFunc(callsByTask(recording), callsByJob(calls), slices.Equal)
}

// warnsOfTasks reports whether the recorder says that the tasks are in doubt, or that timing alone made them.
func warnsOfTasks(recording *graph.Recording) bool {
	isAboutTiming := func(note string) bool { return strings.Contains(note, "by timing alone") }
	return recording.Doubt != "" || slices.ContainsFunc(recording.Notes, isAboutTiming)
}

// callsByJob returns the numbers of each job's calls, in ascending order.
func callsByJob(calls []*plannedCall) [][]int {
	numbers := make([][]int, calls[len(calls)-1].job+1)
	for _, call := range calls {
		numbers[call.job] = append(numbers[call.job], call.answer.tokens)
	}
	return numbers
}

// callsByTask returns the numbers of each task's calls, in ascending order.
func callsByTask(recording *graph.Recording) (numbers [][]int) {
	for task := range recording.Tasks {
		var ofTask []int
		for _, node := range task.Nodes {
			if node.OutputTokens > 0 {
				ofTask = append(ofTask, int(node.OutputTokens))
			}
		}

		slices.Sort(ofTask)
		numbers = append(numbers, ofTask)
	}

	slices.SortFunc(numbers, slices.Compare)
	return numbers
}

// journalOfSpans exports each call with a trace id of its own, as an instrumented client does without an outer span.
func journalOfSpans(t *testing.T, calls []*plannedCall, namesJobs bool) *journal.Journal {
	var spans []jsonObject
	for _, call := range calls {
		spans = append(spans, spanOfCall(call, namesJobs))
	}
	export := jsonObject{"resourceSpans": []jsonObject{{"scopeSpans": []jsonObject{{"spans": spans}}}}}

	var telemetry otlp.Telemetry
	expect.NoError(t, telemetry.Read(strings.NewReader(jsonOf(export))))
	return otlp.Journal(&telemetry, false)
}

func spanOfCall(call *plannedCall, namesJob bool) jsonObject {
	attribute := func(key, kind string, value any) jsonObject {
		return jsonObject{"key": key, "value": jsonObject{kind: value}}
	}
	attributes := []jsonObject{
		attribute("gen_ai.operation.name", "stringValue", "chat"),
		attribute("gen_ai.request.model", "stringValue", "m"),
		attribute("gen_ai.input.messages", "stringValue", jsonOf(call.messages)),
		attribute("gen_ai.output.messages", "stringValue", jsonOf([]jsonObject{call.answerMessage()})),
		attribute("gen_ai.usage.input_tokens", "intValue", call.answer.prompt),
		attribute("gen_ai.usage.output_tokens", "intValue", call.answer.tokens),
	}
	if namesJob {
		attributes = append(attributes, attribute("gen_ai.conversation.id", "stringValue", fmt.Sprint("job", call.job)))
	}

	origin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return jsonObject{
		"traceId":           fmt.Sprintf("%032x", call.answer.number),
		"spanId":            fmt.Sprintf("%016x", call.answer.number),
		"startTimeUnixNano": strconv.FormatInt(origin.Add(call.start).UnixNano(), 10),
		"endTimeUnixNano":   strconv.FormatInt(origin.Add(call.end()).UnixNano(), 10),
		"attributes":        attributes,
	}
}

// journalOfProxy sends the calls through the recorder, on a virtual clock.
func journalOfProxy(t *testing.T, calls []*plannedCall, namesJobs bool) *journal.Journal {
	path := journalInVirtualTime(t, inMemory{plannedServer(calls)}, func(recorder http.Handler) {
		var running sync.WaitGroup
		for _, call := range calls {
			running.Go(func() {
				time.Sleep(call.start)
				recorder.ServeHTTP(httptest.NewRecorder(), requestOfCall(call, namesJobs))
			})
		}
		running.Wait()
	})

	recorded, err := journal.Open(path, nil)
	expect.NoError(t, err)
	t.Cleanup(func() { recorded.Close() })
	return recorded
}

func requestOfCall(call *plannedCall, namesJob bool) *http.Request {
	path := chatPath
	if namesJob {
		path = fmt.Sprint("/s/job", call.job, chatPath)
	}

	body := jsonObject{"model": "m", "max_tokens": call.answer.tokens, "messages": call.messages}
	return httptest.NewRequest(http.MethodPost, path, strings.NewReader(jsonOf(body)))
}

// plannedServer answers the call whose number a request has as its max_tokens.
func plannedServer(calls []*plannedCall) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != chatPath {
			http.NotFound(w, req)
			return
		}

		body, _ := io.ReadAll(req.Body)
		answer := calls[gjson.GetBytes(body, "max_tokens").Int()-1].answer
		time.Sleep(answer.takes)

		response, _ := answer.inChatAPI()
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, jsonOf(response))
	}
}
