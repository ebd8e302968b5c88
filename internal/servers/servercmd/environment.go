package servercmd

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/quantity"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

var (
	// serverVariable matches the variables that the engines and their libraries read.
	serverVariable = lazyregexp.New(`^(VLLM|SGL|SGLANG|NCCL|RCCL|UCX|NIXL|NVSHMEM|GLOO|MC|MOONCAKE|LMCACHE|CUDA|HIP|HSA|TORCH\w*|PYTORCH|TRITON|FLASHINFER|DG|` +
		`OMP|HF|TRANSFORMERS|TOKENIZERS|SAFETENSORS|TIKTOKEN|RUNAI|AWS|OTEL|DO_NOT)_\w+$`)
	// placementVariable matches the variables that say where a server runs.
	placementVariable = lazyregexp.New(`_VISIBLE_DEVICES$|^VLLM_(NIXL_SIDE_CHANNEL_\w+|PORT|DP_\w+)$|_HOST_IP$`)
	// launcherVariable matches the variables that a launcher sets anew.
	launcherVariable = lazyregexp.New(
		`^(MODEL|HOSTS?|PORT|MASTER_(ADDR|PORT)|(\w+_)?RANK|WORLD_SIZE|ZE_AFFINITY_MASK|(LWS|DYN|DYNAMO)_\w+)$`)
	// hubToken matches the variables for Hugging Face's token.
	// The token is optional, because a login or a cached model works too.
	hubToken = lazyregexp.New(`^(HF|HUGGING_FACE_HUB)_TOKEN$`)
)

// copyEnvironment copies the variables that configure the server, with placeholders for secrets. A note lists the
// variables that the user must export.
func (l *Line) copyEnvironment(c *Command) {
	variables := c.Variables()
	var inherited []string
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		value := variables[name].Text()
		isFlagValue := slices.ContainsFunc(c.arguments, func(a Argument) bool {
			return value != "" && a.Value.Text() == value
		})
		masked := l.variables.Hide(name, value)
		isKnown := script.Variables(value) == nil || c.isRestored
		isUnpassedSecret := isSecret(name) && !isFlagValue
		configuresServer := serverVariable.MatchString(name) && (isKnown || isSecret(name))

		switch wanted := isUnpassedSecret || configuresServer; {
		case placementVariable.MatchString(name):
		case wanted && shellName.MatchString(name) && !hubToken.MatchString(name):
			if !isHarmless(name, value) && !script.IsUnknown(masked) {
				masked = l.variables.placeholderFor(name, name, value)
			}
			l.environment = append(l.environment, [2]string{name, masked})
			if name == vllmKeyVariable {
				l.Key = cmp.Or(l.Key, masked)
			}
		case !isSecret(name) && shellName.MatchString(name) && c.isForServer(name, variables[name]):
			// A value that may be a secret must come from the script's caller. It is not recorded as a secret, so other
			// words may still contain it.
			if !isHarmless(name, value) {
				masked = script.Unknown(name).Text()
			}
			l.environment = append(l.environment, [2]string{name, masked})
		case !isFlagValue:
			inherited = append(inherited, name)
		}
	}

	if inherited != nil {
		l.addNote("Of your variables, the servers get these only if you export them: %s.",
			strings.Join(inherited, ", "))
	}
	if c.UnreadVariables {
		l.addNote("Your servers also have the variables of envFrom or env_file, which were not read: export those too, above all an API key.")
	}
}

// isForServer reports whether the user exports a variable to the server, and a new server can have it too. Any library
// may read a variable: LMCache's hashes, for example, depend on PYTHONHASHSEED. A container's variables count only if
// their values are harmless, because free text is often specific to the cluster.
func (c *Command) isForServer(name string, value script.Word) bool {
	fillsFlag := slices.ContainsFunc(c.arguments, func(a Argument) bool {
		return script.Join(a.Words...).Holds(value) ||
			(script.IsUnknown(value.Text()) && a.Value.Text() == value.Text())
	})
	isPlain := script.Variables(value.Text()) == nil &&
		isHarmless(name, value.Text()) &&
		name != "HOME" &&
		name != "PATH"
	isPortable := (!fillsFlag && !launcherVariable.MatchString(name)) || strings.HasPrefix(name, "PYTHON")
	return c.isRestored || (c.exportedVariables[name] && isPortable && (c.isPasted || isPlain))
}

// assignment writes NAME=VALUE for a script. If a search path refers to itself, the reference becomes ${NAME:-},
// because the variable may be unset.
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

// resizeLMCache returns the user's command. If flags alone cannot give it the settings, but another size of LMCache's
// CPU cache can, it returns a copy with that size.
func (s *Server) resizeLMCache() *Command {
	revision, changesErr := s.Own.Changes(s.Model, s.Settings, 1)
	revised, err := s.Own.With(revision.Changes...)
	if changesErr == nil || err != nil {
		return s.Own
	}

	perGPU := positiveOrZero(string(s.Settings[hostSizeKey])) / float64(revised.GPUs())
	resized := *s.Own
	resized.env = map[string][]script.Word{}
	maps.Copy(resized.env, s.Own.env)
	resized.env["LMCACHE_MAX_LOCAL_CPU_SIZE"] = plainWords(quantity.Format(perGPU))
	if _, err := resized.Changes(s.Model, s.Settings, 1); err != nil {
		return s.Own
	}
	return &resized
}
