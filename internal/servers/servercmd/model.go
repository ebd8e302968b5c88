package servercmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// Hint is a flag whose value may identify the model if the checkpoint's path does not.
type Hint struct{ Flag, Name string }

// Hints returns the served name and the tokenizer, as far as the command states them.
func (c *Command) Hints() (hints []Hint) {
	for _, flag := range []string{"served-model-name", "tokenizer", "tokenizer-path"} {
		if name := c.knownValue(flag); name != "" {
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

	model string // distinguishes checkpoints that have no Default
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

// checkpointAndRevision returns the checkpoint that a server loads, and its revision or "".
func (s Server) checkpointAndRevision() (checkpoint, revision string) {
	if s.Own != nil && s.Own.hasModel() && !s.OtherModel {
		return s.Own.flagValues[s.Own.syntax.modelFlag], s.Own.flagValues["revision"]
	}
	return hub.CutRevision(s.Checkpoint)
}

// remoteCodeVariable is the variable by which a script's caller lets a server run the code of a repository.
const remoteCodeVariable = "TRUST_REMOTE_CODE"

// addCheckpointFlags adds the flags without which a server does not load its checkpoint.
func (l *Line) addCheckpointFlags(s Server) {
	id, revision := s.checkpointAndRevision()
	if s.OtherModel { // the revision was that of the user's checkpoint
		l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.setsFlag("revision") })
	}
	if revision != "" && !l.hasFlag("revision") {
		l.arguments = append(l.arguments, lineArgument{"revision", []string{"--revision", revision}})
	}

	l.offersRemoteCode = hub.NeedsRemoteCode(id) && !l.hasFlag("trust-remote-code")
	if l.offersRemoteCode {
		l.addNote("vLLM's recipes serve %s with --trust-remote-code, which runs code from its repository: set %s=1 to allow that.",
			id, remoteCodeVariable)
	}
}

// modelWord returns the placeholder of the variable that holds a line's checkpoint. The model stays as written if the
// user's command takes it from a variable, or uses MODEL for something else.
func (l *Line) modelWord(c *Command, s Server) string {
	variables := l.variables
	model, _ := s.checkpointAndRevision()
	model = variables.Hide("--"+c.syntax.modelFlag, expandHome(c, model))
	if strings.HasPrefix(model, "-") {
		model = "./" + model
	}

	hasVariable := slices.ContainsFunc(script.Variables(model), func(name string) bool { return name != "HOME" })
	nameTaken := slices.ContainsFunc(c.arguments, func(a Argument) bool {
		return slices.Contains(script.Variables(a.Value.Text()), modelVariable)
	})
	if hasVariable || (nameTaken && model != "") {
		return model
	}

	checkpoint := Checkpoint{Name: modelVariable, Default: model}
	if model == "" {
		checkpoint.model = string(s.Settings["latency.model_name"]) + string(s.Settings["latency.weights"])
	}

	// Lines with the same checkpoint share a variable. Further checkpoints get MODEL_2, MODEL_3 and so on.
	for i, existing := range variables.checkpoints {
		if existing == checkpoint {
			return script.Unknown(checkpoint.Name).Text()
		}
		checkpoint.Name = fmt.Sprint(modelVariable, "_", i+2)
	}
	variables.checkpoints = append(variables.checkpoints, checkpoint)
	return script.Unknown(checkpoint.Name).Text()
}
