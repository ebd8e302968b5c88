package record_test

import (
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const nodeSDK = "openai@7.83.0"

// observingAgents print what they see of three turns. Their argument names the client.
var observingAgents = map[string]func(t *testing.T, client string) sdkAgent{
	"Python": func(t *testing.T, client string) sdkAgent {
		return sdkAgent{t: t, command: []string{pythonWithSDKs(t), testScript(t, "observer.py"), client}}
	},
	"Node": func(t *testing.T, client string) sdkAgent {
		dir := installFromNPM(t, nodeSDK)
		node, err := exec.LookPath("node")
		expect.NoError(t, err)
		return sdkAgent{t: t, command: []string{node, testScript(t, "observer.mjs"), client}, dir: dir}
	},
}

func TestAnAgentBehavesAsWithoutTheRecorder(t *testing.T) {
	reprise := buildRepriseForClients(t)
	for language, newAgent := range observingAgents {
		for name, habit := range serverHabits {
			t.Run(language+"/"+name, func(t *testing.T) {
				client, urlVariable, key := "openai", "OPENAI_BASE_URL=~/v1", " OPENAI_API_KEY=openai-key"
				if habit.isAzure {
					client, urlVariable, key = "azure", "AZURE_OPENAI_ENDPOINT=~", " AZURE_OPENAI_API_KEY="+azureKey
				}
				agent := newAgent(t, client)

				habits := &habitServer{serverHabit: habit}
				server := httptest.NewServer(habits)
				defer server.Close()
				urlVariable = strings.ReplaceAll(urlVariable, "~", server.URL)
				path := filepath.Join(t.TempDir(), "agent.jsonl")

				direct := agent.output(urlVariable + key)
				habits.numCalls.Store(0)
				recorded := agent.output(urlVariable+key, reprise, "record", "--upstream", server.URL, "--out", path, "--")
				server.Close()
				played := agent.output(urlVariable, reprise, "record", "play", path, "--")

				expect.Says(t, "directly", direct, " blue.")
				expect.Equal(t, "recorded", recorded, direct)
				expect.Equal(t, "played", played, direct)
				if !habit.refusesUsage {
					expect.Equal(t, "calls with lengths", len(callsOf(tasksOf(t, path))), 3-int(habits.numCalls.Load())/2)
				}
			})
		}
	}
}
