package servercmd

import (
	"encoding/json"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func translationOf(t *testing.T, text string) *Translation {
	t.Helper()
	c, err := parseOne(text, readFile)
	if err != nil {
		t.Fatal(err)
	}

	translation, err := c.Translate(nil)
	if err != nil {
		t.Fatal(err)
	}
	return translation
}

func TestOnlyFlagsOfCapacityOrSchedulingAreNamed(t *testing.T) {
	for _, c := range []struct{ command, named, tuning string }{
		{"VLLM_ROCM_USE_AITER=1 VLLM_NEW=1 vllm serve M --moe-backend x --enable-eplb --brand-new -O3", "--brand-new --enable-eplb VLLM_NEW", "--moe-backend --optimization-level VLLM_ROCM_USE_AITER"},
		{`vllm serve M -cc '{"cudagraph_mode": "FULL", "mode": 0}' -ac.indexer_kv_dtype=fp4`, "--attention-config --compilation-config", ""},
		{`vllm serve M -sc '{"method": "mtp", "attention_backend": "X"}' -cc '{"mode": 3}'`, "", "--compilation-config --speculative-config"},
		{"SGLANG_REQ_WAITING_TIMEOUT=5 SGLANG_HEALTH_STARTING_OK=1 sglang serve --model-path M --disable-cuda-graph-padding --radix-cache-backend x",
			"--radix-cache-backend SGLANG_REQ_WAITING_TIMEOUT", "--disable-cuda-graph-padding"},
	} {
		translation := translationOf(t, c.command)

		named := strings.Join(translation.Unmodelled, " ")
		tuning := strings.Join(translation.Tuning, " ")
		if named != c.named || tuning != c.tuning {
			t.Errorf("%s: names %q and counts %q, want %q and %q", c.command, named, tuning, c.named, c.tuning)
		}
	}

	for pattern := range strings.FieldsSeq(significantNames + " " + inertNames + " " + kernelNames) {
		if _, err := path.Match(pattern, ""); err != nil {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}

func TestBlockDraftersAndSyntheticAcceptanceAreRead(t *testing.T) {
	const sgl = "sglang serve --model-path M --speculative-algorithm "
	for command, want := range map[string]string{
		`vllm serve M -sc '{"model": "z-lab/Qwen3-8B-DFlash-b16", "num_speculative_tokens": 15}'`:                                                "dflash 15",
		`vllm serve M -sc '{"method": "dspark", "rejection_sample_method": "synthetic", "synthetic_acceptance_length": 3.4}'`:                    "dspark 7 [1,1,0.4]",
		`vllm serve M --spec-tokens 2 -sc '{"method": "mtp", "rejection_sample_method": "synthetic", "synthetic_acceptance_rates": [0.8, 0.4]}'`: "mtp 2 [0.8,0.5]",
		sgl + "DFLASH --speculative-draft-model-path D --speculative-dflash-block-size 8":                                                        "dflash 7",
		"SGLANG_SIMULATE_ACC_LEN=2.5 " + sgl + "DSPARK --speculative-dspark-block-size 5":                                                        "dspark 5 [1,0.5]",
	} {
		translation := translationOf(t, command)

		var got []string
		for _, s := range translation.Settings {
			if strings.HasPrefix(s.Key, speculationSection) {
				got = append(got, s.Value)
			}
		}
		if strings.Join(got, " ") != want || translation.Unmodelled != nil {
			t.Errorf("%s: %v without %v, want %s", command, got, translation.Unmodelled, want)
		}
	}
}

// Every key of an engine's own section is written as a flag or variable, and read back from it.
func TestEveryKeyOfAnEngineHasItsFlag(t *testing.T) {
	ofRequests := []string{"ignore_eos", "max_new_tokens"}
	for section, fields := range reflect.ValueOf(engine.Settings{}).Fields() {
		name := section.Tag.Get("yaml")
		if name != vllm.name && name != sglang.name {
			continue
		}

		for field := range fields.Type().Fields() {
			own, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
			if own == "" || own == "-" || slices.Contains(ofRequests, own) {
				continue
			}

			key := "engine." + name + "." + own
			value := "3"
			switch {
			case own == "schedule_policy":
				value = `"lpm"`
			case field.Type.Kind() == reflect.Bool:
				value = "true"
			case field.Type.Kind() == reflect.String:
				value = `"priority"`
			}

			settings := map[string]json.RawMessage{key: json.RawMessage(value)}
			for _, p := range evictionParameters {
				if p.key() == key {
					settings[evictionKey] = json.RawMessage(`"` + p.order + `"`)
				}
			}

			line := new(Variables).Line(Server{Engine: name, Settings: settings})
			environment, command := line.At(Place{Host: "127.0.0.1", Port: "8000"})
			translation := translationOf(t, strings.Join(append(environment, command), " "))

			isWanted := func(s Setting) bool { return s.Key == key && s.Value == value }
			if !slices.ContainsFunc(translation.Settings, isWanted) {
				t.Errorf("%s=%s is not read back from %v %s", key, value, environment, command)
			}
		}
	}
}

func TestAFieldOfSimulatedDraftsIsNamedWithoutTheWholeFlag(t *testing.T) {
	const field = "num_speculative_tokens_per_batch_size"
	c, err := parseOne(`vllm serve M -sc '{"method": "ngram", "num_speculative_tokens": 3, "`+field+`": [[1, 4, 3]]}'`, readFile)
	expect.NoError(t, err)

	translation, err := c.Translate(nil)

	expect.NoError(t, err)
	expect.Equal(t, "unmodelled", translation.Unmodelled, []string{"--speculative-config." + field})
}
