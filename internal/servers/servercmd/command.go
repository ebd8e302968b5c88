package servercmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// Command is the parsed command line of a server.
type Command struct {
	// UnreadVariables reports that the server gets further variables, whose names are unknown.
	UnreadVariables bool
	// Image is the container image if "docker run" starts the server, and otherwise "".
	Image string
	// Version is the engine's version, such as 0.19.0, or "".
	Version string
	// IsLogged reports that the command comes from the engine's log, which may also give CheckpointBytes.
	IsLogged        bool
	CheckpointBytes int64
	// Resolved is a JSON object of the settings that such a log states beside its arguments.
	Resolved gjson.Result

	syntax            *engineSyntax
	programWord       script.Word // the last word before the arguments
	arguments         []Argument
	fileArguments     []Argument // those in the file of --config
	env               map[string][]script.Word
	exportedVariables map[string]bool // the variables that are not local to the script
	isPasted          bool            // from text that the user can complete, not from a container
	isConfigFile      bool            // holds the entries of --config, each of which is a flag with its values
	isReported        bool            // from a server's report, of which only some settings were kept
	isRestored        bool            // from a [Stored], which has only a launch script's variables
	readFile          func(path string) ([]byte, error)

	// [Command.FollowMounts] sets these.
	modelSource    string // a path, or a name of the catalogue
	mountedFormats string // the parts of the mount's source that may state a number format
	mountWarning   string

	// flagValues holds the last value of each flag by its canonical name, and that of each field of an
	// object as "flag.field". Toggles are true or false, and sizes have no suffix.
	flagValues   map[string]string
	unknownNames []string // flags outside the table and environment variables, without their values
}

// Argument is a flag with its values, the model, or a variable that may hold flags.
type Argument struct {
	// Name is the flag's canonical name without dashes, followed by ".field" if it sets a field. A positional model has
	// the name of the engine's model flag. For a variable, Name is "".
	Name  string
	Words []script.Word // as the user wrote them
	Value script.Word   // the first value; empty if there is none
}

// IsFlag reports whether the argument begins with an option.
func (a Argument) IsFlag() bool { return isFlag(a.Words[0]) }

// Error is a mistake in a word of a command.
type Error struct {
	Word script.Word
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// parse reads the arguments of a command whose other fields are set.
func (c *Command) parse(args []script.Word) error {
	c.flagValues = map[string]string{}
	c.arguments = nil
	c.fileArguments = nil
	c.unknownNames = nil

	// Collect the environment variables that may change a result.
	for _, name := range slices.Sorted(maps.Keys(c.env)) {
		value := script.Join(c.env[name]...).Text()
		neutral := value == "1" && slices.Contains(variablesOnByDefault, name)
		abortsRequests := name == "SGLANG_REQ_WAITING_TIMEOUT" || name == "SGLANG_REQ_RUNNING_TIMEOUT"
		slowsPasses := (name == "CUDA_LAUNCH_BLOCKING" && value == "1") ||
			(name == "CUDA_MPS_ACTIVE_THREAD_PERCENTAGE" && value != "100")
		configuresEngine := c.syntax.variablePattern.MatchString(name) &&
			!harmlessVariable.MatchString(name) &&
			!neutral
		if abortsRequests || slowsPasses || configuresEngine {
			c.unknownNames = append(c.unknownNames, name)
		}
	}

	if err := c.applyArgs(c.syntax.spellings(), args); err != nil {
		return err
	}
	if file, ok := c.flagValues["config"]; ok {
		if err := c.mergeConfigFile(script.Show(file), c.readFile); err != nil {
			return &Error{c.Argument("config").Value, fmt.Errorf("--config: %w", err)}
		}
	}
	return nil
}

// Engine returns the name of the server, as in engine.backend.
func (c *Command) Engine() string { return c.syntax.name }

// Start returns the last word before the arguments, such as "serve". If an image's entry point starts the server, that
// is the image in "docker run", or a word without a Home in a manifest.
func (c *Command) Start() script.Word { return c.programWord }

// Arguments lists what follows "vllm serve" or its equivalent. Values may be secrets.
func (c *Command) Arguments() []Argument { return c.arguments }

// Argument returns the last argument with the given name, or the zero value.
func (c *Command) Argument(name string) Argument {
	for _, a := range slices.Backward(c.arguments) {
		if a.Name == name {
			return a
		}
	}
	return Argument{}
}

// Variables returns the environment that the script or the container gives the server. Values may be secrets.
func (c *Command) Variables() map[string]script.Word {
	values := map[string]script.Word{}
	for name, items := range c.env {
		if len(items) == 1 {
			values[name] = items[0]
		}
	}
	return values
}

// credentials matches the user and the query of a URL.
var credentials = lazyregexp.New(`(?s)^(\w+://)(?:[^/]*@)?([^?]*).*$`)

// Model returns the model's name or path, or "" if the command has none or a variable holds it. It ends in
// @REVISION if the command names a revision that the Hugging Face cache holds.
func (c *Command) Model() string {
	name := c.repository()
	if revision := c.revision(); revision != "" && hub.Cached(name+"@"+revision) != nil {
		return name + "@" + revision
	}
	return name
}

func (c *Command) repository() string {
	name := credentials.ReplaceAllString(c.knownValue(c.syntax.modelFlag), "$1$2")
	return cmp.Or(c.modelSource, strings.TrimRight(name, "/"), name)
}

// revision returns the value of --revision if it may select another checkpoint than the repository's id alone, and
// otherwise "".
func (c *Command) revision() string {
	id, revision := c.repository(), c.flagValues["revision"]
	if !hub.IsID(id) || !mayDiffer(id, revision) {
		return ""
	}
	return revision
}

// mayDiffer reports whether a revision of a repository may be another checkpoint than its id alone. A commit of a
// published model only pins the same checkpoint.
func mayDiffer(id, revision string) bool {
	pinsPublished := hub.IsCommit(revision) && hub.IsPublished(id)
	return revision != "main" && !pinsPublished
}

// ModelWord returns the word that names the model. It is empty if the model comes from the file of --config.
func (c *Command) ModelWord() script.Word { return c.Argument(c.syntax.modelFlag).Value }

// ServedName returns the name under which the server offers its model.
func (c *Command) ServedName() string {
	return credentials.ReplaceAllString(
		cmp.Or(c.knownValue("served-model-name"), c.knownValue(c.syntax.modelFlag)), "$1$2")
}

// Value returns the value of a flag by its canonical name, with ${NAME} for what is unknown.
// The name "model" works for every engine.
func (c *Command) Value(name string) string {
	if name == "model" {
		name = c.syntax.modelFlag
	}
	return script.Show(c.flagValues[name])
}

// knownValue returns the value of a flag, or "" if the value contains an unresolved variable.
func (c *Command) knownValue(name string) string {
	if script.Variables(c.flagValues[name]) != nil {
		return ""
	}
	return c.flagValues[name]
}

func (c *Command) hasModel() bool { return c.flagValues[c.syntax.modelFlag] != "" }

// flagCount returns the value of the first named flag that holds a valid count, or else 1.
func (c *Command) flagCount(names ...string) int {
	for _, name := range names {
		if n, err := strconv.Atoi(c.flagValues[name]); err == nil && n > 0 && n <= maxCount {
			return n
		}
	}
	return 1
}

// GPUs returns the number of GPUs that the server uses, on all its nodes.
func (c *Command) GPUs() int {
	gpus := c.flagCount("tensor-parallel-size", "tp-size") * c.flagCount("pipeline-parallel-size", "pp-size")

	// With --enable-dp-attention, --tp-size already counts the GPUs of all ranks.
	if c.flagValues["enable-dp-attention"] == "true" && c.flagCount("attn-dp-size") == 1 {
		return gpus
	}
	return gpus * c.flagCount(c.syntax.replicasFlag)
}

// Ranks returns the number of the server's data-parallel ranks, independent or not.
func (c *Command) Ranks() int {
	return c.flagCount(c.syntax.replicasFlag) * c.flagCount("attn-dp-size")
}

// Nodes returns the number of nodes that the flags spread the server over.
func (c *Command) Nodes() int { return c.flagCount("nnodes") }

// JoinsNodes reports whether the server may take GPUs of other machines, or leave ranks to them.
func (c *Command) JoinsNodes() bool {
	flags := strings.Fields("nnodes use-ray headless data-parallel-size-local data-parallel-rank data-parallel-address")
	onRay := c.flagValues[executorFlag] == "ray" || c.flagValues["data-parallel-backend"] == "ray"
	return onRay || slices.ContainsFunc(flags, func(name string) bool { return c.flagValues[name] != "" })
}

// SplitsRanks reports whether a tensor-parallel group spans several nodes.
func (c *Command) SplitsRanks() bool {
	return c.Nodes() > c.Ranks()*c.flagCount("pipeline-parallel-size", "pp-size")
}

// SameFlags reports whether two commands give their flags the same values, in any order.
func (c *Command) SameFlags(other *Command) bool {
	return maps.Equal(c.flagValues, other.flagValues) && len(c.arguments) == len(other.arguments) &&
		slices.Equal(slices.Sorted(slices.Values(c.unknownNames)), slices.Sorted(slices.Values(other.unknownNames)))
}

// The roles of servers that hand KV caches over.
const (
	Prefill = "prefill"
	Decode  = "decode"
)

// Role returns the role that the flags give the server, or "".
func (c *Command) Role() string {
	// Dynamo adds this flag to vLLM, whose table lacks it, so its value may be only among the arguments.
	mode := cmp.Or(c.flagValues["disaggregation-mode"], c.Argument("disaggregation-mode").Value.Text())
	switch connector := c.transferRole(); {
	case mode == Prefill, mode == Decode:
		return mode
	case connector == "kv_producer", c.Argument("is-prefill-worker").Name != "":
		return Prefill
	case connector == "kv_consumer", c.Argument("is-decode-worker").Name != "":
		return Decode
	}
	return ""
}

// IsDynamo reports whether the server is a worker of Dynamo.
func (c *Command) IsDynamo() bool { return strings.Contains(c.programWord.Text(), "dynamo.") }

// Follows reports whether the command joins a server that another command leads.
func (c *Command) Follows() bool {
	isAboveZero := func(name string) bool {
		n, err := strconv.Atoi(c.flagValues[name])
		return err == nil && n > 0
	}
	return c.flagValues["headless"] == "true" ||
		slices.ContainsFunc([]string{"node-rank", "data-parallel-rank", "data-parallel-start-rank"}, isAboveZero)
}

// Hidden names the unresolved variables that may hold further flags.
func (c *Command) Hidden() (names []string) {
	for _, a := range c.arguments {
		text := a.Words[0].Text()
		inModelsPlace := a.Name == c.syntax.modelFlag &&
			script.IsUnknown(text) &&
			!strings.Contains(strings.ToUpper(text), "MODEL")
		if a.Name == "" || inModelsPlace {
			names = append(names, script.Variables(text)...)
		}
	}
	return names
}

// The sections that several flags decide together.
const (
	cacheSection       = "cluster.cache"
	speculationSection = "engine.speculative"
)

// Gap is a setting that cannot be read. Only the user can supply it.
type Gap struct {
	Key       string
	Subject   string   // what would have set it, such as a flag
	Variables []string // the unresolved variables, if they are the cause
	Cause     string   // any other cause
	Word      script.Word
}

// NameVariables names some unknown variables for a message.
func NameVariables(names []string) string {
	var labels []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if name == "" {
			labels = append(labels, "the output of a command")
		} else {
			labels = append(labels, "$"+name)
		}
	}
	return strings.Join(labels, " or ")
}

// gapKey returns the key that a flag or field decides, if its value is unknown. An unknown flag for LoRA or for the
// parameters of eviction is no gap, but counts as unmodelled.
func (c *Command) gapKey(name, value string) (key string, isGap bool) {
	if name == c.syntax.modelFlag || script.Variables(value) == nil || IsAdapterFlag(name) || name == evictionConfigFlag {
		return "", false
	}

	key = c.syntax.combinedKeys[name]
	if i := slices.IndexFunc(c.syntax.flags, func(f flagSpec) bool { return f.name() == name }); i >= 0 {
		f := c.syntax.flags[i]
		key = cmp.Or(f.configKey, key)
		if c.isPasted && f.kind == kindWord { // it counts as unmodelled
			return "", false
		}
	}
	return key, key != ""
}

// Gaps lists the modelled flags whose values are unknown. [Command.Translate] leaves them out.
func (c *Command) Gaps() (gaps []Gap) {
	for _, name := range slices.Sorted(maps.Keys(c.flagValues)) {
		if key, isGap := c.gapKey(name, c.flagValues[name]); isGap {
			option, _, _ := strings.Cut(name, ".")
			argument := c.Argument(name)
			if argument.Name == "" {
				argument = c.Argument(option)
			}
			gaps = append(gaps, Gap{
				Key:       key,
				Subject:   "--" + option,
				Variables: script.Variables(c.flagValues[name]),
				Word:      argument.Value,
			})
		}
	}
	return gaps
}

// Signature is equal for commands that set the same keys to the same values,
// even if they mount different copies of one model, or differ in their flags for LoRA.
func (c *Command) Signature() string {
	c = c.withoutAdapters()
	unmounted := *c
	unmounted.modelSource = ""
	t, err := unmounted.Translate(nil)
	if err != nil {
		return err.Error()
	}

	var parts []string
	for _, s := range t.Settings {
		parts = append(parts, s.Key+"="+s.Value)
	}
	for _, g := range c.Gaps() {
		parts = append(parts, fmt.Sprint(g.Key, g.Variables))
	}
	slices.Sort(parts)

	model, _ := arch.Match(c.repository())
	return fmt.Sprint(t.Replicas, script.Variables(c.flagValues[c.syntax.modelFlag]), parts, model)
}
