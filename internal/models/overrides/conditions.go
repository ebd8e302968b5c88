package overrides

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/releases"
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

// since holds from a release on.
func since(release ...int) condition {
	return func(s *Server) bool { return s.engine().IsSince(release...) }
}

// upTo holds for a release and all earlier ones.
func upTo(release ...int) condition {
	return func(s *Server) bool { return s.engine().IsUpTo(release...) }
}

func (s *Server) engine() releases.Engine { return releases.Engine{Version: s.Version, Rules: s.Rules} }
