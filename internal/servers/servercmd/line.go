package servercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/arch"
)

// Server describes the servers of a pool that a script shall start.
type Server struct {
	Engine   string
	Settings map[string]json.RawMessage // as JSON by key
	Model    *arch.Model                // nil if unknown
	Role     string                     // Prefill, Decode or ""
	Needs    []deploy.Need
	// Checkpoint is the Hugging Face id or the path of the model that Settings name, or "" if none is known.
	Checkpoint string
	// ClientKey is the API key that the user's router asks of its clients, or "".
	ClientKey string

	// Own is the user's command, or nil. OwnRole is the role of its pool.
	Own     *Command
	OwnRole string
	// OtherModel reports that Own serves another model than Settings name.
	OtherModel bool
}

// Line is the command of a pool's servers, without what depends on their places.
type Line struct {
	// Notes holds sentences on the line. Missing holds those on what it lacks of the simulated server.
	Notes, Missing []string
	Claims         []Claim

	Role      string
	Key       string // the API key, with marks
	Connector string // vLLM's connector for KV transfers

	variables   *Variables
	server      *engineSyntax
	arguments   []lineArgument
	environment [][2]string // names, and values with marks
	offersCode  bool        // the script's caller may add --trust-remote-code
}

// lineArgument is an [Argument] without secrets.
type lineArgument struct {
	name  string
	words []string // with marks
}

// Line returns the user's command with the changes that some settings need, or else a new command.
// Only the notes are set if the engine has no table.
func (v *Variables) Line(s Server) *Line {
	made := composed(s.Engine, s.Settings)
	l := &Line{variables: v, server: made.server, Role: s.Role}
	c := &Command{server: made.server, pasted: true}
	flagless := slices.Sorted(maps.Keys(made.left))
	switch {
	case made.server == nil:
		l.miss("It has no command for %s: start that with the settings in its comments.", s.Engine)
	case s.Own != nil && s.Own.server == made.server:
		s.Own = s.resizeLMCache()
		c, flagless = l.revise(s)
	default:
		l.Notes = made.notes
		l.Missing = made.missing
		if err := c.parse(plainWords(made.words[2:]...)); err != nil {
			l.miss("The server will refuse its command: %s.", usererr.Of(err).Statement())
		}
		if s.Own != nil {
			c.arguments = append(c.arguments, l.portable(s.Own)...)
		}
	}
	if made.store {
		l.miss("It does not start the shared store: provide one of the size and the speed that cluster.cache.storage states.")
	}
	for _, key := range flagless {
		if value := string(s.Settings[key]); value != "0" && value != "" && key != gpuKey && !l.hasVariable(key) {
			l.note("No flag sets %s: %s.", key, value)
		}
	}
	if made.server != nil {
		l.takeArguments(c, s)
		l.completeAddress(s)
		l.takeEnvironment(cmp.Or(s.Own, c))
		l.setVariables(s.Settings)
		l.supply(s.Needs, cmp.Or(s.Own, c))
		l.requireKey(s.ClientKey)
		l.findClaims(c)
	}
	if slices.ContainsFunc(l.arguments, func(a lineArgument) bool {
		return strings.Contains(a.value(), draftModel) && script.Variables(a.value()) == nil
	}) {
		l.miss("Before you run it, replace %s by the name or the path of your draft model.", draftModel)
	}
	return l
}

// Starts reports whether there is a command.
func (l *Line) Starts() bool { return l.server != nil }

// Engine returns the name of the server of a line that [Line.Starts].
func (l *Line) Engine() string { return l.server.name }

func (l *Line) note(format string, args ...any) {
	l.Notes = append(l.Notes, fmt.Sprintf(format, args...))
}

func (l *Line) miss(format string, args ...any) {
	l.Missing = append(l.Missing, fmt.Sprintf(format, args...))
}

// revise returns the user's command with the simulated settings, and the keys that no flag sets.
func (l *Line) revise(s Server) (*Command, []string) {
	revision, err := s.Own.Changes(s.Model, s.Settings, 1)
	c, refused := s.Own.With(revision.Changes...)
	if refused != nil {
		c = s.Own
	}
	if err := cmp.Or(err, refused); err != nil {
		l.miss("Check the servers' flags against config.yaml: %s.", usererr.Of(err).Statement())
	}
	return c, revision.Flagless
}

// portable returns the arguments of another engine's command that mean the same for both.
func (l *Line) portable(other *Command) (kept []Argument) {
	var left []string
	for _, a := range other.arguments {
		switch {
		case a.Name == "trust-remote-code" && other.values[a.Name] == "true":
			kept = append(kept, Argument{Name: a.Name, Words: plainWords("--" + a.Name)})
		case a.Name == "api-key", a.Name == "served-model-name":
			kept = append(kept, Argument{a.Name, []script.Word{script.Plain("--" + a.Name), a.Value}, a.Value})
		case a.Name != "" && a.Name != other.server.model && a.Name != "revision" && Key(other.server.name, a.Name) == "":
			left = append(left, "--"+a.Name)
		}
	}
	if left != nil {
		l.miss("Your command is for %s: add what %s has for %s.", other.server.name, l.server.name, strings.Join(left, ", "))
	}
	return kept
}

// placement lists the flags that say where a server runs. A script decides that anew.
var placement = strings.Fields(`host port uds grpc grpc-mode grpc-port nccl-port nnodes node-rank master-addr master-port dist-init-addr headless
	device-ids base-gpu-id gpu-id-step disaggregation-bootstrap-port data-parallel-size-local data-parallel-rank data-parallel-start-rank
	data-parallel-address data-parallel-rpc-port data-parallel-backend data-parallel-hybrid-lb data-parallel-external-lb
	data-parallel-multi-port-external-lb data-parallel-supervisor-port`)

// dynamoFlag matches the flags that Dynamo's workers add to those of their engine.
var dynamoFlag = regexp.MustCompile(`^(dyn-|is-\w+-worker$|endpoint|namespace$|connector$|migration-limit$|discovery-backend$|store-kv$|` +
	`(request|event)-plane$|custom-jinja-template$|use-\w+-tokenizer$|(no-)?(enable-local-indexer|durable-kv-events)$|dump-config-to$)`)

// takeArguments keeps the model, and the flags that do not depend on a server's place or role.
func (l *Line) takeArguments(c *Command, s Server) {
	option := "--" + c.server.model
	model := []string{l.modelWord(c, s)}
	if c.server != vllm {
		model = []string{option, model[0]}
	}
	l.arguments = []lineArgument{{c.server.model, model}}
	var replaced, foreign, retired []string
	for _, a := range c.arguments {
		flag, _, _ := strings.Cut(a.Name, ".")
		switch {
		case flag == c.server.model, flag == "disaggregation-mode":
		case slices.Contains(placement, flag):
			replaced = append(replaced, "--"+flag)
		case c.server == vllm && retiredOption(a) != "":
			retired = append(retired, retiredOption(a))
		case c.IsDynamo() && dynamoFlag.MatchString(flag):
			foreign = append(foreign, "--"+flag)
		default:
			l.arguments = append(l.arguments, l.argument(c, a))
		}
	}
	if replaced != nil {
		l.note("The script places the servers, so it leaves out your %s.", strings.Join(sorted(replaced), ", "))
	}
	if foreign != nil {
		l.note("These servers run without Dynamo, and so without your %s.", strings.Join(sorted(foreign), ", "))
	}
	if retired != nil {
		l.note("vLLM has retired your %s, which the script leaves out: an older version may need that back.", strings.Join(sorted(retired), ", "))
	}
	if l.has(ropeScaling) {
		l.miss("vLLM has retired --rope-scaling: unless yours is older, move its value to rope_parameters in --hf-overrides.")
	}
	if l.has("config") {
		l.note("The file of --config must be there when the script runs.")
	}
	l.spellOutEvents()
	if c.server == vllm {
		l.connect(c, s)
	}
}

func sorted(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// expandHome does what the shell would have done to a pasted path.
func expandHome(c *Command, value string) string {
	if c.pasted && strings.HasPrefix(value, "~/") {
		return script.Unknown("HOME").Text() + value[1:]
	}
	return value
}

// argument hides the secrets of a flag's values.
func (l *Line) argument(c *Command, a Argument) lineArgument {
	kept := lineArgument{name: a.Name}
	for i, w := range a.Words {
		option, value := "", w.Text()
		switch {
		case a.Name == "":
			kept.words = append(kept.words, value)
			continue
		case i == 0:
			attached := 0
			if len(a.Words) == 1 {
				attached = len(a.Value.Text())
			}
			option, value = value[:len(value)-attached], value[len(value)-attached:]
		default:
			value = expandHome(c, value)
		}
		hidden := l.variables.Hide("--"+a.Name, value)
		if a.Name == "api-key" && hidden != "" {
			l.Key = cmp.Or(l.Key, hidden)
		}
		if separable := isSecret(a.Name) && strings.HasSuffix(option, "=") && value != "" && value[0] != '-'; separable {
			kept.words = append(kept.words, strings.TrimSuffix(option, "="))
			option = ""
		}
		kept.words = append(kept.words, option+hidden)
	}
	return kept
}

func (a lineArgument) is(flag string) bool {
	return a.name == flag || strings.HasPrefix(a.name, flag+".")
}

// value returns that of a flag with one value.
func (a lineArgument) value() string {
	last := a.words[len(a.words)-1]
	if len(a.words) == 1 {
		_, last, _ = strings.Cut(last, "=")
	}
	return last
}

func (l *Line) has(flag string) bool {
	return slices.ContainsFunc(l.arguments, func(a lineArgument) bool { return a.is(flag) })
}

// Place says where a server, or its part on one node, runs. Its texts are words of the script.
type Place struct {
	Host, Port string // the address that it listens on
	// Node and Leader are the hosts of this part and of the first. Each may stand between double quotes.
	Node, Leader string
	Nodes, Rank  int
	// SidePort is where the other pool reaches it: vLLM's side channel, or SGLang's bootstrap server.
	SidePort int
	Devices  string // "": all
	FirstGPU int    // on its node, which tells it from the other servers there
}

// distributedPort is where the parts of an SGLang server meet.
const distributedPort = 5000

const executorFlag = "distributed-executor-backend"

// Spread notes what the command loses on several nodes.
func (l *Line) Spread() {
	if l.has(executorFlag) {
		l.note("The script joins a server's nodes with --nnodes, so it leaves out your --%s.", executorFlag)
	}
}

// At returns the assignments of variables that precede the command at a place, and the command.
func (l *Line) At(p Place) (environment []string, command string) {
	if p.Devices != "" {
		environment = append(environment, "CUDA_VISIBLE_DEVICES="+p.Devices)
	}
	if l.server == vllm && l.Role != "" {
		environment = append(environment, `VLLM_NIXL_SIDE_CHANNEL_HOST="`+p.Node+`"`, fmt.Sprint("VLLM_NIXL_SIDE_CHANNEL_PORT=", p.SidePort))
	}
	for _, e := range l.environment {
		environment = append(environment, l.assignment(e[0], e[1]))
	}
	headless := l.server == vllm && p.Rank > 0
	words := []string{l.server.name, "serve"}
	for _, a := range l.withOwnEvents(p.FirstGPU) {
		vllmRefuses := p.Nodes > 1 && a.is(executorFlag) || headless && a.is("api-server-count")
		if !vllmRefuses {
			words = append(words, l.quoted(a)...)
		}
	}
	if l.offersCode {
		words = append(words, "${"+codeVariable+":+--trust-remote-code}")
	}
	if l.server == sglang && l.Role != "" {
		words = append(words, "--disaggregation-mode", l.Role)
	}
	if l.server == sglang && l.Role == Prefill {
		words = append(words, "--disaggregation-bootstrap-port", fmt.Sprint(p.SidePort))
	}
	if p.Nodes > 1 {
		leader := `--master-addr "` + p.Leader + `"`
		if l.server == sglang {
			leader = fmt.Sprintf(`--dist-init-addr "%s:%d"`, p.Leader, distributedPort)
		}
		words = append(words, fmt.Sprint("--nnodes ", p.Nodes, " --node-rank ", p.Rank), leader)
	}
	if headless {
		words = append(words, "--headless")
	} else {
		words = append(words, "--host", p.Host, "--port", p.Port)
	}
	return environment, strings.Join(words, " ")
}

// quoted writes an argument. A variable that may hold flags is split, and may be unset.
func (l *Line) quoted(a lineArgument) (words []string) {
	for _, text := range a.words {
		if a.name != "" {
			words = append(words, l.variables.Word(text))
			continue
		}
		for _, name := range script.Variables(text) {
			if !shellName.MatchString(name) {
				name = "EXTRA_ARGS"
			}
			words = append(words, "${"+name+":-}")
		}
	}
	return words
}

// Scheme returns that of the servers' URLs.
func (l *Line) Scheme() string {
	if l.has("ssl-certfile") {
		return "https"
	}
	return "http"
}
