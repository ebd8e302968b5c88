package record_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/trace"
)

// codingAgent is a real program from npm.
type codingAgent struct {
	pinned  string // package and version
	program string // pattern of its executable below node_modules
	logs    string // folder of its own logs below its home
	// setUp returns the arguments and variables that point it at url, with telemetry and update checks off.
	setUp func(home, url string) (args, env []string, err error)
}

var claudeCode = codingAgent{
	pinned: "@anthropic-ai/claude-code@2.1.361", program: "@anthropic-ai/claude-code-*/claude", logs: ".claude/projects",
	setUp: func(_, url string) (args, env []string, err error) {
		args = []string{"--allowedTools", "Read,Agent,Bash(sleep:*)", "--permission-mode", "default", "--model", "scripted", "--print"}
		env = []string{
			"ANTHROPIC_BASE_URL=" + url, "ANTHROPIC_API_KEY=dummy-key", "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1",
			"DISABLE_TELEMETRY=1", "DISABLE_ERROR_REPORTING=1", "DISABLE_AUTOUPDATER=1",
		}
		return args, env, nil
	},
}

const codexConfig = `model = "scripted"
model_provider = "scripted"
check_for_update_on_startup = false
analytics.enabled = false
feedback.enabled = false
features = { plugins = false, apps = false }
model_providers.scripted = { name = "scripted", base_url = "%s/v1", env_key = "DUMMY_KEY", wire_api = "responses" }
`

var codex = codingAgent{
	pinned: "@openai/codex@0.183.0", program: "@openai/codex-*/vendor/*/bin/codex", logs: "sessions",
	setUp: func(home, url string) (args, env []string, err error) {
		err = os.WriteFile(filepath.Join(home, "config.toml"), fmt.Appendf(nil, codexConfig, url), 0o600)
		return []string{"exec", "--skip-git-repo-check"}, []string{"CODEX_HOME=" + home, "DUMMY_KEY=dummy-key"}, err
	},
}

// install returns the agent's executable, and installs it on first use.
func (a *codingAgent) install(t *testing.T) string {
	found, _ := filepath.Glob(filepath.Join(installFromNPM(t, a.pinned), "node_modules", a.program))
	if found == nil {
		t.Fatalf("%s has no %s", a.pinned, a.program)
	}
	return found[0]
}

// installFromNPM returns a folder with pinned packages, which is named after the first, and installs them on first use.
func installFromNPM(t *testing.T, pinned ...string) string {
	clients := os.Getenv("REPRISE_CLIENTS")
	if clients == "" {
		t.Skipf("set REPRISE_CLIENTS to a folder for %s, or run make clients", pinned[0])
	}

	// npm writes the lock file last.
	dir := filepath.Join(clients, filepath.Base(pinned[0]))
	if _, err := os.Stat(filepath.Join(dir, "package-lock.json")); err == nil {
		return dir
	}

	args := append([]string{"install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", dir}, pinned...)
	if text, err := exec.Command("npm", args...).CombinedOutput(); err != nil {
		t.Skipf("%s cannot be installed: %v: %s", pinned[0], err, text)
	}
	return dir
}

// refusingProxy returns the variables of a proxy that fails the test if a program tries to reach another host.
func refusingProxy(t *testing.T, program string) []string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		t.Errorf("%s tried to reach %s", program, req.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	return []string{"HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "ALL_PROXY=" + proxy.URL, "NO_PROXY=127.0.0.1"}
}

// run gives the agent a task in a new home, and returns its output and the folder of its logs. It inherits
// no variable, and its proxy refuses every request to another host.
func (a *codingAgent) run(t *testing.T, program, url, task string) (output, logs string) {
	t.Helper()
	home, work := t.TempDir(), t.TempDir()
	args, env, err := a.setUp(home, url)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"parser.txt", "printer.txt"} {
		text := []byte("The text of " + name + ".\n")
		if err := os.WriteFile(filepath.Join(work, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, append(args, task)...)
	cmd.Dir = work
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = 5 * time.Second
	cmd.Env = append(env, "HOME="+home, "TMPDIR="+t.TempDir(), "PATH=/usr/bin:/bin", "DO_NOT_TRACK=1")
	cmd.Env = append(cmd.Env, refusingProxy(t, a.pinned)...)

	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v\n%s%s", a.pinned, err, &stdout, &stderr)
	}
	return stdout.String(), filepath.Join(home, a.logs)
}

const (
	reviewPrompt  = "Review the project."
	checkParser   = "Check the parser, please."
	checkPrinter  = "Check the printer, please."
	reviewVerdict = "The review is complete."
)

// reviewScripts has parallel tools and two sub-agents. One ends while the other runs a tool.
func reviewScripts(read func(file string) toolUse, slow toolUse, delegate ...scriptStep) map[string][]scriptStep {
	const pause = 300 * time.Millisecond
	readBoth := scriptStep{uses: []toolUse{read("parser.txt"), read("printer.txt")}, takes: pause}
	conclude := scriptStep{says: reviewVerdict, takes: pause}

	return map[string][]scriptStep{
		reviewPrompt: slices.Concat([]scriptStep{readBoth}, delegate, []scriptStep{conclude}),
		checkParser: {
			{uses: []toolUse{read("parser.txt")}, takes: pause},
			{says: "The parser has no faults that I can find.", takes: 5 * pause},
		},
		checkPrinter: {{uses: []toolUse{slow}, takes: pause}, {says: "The printer passes both of its tests.", takes: pause}},
	}
}

func claudeScripts(background bool, waiting ...scriptStep) map[string][]scriptStep {
	agent := func(prompt string) toolUse {
		return toolUse{"Agent", jsonObject{"description": "Check", "prompt": prompt, "subagent_type": "general-purpose", "run_in_background": background}}
	}
	read := func(file string) toolUse { return toolUse{"Read", jsonObject{"file_path": file}} }
	sleep := toolUse{"Bash", jsonObject{"command": "sleep 1.9; sleep 1.9"}}
	delegate := []scriptStep{{uses: []toolUse{agent(checkParser), agent(checkPrinter)}}}

	return reviewScripts(read, sleep, append(delegate, waiting...)...)
}

func codexScripts() map[string][]scriptStep {
	command := func(text string) toolUse { return toolUse{"exec_command", jsonObject{"cmd": text}} }
	spawn := func(prompt string) toolUse {
		return toolUse{"multi_agent_v1.spawn_agent", jsonObject{"message": prompt}}
	}
	wait := func(agent string) scriptStep {
		return scriptStep{
			uses:  []toolUse{{"multi_agent_v1.wait_agent", jsonObject{"targets": []string{agent}}}},
			takes: 300 * time.Millisecond,
		}
	}

	return reviewScripts(func(file string) toolUse { return command("cat " + file) }, command("sleep 4"),
		scriptStep{uses: []toolUse{spawn(checkParser), spawn(checkPrinter)}}, wait("$AGENT1"), wait("$AGENT2"))
}

// A real agent's recording has the graph of its own log, and the agent runs to its end against the player.
func TestCodingAgentsRunUnchanged(t *testing.T) {
	for _, c := range []struct {
		name    string
		agent   codingAgent
		scripts map[string][]scriptStep
	}{
		{"claude-code", claudeCode, claudeScripts(false)},
		{"claude-code-background", claudeCode, claudeScripts(true,
			scriptStep{says: "Both helpers are at work now.", takes: 300 * time.Millisecond},
			scriptStep{says: "One of the helpers has reported.", takes: 300 * time.Millisecond})},
		{"codex", codex, codexScripts()},
	} {
		t.Run(c.name, func(t *testing.T) {
			program := c.agent.install(t)
			s := startRecorder(t, &scriptedModel{scripts: c.scripts})

			output, logs := c.agent.run(t, program, s.url, reviewPrompt)
			recorded, _, path := s.finish()

			if !strings.Contains(output, reviewVerdict) {
				t.Fatalf("recorded: %s", output)
			}
			if got, want := describeTaskGraphs(recorded), describeTaskGraphs(tasksOf(t, logs)); got != want {
				t.Errorf("recorded:\n%s\nlogged:\n%s", got, want)
			}

			player := mustNewPlayer(t, path)
			player.Tolerant = true
			player.Log = func(line string) { t.Log(line) }
			server := httptest.NewServer(player)
			defer server.Close()

			output, _ = c.agent.run(t, program, server.URL, reviewPrompt)

			answers, played, missed := player.Counts()
			if !strings.Contains(output, reviewVerdict) || played != answers || missed > 0 {
				t.Errorf("%d of %d answers played, %d requests missed: %s", played, answers, missed, output)
			}
		})
	}
}

// describeTaskGraphs describes tasks without times and ids. A call is named by the length of its agent's first prompt
// and its own, and each node lists the dependencies that no other one implies.
func describeTaskGraphs(tasks []*trace.Task) string {
	var lines []string
	for _, task := range tasks {
		names := make([]string, len(task.Nodes))
		for i, n := range task.Nodes {
			names[i] = fmt.Sprintf("%d+%d", n.InputTokens, n.OutputTokens)
			if n.Kind != trace.LLM {
				names[i] = fmt.Sprintf("%s:%s", n.Kind, n.Name)
			}
		}
		lines = append(lines, describeDependencies(task, names)...)
	}

	slices.Sort(lines)
	return fmt.Sprintf("%d tasks\n%s", len(tasks), strings.Join(lines, "\n"))
}

// describeDependencies returns a line for each node, with the dependencies that no other one implies.
func describeDependencies(task *trace.Task, names []string) (lines []string) {
	ancestors := make([]map[int32]bool, len(task.Nodes))
	for i, n := range task.Nodes {
		ancestors[i] = map[int32]bool{}
		for _, e := range n.After {
			for k := range ancestors[e.From] {
				ancestors[i][k] = true
			}
		}

		var direct []string
		for _, e := range n.After {
			if !ancestors[i][e.From] {
				direct = append(direct, names[e.From])
			}
			ancestors[i][e.From] = true
		}
		slices.Sort(direct)
		lines = append(lines, names[i]+" after "+strings.Join(direct, " "))
	}
	return lines
}
