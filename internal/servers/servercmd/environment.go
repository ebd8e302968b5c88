package servercmd

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

var (
	// serverVariable matches the variables that the engines and their libraries read.
	serverVariable = regexp.MustCompile(`^(VLLM|SGL|SGLANG|NCCL|RCCL|UCX|NIXL|NVSHMEM|GLOO|MC|MOONCAKE|LMCACHE|CUDA|HIP|HSA|TORCH\w*|PYTORCH|TRITON|FLASHINFER|DG|` +
		`OMP|HF|TRANSFORMERS|TOKENIZERS|SAFETENSORS|TIKTOKEN|RUNAI|AWS|OTEL|DO_NOT)_\w+$`)
	// placedVariable matches those that say where a server runs.
	placedVariable = regexp.MustCompile(`_VISIBLE_DEVICES$|^VLLM_(NIXL_SIDE_CHANNEL_\w+|PORT|DP_\w+)$|_HOST_IP$`)
	// scriptVariable matches those that a launcher sets anew.
	scriptVariable = regexp.MustCompile(`^(MODEL|HOSTS?|PORT|MASTER_(ADDR|PORT)|(\w+_)?RANK|WORLD_SIZE|ZE_AFFINITY_MASK|(LWS|DYN|DYNAMO)_\w+)$`)
	// hubToken matches those of Hugging Face's token, which is optional: a login or a cached model does too.
	hubToken = regexp.MustCompile(`^(HF|HUGGING_FACE_HUB)_TOKEN$`)
)

// takeEnvironment keeps the variables that configure a server, and its secrets. It names the others.
func (l *Line) takeEnvironment(c *Command) {
	all := c.Variables()
	var inherited []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		value := all[name].Text()
		passed := slices.ContainsFunc(c.arguments, func(a Argument) bool { return value != "" && a.Value.Text() == value })
		hidden := l.variables.Hide(name, value)
		known := script.Variables(value) == nil || c.restored
		isUnpassedSecret := isSecret(name) && !passed
		configuresServer := serverVariable.MatchString(name) && (known || isSecret(name))
		switch wanted := isUnpassedSecret || configuresServer; {
		case placedVariable.MatchString(name):
		case wanted && shellName.MatchString(name) && !hubToken.MatchString(name):
			if !isHarmless(name, value) && !script.IsUnknown(hidden) {
				hidden = l.variables.standIn(name, name, value)
			}
			l.environment = append(l.environment, [2]string{name, hidden})
			if name == "VLLM_API_KEY" {
				l.Key = cmp.Or(l.Key, hidden)
			}
		case !isSecret(name) && shellName.MatchString(name) && c.isForServer(name, all[name]):
			if !isHarmless(name, value) { // the script asks for it, but other words may repeat it
				hidden = script.Unknown(name).Text()
			}
			l.environment = append(l.environment, [2]string{name, hidden})
		case !passed:
			inherited = append(inherited, name)
		}
	}
	if inherited != nil {
		l.note("Of your variables, the servers get these only if you export them: %s.", strings.Join(inherited, ", "))
	}
	if c.UnreadVariables {
		l.note("Your servers also have the variables of envFrom or env_file, which were not read: export those too, above all an API key.")
	}
}

// isForServer reports whether the user hands the server a variable that a new one can have too. Any library may read
// it, as LMCache's hashes depend on PYTHONHASHSEED. Of a container's variables, those with texts often belong to its
// cluster.
func (c *Command) isForServer(name string, value script.Word) bool {
	fillsFlag := slices.ContainsFunc(c.arguments, func(a Argument) bool {
		return script.Join(a.Words...).Holds(value) || script.IsUnknown(value.Text()) && a.Value.Text() == value.Text()
	})
	isPlain := script.Variables(value.Text()) == nil && isHarmless(name, value.Text()) && name != "HOME" && name != "PATH"
	isOwn := !fillsFlag && !scriptVariable.MatchString(name) || strings.HasPrefix(name, "PYTHON")
	return c.restored || c.exported[name] && isOwn && (c.pasted || isPlain)
}

// assignment writes a variable for a script. A search path may extend itself although it is unset.
func (l *Line) assignment(name, value string) string {
	before, after, extends := strings.Cut(value, script.Unknown(name).Text())
	if !extends || script.IsUnknown(value) || !matchesAny("*path ld-preload", name) {
		return name + "=" + l.variables.Word(value)
	}
	word := func(text string) string {
		if text == "" {
			return ""
		}
		return l.variables.Word(text)
	}
	return name + "=" + word(before) + `"${` + name + `:-}"` + word(after)
}

// resizeLMCache returns the user's command, with another size of LMCache if it needs just that for the settings.
func (s *Server) resizeLMCache() *Command {
	revision, unreached := s.Own.Changes(s.Model, s.Settings, 1)
	revised, err := s.Own.With(revision.Changes...)
	if unreached == nil || err != nil {
		return s.Own
	}
	perGPU := positive(string(s.Settings[hostSizeKey])) / float64(revised.GPUs())
	resized := *s.Own
	resized.variables = map[string][]script.Word{}
	maps.Copy(resized.variables, s.Own.variables)
	resized.variables["LMCACHE_MAX_LOCAL_CPU_SIZE"] = plainWords(Decimal(perGPU))
	if _, err := resized.Changes(s.Model, s.Settings, 1); err != nil {
		return s.Own
	}
	return &resized
}
