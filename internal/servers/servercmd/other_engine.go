package servercmd

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// otherEngine matches the programs of engines that Reprise does not simulate.
var otherEngine = regexp.MustCompile(`\b(ollama|llama[-_.](server|cli|cpp)|lmdeploy|mlx_lm|text-(generation|embeddings)-\w+)\b`)

// OtherEngineError refuses the command of such an engine.
type OtherEngineError struct {
	Engine  string
	Model   string // "" if the command names none
	Context *int   // nil likewise
}

func (e *OtherEngineError) Error() string {
	return e.Engine + " is not covered: want a command of vLLM, SGLang or TensorRT-LLM"
}

// refuseOtherEngine reads the model and the context from the arguments of llama.cpp or Ollama.
func refuseOtherEngine(engine string, calls []script.Call) error {
	e := &OtherEngineError{Engine: engine}
	for _, call := range calls {
		var words []string
		for _, w := range call.Words {
			if words != nil || otherEngine.MatchString(w.Text()) {
				words = append(words, strings.SplitN(w.Text(), "=", 2)...)
			}
		}
		for i := 1; i < len(words); i++ {
			switch flag, value := words[i-1], words[i]; {
			case slices.Contains([]string{"-m", "--model", "-hf", "--hf-repo"}, flag):
				e.Model = value
			case flag == "-c" || flag == "--ctx-size":
				tokens, _ := strconv.Atoi(value) // 0 states no context
				e.Context = &tokens
			case engine == "ollama" && (flag == "run" || flag == "pull"):
				e.Model = value
				if !strings.Contains(value, ":") {
					e.Model += ":latest"
				}
			}
		}
	}
	return e
}
