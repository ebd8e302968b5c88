package manifest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const (
	pickedServer = "kind: Pod\nmetadata: {name: chat, namespace: a}\ncommand: [vllm, serve, M]\n---\nkind: InferencePool\n"
	pickedPair   = "kind: Pod\nmetadata: {name: prefill}\ncommand: [vllm, serve, M]\n---\n" +
		"kind: Pod\nmetadata: {name: decode}\ncommand: [vllm, serve, M]\n---\nkind: InferencePool\n"
	pickerHead = "kind: EndpointPickerConfig\n"
)

func pickerConfigMap(name, config string) string {
	return fmt.Sprintf("---\nkind: ConfigMap\ndata: {%s: %q}\n", name, pickerHead+config)
}

func pickerPod(args string) string {
	return "---\nkind: Pod\nmetadata: {name: epp}\nspec: {containers: [{image: endpoint-picker, args: [" + args + "]}]}\n"
}

// describePicker writes each pool's keys, except the default profile and weights of 0, and then what is not simulated.
func describePicker(p *Picker) string {
	var pools []string
	for _, settings := range p.SettingsByPool {
		var words []string
		for _, s := range settings {
			name, isWeight := strings.CutSuffix(strings.TrimPrefix(s.Key, "cluster.router."), "_scorer_weight")
			if s.Value != routing.DefaultProfile && (!isWeight || s.Value != "0") {
				words = append(words, name+"="+s.Value)
			}
		}
		pools = append(pools, strings.Join(words, " "))
	}

	text := strings.Join(pools, " | ")
	for _, remark := range []struct {
		applies bool
		text    string
	}{
		{p.NotRead != nil, fmt.Sprint("not read: ", p.NotRead)},
		{p.LeftOut != nil, "without " + strings.Join(p.LeftOut, ", ")},
		{p.KeepsDefaultWeights, "default weights"},
		{p.AssumesTokenLoad, "assumes token load"},
		{p.PicksByLottery, "lottery"},
		{p.HasPreciseIndex, "precise"},
		{p.ScalesWithoutHeadroom, "headroom"},
		{p.ScalesByDefaultThresholds, "default thresholds"},
	} {
		if remark.applies {
			text += "; " + remark.text
		}
	}
	return text
}

func readWithPicker(t *testing.T, text string) *Deployment {
	t.Helper()
	d, err := Read([]File{{"a.yaml", []byte(text)}}, "")
	expect.NoError(t, err)
	return d
}

// The expected keys follow from the loader and the plugins of llm-d-router 1.0.
var pickerCases = []struct {
	name, config, want string
	isPair             bool
}{
	{
		name: "names, omitted weights and unlisted scorers",
		config: `plugins: [{type: queue-scorer, name: q}, {type: kv-cache-scorer}, {type: active-request-scorer}, {type: my-scorer}]
schedulingProfiles: [{name: any, plugins: [{pluginRef: q, weight: 2.5}, {pluginRef: kv-cache-scorer}]}]`,
		want: "queue=2.5 kv_cache_utilization=1",
	},
	{
		name:   "one profile of all plugins, for all pools",
		config: `plugins: [{type: queue-scorer}, {type: queue-scorer, name: b}, {type: decode-filter}, {type: openai-parser}]`,
		isPair: true,
		want:   "queue=2 | queue=2",
	},
	{
		name: "profiles that the handler names",
		config: `plugins: [{type: disagg-profile-handler, parameters: {profiles: {prefill: p}}}, {type: always-disagg-pd-decider},
  {type: prefix-cache-affinity-filter, parameters: {affinityThreshold: 0.6, ttftSource: prefillThroughput}},
  {type: token-load-scorer}, {type: active-request-scorer}]
schedulingProfiles: [{name: decode, plugins: [{pluginRef: active-request-scorer}]},
  {name: p, plugins: [{pluginRef: prefix-cache-affinity-filter}, {pluginRef: token-load-scorer}]}]`,
		isPair: true,
		want:   "profile=optimized_baseline affinity_threshold=0.6 | active_request=1",
	},
	{
		name: "servers without a role decode",
		config: `plugins: [{type: queue-scorer}, {type: prefix-based-pd-decider}]
schedulingProfiles: [{name: prefill}, {name: decode, plugins: [{pluginRef: queue-scorer}]}]`,
		want: "queue=1; without the profile prefill",
	},
	{
		name:   "conditional disaggregation, which has a note of its own",
		config: `plugins: [{type: prefix-based-pd-decider}, {type: pd-profile-handler, parameters: {threshold: 5}}]`,
		isPair: true,
		want:   " | ",
	},
	{
		name: "a capacity of 100 blocks of 256 tokens, and a limit of 8 such blocks",
		config: `plugins: [{type: prefix-cache-scorer}, {type: approx-prefix-cache-producer, parameters:
  {autoTune: false, blockSizeTokens: 256, lruCapacityPerServer: 100, maxPrefixTokensToMatch: 0, maxPrefixBlocksToMatch: 8}}]`,
		want: "max_prefix_tokens_to_match=2048 lru_capacity_per_server=400 prefix_cache=1",
	},
	{
		name:   "blocks have at least 64 tokens, also among the scorer's own parameters",
		config: `plugins: [{type: prefix-cache-scorer, parameters: {autoTune: false, blockSize: 16, lruCapacityPerServer: 100}}]`,
		want:   "lru_capacity_per_server=100 prefix_cache=1",
	},
	{
		name:   "a tuned capacity",
		config: `plugins: [{type: prefix-cache-scorer}, {type: approx-prefix-cache-producer, parameters: {lruCapacityPerServer: 9}}]`,
		want:   "prefix_cache=1",
	},
	{
		name: "a precise index and a second one",
		config: `plugins: [{type: precise-prefix-cache-producer, name: i, parameters: {indexerConfig: {}}},
  {type: prefix-cache-scorer, parameters: {prefixMatchInfoProducerName: i}}, {type: prefix-cache-scorer, name: b}]`,
		want: "prefix_cache=2; without the separate index of a second prefix-cache-scorer; precise",
	},
	{
		name:   "3 × 1.1 rounds up, and 0.8 × 1.1 can be reached",
		config: `plugins: [{type: utilization-detector, parameters: {queueDepthThreshold: 3, headroom: 0.1}}]`,
		want:   "queue_depth_threshold=4 kv_cache_util_threshold=0.88",
	},
	{
		name: "0.8 × 2 cannot be reached",
		config: `plugins: [{type: utilization-detector, name: d, parameters: {headroom: 1}}]
schedulingProfiles: [{name: a}]
flowControl: {saturationDetector: {pluginRef: d}}`,
		want: "queue_depth_threshold=10 kv_cache_util_threshold=0",
	},
	{
		name: "a declared picker serves a profile without one",
		config: `plugins: [{type: random-picker}, {type: queue-scorer}, {type: my-scorer}]
schedulingProfiles: [{name: a, plugins: [{pluginRef: queue-scorer}, {pluginRef: my-scorer}]}]`,
		want: "",
	},
	{
		name:   "a lottery",
		config: `plugins: [{type: weighted-random-picker}, {type: queue-scorer}]`,
		want:   "queue=1; without weighted-random-picker; lottery",
	},
	{
		name:   "an unknown scorer beside a prefix",
		config: `plugins: [{type: latency-scorer}, {type: prefix-cache-scorer}]`,
		want:   "; without latency-scorer; default weights",
	},
	{
		name:   "an unknown scorer beside a load",
		config: `plugins: [{type: latency-scorer}, {type: active-request-scorer, parameters: {idleThreshold: 0, maxBusyScore: 0.5}}]`,
		want:   "active_request=1; without latency-scorer, maxBusyScore of active-request-scorer",
	},
	{
		name:   "dispensable scorers",
		config: `plugins: [{type: load-aware-scorer}, {type: no-hit-lru-scorer}, {type: prefix-cache-scorer}]`,
		want:   "prefix_cache=1; without load-aware-scorer, no-hit-lru-scorer",
	},
	{
		name:   "the affinity filter with another scorer",
		config: `plugins: [{type: prefix-cache-affinity-filter}, {type: queue-scorer}]`,
		want:   "profile=optimized_baseline; without queue-scorer; assumes token load",
	},
	{
		name: "filters by label, and a plugin outside the profiles",
		config: `plugins: [{type: by-label, parameters: {label: llm-d.ai/role}}, {type: probabilistic-admitter},
  {type: label-selector-filter, parameters: {matchLabels: {zone: a}}}]`,
		want: "; without label-selector-filter, probabilistic-admitter",
	},
	{
		name:   "a misspelt field",
		config: "plugins: [{type: queue-scorer}]\nschedulingProfiles: [{name: a, plugins: [{pluginRef: queue-scorer, wieght: 2}]}]",
		want:   "queue=1; without the field wieght",
	},
	{
		name:   "a negative weight",
		config: "plugins: [{type: queue-scorer}]\nschedulingProfiles: [{name: a, plugins: [{pluginRef: queue-scorer, weight: -1}]}]",
		want:   "; not read: it has an invalid weight",
	},
	{
		name:   "an invalid value keeps the choice of the profile",
		config: `plugins: [{type: prefix-cache-affinity-filter, parameters: {affinityThreshold: .nan}}]`,
		want:   "profile=optimized_baseline; not read: it has an invalid affinityThreshold",
	},
	{
		name:   "an undeclared plugin",
		config: "plugins: [{type: queue-scorer, name: q}]\nschedulingProfiles: [{name: a, plugins: [{pluginRef: queue-scorer}]}]",
		want:   "; not read: a profile refers to the undeclared plugin queue-scorer",
	},
	{
		name:   "no profile for the pool",
		config: "plugins: [{type: queue-scorer}]\nschedulingProfiles: [{name: a}, {name: b}]",
		want:   "; not read: none of its profiles is named decode",
	},
	{name: "broken YAML", config: "plugins: [", want: "; not read: " + errPickerSyntax.Error()},
}

func TestAPickerMeansTheSameWhereverItIsWritten(t *testing.T) {
	for _, c := range pickerCases {
		servers := pickedServer
		if c.isPair {
			servers = pickedPair
		}

		for place, files := range map[string]string{
			"an object":   "---\n" + pickerHead + c.config,
			"a ConfigMap": pickerConfigMap("a.yaml", c.config),
			"an argument": pickerPod(fmt.Sprintf("--config-text, %q", pickerHead+c.config)),
			"a flag":      pickerPod(fmt.Sprintf("%q", "--config-text="+pickerHead+c.config)),
		} {
			expect.Equal(t, c.name+" in "+place, describePicker(readWithPicker(t, servers+files).Picker), c.want)
		}
	}
}

func TestOnlyThePickerInUseIsRead(t *testing.T) {
	const queue, active = "plugins: [{type: queue-scorer}]", "plugins: [{type: active-request-scorer}]"
	both := pickerConfigMap("q.yaml", queue) + pickerConfigMap("a.yaml", active)
	ambiguous := "; not read: " + errSeveralPickerFiles.Error()

	for _, c := range []struct{ name, files, want string }{
		{"neither is named", both, ambiguous},
		{"one is named", both + pickerPod("--config-file, /config/q.yaml"), "queue=1"},
		{"another is named", pickerConfigMap("q.yaml", queue) + pickerPod("--config-file=/config/b.yaml"), ambiguous},
		{"both mean the same", pickerConfigMap("q.yaml", queue) + pickerConfigMap("a.yaml", queue+" # too"), "queue=1"},
		{"another namespace", both + "metadata: {namespace: b}\n", "queue=1"},
		{"inside a resource", "---\nkind: Scheduler\nspec: {inline: {kind: EndpointPickerConfig, " + queue + "}}", "queue=1"},
	} {
		expect.Equal(t, c.name, describePicker(readWithPicker(t, pickedServer+c.files).Picker), c.want)
	}
}

func TestASaturationDetectorIsNoFlowControl(t *testing.T) {
	const config = "plugins: [{type: utilization-detector, parameters: {headroom: 1}}]\n" +
		"flowControl: {saturationDetector: {pluginRef: utilization-detector}}\n"

	for gates, want := range map[string]string{"": "", "flowControl=false": "", "flowControl": "flow control"} {
		d := readWithPicker(t, pickedServer+pickerConfigMap("a.yaml", config+"featureGates: ["+gates+"]"))
		expect.Says(t, gates, strings.Join(d.Unread.Limits, ", "), want)
	}

	const scaler = "---\nkind: ScaledObject\nspec: {scaleTargetRef: {name: chat}, query: max(llm_d_epp_flow_control_pool_saturation)}\n"
	d := readWithPicker(t, pickedServer+pickerConfigMap("a.yaml", config)+scaler)
	expect.Equal(t, "an autoscaler on the saturation", d.Picker.ScalesWithoutHeadroom, true)
}

func TestServersOfDifferentLengthsAreNotAdvisedToMerge(t *testing.T) {
	const pod = "---\nkind: Pod\nmetadata: {name: %s, labels: {" + LengthRangeLabel + ": %s}}\ncommand: [vllm, serve, M]\n"
	for secondRange, differs := range map[string]bool{"0-1000": false, "1001-9000": true} {
		text := fmt.Sprintf(pod+pod, "a", "0-1000", "b", secondRange)

		_, err := Read([]File{{"a.yaml", []byte(text)}}, "")

		expect.Equal(t, "advises buckets", strings.Contains(fmt.Sprint(err), "cluster.buckets"), differs)
		expect.Equal(t, "advises a count", strings.Contains(fmt.Sprint(err), "--instances"), !differs)
	}
}

// The expected keys follow from ensureSaturationDetector in the loader of each version.
func TestThePickersImageDecidesItsFilter(t *testing.T) {
	const (
		queue      = "plugins: [{type: queue-scorer}]"
		detector   = "plugins: [{type: utilization-detector, parameters: {queueDepthThreshold: 9}}]\n"
		unlisted   = detector + "schedulingProfiles: [{name: a}]"
		unfiltered = "queue_depth_threshold=0 kv_cache_util_threshold=0"
		filtered   = "queue_depth_threshold=9 kv_cache_util_threshold=0.8"
		old        = "ghcr.io/llm-d/llm-d-router-endpoint-picker:v0.10.0"
		scaler     = "---\nkind: ScaledObject\nspec: {scaleTargetRef: {name: chat}, query: llm_d_epp_flow_control_pool_saturation}\n"
	)

	for _, c := range []struct{ image, config, more, want string }{
		{image: old, config: queue, want: "queue=1 " + unfiltered},
		{image: old, want: unfiltered},
		{image: old, config: detector, want: filtered},
		{image: old, config: unlisted, want: unfiltered},
		{image: old, config: unlisted, more: scaler, want: unfiltered + "; default thresholds"},
		{image: old, config: "plugins: 3", want: unfiltered + "; not read: its plugins are not a list"},
		{image: old + "@sha256:00", want: unfiltered},
		{image: "llm-d-router-endpoint-picker:v0.9.0-rc.2", want: unfiltered},
		{image: "llm-d/llm-d-inference-scheduler:v0.7.1", want: unfiltered},
		{image: "registry.k8s.io/gateway-api-inference-extension/epp:v1.5.0", want: unfiltered},
		{image: "llm-d-router-endpoint-picker:v0.11.0", config: unlisted, want: filtered},
		{image: "llm-d-router-endpoint-picker:v0.100.0", config: unlisted, want: filtered},
		{image: "llm-d-router-endpoint-picker:v1.0.0", config: unlisted, want: filtered},
		{image: "llm-d-router-endpoint-picker:main", config: unlisted, want: filtered},
		{image: "our/endpoint-picker:v0.9.0", config: unlisted, want: filtered},
	} {
		files := pickedServer + strings.Replace(pickerPod(""), "endpoint-picker", strconv.Quote(c.image), 1) + c.more
		if c.config != "" {
			files += pickerConfigMap("a.yaml", c.config)
		}

		expect.Equal(t, c.image+" with "+c.config, describePicker(readWithPicker(t, files).Picker), c.want)
	}
}

// The expected reasons follow from pickDecodeFirst and computeNeedsRemotePrefill of llm-d-router 1.0 and 0.10.
func TestAConfigurationThatSkipsThePrefillPoolIsTold(t *testing.T) {
	const (
		handler  = "{type: disagg-profile-handler, parameters: {%s}}, {type: always-disagg-pd-decider, name: always}"
		byPrefix = "{type: disagg-profile-handler, parameters: {deciders: {prefill: d}}}, " +
			"{type: prefix-based-pd-decider, name: d, parameters: {%s}}"
	)

	for plugins, want := range map[string]string{
		fmt.Sprintf(handler, ""):                                      "no decider",
		fmt.Sprintf(handler, "deciders: {encode: always}"):            "no decider",
		fmt.Sprintf(handler, "stageOrder: decode-first"):              "no decider",
		fmt.Sprintf(handler, "stageOrder: Prefill_First"):             "",
		fmt.Sprintf(handler, "deciders: {prefill: always}"):           "",
		fmt.Sprintf(handler, "deciderPluginName: always"):             "",
		fmt.Sprintf(handler, "prefillDeciderPluginName: always"):      "",
		fmt.Sprintf(byPrefix, "nonCachedTokens: 0"):                   "nonCachedTokens",
		fmt.Sprintf(byPrefix, ""):                                     "nonCachedTokens",
		fmt.Sprintf(byPrefix, "nonCachedTokens: 1"):                   "",
		"{type: pd-profile-handler}, {type: prefix-based-pd-decider}": "nonCachedTokens",
		"{type: pd-profile-handler, parameters: {threshold: 0}}":      "",
	} {
		config := pickerConfigMap("a.yaml", "plugins: ["+plugins+"]")

		expect.Says(t, plugins, readWithPicker(t, pickedPair+config).Picker.SkipsPrefill, want)
		expect.Says(t, "without a prefill pool", readWithPicker(t, pickedServer+config).Picker.SkipsPrefill, "")
	}
}

// Whatever a picker's configuration says, the files are accepted, and each pool's keys are valid.
func FuzzPicker(f *testing.F) {
	for _, c := range pickerCases {
		f.Add(c.config, c.isPair)
	}

	f.Fuzz(func(t *testing.T, config string, isPair bool) {
		servers := pickedServer
		if isPair {
			servers = pickedPair
		}
		if len(config) > MaxSize/8 {
			t.Skip("the files may be too large")
		}

		text := servers + pickerConfigMap("a.yaml", strings.ToValidUTF8(config, ""))
		d, err := Read([]File{{"a.yaml", []byte(text)}}, "")
		if err != nil && serverMention.MatchString(text[len(servers):]) {
			t.Skip("a ConfigMap that is broken itself may have held a server")
		}
		expect.NoError(t, err)
		if d.Picker == nil {
			t.Fatal("the configuration is neither read nor named")
		}

		for _, settings := range d.Picker.SettingsByPool {
			fields := []string{`"mode": "llm_d"`}
			for _, s := range settings {
				value := s.Value
				if slices.Contains([]string{routing.DefaultProfile, routing.OptimizedBaseline}, value) {
					value = `"` + value + `"`
				}
				fields = append(fields, fmt.Sprintf("%q: %s", strings.TrimPrefix(s.Key, "cluster.router."), value))
			}

			router := routing.Defaults()
			expect.NoError(t, json.Unmarshal([]byte("{"+strings.Join(fields, ",")+"}"), &router))
			expect.NoError(t, router.Validate())
		}
	})
}

func TestAPickerThatDecidesForEachRequestIsConditional(t *testing.T) {
	const handler = "{type: disagg-profile-handler, parameters: {deciders: {prefill: %s}}}, " +
		"{type: always-disagg-pd-decider, name: always}, " +
		"{type: prefix-based-pd-decider, name: prefix, parameters: {nonCachedTokens: 16}}"

	for plugins, want := range map[string]bool{
		fmt.Sprintf(handler, "prefix"):                           true,
		fmt.Sprintf(handler, "always"):                           false,
		"{type: pd-profile-handler, parameters: {threshold: 5}}": true,
		"{type: pd-profile-handler, parameters: {threshold: 0}}": false,
	} {
		config := pickerConfigMap("a.yaml", "plugins: ["+plugins+"]")

		expect.Equal(t, plugins, readWithPicker(t, pickedPair+config).Picker.SkipsSomePrefills, want)
		expect.Equal(t, "without a prefill pool", readWithPicker(t, pickedServer+config).Picker.SkipsSomePrefills, false)
	}
}

func TestBucketsAreAdvisedOnlyIfBothPoolsAreDividedByLength(t *testing.T) {
	pod := func(name, role, lengths string) string {
		return fmt.Sprintf("---\nkind: Pod\nmetadata: {name: %s, labels: {%s: %s}}\n"+
			"command: [sglang, serve, --model-path, M, --disaggregation-mode, %s]\n", name, LengthRangeLabel, lengths, role)
	}
	prefills := pod("a", "prefill", "0-1000") + pod("b", "prefill", "1001-9000")

	for decodes, want := range map[string]string{
		pod("c", "decode", "0-9000"):                                   "not modelled*Python",
		pod("c", "decode", "0-1000") + pod("d", "decode", "1001-9000"): "cluster.buckets",
	} {
		_, err := Read([]File{{"a.yaml", []byte(prefills + decodes)}}, "")

		expect.Says(t, decodes, err, want)
	}
}
