package report

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/study"
)

// lever is a setting that saves GPUs on a condition.
type lever struct {
	name      string // as in --also
	axis      string // of its alternatives
	condition string
}

var levers = []lever{
	{"fp8", "latency.weights", "fp8 weights answer well"},
	{"fp4", "latency.weights", "fp4 weights answer well"},
	{"fp8-cache", "latency.kv_cache_dtype", "an fp8 KV cache answers well"},
	{"mtp", "engine.speculative", "the model accepts its two drafts at 85 and 30 %"},
	{"host-cache", "cluster.cache.l1_ratio", "the hosts have memory for twice the KV cache"},
	{"store", "cluster.cache.storage", "you run a shared KV store of 140 GiB for each GPU"},
}

func leverNamed(name string) lever {
	if i := slices.IndexFunc(levers, func(l lever) bool { return l.name == name }); i >= 0 {
		return levers[i]
	}
	return lever{name: name, condition: name + " is acceptable"}
}

func conditionsOf(names []string) string {
	var list []string
	for _, name := range names {
		list = append(list, leverNamed(name).condition)
	}
	return listOf(list)
}

// need is a lever as a fleet has it.
type need struct {
	lever string
	text  string
	keys  []string // of the settings that the text stands for
}

// needsOf finds the levers among the settings that the search gave a fleet.
func needsOf(f *study.Fleet) (needs []need) {
	const (
		weights, cache = "latency.weights", "latency.kv_cache_dtype"
		method, drafts = "engine.speculative.method", "engine.speculative.num_speculative_tokens"
		gib, ratio     = "cluster.cache.l1_gib", "cluster.cache.l1_ratio"
		store          = "cluster.cache.storage.gib_per_gpu"
	)
	set := map[string]string{}
	for _, m := range f.Settings {
		if value := strings.Trim(string(m.Value), `"`); value != "0" && value != "null" {
			set[m.Key] = value
		}
	}
	add := func(has bool, lever, text string, keys ...string) {
		if has {
			needs = append(needs, need{lever, text, keys})
		}
	}
	add(set[weights] == "fp8", "fp8", "fp8 weights", weights)
	add(set[weights] == "nvfp4" || set[weights] == "mxfp4", "fp4", set[weights]+" weights", weights)
	add(set[cache] == "fp8", "fp8-cache", "an fp8 KV cache", cache)
	add(set[method] == "mtp" && set[drafts] == "2", "mtp", "two mtp drafts", method, drafts)
	add(set[gib] != "" && set[ratio] == "", "host-cache", "a host cache of "+set[gib]+" GiB for each instance", gib, ratio)
	add(set[ratio] != "" && set[gib] == "", "host-cache", "a host cache of "+set[ratio]+" times the KV cache", gib, ratio)
	add(set[store] != "", "store", "a shared KV store of "+set[store]+" GiB for each GPU", store)
	return needs
}

// describeNeeds lists the levers of a fleet, or is "".
func describeNeeds(f *study.Fleet) string {
	var texts []string
	for _, n := range needsOf(f) {
		texts = append(texts, n.text)
	}
	if last := len(texts) - 1; last > 0 {
		return strings.Join(texts[:last], ", ") + " and " + texts[last]
	}
	return strings.Join(texts, "")
}

// otherLevers continues the price of a fleet, which may be nil, with its levers but one.
func otherLevers(f *study.Fleet, except string) string {
	var names []string
	if f != nil {
		for _, n := range needsOf(f) {
			names = append(names, n.lever)
		}
	}
	if names = slices.DeleteFunc(names, func(name string) bool { return name == except }); len(names) == 0 {
		return ""
	}
	return " (with " + strings.Join(names, ", ") + ")"
}

// leverChange says whether an alternative is "with" a lever or "without" one of the best fleet's, and names
// that. Both are "" for any other alternative.
func leverChange(a *study.Alternative, best *study.Fleet) (how, name string) {
	value := valueOf(a)
	if leverNamed(value).axis == a.Axis {
		return "with", value
	}
	for _, n := range needsOf(best) {
		if value == "default" && leverNamed(n.lever).axis == a.Axis {
			return "without", n.lever
		}
	}
	return "", ""
}
