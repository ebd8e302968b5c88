package laxjson_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/formats"
)

// outsideTexts holds a text of each kind that may have non-finite numbers. Each # stands for such a number,
// and each @ for a field that has one. want is a part of what read returns, and depends on a later field.
var outsideTexts = map[string]struct {
	read       func(t *testing.T, text string) string
	text, want string
}{
	"a serving benchmark": {
		read: readBenchmark, want: "TTFT 80, TPOT 9.9, 8 clients",
		text: `{@"max_concurrency":8,@"completed":10,"total_input_tokens":5000,"total_output_tokens":1000,
			@"median_tpot_ms":9.9,@"median_ttft_ms":80,"server_info":{@"tp_size":2}}`,
	},
	"AIPerf's summary": {
		read: readBenchmark, want: "TTFT 80, TPOT 9.9, 8 clients",
		text: `{@"aiperf_version":"0.13","request_count":{@"avg":10},"input_sequence_length":{@"avg":500},
			"output_sequence_length":{@"avg":100},"time_to_first_token":{@"p50":80},"inter_token_latency":{@"p50":9.9},
			"input_config":{"loadgen":{@"concurrency":8}}}`,
	},
	"guidellm's report": {
		read: readBenchmark, want: "TTFT 80, TPOT 9.9, 8 clients",
		text: `{@"benchmarks":[{"config":{"strategy":{@"type_":"concurrent","streams":8}},@"metrics":{
			"request_totals":{@"successful":10},"prompt_token_count":{"successful":{@"mean":500}},
			"output_token_count":{"successful":{@"mean":100}},"time_to_first_token_ms":{"successful":{@"median":80}},
			"inter_token_latency_ms":{"successful":{@"median":9.9}}}}]}`,
	},
	"a client's lists of requests": {
		read: readTrace, want: "100/9",
		text: `{@"runs":[{@"concurrency":4,"rows":[{"start_time":0,"input_tokens":100,"output_tokens":9,"latency_ms":300},` +
			`{"start_time":1,"input_tokens":100,"output_tokens":9,"latency_ms":300}]}]}`,
	},
	"a request's body in a log": {
		read: readLogWithText, want: "Hello",
		text: "timestamp,input_tokens,output_tokens,messages\n" +
			`0,5,6,"{""std"":#,""messages"":[{""role"":""user"",""content"":""Hello""}]}"` + "\n",
	},
	"an adapter in a trace": {
		read: readTrace, want: "sql",
		text: `{"input_toks":2,"output_toks":1,"arrival_time_ns":0,@"lora_name":"sql"}`,
	},
	"Claude Code's log": {
		read: readTrace, want: "120/80",
		text: `{"type":"assistant","uuid":"u","parentUuid":null,"isSidechain":false,"sessionId":"s",` +
			`"timestamp":"2026-03-14T10:00:11.000Z","message":{"id":"m","role":"assistant","content":[],` +
			`"usage":{@"input_tokens":220,"output_tokens":90,"iterations":[` +
			`{@"input_tokens":100,"output_tokens":10},{@"input_tokens":120,"output_tokens":80}]}}}`,
	},
	"a trajectory": {
		read: readTrace, want: "Rejected",
		text: `{"trajectory_format":"mini-swe-agent-1.1","messages":[{"role":"user","content":"a"},
			{"role":"user","content":"no","extra":{@"interrupt_type":"FormatError",@"model_response":"Rejected"}},
			{"role":"assistant","content":"b"}]}`,
	},
	"a collector's record of an engine's log": {
		read: readEngineLog, want: `"max_num_seqs":16`,
		text: `{@"log":"INFO 03-02 09:00:00 non-default args: {'model': 'Qwen/Qwen3-8B', 'max_num_seqs': 16}\n"}` + "\n",
	},
	"a server's setting": {
		read: readSetting, want: `{"threshold":4096}`,
		text: `{"next_prompt_estimate":#,"threshold":4096}`,
	},
	"a model's configuration": {
		read: readModelConfig, want: "2 layers, 1 for drafts",
		text: `{"model_type":"llama",@"num_hidden_layers":2,"hidden_size":128,"intermediate_size":256,
			"num_attention_heads":2,"vocab_size":1000,"max_position_embeddings":4096,@"num_nextn_predict_layers":1}`,
	},
}

func TestNonFiniteNumbersHideNoFieldFromAnyReader(t *testing.T) {
	for name, c := range outsideTexts {
		for _, number := range []string{"NaN", "Infinity", "-Infinity"} {
			t.Run(name+"/"+number, func(t *testing.T) {
				got := c.read(t, strings.NewReplacer("@", `"std": `+number+", ", "#", number).Replace(c.text))

				if !strings.Contains(got, c.want) {
					t.Errorf("got %s\nwant a text with %s", got, c.want)
				}
			})
		}
	}
}

func fileWith(t *testing.T, text string) (path string) {
	path = filepath.Join(t.TempDir(), "file")
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return path
}

func readBenchmark(t *testing.T, text string) string {
	open := func(path string, _ bool) (trace.Trace, error) {
		return formats.Open([]string{path}, formats.Options{Measurement: true})
	}
	loads, err := measurement.Read(fileWith(t, text), measurement.Options{Open: open})
	expect.NoError(t, err)

	load := loads[0]
	return fmt.Sprintf("TTFT %g, TPOT %g, %d clients", load.Medians.TTFTMs, load.Medians.TPOTMs, load.Pace.Concurrency)
}

func readTrace(t *testing.T, text string) string { return describeCalls(t, text, formats.Options{}) }

func readLogWithText(t *testing.T, text string) string {
	return describeCalls(t, text, formats.Options{ReadsText: true})
}

// describeCalls lists the lengths, the adapter and the messages of each call.
func describeCalls(t *testing.T, text string, options formats.Options) (calls string) {
	opened, err := formats.Open([]string{fileWith(t, text)}, options)
	expect.NoError(t, err)

	expect.NoError(t, trace.Each(opened, func(task *trace.Task) error {
		for _, n := range task.Nodes {
			details := cmp.Or(n.Details, &trace.Details{})
			calls += fmt.Sprintf("%d/%d %s %s\n", n.InputTokens, n.OutputTokens, details.Adapter, details.Messages)
		}
		return nil
	}))
	return calls
}

func readEngineLog(t *testing.T, text string) string {
	log, err := enginelog.Open(fileWith(t, text))
	expect.NoError(t, err)
	return log.Arguments
}

// readSetting reads an object that a server reports as a string.
func readSetting(_ *testing.T, text string) string {
	return dialect.Setting("radix_eviction_policy_config", gjson.Result{Type: gjson.String, Str: text})
}

func readModelConfig(t *testing.T, text string) string {
	model, err := arch.ReadConfig("config.json", "mine", "", strings.NewReader(text))
	expect.NoError(t, err)

	checkpoint.ReadDrafter(model, []byte(text), nil)
	return fmt.Sprintf("%d layers, %d for drafts", model.Depth(), model.MTPLayers)
}
