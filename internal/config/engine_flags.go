package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/shell"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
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

// flagSync keeps the keys of a configuration in step with the flags that the user has typed. It applies the
// [engineFlags], and undoes them when an input on which they depend has changed.
type flagSync struct {
	*engineFlags
	config *Config
}

func (c *Config) flagSync() flagSync { return flagSync{&c.engineFlags, c} }

// replacedKey is the state of a key before a flag set or unset it.
type replacedKey struct {
	key                       string
	value                     json.RawMessage // nil if it was unset
	originBefore, originAfter keys.Origin
}

// takeFlag keeps the YAML value of an argument for [flagSync.applyDependentInputs] if it comes from an engine's flag,
// and reports whether it does.
func (s flagSync) takeFlag(origin keys.Origin, value string) bool {
	row := tunable.FlagNamed(tunable.TypedName(origin.At))
	isAxisOfKey := origin.Kind == keys.Varied && "--"+row.Name == tunable.FlagNamedAfter(row.Key) && row.Engine != "sglang"
	if row.Group != tunable.OfEngine || isAxisOfKey {
		return false
	}

	if plain, err := strconv.Unquote(value); err == nil {
		value = plain
	}
	others := lists.Filter(s.given, func(f engineFlag) bool { return f.Name != row.Name })
	s.given = append(others, engineFlag{row, value, origin})
	return true
}

// applyDependentInputs applies the inputs whose meaning depends on all others: first the descriptions of the servers,
// then the [engineFlags], and last the mode of the user's own router.
func (s flagSync) applyDependentInputs() {
	defer s.config.serverSync().settleOwnRouter()

	hasFlags := s.given != nil || s.replacedKeys != nil || s.hasWeightsFromFlag()
	if !hasFlags || s.appliedFingerprint == s.fingerprint() {
		s.config.applyDescriptions()
		return
	}

	s.retractFlags()
	s.config.applyDescriptions()
	s.refusal = s.applyFlags()
	s.keepCheckpointsFP8()
	s.appliedFingerprint = s.fingerprint()
}

func (s flagSync) fingerprint() string {
	c := s.config
	return fmt.Sprintln(s.given, c.Engine.Backend, c.Latency.ModelName,
		textIf(s.hasWeightsFromFlag(), c.Latency.Weights), c.correctionPaths(), c.descriptions.appliedFingerprint)
}

// typedFlagOf returns the name of the flag by which the user set or varied a key, or "".
func (s flagSync) typedFlagOf(key string) string {
	if !s.config.isSet(key) {
		return ""
	}
	origin, _ := s.config.keyTracker.Written(key)
	name := tunable.TypedName(origin.At)
	return textIf(tunable.FlagNamed(name).Key == key, name)
}

func (s flagSync) hasWeightsFromFlag() bool { return s.typedFlagOf(tunable.Weights) != "" }

// keepCheckpointsFP8 lets --weights fp8 leave an FP8 checkpoint as it is. The key would replace its variant of FP8.
func (s flagSync) keepCheckpointsFP8() {
	model, _ := s.config.loader.Model(s.config.Latency.ModelName) // Resolve reports an unknown model
	if s.hasWeightsFromFlag() && servercmd.RestatesFP8(s.config.Latency.Weights, model) {
		s.replaceKey(tunable.Weights, "", keys.Origin{})
	}
}

// replaceKey gives a key a YAML value, or unsets it for "", in a way that [flagSync.retractFlags] can undo.
func (s flagSync) replaceKey(key, value string, origin keys.Origin) {
	replaced := replacedKey{key: key, value: s.writtenValue(key)}
	replaced.originBefore, _ = s.config.keyTracker.Written(key)

	if value == "" {
		s.config.unsetKey(key)
	} else {
		s.config.keyTracker.SetAs(origin.Kind, origin.At, key+"="+value)
	}

	replaced.originAfter, _ = s.config.keyTracker.Written(key)
	s.replacedKeys = append(slices.Clip(s.replacedKeys), replaced)
}

// writtenValue returns the value of a key as JSON, or nil if no input has set it.
func (s flagSync) writtenValue(key string) (value json.RawMessage) {
	if field, exists := keys.Lookup(s.config, key); exists && s.config.isSet(key) {
		value, _ = json.Marshal(field.Interface()) // validation reports a value that JSON cannot hold
	}
	return value
}

// retractFlags restores what the flags have replaced, except for the keys that were assigned since.
func (s flagSync) retractFlags() {
	for _, replaced := range slices.Backward(s.replacedKeys) {
		if origin, _ := s.config.keyTracker.Written(replaced.key); origin != replaced.originAfter {
			continue
		}
		s.config.unsetKey(replaced.key)
		if before := replaced.originBefore; replaced.value != nil {
			s.config.keyTracker.SetAs(before.Kind, before.At, replaced.key+"="+string(replaced.value))
		}
	}

	if s.serversBefore != nil {
		s.config.userServers = *s.serversBefore
	}
	*s.engineFlags = engineFlags{given: s.given}
}

// dropFlags removes the flags whose keys are in some sections, and all that they have set.
func (s flagSync) dropFlags(sections ...string) {
	remaining := lists.Filter(s.given, func(f engineFlag) bool { return !withinAny(f.Key, sections...) })
	if len(remaining) < len(s.given) {
		s.retractFlags()
		s.given = remaining
		s.applyDependentInputs()
	}
}

// applyFlags sets the keys of the engine's flags.
func (s flagSync) applyFlags() error {
	var problems setting.Problems
	var forCommand []engineFlag
	for _, flag := range s.given {
		meansWeights := flag.Key == tunable.Weights &&
			(s.config.Engine.Backend == "trtllm" || servercmd.IsOnlyFormat(flag.value))
		switch err := s.checkFlag(flag, meansWeights); {
		case err != nil:
			problems.Add(err)
		case meansWeights:
			problems.Add(s.setByFlag(flag, tunable.Weights, strconv.Quote(flag.value)))
		default:
			forCommand = append(forCommand, flag)
		}
	}

	if problems.Err() != nil || forCommand == nil {
		return problems.Err()
	}
	return s.extendServerCommand(forCommand)
}

// checkFlag refuses a flag that has no command of its engine to extend.
func (s flagSync) checkFlag(flag engineFlag, meansWeights bool) error {
	name := "--" + flag.Name
	backend := s.config.Engine.Backend
	isOfBackend := flag.Engine == backend || (flag.Engine == "" && (backend == "vllm" || backend == "sglang"))

	switch {
	case s.config.userServers.sourceName == deploymentFlag:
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
		return "--draft-method METHOD --drafts N"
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
	return setting.Invalid("--"+f.Name, f.value, message.OfFlag("--"+f.Name))
}

// setByFlag gives a key a YAML value, or unsets it for "". It yields to --set, to an axis and to a search, and
// refuses to contradict another flag.
func (s flagSync) setByFlag(flag engineFlag, key, value string) error {
	earlier, _ := s.config.keyTracker.Written(key)
	earlierValue := s.writtenValue(key)
	earlierFlag := s.typedFlagOf(key)
	isVaried := flag.origin.Kind == keys.Varied
	if earlier.Kind == keys.Varied || earlier.Kind == keys.Searched || (earlier.Kind == keys.Argument && !isVaried) {
		return nil
	}

	s.replaceKey(key, value, flag.origin)
	agrees := string(s.writtenValue(key)) == string(earlierValue) || strings.Trim(string(earlierValue), `"`) == flag.value
	if earlierFlag != "" && earlierFlag != flag.Name && !agrees {
		return flag.refusal(usererr.New("--%s %s disagrees with --%s", flag.Name, flag.value, earlierFlag).
			Remedy("Remove one of them."))
	}

	s.config.serverSync().yieldToKey(key, true)
	return nil
}
