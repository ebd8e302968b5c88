package record_test

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/replay"
	"github.com/reprise-sim/reprise/internal/replay/livetest"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/trace/formats"
)

var frameworkPackages = []string{
	"langgraph==1.3.7", "langchain-openai==1.8.11", "pydantic-ai-slim[openai]==2.86.0", "smolagents==1.26.2",
	"anthropic==2.25.0", "openai==3.80.0", "openai-agents==0.32.0",
}

func codeBlockAnswer(text string) string {
	return "Thought: I write code.\n<code>\n" + text + "\n</code>"
}

// roles holds the model's part for each system prompt of testdata/frameworks.py.
var roles = map[string][]scriptStep{
	"router":   {{says: "web", tokens: 30}},
	"quick":    {{says: "yes", tokens: 10}},
	"brief":    {{says: "no", tokens: 50}},
	"thorough": {{says: "fine", tokens: 90}},
	"writer":   {{says: "Rivers flow.", tokens: 80}},
	"planner": {
		{
			uses: []toolUse{
				{"ask_expert", jsonObject{"city": "Paris"}},
				{"ask_expert", jsonObject{"city": "Rome"}},
				{"weather", jsonObject{"city": "Rome"}},
			},
			tokens: 30,
		},
		{uses: []toolUse{{"book", jsonObject{}}}, tokens: 20},
		{says: "The trip is booked.", tokens: 40},
	},
	"expert":  {{uses: []toolUse{{"final_result", jsonObject{"sights": "The old town, the river and the market."}}}, tokens: 100}},
	"manager": {{says: codeBlockAnswer(`print(helper(task="Find sights."))`), tokens: 40}, {says: codeBlockAnswer(`final_answer("Booked.")`), tokens: 40}},
	"coder":   {{says: codeBlockAnswer(`print(6 * 7)`), tokens: 60}, {says: codeBlockAnswer(`final_answer("The old town.")`), tokens: 60}},
	"lead": {
		{uses: []toolUse{{"helper", jsonObject{"input": "Find the sights of Rome."}}}, tokens: 20},
		{says: "The trip is planned.", tokens: 90},
	},
}

var roleName = regexp.MustCompile(`ROLE (\w+)`)

// pacedModel plays the roles at a speed, and answers a replay at the same speed.
type pacedModel struct {
	perToken time.Duration
	replayed http.Handler

	mu          sync.Mutex
	held        map[string]heldTurn // by the id of a response
	first, last time.Time           // of the agent's calls
}

// heldTurn is the state of a conversation after a response.
type heldTurn struct {
	script     []scriptStep
	at, tokens int
}

func newPacedModel(perToken time.Duration) *pacedModel {
	return &pacedModel{
		perToken: perToken,
		replayed: livetest.New(livetest.Options{MaxModelLen: 1 << 15}),
		held:     map[string]heldTurn{},
	}
}

func (m *pacedModel) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	api := scriptedAPIs[req.URL.Path]
	if api == nil { // it sleeps once, as for the agent, because a sleep for each token would add up their noise
		time.Sleep(time.Duration(gjson.GetBytes(body, "max_tokens").Int()) * m.perToken)
		req.Body = io.NopCloser(bytes.NewReader(body))
		m.replayed.ServeHTTP(w, req)
		return
	}

	m.mu.Lock()
	if m.first.IsZero() {
		m.first = time.Now()
	}
	turn, isHeld := m.held[previousResponseID(body)]
	if role := roleName.FindSubmatch(body); role != nil && !isHeld {
		turn = heldTurn{
			script: roles[string(role[1])],
			at:     len(gjson.GetBytes(body, `messages.#(role=="assistant")#`).Array()),
		}
	}
	if turn.at >= len(turn.script) {
		m.mu.Unlock()
		http.Error(w, "the script has no answer to "+string(body), http.StatusBadRequest)
		return
	}

	a := &scriptedAnswer{
		scriptStep: turn.script[turn.at],
		number:     int64(len(m.held)),
		prompt:     turn.tokens + len(body)/4,
	}
	whole, _ := api(a)
	id := whole["id"].(string)
	m.held[id] = heldTurn{script: turn.script, at: turn.at + 1, tokens: a.prompt + a.tokens}
	m.mu.Unlock()

	time.Sleep(time.Duration(a.tokens) * m.perToken)
	m.mu.Lock()
	m.last = time.Now()
	m.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	io.WriteString(w, jsonOf(whole))
}

// previousResponseID returns the id of the stored response that a request continues, in Anthropic's or OpenAI's field.
func previousResponseID(body []byte) string {
	anthropicID := gjson.GetBytes(body, "thread.previous_message_id").Str
	openAIID := gjson.GetBytes(body, "previous_response_id").Str
	return cmp.Or(anthropicID, openAIID)
}

// agentServers holds the addresses on which an agent runs, in this order.
type agentServers struct {
	warmUp        string // answers at once, while the agent loads its modules
	plainRecorder string
	namedRecorder string // the agent names its job in a header here
	timed         string // measures the agent's own time
}

// runFramework runs an agent on each server in turn. It inherits no variable, and its proxy refuses every
// request to another host.
func runFramework(t *testing.T, python, name string, servers agentServers) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		t.Errorf("%s tried to reach %s", name, req.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, python, "testdata/frameworks.py", name,
		servers.warmUp, servers.plainRecorder, servers.namedRecorder+"#job", servers.timed)
	cmd.Env = []string{
		"HOME=" + t.TempDir(), "DO_NOT_TRACK=1", "LANGSMITH_TRACING=false", "OPENAI_AGENTS_DISABLE_TRACING=1", "OTEL_SDK_DISABLED=true",
		"HF_HUB_OFFLINE=1", "HF_HUB_DISABLE_TELEMETRY=1", "HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "NO_PROXY=127.0.0.1",
	}

	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
}

// replayTime replays a recording, and returns how long that took.
func replayTime(t *testing.T, path, url string) time.Duration {
	recording, err := formats.Open([]string{path}, formats.Options{})
	if err != nil {
		t.Fatal(err)
	}

	settings := replay.Defaults()
	settings.Targets = []string{url}
	settings.Run = "frameworks"
	settings.IgnoreGrammar = true
	replay, err := replay.Prepare(t.Context(), settings, recording, replay.Options{})
	if err != nil {
		t.Fatal(err)
	}

	result, err := replay.Run(t.Context())
	if err != nil || result.Repetitions[0].Summary.Accounting.Completed != int64(recording.Report().Calls) {
		t.Fatalf("%v: %+v", err, result)
	}
	return time.Duration(result.Repetitions[0].Info.Wall.LoopMs * float64(time.Millisecond))
}

// doubtsTheTasks reports whether a note is the recorder's warning that it may have grouped the calls wrongly.
func doubtsTheTasks(note string) bool {
	return strings.HasPrefix(note, "the tasks are in doubt")
}

// An agent is recorded on a slow server. Its replay on a fast one takes as long as the agent itself does there,
// unless the recorder has said that it is in doubt. With the header that it names, it is never in doubt.
func TestFrameworksReplayAsTheyRun(t *testing.T) {
	python := filepath.Join(externaldata.Virtualenv(t, "frameworks", frameworkPackages...), "bin", "python")

	var all sync.WaitGroup // they mostly sleep, so they do not wait for the limit on parallel tests
	for name, mayDoubt := range map[string]bool{
		"langgraph":     true,
		"openai_agents": true,
		"pydantic_ai":   false,
		"smolagents":    false,
		"anthropic":     false,
	} {
		all.Go(func() {
			t.Run(name, func(t *testing.T) { testFramework(t, python, name, mayDoubt) })
		})
	}
	all.Wait()
}

func testFramework(t *testing.T, python, name string, mayDoubt bool) {
	const slow, fast = 200 * time.Millisecond, 80 * time.Millisecond
	model := newPacedModel(fast)
	instant := httptest.NewServer(newPacedModel(0))
	server := httptest.NewServer(model)
	defer instant.Close()
	defer server.Close()
	plain, named := startRecorder(t, newPacedModel(slow)), startRecorder(t, newPacedModel(slow))

	runFramework(t, python, name, agentServers{
		warmUp:        instant.URL,
		plainRecorder: plain.url,
		namedRecorder: named.url,
		timed:         server.URL,
	})
	model.mu.Lock()
	want := model.last.Sub(model.first)
	model.mu.Unlock()

	for _, s := range []*recordingSession{plain, named} {
		_, result, path := s.finish()
		if slices.ContainsFunc(result.Notes, doubtsTheTasks) {
			t.Logf("%d tasks, in doubt", result.Tasks)
			if s == named || !mayDoubt {
				t.Errorf("no doubt is due: %q", result.Notes)
			}
			continue
		}

		got := replayTime(t, path, server.URL)
		t.Logf("header %t: the agent took %.2f s, its replay %.2f s", s == named, want.Seconds(), got.Seconds())
		if math.Abs(got.Seconds()/want.Seconds()-1) > 0.1 || result.Tasks != 1 {
			t.Errorf("want one task and the same time within 10 %%:\n%s", describeTaskGraphs(tasksOf(t, path)))
		}
	}
}
