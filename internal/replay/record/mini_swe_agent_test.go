package record_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/trace"
)

var miniPackages = []string{"mini-swe-agent==3.1.0", "litellm==1.117.1"}

// miniVariables skip the agent's first-time setup, and keep LiteLLM from downloading its tables.
const miniVariables = "PATH=/usr/bin:/bin MSWEA_CONFIGURED=true MSWEA_COST_TRACKING=ignore_errors " +
	"LITELLM_LOCAL_MODEL_COST_MAP=True LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS=True HF_HUB_OFFLINE=1 " +
	"HF_HUB_DISABLE_TELEMETRY=1 OPENAI_API_KEY=dummy-key DEEPSEEK_API_KEY=dummy-key"

func shellStep(command string) scriptStep {
	return scriptStep{uses: []toolUse{{"bash", jsonObject{"command": command}}}}
}

// miniScript has an answer without a command, which the agent rejects.
var miniScript = []scriptStep{
	shellStep("sleep 3"),
	{says: "I think that the test is wrong."},
	shellStep("sleep 0.2"),
	shellStep("echo COMPLETE_TASK_AND_SUBMIT_FINAL_OUTPUT"),
}

// modelOfSteps gives the answers of a script in their order, whatever it is asked.
func modelOfSteps(script []scriptStep) http.HandlerFunc {
	var numCalls atomic.Int64
	return func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != chatPath || numCalls.Load() >= int64(len(script)) {
			http.NotFound(w, req)
			return
		}

		body, _ := io.ReadAll(req.Body)
		number := numCalls.Add(1)
		answer := scriptedAnswer{scriptStep: script[number-1], number: number, prompt: len(body) / 4}
		response, _ := answer.inChatAPI()
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, jsonOf(response))
	}
}

// The agent of the AgentReplay paper is recorded with the commands of docs/live.md.
func TestMiniSWEAgentIsRecordedAsItsTrajectorySays(t *testing.T) {
	reprise := buildRepriseForClients(t)
	mini := filepath.Join(externaldata.Virtualenv(t, "mini-swe-agent", miniPackages...), "bin", "mini")

	for provider, modelArgs := range map[string][]string{
		"OpenAI":   {"-m", "openai/scripted", "-c", "mini.yaml", "-c", "model.context_window=128000"}, // LiteLLM does not know this model
		"DeepSeek": {"-m", "deepseek/deepseek-chat", "-c", "mini.yaml", "-c", "model.model_kwargs.api_base={url}/v1"},
	} {
		t.Run(provider, func(t *testing.T) {
			server := httptest.NewServer(modelOfSteps(miniScript))
			defer server.Close()
			dir := t.TempDir()
			recording, trajectory := filepath.Join(dir, "agent.jsonl.zst"), filepath.Join(dir, "agent.traj.json")
			command := []string{mini, "-t", "Mend the test.", "--yolo", "--exit-immediately", "-o", trajectory}
			agent := sdkAgent{t: t, dir: dir, command: append(command, modelArgs...)}

			agent.output(miniVariables, reprise, "record", "--upstream", server.URL, "--out", recording, "--")

			text, err := os.ReadFile(trajectory)
			expect.NoError(t, err)
			expect.Equal(t, "api_calls", int(gjson.GetBytes(text, "info.model_stats.api_calls").Int()), len(miniScript))
			compareWithTrajectory(t, tasksOf(t, recording), tasksOf(t, trajectory))
		})
	}
}

func compareWithTrajectory(t *testing.T, recorded, logged []*trace.Task) {
	expect.Equal(t, "recorded tasks", len(recorded), 1)
	recordedCalls, loggedCalls := nodesOfKind(recorded[0], trace.LLM), nodesOfKind(logged[0], trace.LLM)
	if len(recordedCalls) != len(miniScript) || len(loggedCalls) != len(miniScript) {
		t.Fatalf("%d calls are recorded and %d logged, of %d", len(recordedCalls), len(loggedCalls), len(miniScript))
	}

	for i, call := range recordedCalls {
		got, want := gjson.ParseBytes(call.Details.Messages), gjson.ParseBytes(loggedCalls[i].Details.Messages)
		for _, field := range []string{"reply.content", "reply.tool_calls.0.id", "messages.@reverse.0.content"} {
			expect.Equal(t, field, got.Get(field).Str, want.Get(field).Str)
		}
	}

	// No call follows the last command, so a proxy cannot see it.
	recordedMs, loggedMs := toolTimesMs(recorded[0]), toolTimesMs(logged[0])
	if len(recordedMs) != 2 || len(loggedMs) != 3 {
		t.Fatalf("the recorded tools take %v ms, and the logged ones %v", recordedMs, loggedMs)
	}

	// A recorded run also holds the agent's own work between two calls, which the margin leaves room for.
	const marginMs = 2500
	for i, sleepMs := range []float64{3000, 200} {
		if loggedMs[i] < sleepMs || recordedMs[i] < loggedMs[i] || recordedMs[i] > loggedMs[i]+marginMs {
			t.Errorf("a sleep of %v ms is logged as %v ms, and recorded as %v", sleepMs, loggedMs[i], recordedMs[i])
		}
	}
	t.Logf("recorded tools: %v ms, logged: %v", recordedMs, loggedMs)
}

func nodesOfKind(task *trace.Task, kind trace.Kind) []trace.Node {
	return lists.Filter(task.Nodes, func(node trace.Node) bool { return node.Kind == kind })
}

func toolTimesMs(task *trace.Task) (timesMs []float64) {
	for _, run := range nodesOfKind(task, trace.Tool) {
		timesMs = append(timesMs, run.DurationMs)
	}
	return timesMs
}
