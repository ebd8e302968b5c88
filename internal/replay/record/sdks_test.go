package record_test

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

var (
	pythonSDKs = []string{"langchain-openai==1.8.11", "openai==3.80.0"}
	vercelSDKs = []string{"ai@7.1.30", "@ai-sdk/openai@4.0.149", "@ai-sdk/anthropic@4.0.135"}
)

// sdkCase is an agent of testdata/sdks.py or sdks.mjs. In its fields, ~ stands for the test's server.
type sdkCase struct {
	client    string
	isVercel  bool
	variables string // that name the server
	// upstream is the value of --upstream, if there is one. recordedWith replaces the variables for Reprise's commands.
	upstream, recordedWith string
}

var sdkCases = map[string]sdkCase{
	"LangChain":          {client: "langchain", variables: "OPENAI_BASE_URL=~/v1"},
	"LangChain on Azure": {client: "langchain-azure", variables: "AZURE_OPENAI_ENDPOINT=~"},
	"Azure":              {client: "azure", variables: "AZURE_OPENAI_ENDPOINT=~/"},
	"Azure's target URI": {
		client:    "azure",
		variables: "AZURE_OPENAI_ENDPOINT=~",
		upstream:  "~/openai/deployments/gpt/chat/completions?api-version=2024-10-21",
	},
	// The recorded client gets the base URL that it would get without a variable, which ends in /v1.
	"Gemini": {
		client:       "openai",
		variables:    "OPENAI_BASE_URL=~/v1beta/openai/",
		upstream:     "~/v1beta/openai/",
		recordedWith: "OPENAI_BASE_URL=~/v1beta/openai/v1",
	},
	"Vercel, OpenAI":    {client: "openai", isVercel: true, variables: "OPENAI_BASE_URL=~/v1"},
	"Vercel, Anthropic": {client: "anthropic", isVercel: true, variables: "ANTHROPIC_BASE_URL=~/v1"},
	// The SDK adds /v1 only to Anthropic's own address, so this is how the recorder of the hosted API is called.
	"Vercel, Anthropic without /v1": {
		client: "anthropic", isVercel: true, variables: "ANTHROPIC_BASE_URL=~/v1", recordedWith: "ANTHROPIC_BASE_URL=~",
	},
}

// startHostedAPIs starts a server with the paths of OpenAI, Anthropic, Azure and Gemini, and logs the calls to them.
func startHostedAPIs(t *testing.T) (server *httptest.Server, calls *requestLog) {
	script := []scriptStep{{says: "Blue."}}
	model := &scriptedModel{scripts: map[string][]scriptStep{"Name a colour.": script, "Name another.": script}}
	apis := http.NewServeMux()
	apis.Handle("/", &usageServer{})
	apis.Handle("/v1/messages", model)
	apis.Handle("/v1/responses", model)

	calls = &requestLog{server: apis}
	paths := http.NewServeMux()
	for _, path := range []string{
		chatPath, "/v1/messages", "/v1/responses", "/openai/deployments/gpt/chat/completions", "/v1beta/openai/chat/completions",
	} {
		paths.Handle(path, calls)
	}

	server = httptest.NewServer(paths)
	t.Cleanup(server.Close)
	return server, calls
}

// sdkAgent runs the agent of a case. It inherits no variable.
type sdkAgent struct {
	t       *testing.T
	command []string
	dir     string
}

func testScript(t *testing.T, name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", name))
	expect.NoError(t, err)
	return path
}

func pythonWithSDKs(t *testing.T) string {
	return filepath.Join(externaldata.Virtualenv(t, "agent-clients", pythonSDKs...), "bin", "python")
}

func newSDKAgent(t *testing.T, c sdkCase) sdkAgent {
	if !c.isVercel {
		return sdkAgent{t: t, command: []string{pythonWithSDKs(t), testScript(t, "sdks.py"), c.client}}
	}

	dir := installFromNPM(t, vercelSDKs...)
	node, err := exec.LookPath("node")
	expect.NoError(t, err)
	return sdkAgent{t: t, command: []string{node, testScript(t, "sdks.mjs"), c.client}, dir: dir}
}

// run runs the agent after the words of a wrapper, and checks that it prints both answers.
func (a sdkAgent) run(variables string, wrapper ...string) {
	a.t.Helper()
	expect.Equal(a.t, wrapper, a.output(variables, wrapper...), "Blue.\nBlue.\n")
}

// output runs the agent after the words of a wrapper, and returns what it prints.
func (a sdkAgent) output(variables string, wrapper ...string) string {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 5*time.Minute)
	defer cancel()

	var stderr strings.Builder
	words := slices.Concat(wrapper, a.command)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = a.dir
	cmd.Stderr = &stderr
	cmd.Env = slices.Concat(strings.Fields(variables), refusingProxy(a.t, a.command[1]), []string{
		"HOME=" + a.t.TempDir(), "DO_NOT_TRACK=1", "LANGSMITH_TRACING=false", "OPENAI_API_VERSION=2024-10-21",
	})

	output, err := cmd.Output()
	if err != nil {
		a.t.Fatalf("%q: %v\n%s%s", wrapper, err, output, &stderr)
	}
	return string(output)
}

// buildRepriseForClients returns the path of the program, or skips the test if real clients cannot be installed.
func buildRepriseForClients(t *testing.T) string {
	if externaldata.Folder(externaldata.ClientsVariable) == "" {
		t.Skipf("set %s to a folder for the SDKs, or run make clients", externaldata.ClientsVariable)
	}

	reprise := filepath.Join(t.TempDir(), "reprise")
	if text, err := exec.Command("go", "build", "-o", reprise, "../../../cmd/reprise").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return reprise
}

// A real client is recorded and played through "--", and its server gets the requests that it gets without the recorder.
func TestSDKsRunUnchanged(t *testing.T) {
	reprise := buildRepriseForClients(t)
	for name, c := range sdkCases {
		t.Run(name, func(t *testing.T) { testSDK(t, reprise, c) })
	}
}

func testSDK(t *testing.T, reprise string, c sdkCase) {
	const keys = " OPENAI_API_KEY=openai-key ANTHROPIC_API_KEY=anthropic-key AZURE_OPENAI_API_KEY=azure-key"
	agent := newSDKAgent(t, c)
	server, calls := startHostedAPIs(t)
	withServer := strings.NewReplacer("~", server.URL).Replace
	variables := withServer(cmp.Or(c.recordedWith, c.variables))
	path := filepath.Join(t.TempDir(), "agent.jsonl")

	agent.run(withServer(c.variables) + keys)
	direct := calls.take()
	agent.run(variables+keys, reprise, "record", "--upstream", withServer(c.upstream), "--out", path, "--")
	recorded := calls.take()
	agent.run(variables, reprise, "record", "play", path, "--")

	expect.Equal(t, "calls to the server during the playback", len(calls.take()), 0)
	expect.Equal(t, "calls with lengths in the trace", len(callsOf(tasksOf(t, path))), 2)
	expect.Equal(t, "calls to the server", len(recorded), len(direct))
	for i := range min(len(recorded), len(direct)) {
		expect.Equal(t, "path and query", recorded[i].uri, direct[i].uri)
		expect.Equal(t, "headers", endToEndHeaders(recorded[i].header), endToEndHeaders(direct[i].header))
		expect.Equal(t, "body", withoutAddedFields(recorded[i].body), direct[i].body)
	}
}

// withoutAddedFields removes the members that the manual lists, which the recorder puts first.
func withoutAddedFields(body string) string {
	for _, member := range []string{
		`"stream_options":{"include_usage":true},`, `"return_token_ids":true,`, `"return_routed_experts":true,`,
	} {
		if rest, ok := strings.CutPrefix(body, "{"+member); ok {
			body = "{" + rest
		}
	}
	return body
}

// endToEndHeaders removes the headers that describe one connection or the body's length.
func endToEndHeaders(header http.Header) http.Header {
	header.Del("Connection")
	header.Del("Content-Length")
	return header
}
