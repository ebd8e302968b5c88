package servercmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// Hint is a flag that may name the model of a checkpoint whose path does not.
type Hint struct{ Flag, Name string }

// Hints returns the served name and the tokenizer, as far as the command states them.
func (c *Command) Hints() (hints []Hint) {
	for _, flag := range []string{"served-model-name", "tokenizer", "tokenizer-path"} {
		if name := c.known(flag); name != "" {
			hints = append(hints, Hint{"--" + flag, name})
		}
	}
	return hints
}

// modelVariable is the variable by which a script's caller chooses the checkpoint.
const modelVariable = "MODEL"

// Checkpoint is a variable of a script that holds a model's Hugging Face id or path.
type Checkpoint struct {
	Name    string
	Default string // a word of the script; "" if the caller must set the variable

	model string // tells those without a default apart
}

// Checkpoints lists the variables for the models of all lines. Most fleets have one.
func (v *Variables) Checkpoints() (list []Checkpoint) {
	for _, c := range v.checkpoints {
		if c.Default != "" {
			c.Default = v.Word(c.Default) // only now are all secrets known
		}
		list = append(list, c)
	}
	return list
}

// address returns the checkpoint that a server loads, and its revision or "".
func (s Server) address() (checkpoint, revision string) {
	if s.Own != nil && s.Own.hasModel() && !s.OtherModel {
		return s.Own.values[s.Own.server.model], s.Own.values["revision"]
	}
	return hub.CutRevision(s.Checkpoint)
}

// codeVariable is the variable by which a script's caller lets a server run the code of a repository.
const codeVariable = "TRUST_REMOTE_CODE"

// completeAddress adds the flags without which a server does not load its checkpoint.
func (l *Line) completeAddress(s Server) {
	id, revision := s.address()
	if s.OtherModel { // the revision was that of the user's checkpoint
		l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.is("revision") })
	}
	if revision != "" && !l.has("revision") {
		l.arguments = append(l.arguments, lineArgument{"revision", []string{"--revision", revision}})
	}
	l.offersCode = hub.NeedsCode(id) && !l.has("trust-remote-code")
	if l.offersCode {
		l.note("vLLM's recipes serve %s with --trust-remote-code, which runs code from its repository: set %s=1 to allow that.", id, codeVariable)
	}
}

// modelWord returns the mark of the variable that holds a line's checkpoint. If the user's command has its
// own variable for that, or another use for MODEL, the model stays as it is written.
func (l *Line) modelWord(c *Command, s Server) string {
	v := l.variables
	given, _ := s.address()
	given = v.Hide("--"+c.server.model, expandHome(c, given))
	if strings.HasPrefix(given, "-") {
		given = "./" + given
	}
	hasVariable := slices.ContainsFunc(script.Variables(given), func(name string) bool { return name != "HOME" })
	nameTaken := slices.ContainsFunc(c.arguments, func(a Argument) bool {
		return slices.Contains(script.Variables(a.Value.Text()), modelVariable)
	})
	if hasVariable || nameTaken && given != "" {
		return given
	}
	one := Checkpoint{Name: modelVariable, Default: given}
	if given == "" {
		one.model = string(s.Settings["latency.model_name"]) + string(s.Settings["latency.weights"])
	}
	for i, known := range v.checkpoints {
		if known == one {
			return script.Unknown(one.Name).Text()
		}
		one.Name = fmt.Sprint(modelVariable, "_", i+2)
	}
	v.checkpoints = append(v.checkpoints, one)
	return script.Unknown(one.Name).Text()
}
