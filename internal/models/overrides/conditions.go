package overrides

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/models/arch"
)

// condition is a property of a server that a row of the table needs.
type condition func(*Server) bool

func not(holds condition) condition { return func(s *Server) bool { return !holds(s) } }

// textIn holds if a text of the server is in a space-separated list, whose words may end in a wildcard *.
func textIn(list string, textOf func(*Server) string) condition {
	patterns := strings.Fields(list)
	return func(s *Server) bool {
		text := textOf(s)
		return slices.ContainsFunc(patterns, func(pattern string) bool {
			prefix, hasWildcard := strings.CutSuffix(pattern, "*")
			return text == pattern || (hasWildcard && strings.HasPrefix(text, prefix))
		})
	}
}

func typeIn(types string) condition {
	return textIn(types, func(s *Server) string { return strings.TrimSuffix(s.Model.Type, "_text") })
}

// nameIn tells the architectures apart whose decoders have the same model_type.
func nameIn(names string) condition {
	return textIn(names, func(s *Server) string { return strings.ToLower(path.Base(s.Model.Name)) })
}

func onGPUs(generations string) condition {
	return textIn(generations, func(s *Server) string { return s.GPU.Generation })
}

// keepsAttention holds unless the server's command replaces a default attention backend by another.
func keepsAttention(backend string) condition {
	return func(s *Server) bool { return cmp.Or(s.AttentionBackend, backend) == backend }
}

func hasLayer(matches func(*arch.Attention) bool) condition {
	return func(s *Server) bool {
		for i := range s.Model.Layers {
			if matches(&s.Model.Layers[i].Attention) {
				return true
			}
		}
		return false
	}
}

var (
	hasIndexer     = hasLayer(func(a *arch.Attention) bool { return a.Index != nil })
	hasSparseMLA   = hasLayer(func(a *arch.Attention) bool { return a.Index != nil && a.Latent != nil })
	hasPooledKeys  = hasLayer(func(a *arch.Attention) bool { return a.Index != nil && a.Index.Pool > 1 })
	hasCompression = hasLayer(func(a *arch.Attention) bool { return a.Compression.Ratio > 0 })
	hasWideHeads   = hasLayer(func(a *arch.Attention) bool { return a.HeadDim > 256 })
	hasSharedKV    = hasLayer(func(a *arch.Attention) bool { return a.SharedKV })
)

func hasDrafts(s *Server) bool      { return s.HasDrafts }
func hasHostCache(s *Server) bool   { return s.HasHostCache }
func takesImages(s *Server) bool    { return s.Model.Vision.Hidden > 0 }
func hasKimiEncoder(s *Server) bool { return s.Model.Vision.Family == "kimi_k25" }
func onLargeGPU(s *Server) bool     { return s.GPU.Memory >= 60<<30 }
func onLargeHopper(s *Server) bool  { return s.GPU.Generation == "hopper" && onLargeGPU(s) }

// since holds from a release on. An older rule set also stands for the releases before its own, so it proves nothing.
func since(release ...int) condition {
	return func(s *Server) bool {
		if stated := parseRelease(s.Version); stated != nil {
			return slices.Compare(stated, release) >= 0
		}
		return releaseByRules[s.Rules] == nil || slices.Compare(firstReleaseByRules[s.Rules], release) >= 0
	}
}

// upTo holds for a release and all earlier ones.
func upTo(release ...int) condition {
	return func(s *Server) bool {
		latest := parseRelease(s.Version)
		if latest == nil {
			latest = releaseByRules[s.Rules]
		}
		return latest != nil && slices.Compare(latest, release) <= 0
	}
}

// releaseByRules holds the releases that the rule sets follow, apart from each engine's newest.
var releaseByRules = map[string][]int{
	"sglang-0.5": {0, 5, 23}, "sglang-1.0.1": {1, 0, 1}, "vllm-0.32": {0, 32, 0}, "vllm-0.35": {0, 35, 0},
}

// firstReleaseByRules holds the earliest release that an older rule set stands for, where it has one.
var firstReleaseByRules = map[string][]int{"sglang-1.0.1": {1, 0, 0}}

var releasePattern = lazyregexp.New(`^v?(\d+)\.(\d+)(?:\.(\d+))?`)

// parseRelease returns the three numbers of a version, or nil. A build without a tag calls itself 0.0 or 0.1.
func parseRelease(version string) []int {
	match := releasePattern.FindStringSubmatch(version)
	if match == nil {
		return nil
	}

	numbers := make([]int, 3)
	for i := range numbers {
		numbers[i], _ = strconv.Atoi(match[i+1]) // the last may be absent
	}
	if isUntagged := numbers[0] == 0 && numbers[1] <= 1; isUntagged {
		return nil
	}
	return numbers
}
