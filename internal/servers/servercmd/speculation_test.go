package servercmd

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/drafting"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

func TestAnAssistantOfGemma4MeansMTP(t *testing.T) {
	for _, c := range []struct{ model, fields, want string }{
		{model: "gemma-4-31b", fields: `"model": "google/gemma-4-31B-it-assistant"`, want: "mtp"},
		{model: "gemma-4-e4b", fields: `"model": "/models/assistant", "method": "draft_model"`, want: "mtp"},
		{model: "/models/local", fields: `"model": "google/gemma-4-12B-it-assistant"`, want: "mtp"},
		{model: "gemma-4-31b", fields: `"model": "org/gemma-4-assistant", "method": "eagle3"`, want: "eagle3"},
		{model: "gemma-4-31b", fields: `"model": "google/gemma-4-E2B-it"`},
		{model: "llama-3.1-8b", fields: `"model": "org/assistant-1b"`},
	} {
		command, err := parseOne("vllm serve "+c.model+` -sc '{"num_speculative_tokens": 4, `+c.fields+`}'`, readFile)
		expect.NoError(t, err)
		model, _ := arch.Find(c.model)

		settings, _, err := command.settings(model)

		expect.NoError(t, err)
		expect.Equal(t, c, string(settings[tunable.DraftMethod]), c.want)
	}
}

func TestSGLangsMethodDependsOnTheDraftModel(t *testing.T) {
	const path = " --speculative-draft-model-path "
	for flags, want := range map[string]string{
		"EAGLE":                                        "mtp",
		"EAGLE" + path + "org/m":                       "mtp",
		"EAGLE" + path + "org/d":                       "eagle",
		"eagle3" + path + "org/d":                      "eagle3",
		"STANDALONE" + path + "org/d":                  "",
		"EAGLE" + path + "org/gemma-4-tuned-assistant": "mtp",
	} {
		command, err := parseOne("sglang serve --model-path org/m --speculative-algorithm "+flags, readFile)
		expect.NoError(t, err)

		settings, _, err := command.settings(nil)

		expect.NoError(t, err)
		expect.Equal(t, flags, string(settings[tunable.DraftMethod]), want)
		expect.Equal(t, flags+": the limit", string(settings[tunable.MaxNumSeqs]), "")
	}
}

// The engines' own code resolves such commands in test/conformance/reference/drafters.py.
func TestAnotherNumberOfDraftsKeepsTheOtherWords(t *testing.T) {
	const (
		vllm   = "vllm serve org/m "
		sglang = "sglang serve --model-path org/m --speculative-algorithm "
		chain  = "--speculative-num-draft-tokens=3 --speculative-eagle-topk=1 --speculative-num-steps=2"
	)

	for _, c := range []struct{ server, flags, want string }{
		{
			server: vllm,
			flags:  `-sc '{"method":"eagle3","model":"org/d","num_speculative_tokens":3}'`,
			want:   `-sc {"method":"eagle3","model":"org/d","num_speculative_tokens":2}`,
		},
		{server: vllm, flags: `-sc '{"method":"mtp"}'`, want: `-sc {"num_speculative_tokens": 2, "method":"mtp"}`},
		{
			server: vllm,
			flags:  `-sc "{\"method\":\"mtp\",\"num_speculative_tokens\":$N}"`,
			want:   `-sc {"method":"mtp","num_speculative_tokens":2}`,
		},
		{
			server: vllm,
			flags:  `--spec-method eagle3 --spec-model "$DRAFT" --spec-tokens 3`,
			want:   "--spec-method eagle3 --spec-model ${DRAFT} --spec-tokens 2",
		},
		{server: vllm, flags: "--spec-method mtp", want: "--spec-tokens=2 --spec-method mtp"},
		{server: vllm, flags: "-sc.method mtp", want: "-sc.num_speculative_tokens=2 -sc.method mtp"},
		{
			server: vllm,
			flags:  "-sc.method ngram -sc.num-speculative-tokens 4 -sc.prompt_lookup_max 3",
			want:   "-sc.method ngram -sc.num-speculative-tokens 2 -sc.prompt_lookup_max 3",
		},
		{
			server: vllm,
			flags:  `--spec-method mtp --spec-tokens 3 -sc '{"synthetic_acceptance_rates":[0.9, 0.8, 0.7]}'`,
			want:   `--spec-method mtp --spec-tokens 2 -sc {"synthetic_acceptance_rates":[0.9,0.8]}`,
		},
		{server: sglang, flags: "NEXTN", want: chain + " --model-path org/m --speculative-algorithm NEXTN"},
		{
			server: sglang,
			flags:  "NEXTN --speculative-adaptive",
			want:   chain + " --model-path org/m --speculative-algorithm NEXTN",
		},
		{
			server: sglang,
			flags:  "DFLASH --speculative-dflash-block-size 8",
			want:   "--model-path org/m --speculative-algorithm DFLASH --speculative-dflash-block-size 3",
		},
	} {
		command, err := parseOne(c.server+c.flags, readFile)
		expect.NoError(t, err)

		revision, err := command.Changes(nil, map[string]json.RawMessage{tunable.DraftTokens: json.RawMessage("2")}, 1)
		expect.NoError(t, err)
		revised, err := command.With(revision.Changes...)
		expect.NoError(t, err)

		var words []string
		for _, a := range revised.arguments {
			for _, w := range a.Words {
				words = append(words, w.String())
			}
		}
		expect.Equal(t, c.flags, strings.TrimPrefix(strings.Join(words, " "), "org/m "), c.want)
	}
}

func TestADrafterInAConfigFileKeepsItsFieldsAndCannotGoUnsaid(t *testing.T) {
	read := func(string) ([]byte, error) {
		return []byte("speculative-config: {method: eagle3, model: org/d, num_speculative_tokens: 3}"), nil
	}
	command, err := parseOne("vllm serve org/m --config server.yaml", read)
	expect.NoError(t, err)

	renumbered, err := command.Changes(nil, map[string]json.RawMessage{tunable.DraftTokens: json.RawMessage("2")}, 1)
	_, removalErr := command.Changes(nil, map[string]json.RawMessage{tunable.Drafts: json.RawMessage("null")}, 1)

	expect.NoError(t, err)
	expect.Equal(t, "the change", renumbered.Changes[0].Value, `{"method":"eagle3","model":"org/d","num_speculative_tokens":2}`)
	expect.Equal(t, "the removal fails", removalErr != nil, true)
}

func TestAnotherEngineGetsTheUsersDraftModel(t *testing.T) {
	own, err := parseOne(`sglang serve --model-path org/m --speculative-algorithm EAGLE3 `+
		`--speculative-draft-model-path "$DRAFT" --speculative-draft-model-revision v1 --speculative-token-map map.pt`, readFile)
	expect.NoError(t, err)
	settings, _, err := own.settings(nil)
	expect.NoError(t, err)
	settings[tunable.DraftMethod] = json.RawMessage(`"eagle3"`)

	line := new(Variables).Line(Server{Engine: "vllm", Settings: settings, Own: own})

	expect.Equal(t, "the drafter", script.Show(line.arguments[1].value()),
		`{"method": "eagle3", "model": "${DRAFT}", "revision": "v1", "num_speculative_tokens": 3}`)
	expect.Equal(t, "what is missing", line.Missing,
		[]string{"Your command is for sglang: add what vllm has for --speculative-token-map."})
}

// _auto_choose_speculative_params gives Llama a tree of five steps, and other models a chain of three.
func TestATreeThatBecomesAChainIsNamed(t *testing.T) {
	const tree = "--speculative-num-steps 3 --speculative-eagle-topk 4 --speculative-num-draft-tokens 8"
	for _, c := range []struct {
		model, flags string
		tokens       int
		isNamed      bool
	}{
		{model: "qwen3-8b", flags: tree, tokens: 2, isNamed: true},
		{model: "qwen3-8b", flags: tree, tokens: 3},
		{model: "qwen3-8b", tokens: 2},
		{model: "llama-3.1-8b", tokens: 2, isNamed: true},
		{model: "llama-3.1-8b", tokens: 5},
	} {
		command, err := parseOne("sglang serve --model-path "+c.model+
			" --speculative-algorithm EAGLE3 --speculative-draft-model-path org/d "+c.flags, readFile)
		expect.NoError(t, err)
		model, _ := arch.Find(c.model)

		note := command.DraftShapeNote("eagle3", c.tokens, model)

		expect.Equal(t, c, note != "", c.isNamed)
	}
}

// The cases follow _handle_eagle_family of SGLang 1.0.1.
func TestSGLangNeedsItsStepsAndTopKTogether(t *testing.T) {
	const steps, topK, window = " --speculative-num-steps 3", " --speculative-eagle-topk 1", " --speculative-num-draft-tokens 4"
	for flags, crashes := range map[string]bool{
		"":                                false,
		steps + topK:                      false,
		steps + " --speculative-adaptive": false,
		steps:                             true,
		steps + window:                    true,
		topK:                              true,
		window:                            true,
	} {
		command, err := parseOne("sglang serve --model-path org/m --speculative-algorithm NEXTN"+flags, readFile)
		expect.NoError(t, err)

		expect.Equal(t, flags, command.DraftRefusal("mtp", 3, nil) != "", crashes)
		expect.Equal(t, flags+" with another number", command.DraftRefusal("mtp", 2, nil), "")
	}
}

func TestAReportedDefaultLimitIsNoFlag(t *testing.T) {
	for _, c := range []struct{ version, reported, want string }{
		{"1.0.1", "48", ""},
		{"1.0.1", "64", "64"},
		{"1.0.2", "48", "48"},
		{"1.0.2", "128", "128"},
		{"", "48", "48"},
	} {
		server := &trace.Server{Engine: "sglang", Version: c.version, Args: map[string]json.RawMessage{
			"model_path":            json.RawMessage(`"Qwen/Qwen3.5-9B"`),
			"speculative_algorithm": json.RawMessage(`"EAGLE"`),
			"max_running_requests":  json.RawMessage(c.reported),
		}}

		command, _, err := FromReport(server)

		expect.NoError(t, err)
		expect.Equal(t, c, command.Value(maxRunningFlag), c.want)
	}
}

// revisedFlags returns the flags that a command has once it runs three drafts of a method, or
// none if the method is "".
func revisedFlags(t *testing.T, text, method string) map[string]string {
	t.Helper()
	command, err := parseOne(text, readFile)
	expect.NoError(t, err)

	settings := map[string]json.RawMessage{tunable.Drafts: json.RawMessage("null")}
	if method != "" {
		settings = map[string]json.RawMessage{
			tunable.DraftMethod: json.RawMessage(strconv.Quote(method)),
			tunable.DraftTokens: json.RawMessage("3"),
		}
	}
	revision, err := command.Changes(nil, settings, 1)
	expect.NoError(t, err)
	revised, err := command.With(revision.Changes...)
	expect.NoError(t, err)

	flags := map[string]string{}
	for _, a := range revised.arguments {
		flags[a.Name] = a.Value.Text()
	}
	return flags
}

func TestAnotherDraftMethodLeavesNothingOfTheOldDrafter(t *testing.T) {
	const (
		sglang = "sglang serve --model-path org/m"
		vllm   = "vllm serve org/m"
		tree   = " --speculative-num-steps 3 --speculative-eagle-topk 4 --speculative-num-draft-tokens 8"
		draft  = " --speculative-draft-model-path org/d --speculative-draft-model-revision v1"
	)

	for _, c := range []struct{ server, flags, ownMethods string }{
		{sglang, " --speculative-algorithm EAGLE3" + draft + tree, "eagle3"},
		{sglang, " --speculative-algorithm EAGLE --speculative-token-map map.pt" + draft + tree, "eagle"},
		{sglang, " --speculative-algorithm NEXTN" + tree, "mtp"},
		{sglang, " --speculative-algorithm DFLASH --speculative-dflash-block-size 8" + draft, "dflash"},
		{sglang, " --speculative-algorithm DSPARK --speculative-dspark-block-size 3" + draft, "dspark"},
		{vllm, ` -sc '{"method":"eagle3","model":"org/d","num_speculative_tokens":3}'`, "eagle3"},
		{vllm, " --speculative-config.method dflash --speculative-config.model org/d", "dflash"},
		{sglang, " --speculative-algorithm STANDALONE" + draft, ""},
		{sglang, " --speculative-algorithm NEXTN --speculative-use-block-verification --enable-multi-layer-eagle", "mtp"},
		{vllm, ` -sc '{"method":"suffix","num_speculative_tokens":3}'`, ""},
		{vllm, " --spec-model org/small --spec-tokens 3", ""},
		{vllm, " --spec-method eagle --spec-model org/d --spec-tokens 3", "eagle"},
	} {
		for _, method := range append(drafting.Methods(), "") {
			if slices.Contains(strings.Fields(c.ownMethods), method) {
				continue
			}

			got := revisedFlags(t, c.server+c.flags, method)

			expect.Equal(t, c.flags+" to "+method, got, revisedFlags(t, c.server, method))
		}
	}
}

func TestACommandThatRunsEAGLE3NeedsNoChangeForIt(t *testing.T) {
	for _, text := range []string{
		"sglang serve --model-path org/m --speculative-algorithm EAGLE3 --speculative-draft-model-path org/d " +
			"--speculative-num-steps 3 --speculative-eagle-topk 1",
		`vllm serve org/m -sc '{"method":"eagle3","model":"org/d","num_speculative_tokens":3}'`,
		`vllm serve org/m -sc '{"model":"org/m-EAGLE3","num_speculative_tokens":3}'`,
		"vllm serve org/m --spec-method eagle3 --spec-model org/d --spec-tokens 3",
	} {
		command, err := parseOne(text, readFile)
		expect.NoError(t, err)

		revision, err := command.Changes(nil, map[string]json.RawMessage{tunable.DraftMethod: json.RawMessage(`"eagle3"`)}, 1)

		expect.NoError(t, err)
		expect.Equal(t, text, len(revision.Changes), 0)
	}
}

// The cases follow apply_deepseek_v4_defaults of SGLang 1.0.1.
func TestACommandForDeepSeekV4IsRefusedOnlyIfTheRunKeepsItsMethod(t *testing.T) {
	const (
		sglang = "sglang serve --model-path deepseek-ai/DeepSeek-V4-Flash"
		chain  = " --speculative-num-steps 3 --speculative-eagle-topk 1"
		draft  = " --speculative-draft-model-path org/d"
	)
	model, err := arch.Find("deepseek-v4-flash")
	expect.NoError(t, err)

	for text, want := range map[string]string{
		sglang: "",
		sglang + " --speculative-algorithm EAGLE" + chain:            "",
		sglang + " --speculative-algorithm NGRAM":                    "",
		sglang + " --speculative-algorithm EAGLE":                    "mtp",
		sglang + " --speculative-algorithm NEXTN" + chain:            "mtp",
		sglang + " --speculative-algorithm EAGLE3" + chain + draft:   "", // the table of combinations refuses this method
		sglang + " --speculative-algorithm EAGLE3" + chain:           "mtp",
		"vllm serve deepseek-ai/DeepSeek-V4-Flash --spec-method mtp": "",
	} {
		command, err := parseOne(text, readFile)
		expect.NoError(t, err)

		refused := slices.DeleteFunc(drafting.Methods(), func(method string) bool {
			return command.DraftRefusal(method, 2, model) == ""
		})

		expect.Equal(t, text, strings.Join(refused, " "), want)
	}
}
