package config

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

const (
	inferencePool = "---\nkind: InferencePool\n"
	pickerObject  = "---\nkind: EndpointPickerConfig\n"

	profilePerPool = pickerObject + `plugins:
- {type: prefix-cache-affinity-filter, parameters: {peakPrefillThroughput: 30000}}
- {type: token-load-scorer}
- {type: active-request-scorer}
schedulingProfiles:
- {name: prefill, plugins: [{pluginRef: prefix-cache-affinity-filter}, {pluginRef: token-load-scorer}]}
- {name: decode, plugins: [{pluginRef: active-request-scorer}]}
`
)

// twoServers returns a Deployment with two replicas, so that its router has a choice.
func twoServers(name string) string {
	return "---\n" + strings.NewReplacer("replicas: 1", "replicas: 2", "name: chat", "name: "+name).Replace(chatServer)
}

// pickedRouters returns the router of each pool, and the cautions on the files.
func pickedRouters(t *testing.T, files string, set ...string) (routers []routing.Settings, cautions string) {
	t.Helper()
	b, err := deployedBase(t, files, set...)
	point, cautions := readingOf(t, b, err, metrics.Caution)
	for _, p := range point.pools() {
		routers = append(routers, p.Cluster.Router)
	}
	return routers, cautions
}

func TestAWrittenFileHasOnlyThePickersKeysThatItsRouterReads(t *testing.T) {
	files := twoServers("prefill") + twoServers("decode") + inferencePool + profilePerPool
	deployed, err := deployedBase(t, files)
	expect.NoError(t, err)

	for _, c := range []struct {
		key, mode                   string
		wantThroughput, wantWeights bool
	}{
		{key: "cluster.router.mode", mode: "llm_d", wantThroughput: true, wantWeights: true},
		{key: "cluster.decode.router.mode", mode: "random", wantThroughput: true},
		{key: "cluster.router.mode", mode: "random"},
	} {
		varied, err := deployed.With(keys.Assign("--vary", c.key, c.mode))
		expect.NoError(t, err)

		text := string(varied.YAML(""))

		expect.Equal(t, c, strings.Contains(text, "peak_prefill_throughput: 30000"), c.wantThroughput)
		expect.Equal(t, c, strings.Contains(text, "active_request_scorer_weight: 1"), c.wantWeights)
	}
}

func TestTheCautionStaysWhileAnyPoolHasThePicker(t *testing.T) {
	files := twoServers("prefill") + twoServers("decode") + inferencePool + pickerObject +
		"plugins: [{type: queue-scorer}, {type: weighted-random-picker}]\n"
	for argument, want := range map[string]bool{
		"seed=1":                            true,
		"cluster.decode.router.mode=random": true,
		"cluster.router.mode=random":        false,
	} {
		_, cautions := pickedRouters(t, files, argument)

		expect.Equal(t, argument, strings.Contains(cautions, "weighted-random-picker"), want)
	}
}

func TestEachPoolHasItsOwnProfileUnlessAnArgumentOverridesIt(t *testing.T) {
	files := twoServers("prefill") + twoServers("decode") + inferencePool + profilePerPool
	for argument, want := range map[string]string{
		"seed=1":                                               "llm_d optimized_baseline 0, llm_d default 1",
		"cluster.router.mode=llm_d":                            "llm_d optimized_baseline 0, llm_d default 1",
		"cluster.router.mode=random":                           "random default 0, random default 0",
		"cluster.decode.router.mode=random":                    "llm_d optimized_baseline 0, random default 1",
		"cluster.router.profile=default":                       "llm_d default 0, llm_d default 1",
		"cluster.router.active_request_scorer_weight=4":        "llm_d optimized_baseline 4, llm_d default 4",
		"cluster.decode.router.active_request_scorer_weight=4": "llm_d optimized_baseline 0, llm_d default 4",
	} {
		routers, cautions := pickedRouters(t, files, argument)

		var pools []string
		for _, r := range routers {
			pools = append(pools, fmt.Sprint(r.Mode, " ", r.Profile, " ", r.ActiveRequestWeight))
		}
		expect.Equal(t, argument, strings.Join(pools, ", "), want)
		expect.Equal(t, "cautions", cautions, "")
	}
}

func TestACautionNamesWhatThePickerLacks(t *testing.T) {
	const lottery = pickerObject + "plugins: [{type: queue-scorer}, {type: weighted-random-picker}]\n"
	const named = "leaves out weighted-random-picker*far lower"

	for _, c := range []struct{ name, files, argument, want string }{
		{name: "left out", files: inferencePool + lottery, want: named},
		{name: "the router is restated", files: inferencePool + lottery, argument: "cluster.router.mode=llm_d", want: named},
		{name: "another router", files: inferencePool + lottery, argument: "cluster.router.mode=random"},
		{name: "no picker", files: lottery, want: "does not use the EndpointPickerConfig"},
		{name: "invalid", files: inferencePool + pickerObject + "plugins: 3\n", want: "weights and thresholds*not a list"},
		{name: "a precise index", files: inferencePool + pickerObject + "plugins: [{type: precise-prefix-cache-scorer}]\n"},
	} {
		_, cautions := pickedRouters(t, twoServers("chat")+c.files, cmp.Or(c.argument, "seed=1"))
		expect.Says(t, c.name, cautions, c.want)
	}
}

func TestACautionNamesAPrefillPoolThatThePickerNeverUses(t *testing.T) {
	files := twoServers("prefill") + twoServers("decode") + inferencePool + pickerObject + "plugins: [{type: disagg-profile-handler}]\n"

	_, cautions := pickedRouters(t, files)
	expect.Says(t, "with the picker", cautions, "through the prefill pool*sends none*names no decider")

	_, cautions = pickedRouters(t, files, "cluster.router.mode=random")
	expect.Says(t, "with another router", cautions, "")
}

func TestAnOldPickerHasNoFilterUnlessAnArgumentAddsIt(t *testing.T) {
	files := twoServers("chat") + "---\nkind: Pod\nimage: llm-d-router-endpoint-picker:v0.9.0\nargs: [--pool-name=chat]\n"

	for argument, want := range map[string]int{"seed=1": 0, "cluster.router.queue_depth_threshold=5": 5} {
		routers, cautions := pickedRouters(t, files, argument)

		expect.Equal(t, argument, routers[0].QueueDepthThreshold, want)
		expect.Equal(t, "cautions", cautions, "")
	}
}

// The file's index holds 100 × 512 = 51,200 tokens.
func TestTheIndexKeepsItsTokensAtAnyBlockSize(t *testing.T) {
	files := twoServers("chat") + inferencePool + pickerObject + `plugins:
- {type: prefix-cache-scorer}
- {type: approx-prefix-cache-producer, parameters: {autoTune: false, blockSizeTokens: 512, lruCapacityPerServer: 100}}
`
	for _, c := range []struct {
		set  []string
		want int
	}{
		{set: []string{"engine.block_size=16"}, want: 800},
		{set: []string{"engine.block_size=256"}, want: 200},
		{set: []string{"engine.block_size=256", indexCapacityKey + "=7"}, want: 7},
	} {
		routers, _ := pickedRouters(t, files, c.set...)
		expect.Equal(t, c.set, *routers[0].LRUCapacityPerServer, c.want)
	}
}

// pickerOfFacts writes a configuration from words such as TYPE=WEIGHT for each profile, and TYPE.PARAMETER=VALUE.
func pickerOfFacts(pluginsByProfile map[string]string, parameters string) string {
	parametersByType := map[string][]string{}
	for _, word := range strings.Fields(parameters) {
		pluginType, assignment, _ := strings.Cut(word, ".")
		parametersByType[pluginType] = append(parametersByType[pluginType], strings.Replace(assignment, "=", ": ", 1))
	}

	text := pickerObject + "schedulingProfiles:\n"
	for name, plugins := range pluginsByProfile {
		text += "- name: " + name + "\n  plugins:\n"
		for _, word := range strings.Fields(plugins) {
			pluginType, weight, _ := strings.Cut(word, "=")
			text += fmt.Sprintf("  - {pluginRef: %s, weight: %s}\n", pluginType, cmp.Or(weight, "null"))
			parametersByType[pluginType] = append([]string{}, parametersByType[pluginType]...)
		}
	}

	text += "plugins:\n"
	for pluginType, list := range parametersByType {
		text += fmt.Sprintf("- {type: %s, parameters: {%s}}\n", pluginType, strings.Join(list, ", "))
	}
	return text
}

// pickers.csv has the columns source, profile, decode_profile, parameters, other, beyond_todays_keys, keys and
// decode_keys. The last two hold words KEY=VALUE, or "not specified".
func TestPublicPickersGiveTheirKeys(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(externaldata.Pickers(t), "pickers.csv"))
	expect.NoError(t, err)
	rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	expect.NoError(t, err)

	for _, row := range rows[1:] {
		source, keysByPool := row[0], row[6:]
		servers := twoServers("chat")
		pluginsByProfile := map[string]string{"prefill": row[1]}
		if row[2] != "" {
			servers = twoServers("prefill") + twoServers("decode")
			pluginsByProfile["decode"] = row[2]
		}

		routers, _ := pickedRouters(t, servers+inferencePool+pickerOfFacts(pluginsByProfile, row[3]))

		for i, router := range routers {
			if keysByPool[i] == "not specified" {
				continue
			}

			want := routing.Defaults()
			want.Mode = pickerMode
			reader := keys.Read(&want, func(string) bool { return false })
			for _, assignment := range strings.Fields(keysByPool[i]) {
				reader.Set(assignment)
			}
			expect.NoError(t, reader.Err())
			expect.Equal(t, source+": differing keys", keys.Diff(&want, &router), nil)
		}
	}
}
