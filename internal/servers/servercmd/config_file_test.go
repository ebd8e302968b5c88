package servercmd

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func parseWithConfig(text, config string) (*Command, error) {
	return parseOne(text+" --config server.yaml", func(string) ([]byte, error) { return []byte(config), nil })
}

func TestAListInAFileReadsAsOnTheCommandLine(t *testing.T) {
	for _, c := range []struct{ program, config, flags string }{
		{
			program: "vllm serve M --enable-lora",
			config:  "lora-target-modules: [q_proj, v_proj]",
			flags:   "--lora-target-modules q_proj v_proj",
		},
		{
			program: "sglang serve --model-path M",
			config:  "lora_paths: [a=/x, {lora_name: b, lora_path: /y}]",
			flags:   `--lora-paths a=/x '{"lora_name":"b","lora_path":"/y"}'`,
		},
		{
			program: "vllm serve M",
			config:  "enable-new-things: [a, b]\nnew-sizes: [1, 2]\nserved-model-name: []\nmax-num-seqs: [4]",
			flags:   "--enable-new-things a b --new-sizes 1 2 --max-num-seqs 4",
		},
	} {
		fromFile, err := parseWithConfig(c.program, c.config)
		expect.NoError(t, err)
		typed, err := parseOne(c.program+" "+c.flags, nil)
		expect.NoError(t, err)

		delete(fromFile.flagValues, "config")
		expect.Equal(t, c.config, fromFile.flagValues, typed.flagValues)
		expect.Equal(t, c.config+": unknown flags", fromFile.unknownNames, typed.unknownNames)
	}
}

func TestAnEntryThatTheEngineWouldRejectIsRefused(t *testing.T) {
	for config, want := range map[string]string{
		"max-num-seqs: [4, 8]": "server.yaml: --max-num-seqs takes no list",
		"max num seqs: 4":      "server.yaml: a key is not the name of a flag",
	} {
		_, err := parseWithConfig("vllm serve M", config)

		expect.Says(t, config, err, want)
	}
}
