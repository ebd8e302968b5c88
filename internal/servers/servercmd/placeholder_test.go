package servercmd

import (
	"cmp"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAPlaceholderBecomesAnUnknownVariable(t *testing.T) {
	for _, c := range []struct{ text, want string }{ // an empty want means no change
		{text: "export HF_TOKEN=<your HF token>\nvllm serve m", want: "export HF_TOKEN=${HF_TOKEN}\nvllm serve m"},
		{text: "docker run -e HF_TOKEN=<hf_secret> image", want: "docker run -e HF_TOKEN=${HF_TOKEN} image"},
		{text: "vllm serve <model> --api-key <key> --port=<n>", want: "vllm serve ${MODEL} --api-key ${API_KEY} --port=${PORT}"},
		{text: "# the user's token\nTOKEN=<it's yours> vllm", want: "# the user's token\nTOKEN=${TOKEN} vllm"},

		{text: "vllm serve m --enforce-eager </dev/null >log"},
		{text: "vllm serve m --enforce-eager <in >log"},
		{text: `vllm serve m --reasoning-config '{"start": "a=<think>"}' --x "--y <z>"`},
		{text: "LIST=<(ls) sort >out"},
	} {
		expect.Equal(t, c.text, replacePlaceholders(c.text), cmp.Or(c.want, c.text))
	}
}

func TestTheImageForTPUsStartsAServerOnlyWithItsArguments(t *testing.T) {
	const image = "docker run -it vllm/vllm-tpu:latest "
	for _, text := range []string{
		image + "--model org/m -tp 4",
		image + "org/m -tp 4",
		image + "vllm serve org/m -tp 4",
		image + "/bin/bash\nvllm serve org/m -tp 4",
		"docker run --entrypoint bash vllm/vllm-tpu:latest\nvllm serve org/m -tp 4",
	} {
		command, err := parseOne(text, readFile)
		expect.NoError(t, err)

		expect.Equal(t, text, command.Model(), "org/m")
		expect.Equal(t, text, command.GPUs(), 4)
	}
}
