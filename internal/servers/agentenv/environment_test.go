package agentenv

import (
	"net/url"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const recorderRoot = "http://127.0.0.1:9"

var recorderURL = parseBaseURL(recorderRoot)

// parseAssignments reads words of the form NAME=VALUE, in which ~ stands for the recorder.
func parseAssignments(text string) Overrides {
	values := Overrides{}
	for assignment := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(assignment, "=")
		values[name] = strings.ReplaceAll(value, "~", recorderRoot)
	}
	return values
}

func environmentOf(assignments string) Environment {
	return func(name string) string { return parseAssignments(assignments)[name] }
}

const (
	ownVariables       = " REPRISE_URL=~ NO_PROXY=127.0.0.1 no_proxy=127.0.0.1"
	openAIVariables    = " OPENAI_BASE_URL=~/v1 OPENAI_API_BASE=~/v1"
	anthropicVariables = " ANTHROPIC_BASE_URL=~ ANTHROPIC_API_URL=~ ANTHROPIC_API_BASE=~"
)

func TestOnlyTheUpstreamIsRedirected(t *testing.T) {
	for name, c := range map[string]struct{ upstream, given, argument, want string }{
		"no variable":     {upstream: "http://gpu:8000", want: openAIVariables},
		"OpenAI's API":    {upstream: "https://api.openai.com", want: openAIVariables},
		"Anthropic's API": {upstream: "https://api.anthropic.com", want: anthropicVariables},
		"a second provider": {
			upstream: "http://gpu:8000",
			given:    "ANTHROPIC_BASE_URL=http://GPU:8000 OPENAI_BASE_URL=https://other.example/v1",
			want:     "ANTHROPIC_BASE_URL=~",
		},
		"a second provider's own API": {
			upstream: "http://gpu:80",
			given:    "ANTHROPIC_BASE_URL=http://gpu",
			want:     "ANTHROPIC_BASE_URL=~",
		},
		"loopback names, a job and credentials": {
			upstream: "http://localhost:8000",
			given:    "OPENAI_BASE_URL=http://[::1]:8000/s/a%2Fb/v1 OPENAI_API_BASE=http://me:pw@127.0.0.1:8000/v1",
			want:     "OPENAI_BASE_URL=~/s/a%2Fb/v1 OPENAI_API_BASE=http://me:pw@127.0.0.1:9/v1",
		},
		"one route of a gateway": {
			upstream: "https://gateway.example/team/",
			given:    "OPENAI_BASE_URL=https://gateway.example/team/v1?v=2 OPENAI_API_BASE=https://gateway.example/team2/v1",
			want:     "OPENAI_BASE_URL=~/v1?v=2",
		},
		"the recorder itself": {
			upstream: "http://gpu:8000",
			given:    "OPENAI_BASE_URL=http://localhost:9/v1",
			want:     "OPENAI_BASE_URL=~/v1",
		},
		"Azure beside OpenAI's API": {
			upstream: "https://team.openai.azure.com",
			given:    "AZURE_OPENAI_ENDPOINT=https://team.openai.azure.com/ AZURE_API_BASE=https://other.openai.azure.com",
			want:     "AZURE_OPENAI_ENDPOINT=~/",
		},
		"a deployment of Azure's resource": {
			upstream: "https://gateway/azure/openai/deployments/gpt?api-version=1",
			given:    "AZURE_OPENAI_ENDPOINT=https://gateway/azure",
			want:     "AZURE_OPENAI_ENDPOINT=~",
		},
		"a deployment of another resource": {
			upstream: "https://team.openai.azure.com/openai/deployments/gpt",
			given:    "AZURE_OPENAI_ENDPOINT=https://other.openai.azure.com",
			want:     openAIVariables,
		},
		"LiteLLM's servers": {
			upstream: "http://gpu:8000",
			given:    "HOSTED_VLLM_API_BASE=http://gpu:8000/v1 LITELLM_PROXY_API_BASE=http://gpu:4000",
			want:     "HOSTED_VLLM_API_BASE=~/v1" + openAIVariables,
		},
		"LiteLLM's server beside OpenAI's API": {
			upstream: "http://gpu:8000",
			given:    "HOSTED_VLLM_API_BASE=http://gpu:8000/v1 OPENAI_BASE_URL=https://api.openai.com/v1",
			want:     "HOSTED_VLLM_API_BASE=~/v1",
		},
		"a gateway, without a key for OpenAI's clients": {
			upstream: "http://gateway:4000",
			given:    "AZURE_OPENAI_ENDPOINT=http://gateway:4000",
			want:     "AZURE_OPENAI_ENDPOINT=~",
		},
		"a gateway, with a key for LlamaIndex": {
			upstream: "http://gateway:4000",
			given:    "AZURE_OPENAI_ENDPOINT=http://gateway:4000 OPENAI_API_KEY=key",
			want:     "AZURE_OPENAI_ENDPOINT=~" + openAIVariables,
		},
		"an argument": {upstream: "http://gpu:8000", given: "OPENAI_BASE_URL=http://other/v1", argument: "--url={url}/v1"},
	} {
		env := environmentOf(c.given)

		overrides, err := env.ForRecorder(recorderURL, parseBaseURL(c.upstream), []string{c.argument}, true)

		expect.NoError(t, err)
		expect.Equal(t, name, overrides, parseAssignments(c.want+ownVariables))
	}
}

func TestAnUpstreamFromLiteLLMsVariableGetsNoCallsToOpenAI(t *testing.T) {
	env := environmentOf("HOSTED_VLLM_API_BASE=http://gpu:8000/v1")

	overrides, err := env.ForRecorder(recorderURL, parseBaseURL("http://gpu:8000"), nil, false)

	expect.NoError(t, err)
	expect.Equal(t, "overrides", overrides, parseAssignments("HOSTED_VLLM_API_BASE=~/v1"+ownVariables))
}

func TestAnotherServersAddressIsNeverOverwritten(t *testing.T) {
	env := environmentOf("OPENAI_API_BASE=http://localhost:8001/v1")
	for _, upstream := range []string{"http://localhost:8000", "https://localhost:8001", "https://api.openai.com"} {
		_, err := env.ForRecorder(recorderURL, parseBaseURL(upstream), nil, true)

		expect.Says(t, upstream, err, "OPENAI_API_BASE is http://localhost:8001/v1")
	}
}

func TestTheVariablesNameTheUpstream(t *testing.T) {
	for given, want := range map[string]string{
		"": "",
		"OPENAI_BASE_URL=http://localhost:8000/v1/ ANTHROPIC_BASE_URL=http://127.0.0.1:8000": "http://localhost:8000",
		"OPENAI_BASE_URL=http://gateway/openai/v1 ANTHROPIC_BASE_URL=http://gateway/claude":  "http://gateway",
		"OPENAI_API_BASE=https://me:pw@gateway/team/s/job/v1?key=1":                          "https://gateway/team",
		"AZURE_OPENAI_ENDPOINT=https://team.openai.azure.com/":                               "https://team.openai.azure.com",
		"OPENAI_BASE_URL=http://gpu/v1 AZURE_OPENAI_ENDPOINT=https://team.openai.azure.com":  "http://gpu",
	} {
		upstream, err := environmentOf(given).Upstream()

		expect.NoError(t, err)
		expect.Equal(t, given, upstream, want)
	}

	_, err := environmentOf("OPENAI_BASE_URL=http://a/v1 ANTHROPIC_API_URL=http://b").Upstream()
	expect.Says(t, "two servers", err, "OPENAI_BASE_URL and ANTHROPIC_API_URL name different servers")
}

func TestAPlayerTakesEveryProvidersPlace(t *testing.T) {
	env := environmentOf("OPENAI_BASE_URL=https://gateway/team/s/job/v1 ANTHROPIC_AUTH_TOKEN=mine")

	overrides := env.ForPlayer(recorderURL, Recording{})

	want := "OPENAI_BASE_URL=~/s/job/v1 OPENAI_API_BASE=~/v1 OPENAI_API_KEY=" + placeholderKey
	expect.Equal(t, "overrides", overrides, parseAssignments(want+anthropicVariables+ownVariables))
}

func TestAPlayerRedirectsFurtherVariablesOnlyIfTheyAreSet(t *testing.T) {
	env := environmentOf("AZURE_OPENAI_ENDPOINT=https://team.openai.azure.com HOSTED_VLLM_API_BASE=http://gpu/v1 " +
		"OPENAI_API_KEY=mine ANTHROPIC_API_KEY=mine")

	overrides := env.ForPlayer(recorderURL, Recording{Upstream: "http://gpu"})

	want := "AZURE_OPENAI_ENDPOINT=~ HOSTED_VLLM_API_BASE=~/v1 AZURE_OPENAI_API_KEY=" + placeholderKey
	expect.Equal(t, "overrides", overrides, parseAssignments(want+openAIVariables+anthropicVariables+ownVariables))
}

func TestAPlayerOfAzureAddsNoVariableThatLangChainRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, given string
		isSet           bool
	}{
		"the recorded gateway":    {recorded: "https://gateway", given: "AZURE_OPENAI_ENDPOINT=https://gateway/"},
		"a stand-in for Azure":    {recorded: "https://team.openai.azure.com", given: "AZURE_OPENAI_ENDPOINT=http://unused"},
		"another server":          {recorded: "http://gpu", given: "AZURE_OPENAI_ENDPOINT=https://team.openai.azure.com", isSet: true},
		"OpenAI's client, Azure":  {recorded: "https://team.openai.azure.com/openai", isSet: true},
		"beside Azure's variable": {recorded: "https://a.azure.com/openai", given: "AZURE_API_BASE=https://a.azure.com", isSet: true},
		"the user has set it too": {recorded: "http://a", given: "AZURE_API_BASE=http://a OPENAI_API_BASE=http://b", isSet: true},
		"a gateway, OpenAI's key": {recorded: "http://a", given: "AZURE_API_BASE=http://a OPENAI_API_KEY=key", isSet: true},
		"a deployment, that key":  {recorded: "http://a/openai/deployments/m", given: "AZURE_API_BASE=http://a OPENAI_API_KEY=key"},
	} {
		overrides := environmentOf(c.given).ForPlayer(recorderURL, Recording{Upstream: c.recorded})

		expect.Equal(t, name, overrides["OPENAI_API_BASE"] != "", c.isSet)
	}
}

func TestAPlayerNeedsNoKeyForARecordingThatMayHaveCallsOfOpenAIsClient(t *testing.T) {
	env := environmentOf("AZURE_OPENAI_ENDPOINT=https://gateway")

	overrides := env.ForPlayer(recorderURL, Recording{Upstream: "https://gateway"})

	expect.Equal(t, "the key", overrides["OPENAI_API_KEY"], placeholderKey)
	expect.Equal(t, "the base URL", overrides["OPENAI_BASE_URL"], recorderURL.String()+"/v1")
}

func TestAPlayerOfAzureLeadsNoCallToOpenAI(t *testing.T) {
	const resource = "https://team.openai.azure.com"
	const azureVariables = "AZURE_OPENAI_ENDPOINT=~ AZURE_OPENAI_API_KEY=" + placeholderKey
	for given, c := range map[string]struct{ want, conflict string }{
		"":                    {},
		"OPENAI_API_KEY=mine": {want: " OPENAI_BASE_URL=~/v1", conflict: `"env -u OPENAI_BASE_URL"`},
		"OPENAI_API_BASE=http://a": {
			want:     openAIVariables + " OPENAI_API_KEY=" + placeholderKey,
			conflict: "env -u OPENAI_BASE_URL -u OPENAI_API_BASE",
		},
	} {
		env := environmentOf(given + " ANTHROPIC_API_KEY=mine AZURE_OPENAI_ENDPOINT=" + resource)

		overrides := env.ForPlayer(recorderURL, Recording{Upstream: resource, OnlyAzurePaths: true})

		expect.Equal(t, given, overrides, parseAssignments(azureVariables+c.want+anthropicVariables+ownVariables))
		expect.Says(t, given, overrides.AzureConflict(), c.conflict)
	}

	expect.Equal(t, "without Azure", environmentOf("").ForPlayer(recorderURL, Recording{}).AzureConflict(), "")
}

func TestBothSpellingsOfNoProxyExemptTheRecorder(t *testing.T) {
	for given, want := range map[string]string{
		"NO_PROXY=a,b no_proxy=b,.c": "a,b,.c,127.0.0.1",
		"no_proxy=127.0.0.1":         "127.0.0.1",
		"NO_PROXY=* no_proxy=a":      "*",
	} {
		overrides := environmentOf(given).ForPlayer(recorderURL, Recording{})

		expect.Equal(t, given, overrides["NO_PROXY"], want)
		expect.Equal(t, given, overrides["no_proxy"], want)
	}
}

// The recorder forwards a redirected call to the path that the user's variable had.
func FuzzRedirectionKeepsThePath(f *testing.F) {
	f.Add("https://me:pw@gateway:8443/team/v1/?v=2")
	f.Add("localhost:8000/s/job/v1")
	f.Fuzz(func(t *testing.T, text string) {
		baseURL := parseBaseURL(text)
		if baseURL == nil {
			return
		}
		upstream := serverRoot(baseURL)

		redirected, _ := redirectURL(text, recorderURL, upstream)

		parsed, err := url.Parse(redirected)
		expect.NoError(t, err)
		expect.Equal(t, "host", parsed.Host, recorderURL.Host)
		expect.Equal(t, "path", upstream.Path+parsed.Path, baseURL.Path)
	})
}
