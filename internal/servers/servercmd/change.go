package servercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/latency/arch"
)

// Change adds or removes a flag, or gives it another value.
type Change struct {
	Name   string // the flag's usual name, without dashes
	Option string // as it is written, such as --no-enable-prefix-caching; "" removes the flag
	Value  string // "" for a toggle
}

// Word returns the flag as one word.
func (h Change) Word() string {
	if h.Value == "" {
		return h.Option
	}
	return h.Option + "=" + h.Value
}

// SizesHostCache reports whether the change may give the server a larger host cache.
func (h Change) SizesHostCache() bool {
	return h.Option != "" && slices.Contains([]string{offloadFlag, transferFlag, "enable-hierarchical-cache", "hicache-ratio", "hicache-size"}, h.Name)
}

// Displaces reports whether a change would overwrite the command's connector between the pools
// (VllmConfig._post_init_kv_transfer_config). The result says what to do instead.
func (c *Command) Displaces(h Change) (instead string, displaces bool) {
	if h.Name != offloadFlag || h.Option == "" || !c.handsOff() {
		return "", false
	}
	return fmt.Sprintf("join the connector of --%s and %s in a %s", transferFlag, offloadingJSON(positive(h.Value), ""), multi), true
}

func (c *Command) handsOff() bool {
	return slices.ContainsFunc(connectorsOf(c.values), func(k connector) bool { return k.handsOff() })
}

// Describe says what a change does to the command, such as "--tensor-parallel-size 1 → 2".
func (c *Command) Describe(h Change) string {
	switch old := c.Value(h.Name); {
	case h.Option == "":
		return "remove --" + h.Name
	case old != "" && h.Value != "":
		return fmt.Sprintf("%s %s → %s", h.Option, old, h.Value)
	}
	return "add " + h.Word()
}

// Affected returns the arguments that a change concerns. If inPlace, each only gets another value.
// Otherwise they go, and [Change.Word] is added.
func (c *Command) Affected(h Change) (arguments []Argument, inPlace bool) {
	inPlace = h.Value != ""
	for _, a := range c.arguments {
		if name, _, _ := strings.Cut(a.Name, "."); name == h.Name {
			arguments = append(arguments, a)
			inPlace = inPlace && a.Name == h.Name && a.Value.Text() != ""
		}
	}
	return arguments, inPlace && arguments != nil
}

// With returns the command after some changes. A new flag stands before the first one.
func (c *Command) With(changes ...Change) (*Command, error) {
	next := *c
	for _, h := range changes {
		var words []script.Word
		affected, inPlace := next.Affected(h)
		pending := !inPlace && h.Option != ""
		for _, a := range next.arguments {
			if pending && a.IsFlag() {
				words = append(words, script.Plain(h.Word()))
				pending = false
			}
			switch last := a.Words[len(a.Words)-1]; {
			case !slices.ContainsFunc(affected, func(other Argument) bool { return other.Name == a.Name }):
				words = append(words, a.Words...)
			case inPlace && len(a.Words) == 1:
				words = append(words, script.Join(last.Slice(0, len(last.Text())-len(a.Value.Text())), script.Plain(h.Value)))
			case inPlace:
				words = append(words, a.Words[0], script.Plain(h.Value))
			}
		}
		if pending {
			words = append(words, script.Plain(h.Word()))
		}
		if err := next.parse(words); err != nil {
			return nil, err
		}
	}
	return &next, nil
}

// Without returns the command without some flags. drops gets the usual name of each, and its key or "".
func (c *Command) Without(drops func(flag, key string) bool) *Command {
	var words []script.Word
	for _, a := range c.arguments {
		if flag, _, _ := strings.Cut(a.Name, "."); !drops(flag, c.server.keyOf(flag)) {
			words = append(words, a.Words...)
		}
	}
	next := *c
	if next.parse(words) != nil { // a word has lost the flag that set it apart
		return c
	}
	return &next
}

// Revision says how a command gets other settings.
type Revision struct {
	Changes []Change
	// Flagless lists the keys that differ, but that no flag sets.
	Flagless []string
}

// Changes returns the fewest changes that give the command some settings, as JSON by key, and make it
// start so many independent engines. It keeps the keys that settings lacks, and the model, which is m
// or unknown. If reading the result back gives other settings, it returns an error with the changes.
func (c *Command) Changes(m *arch.Model, settings map[string]json.RawMessage, engines int) (r Revision, err error) {
	has, _, err := c.settings(m)
	if err != nil {
		return r, err
	}
	want := maps.Clone(has)
	if string(settings[speculation]) == "null" {
		maps.DeleteFunc(want, func(key string, _ json.RawMessage) bool { return strings.HasPrefix(key, speculation) })
	}
	maps.Copy(want, settings)
	want["engine.rules"] = c.spellingOfRanks(settings["engine.rules"])
	if has[tunable.Weights] == nil && strings.Trim(string(want[tunable.Weights]), `"`) == c.NamedWeights(m) {
		delete(want, tunable.Weights) // the checkpoint names its own method
	}
	obsolete := c.obsolete(want, engines)
	wanted, flagless := c.flagsFor(want, engines)
	for _, key := range slices.Sorted(maps.Keys(flagless)) {
		if key != "engine.rules" && strings.Trim(string(has[key]), `"`) != strings.Trim(string(want[key]), `"`) {
			r.Flagless = append(r.Flagless, key)
		}
	}
	// A flag can imply the value of another, which must be written once the first has changed.
	const rounds = 5
	before := c.layoutRules()
	for range rounds {
		has, replicas, err := c.settings(m)
		if err != nil {
			return r, err
		}
		has["engine.rules"] = want["engine.rules"]
		if gpu, named := want[gpuKey]; named { // no flag sets it, but it decides among flags
			has[gpuKey] = gpu
		}
		given, _ := c.flagsFor(has, replicas)
		changes := append(c.differences(given, wanted), obsolete...)
		changes, refused := c.sparingConnectors(changes)
		if len(changes) == 0 {
			changes = c.stranded(before)
		}
		if len(changes) == 0 {
			return r, refused
		}
		obsolete = nil
		for _, h := range changes {
			r.Changes = append(slices.DeleteFunc(r.Changes, func(earlier Change) bool { return earlier.Name == h.Name }), h)
		}
		c, err = c.With(changes...)
		if err != nil {
			return r, err
		}
	}
	return r, fmt.Errorf("--%s does not give the server the simulated setting", r.Changes[len(r.Changes)-1].Name)
}

// sparingConnectors leaves out a change of --kv-transfer-config that would lose the connector between the
// pools or LMCache, whose size no flag sets, and then returns an error too.
func (c *Command) sparingConnectors(changes []Change) ([]Change, error) {
	at := slices.IndexFunc(changes, func(h Change) bool { return h.Name == transferFlag })
	if at < 0 {
		return changes, nil
	}
	tiers := cmp.Or(changes[at].Value, "none")
	isLMCache := func(k connector) bool { return strings.HasPrefix(k.name, lmCache) }
	var err error
	switch {
	case c.handsOff():
		err = fmt.Errorf("--%s also connects the pools, so its %s must be given the cache tiers by hand: %s", transferFlag, multi, tiers)
	case slices.ContainsFunc(connectorsOf(c.values), isLMCache):
		err = fmt.Errorf("no flag sets the size of %s, so it must be given the cache tiers by hand: %s", lmCache, tiers)
	default:
		return changes, nil
	}
	return slices.Delete(changes, at, at+1), err
}

// settings returns the keys that the command sets, as [composed] takes them, and its independent engines.
func (c *Command) settings(m *arch.Model) (map[string]json.RawMessage, int, error) {
	t, err := c.Translate(m)
	if err != nil {
		return nil, 0, err
	}
	all := map[string]json.RawMessage{"engine.tensor_parallel_size": json.RawMessage("1")}
	for _, s := range t.Settings {
		all[s.Key] = json.RawMessage(s.Value)
	}
	return all, t.Replicas, nil
}

// spellingOfRanks returns the rules under which SGLang's attention ranks are written as the user wrote them.
func (c *Command) spellingOfRanks(rules json.RawMessage) json.RawMessage {
	switch {
	case c.values["attn-dp-size"] != "":
		return json.RawMessage("null")
	case c.values["enable-dp-attention"] == "true":
		return json.RawMessage(`"sglang-0.5"`)
	case rules == nil:
		return json.RawMessage("null")
	}
	return rules
}

// obsolete returns the changes to flags that only restate the layout, and takes their keys from want.
func (c *Command) obsolete(want map[string]json.RawMessage, engines int) (changes []Change) {
	layout := commandBuilder{left: want}
	if string(want["latency.expert_parallel_size"]) == "1" && c.values["moe-a2a-backend"] != "" { // it implies expert parallelism
		delete(want, "latency.all2all_backend")
		delete(want, "latency.two_batch_overlap")
		for _, name := range []string{"moe-a2a-backend", "deepep-mode", "enable-two-batch-overlap"} {
			if c.values[name] != "" {
				changes = append(changes, Change{Name: name})
			}
		}
	}
	const local = "data-parallel-size-local"
	ranks := max(engines, layout.count("engine.dp_size"))
	allRanksAreLocal := c.values[local] != "" && c.count(local) == c.count(c.server.replicas)
	if allRanksAreLocal && ranks != c.count(local) {
		changes = append(changes, Change{local, "--" + local, strconv.Itoa(ranks)})
	}
	return changes
}

// flagsFor returns the flags that stand for some settings by name, and the settings that have no flag.
func (c *Command) flagsFor(settings map[string]json.RawMessage, engines int) (flags map[string]Change, flagless map[string]json.RawMessage) {
	made := composed(c.server.name, settings)
	if engines > 1 {
		made.add(c.server.replicas, engines)
	}
	read := Command{server: c.server, values: map[string]string{}}
	_ = read.apply(c.server.spellings(), plainWords(made.words[2:]...)) // a flag that it refuses shows as a difference
	flags = map[string]Change{}
	for _, a := range read.arguments {
		if a.Name != c.server.model {
			option, _, _ := strings.Cut(a.Words[0].Text(), "=")
			flags[a.Name] = Change{a.Name, option, a.Value.Text()}
		}
	}
	return flags, made.left
}

// HasFlagFor reports whether a flag of the command's engine stands for a key of some settings.
func (c *Command) HasFlagFor(key string, settings map[string]json.RawMessage) bool {
	if c.server == trtllm {
		return slices.ContainsFunc(trtllm.flags, func(f flag) bool { return f.key == key })
	}
	_, flagless := composed(c.server.name, settings).left[key]
	return !flagless
}

// differences returns the changes from the given flags of the command to the wanted ones.
func (c *Command) differences(given, wanted map[string]Change) (changes []Change) {
	for name, h := range wanted {
		if _, unknown := c.gapKey(name, c.values[name]); h != given[name] || unknown {
			changes = append(changes, h)
		}
	}
	for name := range given {
		if _, stays := wanted[name]; !stays {
			changes = append(changes, Change{Name: name})
		}
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.Name, b.Name) })
	return changes
}
