package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/shell"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
)

// engineFlag is a flag of vLLM or SGLang that was given to Reprise itself.
type engineFlag struct {
	tunable.Flag
	value  string
	origin keys.Origin
}

// engineFlags holds the flags whose keys depend on the engine and the model. They are applied after all other inputs,
// and anew if a trial has another engine or model. Copies of a configuration share its lists.
type engineFlags struct {
	given []engineFlag

	appliedFingerprint string // the inputs with which they were last applied
	replacedKeys       []replacedKey
	serversBefore      *userServers    // nil unless the flags have extended the servers' record
	fleet              *fleetcmd.Fleet // the extended commands
	refusal            error           // for Resolve to report, since a later input may still change the engine
}

// replacedKey is the state of a key before a flag set or unset it.
type replacedKey struct {
	key                       string
	value                     json.RawMessage // nil if it was unset
	originBefore, originAfter keys.Origin
}

// takeEngineFlag keeps the YAML value of an argument for [Config.applyDependentInputs] if it comes from an engine's flag,
// and reports whether it does.
func (c *Config) takeEngineFlag(origin keys.Origin, value string) bool {
	row := tunable.FlagNamed(tunable.TypedName(origin.At))
	isAxisOfKey := origin.Kind == keys.Varied && "--"+row.Name == tunable.FlagNamedAfter(row.Key) && row.Engine != "sglang"
	if row.Group != tunable.OfEngine || isAxisOfKey {
		return false
	}

	if plain, err := strconv.Unquote(value); err == nil {
		value = plain
	}
	others := lists.Filter(c.engineFlags.given, func(f engineFlag) bool { return f.Name != row.Name })
	c.engineFlags.given = append(others, engineFlag{row, value, origin})
	return true
}

// applyDependentInputs applies the inputs whose meaning depends on all others: first the descriptions of the servers,
// and then the [engineFlags].
func (c *Config) applyDependentInputs() {
	state := &c.engineFlags
	hasFlags := state.given != nil || state.replacedKeys != nil || c.hasWeightsFromFlag()
	if !hasFlags || state.appliedFingerprint == c.engineFlagsFingerprint() {
		c.applyDescriptions()
		return
	}

	c.retractEngineFlags()
	c.applyDescriptions()
	state.refusal = c.applyEngineFlags()
	c.keepCheckpointsFP8()
	state.appliedFingerprint = c.engineFlagsFingerprint()
}

func (c *Config) engineFlagsFingerprint() string {
	return fmt.Sprintln(c.engineFlags.given, c.Engine.Backend, c.Latency.ModelName,
		textIf(c.hasWeightsFromFlag(), c.Latency.Weights), c.correctionPaths(), c.descriptions.appliedFingerprint)
}

// typedFlagOf returns the name of the flag by which the user set or varied a key, or "".
func (c *Config) typedFlagOf(key string) string {
	if !c.isSet(key) {
		return ""
	}
	origin, _ := c.keyTracker.Written(key)
	name := tunable.TypedName(origin.At)
	return textIf(tunable.FlagNamed(name).Key == key, name)
}

func (c *Config) hasWeightsFromFlag() bool { return c.typedFlagOf(tunable.Weights) != "" }

// keepCheckpointsFP8 lets --weights fp8 leave an FP8 checkpoint as it is. The key would replace its variant of FP8.
func (c *Config) keepCheckpointsFP8() {
	model, _ := c.loader.Model(c.Latency.ModelName) // Resolve reports an unknown model
	if c.hasWeightsFromFlag() && servercmd.RestatesFP8(c.Latency.Weights, model) {
		c.replaceKey(tunable.Weights, "", keys.Origin{})
	}
}

// replaceKey gives a key a YAML value, or unsets it for "", in a way that [Config.retractEngineFlags] can undo.
func (c *Config) replaceKey(key, value string, origin keys.Origin) {
	replaced := replacedKey{key: key, value: c.writtenValue(key)}
	replaced.originBefore, _ = c.keyTracker.Written(key)

	if value == "" {
		c.unsetKey(key)
	} else {
		c.keyTracker.SetAs(origin.Kind, origin.At, key+"="+value)
	}

	replaced.originAfter, _ = c.keyTracker.Written(key)
	c.engineFlags.replacedKeys = append(slices.Clip(c.engineFlags.replacedKeys), replaced)
}

// writtenValue returns the value of a key as JSON, or nil if no input has set it.
func (c *Config) writtenValue(key string) (value json.RawMessage) {
	if field, exists := keys.Lookup(c, key); exists && c.isSet(key) {
		value, _ = json.Marshal(field.Interface()) // validation reports a value that JSON cannot hold
	}
	return value
}

// retractEngineFlags restores what the flags have replaced, except for the keys that were assigned since.
func (c *Config) retractEngineFlags() {
	state := &c.engineFlags
	for _, replaced := range slices.Backward(state.replacedKeys) {
		if origin, _ := c.keyTracker.Written(replaced.key); origin != replaced.originAfter {
			continue
		}
		c.unsetKey(replaced.key)
		if before := replaced.originBefore; replaced.value != nil {
			c.keyTracker.SetAs(before.Kind, before.At, replaced.key+"="+string(replaced.value))
		}
	}

	if state.serversBefore != nil {
		c.userServers = *state.serversBefore
	}
	*state = engineFlags{given: state.given}
}

// dropEngineFlags removes the flags whose keys are in some sections, and all that they have set.
func (c *Config) dropEngineFlags(sections ...string) {
	remaining := lists.Filter(c.engineFlags.given, func(f engineFlag) bool { return !withinAny(f.Key, sections...) })
	if len(remaining) < len(c.engineFlags.given) {
		c.retractEngineFlags()
		c.engineFlags.given = remaining
		c.applyDependentInputs()
	}
}

// applyEngineFlags sets the keys of the engine's flags.
func (c *Config) applyEngineFlags() error {
	var problems setting.Problems
	var forCommand []engineFlag
	for _, flag := range c.engineFlags.given {
		meansWeights := flag.Key == tunable.Weights && (c.Engine.Backend == "trtllm" || servercmd.IsOnlyFormat(flag.value))
		switch err := c.checkEngineFlag(flag, meansWeights); {
		case err != nil:
			problems.Add(err)
		case meansWeights:
			problems.Add(c.setByEngineFlag(flag, tunable.Weights, strconv.Quote(flag.value)))
		default:
			forCommand = append(forCommand, flag)
		}
	}

	if problems.Err() != nil || forCommand == nil {
		return problems.Err()
	}
	return c.extendServerCommand(forCommand)
}

// checkEngineFlag refuses a flag that has no command of its engine to extend.
func (c *Config) checkEngineFlag(flag engineFlag, meansWeights bool) error {
	name := "--" + flag.Name
	backend := c.Engine.Backend
	isOfBackend := flag.Engine == backend || (flag.Engine == "" && (backend == "vllm" || backend == "sglang"))

	switch {
	case c.userServers.sourceName == deploymentFlag:
		return flag.refusal(usererr.Conflict(name, deploymentFlag).Because("its files hold the server's command").
			Remedy("Use %s instead.", flag.counterpart(backend)))
	case isOfBackend || meansWeights:
		return nil
	}

	message := usererr.New("%s is a flag of %s, but the engine is %s", name, cmp.Or(flag.Engine, "vllm and sglang"), backend)
	if flag.Name == "data-parallel-size" && backend == "sglang" {
		return flag.refusal(withSGLangDPRemedies(message))
	}
	return flag.refusal(message.Remedy("Use %s instead, or choose --engine %s.",
		flag.counterpart(backend), cmp.Or(flag.Engine, "vllm")))
}

// counterpart names the argument of Reprise that does the flag's job under an engine.
func (f engineFlag) counterpart(backend string) string {
	key := f.Key
	if sglangBudget, _ := tunable.TokenBudget("sglang"); key == sglangBudget {
		key, _ = tunable.TokenBudget(backend)
	}

	switch {
	case keys.Within(key, tunable.Drafts):
		return "--set engine.speculative.method=METHOD --set engine.speculative.num_speculative_tokens=N"
	case key == tunable.DataParallel:
		return "--instances for copies of the server, or --set engine.dp_size=N for the attention ranks of an MoE model,"
	case f.Kind == tunable.Switch:
		isOn := strings.HasPrefix(f.Name, "enable-") == (f.value == "true")
		return fmt.Sprint(tunable.Setter(key), isOn)
	}
	return tunable.Setter(key) + shell.Quote(f.value)
}

// refusal returns a problem of the flag itself, whichever input has set its key.
func (f engineFlag) refusal(message *usererr.Error) error {
	return invalid.Setting("--"+f.Name, f.value, message.OfFlag("--"+f.Name))
}

// setByEngineFlag gives a key a YAML value, or unsets it for "". It yields to --set, to an axis and to a search, and
// refuses to contradict another flag.
func (c *Config) setByEngineFlag(flag engineFlag, key, value string) error {
	earlier, _ := c.keyTracker.Written(key)
	earlierValue := c.writtenValue(key)
	earlierFlag := c.typedFlagOf(key)
	isVaried := flag.origin.Kind == keys.Varied
	if earlier.Kind == keys.Varied || earlier.Kind == keys.Searched || (earlier.Kind == keys.Argument && !isVaried) {
		return nil
	}

	c.replaceKey(key, value, flag.origin)
	agrees := string(c.writtenValue(key)) == string(earlierValue) || strings.Trim(string(earlierValue), `"`) == flag.value
	if earlierFlag != "" && earlierFlag != flag.Name && !agrees {
		return flag.refusal(usererr.New("--%s %s disagrees with --%s", flag.Name, flag.value, earlierFlag).
			Remedy("Remove one of them."))
	}

	c.serverSync().yieldToKey(key, true)
	return nil
}
