package manifest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func llmServiceOf(fields string) string {
	return document(llmServiceKind, "prod/chat", "spec: {model: {name: chat-model, uri: 'hf://Qwen/Qwen3-8B'}, "+fields+"}")
}

func presetOf(name, fields string) string { return document(llmPresetKind, name, "spec: {"+fields+"}") }

// mainWith writes a template whose main container has VLLM_ADDITIONAL_ARGS and the items of args.
func mainWith(additionalArgs, args string) string {
	return fmt.Sprintf("template: {containers: [{name: main, env: [{name: %s, value: %q}], args: [%s]}]}",
		additionalArgsVariable, additionalArgs, args)
}

func inlineScheduler(weight int) string {
	return fmt.Sprintf("router: {scheduler: {config: {inline: %q}}}", weightedConfig(weight))
}

func TestAnLLMInferenceServiceGetsThePresetsCommand(t *testing.T) {
	const json = `{"cudagraph_mode": "NONE"}`
	for _, c := range []struct{ fields, flag, want string }{
		{fields: "replicas: 1", flag: "served-model-name", want: "chat-model"},
		{fields: "template: {containers: [{name: sidecar}]}", flag: "model", want: kserveModelFolder},
		{fields: "parallelism: {tensor: 4}", flag: tensorSizeFlag, want: "4"},
		{fields: "parallelism: {tensor: 4}, " + mainWith("-tp 2", ""), flag: tensorSizeFlag, want: "2"},
		{fields: mainWith("--max-num-seqs 96", "--max-num-seqs, '48'"), flag: "max-num-seqs", want: "48"},
		{fields: mainWith("--enforce-eager\n--max-num-seqs 96\n", ""), flag: "max-num-seqs", want: "96"},
		{fields: mainWith("", "--max-num-seqs 48"), flag: "max-num-seqs", want: "48"},
		{fields: mainWith("--compilation-config '"+json+"'", ""), flag: "compilation-config", want: json},
		{fields: mainWith("", "--compilation-config, '"+json+"'"), flag: "compilation-config", want: json},
		{
			fields: "parallelism: {data: 2}, " + mainWith("--data-parallel-size {{ .Spec.Parallelism.Data }}", ""),
			flag:   "data-parallel-size",
			want:   "2",
		},
		{
			fields: "parallelism: {tensor: 4}, template: {containers: [{name: main, command: [vllm, serve, M]}]}",
			flag:   tensorSizeFlag,
			want:   "",
		},
	} {
		command := readManifest(t, llmServiceOf(c.fields)).Pools[0].Command()

		expect.Equal(t, c.fields, command.Value(c.flag), c.want)
	}
}

func TestTheVariableWithKServesFlagsIsNoneOfTheServer(t *testing.T) {
	command := readManifest(t, llmServiceOf(mainWith("--max-num-seqs 96", ""))).Pools[0].Command()

	expect.Equal(t, "the variables", len(command.Variables()), 0)
}

func TestEachPoolOfKServeHasItsOwnCounts(t *testing.T) {
	for fields, want := range map[string]string{
		"replicas: 3": "3×1",
		"replicas: 2, parallelism: {tensor: 4}, prefill: {replicas: 3}":                                          "prefill 3×1, decode 2×4",
		"replicas: 2, prefill: {parallelism: {tensor: 2}}":                                                       "prefill 1×2, decode 2×1",
		"scaling: {minReplicas: 4, maxReplicas: 8}, prefill: {}":                                                 "prefill 1×1, decode 4×1 autoscaled",
		"replicas: 2, baseRefs: [{name: v3-kserve-config-llm-prefill-template}]":                                 "prefill 1×1, decode 2×1",
		"replicas: 2, prefill: {template: {containers: [{command: [vllm, serve, M], name: main}]}, replicas: 3}": "prefill 3×1, decode 2×1",
	} {
		d := readManifest(t, llmServiceOf(fields))

		var pools []string
		for i, p := range d.Pools {
			text := strings.TrimSpace(fmt.Sprintf("%s %d×%d", p.Role, p.Servers, p.Command().GPUs()))
			if d.Sites[i].Autoscaled {
				text += " autoscaled"
			}
			pools = append(pools, text)
		}
		expect.Equal(t, fields, strings.Join(pools, ", "), want)
	}
}

func TestFieldsThatMayNotReachKServesServersAreNamed(t *testing.T) {
	for fields, want := range map[string]string{
		"parallelism: {tensor: 2}":                             "TP2*before 0.20*--tensor-parallel-size 2",
		"parallelism: {tensor: 1, pipeline: 1, expert: false}": "",
		"parallelism: {tensor: 2}, " + mainWith("-tp 2", ""):   "",
		"parallelism: {tensor: 4}, " + mainWith("-tp 2", ""):   "does not apply parallelism.tensor",
		"runtime: ours":              "not read*the runtime ours",
		"parallelism: {pipeline: 2}": "does not apply parallelism.pipeline",
		"parallelism: {pipeline: 2}, " + mainWith("-pp 2", ""):                     "",
		"parallelism: {expert: true}":                                              "does not apply parallelism.expert",
		"parallelism: {expert: true}, " + mainWith("--enable-expert-parallel", ""): "",
		"kvCacheOffloading: {cpu: 10Gi}, model: {lora: {maxRank: 8}}":              "not read*model.lora, kvCacheOffloading",

		"template: {containers: [{name: main, envFrom: [{configMapRef: {name: flags}}]}]}":            "takes words from*" + additionalArgsVariable,
		"baseRefs: [{name: team}], template: {containers: [{name: main, command: [vllm, serve, M]}]}": "not read*the preset team",
	} {
		notes := readManifest(t, llmServiceOf(fields)).Sites[0].Notes

		expect.Says(t, fields, strings.Join(notes, " "), want)
	}
}

func TestKServesSchedulerIsThePicker(t *testing.T) {
	const byReference = "router: {scheduler: {config: {ref: {name: plugins, key: a.yaml}}}}"
	const withPresets = "baseRefs: [{name: first}, {name: second}]"
	presets := presetOf("first", inlineScheduler(3)) + presetOf("kserve/second", inlineScheduler(4))

	for _, c := range []struct{ name, files, want string }{
		{name: "no scheduler", files: llmServiceOf("router: {route: {}}"), want: "none"},
		{name: "an empty scheduler", files: llmServiceOf("router: {scheduler: {}}"), want: "llm_d default"},
		{
			name:  "KServe's preset",
			files: llmServiceOf("baseRefs: [{name: v3-4-0-kserve-config-llm-scheduler}]"),
			want:  "llm_d default",
		},
		{name: "an inline configuration", files: llmServiceOf(inlineScheduler(2)), want: "llm_d queue=2"},
		{
			name:  "a ConfigMap",
			files: llmServiceOf(byReference) + configMapOf("other", 3) + configMapOf("plugins", 2),
			want:  "llm_d queue=2",
		},
		{
			name:  "a missing ConfigMap",
			files: llmServiceOf(byReference) + configMapOf("other", 3),
			want:  "llm_d ; not read: " + errNoSchedulerConfigMap.Error(),
		},
		{name: "the last preset", files: llmServiceOf(withPresets) + presets, want: "llm_d queue=4"},
		{name: "the service over its presets", files: llmServiceOf(withPresets+", "+inlineScheduler(2)) + presets, want: "llm_d queue=2"},
		{name: "presets of other services", files: llmServiceOf("router: {scheduler: {}}") + presets, want: "llm_d default"},
		{
			name:  "the picker of another service's preset",
			files: llmServiceOf("replicas: 2") + presetOf("other", "router: {scheduler: {template: {containers: [{image: endpoint-picker, args: [-v]}]}}}"),
			want:  "none",
		},
	} {
		d := readManifest(t, c.files)

		got := describeRouting(d)
		if d.Picker != nil && d.Picker.IsKServeDefault {
			got += "default"
		}
		expect.Equal(t, c.name, got, c.want)
	}
}

func TestWhatKServeWouldMergeIsRefused(t *testing.T) {
	for files, want := range map[string]string{
		llmServiceOf("worker: {containers: [{name: main}]}"):                       "a.yaml:4*worker pods*kubectl get",
		llmServiceOf("runtime: kserve-llm-sglang"):                                 "a.yaml:4*runs SGLang*kubectl get",
		llmServiceOf("baseRefs: [{name: kserve-config-llm-omni-template}]"):        "runs vLLM-Omni",
		llmServiceOf("prefill: {worker: {}}"):                                      "worker pods",
		llmServiceOf("baseRefs: [{name: kserve-config-llm-worker-data-parallel}]"): "worker pods",
		llmServiceOf("baseRefs: [{name: team}]"):                                   "preset team, which is not in the files*kubectl get",
		llmServiceOf("baseRefs: [{name: team}]") + presetOf("team", "replicas: 2"): "preset team, which sets spec.replicas",
		llmServiceOf(mainWith("--chat-template 'a", "")):                           "a.yaml:4*not valid shell syntax",
	} {
		_, err := Read([]File{{"a.yaml", []byte(files)}}, "")

		expect.Says(t, files, err, want)
	}
}

func TestAStatedCommandComesBeforeAnLLMInferenceService(t *testing.T) {
	const unused = "not the LLMInferenceService chat. *--workload chat."
	service := llmServiceOf("replicas: 2, prefill: {}")
	docs := serverOf("prod/docs", "app: docs")
	ownPreset := presetOf("team", "template: {containers: [{name: main, command: [vllm, serve, M]}]}")
	ownDecode := llmServiceOf("prefill: {}, template: {containers: [{name: main, command: [vllm, serve, M]}]}")

	for _, c := range []struct{ name, files, workload, want, note string }{
		{name: "another workload", files: service + docs, want: "docs", note: unused},
		{name: "a refused service", files: llmServiceOf("worker: {}") + docs, want: "docs", note: unused},
		{name: "a preset with a command", files: llmServiceOf("baseRefs: [{name: team}]") + ownPreset, want: "team", note: unused},
		{name: "a part of both names", files: service + serverOf("what", ""), workload: "hat", want: "what", note: unused},
		{name: "the generated servers", files: service + serverOf("chat-kserve", llmServiceLabel+": chat"), want: "chat-kserve"},
		{name: "the service by its name", files: service + docs, workload: "chat", want: "chat chat"},
		{name: "the other by its name", files: service + docs, workload: "docs", want: "docs"},
		{name: "one pool with a command", files: ownDecode, want: "chat chat"},
	} {
		d, err := Read([]File{{"a.yaml", []byte(c.files)}}, c.workload)
		if err != nil {
			t.Fatal(c.name, err)
		}

		var names []string
		for _, site := range d.Sites {
			names = append(names, site.workloads[0].leader().object.name)
		}
		expect.Equal(t, c.name, strings.Join(names, " "), c.want)
		expect.Says(t, c.name, d.UnusedServices, c.note)
	}
}

func TestTheAdvisedNameSelectsAServiceBesideItsNamesake(t *testing.T) {
	for _, fields := range []string{mainWith("", ""), "replicas: 2", "prefill: {}"} {
		files := llmServiceOf(fields) + serverOf("prod/chat", "app: docs")
		_, advisedName, _ := strings.Cut(readManifest(t, files).UnusedServices, "--workload ")

		d, err := Read([]File{{"a.yaml", []byte(files)}}, strings.TrimSuffix(advisedName, "."))

		expect.NoError(t, err)
		expect.Equal(t, fields+": the note", d.UnusedServices, "")
		expect.Equal(t, fields+": the kind", d.Sites[0].workloads[0].leader().object.kind, llmServiceKind)
	}
}

func TestAnUnusedLLMInferenceServiceLeavesThePickerItsServers(t *testing.T) {
	files := serverOf("prod/docs", "app: docs") + pickerOf("epp", "--pool-name=p", 2)

	d := readManifest(t, files+llmServiceOf("replicas: 2"))

	expect.Equal(t, "the routing", describeRouting(d), describeRouting(readManifest(t, files)))
}

func TestAnEditOfKServeChangesValuesButAddsNoFlag(t *testing.T) {
	change := func(flag, value string) servercmd.Change {
		return servercmd.Change{Name: flag, Option: "--" + flag, Value: value}
	}
	original := llmServiceOf("replicas: 3, parallelism: {tensor: 2}, " + mainWith("--max-num-seqs 96", ""))
	d := readManifest(t, original)

	edit, err := d.Edit([]Target{{Servers: 5, Changes: []servercmd.Change{change(tensorSizeFlag, "4"), change("max-num-seqs", "32")}}})

	want := strings.NewReplacer("replicas: 3", "replicas: 5", "tensor: 2", "tensor: 4", "96", "32").Replace(original)
	if err != nil || !strings.HasSuffix(string(edit.Text), want) {
		t.Errorf("%v\n%s", err, edit.Text)
	}
	expect.Says(t, "the steps", fmt.Sprint(edit.ByHand), "before 0.20, also put --tensor-parallel-size 4")

	edit, err = d.Edit([]Target{{Servers: 3, Changes: []servercmd.Change{change("max-num-batched-tokens", "512")}}})

	expect.Says(t, "a new flag", err, "lacks --max-num-batched-tokens")
	expect.Equal(t, "the text", string(edit.Text), "")
}

func TestAServiceWithoutAnImageHasThatOfKServesPreset(t *testing.T) {
	const (
		image     = "template: {containers: [{name: main, image: '%s'}]}"
		ownScript = "template: {containers: [{name: main, command: [vllm, serve, M]}]}"
	)
	preset := presetOf("kserve/v3-kserve-config-llm-template", fmt.Sprintf(image, "vllm/vllm-openai:v0.34.0"))

	for _, c := range []struct{ name, files, stated, assumed string }{
		{name: "no container", files: llmServiceOf("replicas: 1"), assumed: "0.26.0"},
		{name: "a command of its own", files: llmServiceOf(ownScript), assumed: "0.26.0"},
		{name: "llm-d's image", files: llmServiceOf(fmt.Sprintf(image, "ghcr.io/llm-d/llm-d-cuda:v0.8.0")), stated: "0.23.0"},
		{name: "another image", files: llmServiceOf(fmt.Sprintf(image, "ours:1"))},
		{name: "the preset in the files", files: llmServiceOf("replicas: 1") + preset, stated: "0.34.0"},
		{name: "a preset that is not read", files: llmServiceOf("baseRefs: [{name: team}], " + ownScript)},
	} {
		d := readManifest(t, c.files)

		expect.Equal(t, c.name+": stated", d.Pools[0].Command().Version, c.stated)
		expect.Equal(t, c.name+": assumed", d.Sites[0].PresetVersion, c.assumed)
	}
}

func TestAServiceWithoutWorkersHasOnlyTheGPUsOfOnePod(t *testing.T) {
	const container = "template: {containers: [{name: main, resources: {limits: {nvidia.com/gpu: 1}}, command: [%s]}]}"
	for fields, want := range map[string]string{
		"parallelism: {tensor: 2}, " + fmt.Sprintf(container, ""):           "needs 2 GPUs, and its container has 1",
		"parallelism: {tensor: 1}, " + fmt.Sprintf(container, ""):           "",
		"worker: {}, " + fmt.Sprintf(container, "vllm, serve, M, -tp, '2'"): "",
	} {
		expect.Says(t, fields, readManifest(t, llmServiceOf(fields)).Sites[0].Refusal(), want)
	}
}

func TestAnAutoscalerReachesAPoolByTheNameOfItsDeployment(t *testing.T) {
	const trigger = "triggers: [{type: prometheus, metadata: {query: 'sum(vllm:num_requests_running)', threshold: '10'}}]"
	for _, c := range []struct{ fields, scaler, target, want string }{
		{fields: "router: {}", scaler: "prod/a", target: "name: chat-kserve", want: "scaled"},
		{fields: "prefill: {}", scaler: "prod/a", target: "name: chat-kserve, kind: Deployment", want: "fixed scaled"},
		{fields: "replicas: 2, prefill: {}", scaler: "prod/a", target: "name: chat-kserve-prefill", want: "scaled fixed"},
		{fields: "replicas: 2", scaler: "prod/a", target: "name: chat-kserve", want: errKServeResetsReplicas.Error()},
		{fields: "router: {}", scaler: "prod/a", target: "name: chat-kserve-prefill", want: "fixed lost"},
		{fields: "router: {}", scaler: "prod/a", target: "name: chat-kserve, kind: StatefulSet", want: "fixed lost"},
		{fields: "router: {}", scaler: "test/a", target: "name: chat-kserve", want: "fixed lost"},
	} {
		scaler := document(kedaKind, c.scaler, "spec: {scaleTargetRef: {"+c.target+"}, minReplicaCount: 3, "+trigger+"}")

		d := readManifest(t, llmServiceOf(c.fields)+scaler)

		var states []string
		for _, site := range d.Sites {
			switch {
			case !site.Autoscaled:
				states = append(states, "fixed")
			case site.Autoscaler.NotModelled != nil:
				states = append(states, site.Autoscaler.NotModelled.Error())
			default:
				states = append(states, "scaled")
			}
		}
		if d.LostAutoscalers != nil {
			states = append(states, "lost")
		}
		expect.Equal(t, c, strings.Join(states, " "), c.want)
	}
}
