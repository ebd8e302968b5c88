package trace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// nativeFiles holds the header of each file and the merged header.
type nativeFiles struct {
	heads  map[*Input]*Header
	files  []*Input // files with a header, in order
	shared Header   // fields common to all headers
	// prefixes maps a source's digest to its id prefix. Two recordings may both have a task "s1",
	// whereas the parts of one recording share their sessions.
	prefixes map[string]string
	missing  []string // distinct values of Header.Incomplete
}

func newNativeFiles() nativeFiles {
	return nativeFiles{heads: map[*Input]*Header{}, prefixes: map[string]string{}}
}

// add merges the next file's header. It fails if the header conflicts with an earlier one.
func (f *nativeFiles) add(at Place, h *Header) error {
	for _, other := range f.files {
		if field, found, want := firstConflict(h, f.heads[other]); field != "" {
			return &Refusal{Faults: []*Fault{at.Fault(field, found, fmt.Sprintf("%s as in %s", want, other.Name()))}}
		}
	}
	if len(f.files) == 0 {
		f.shared = *h
	}
	f.heads[at.File], f.files = h, append(f.files, at.File)
	for _, s := range []struct {
		all *string
		own string
	}{{&f.shared.Model, h.Model}, {&f.shared.Tokenizer, h.Tokenizer}, {&f.shared.Template, h.Template}} {
		if *s.all != s.own {
			*s.all = ""
		}
	}
	if !slices.Equal(f.shared.Server.encoded(), h.Server.encoded()) {
		f.shared.Server = nil
	}
	if !slices.Equal(f.shared.Drafts.encoded(), h.Drafts.encoded()) {
		f.shared.Drafts = nil
	}
	if source := h.Source.Digest; f.prefixes[source] == "" {
		f.prefixes[source] = fmt.Sprintf("file%d:", at.File.number+1)
	}
	if h.Incomplete != "" && !slices.Contains(f.missing, h.Incomplete) {
		f.missing = append(f.missing, h.Incomplete)
	}
	f.shared.Doubt = cmp.Or(f.shared.Doubt, h.Doubt)
	f.shared.Incomplete = strings.Join(f.missing, "; ")
	return nil
}

// prefix returns a file's id prefix: empty if all files have one source, and otherwise derived from
// the number of the source's first file.
func (f *nativeFiles) prefix(in *Input) string {
	if len(f.prefixes) < 2 {
		return ""
	}
	return f.prefixes[f.heads[in].Source.Digest]
}

// firstConflict returns the first field in which two headers conflict, or "". An unknown tokenizer
// conflicts with nothing, and models may differ.
func firstConflict(h, other *Header) (field, found, want string) {
	for _, c := range []struct {
		field       string
		found, want any
		unknown     bool
	}{
		{"block_size", h.BlockSize, other.BlockSize, false},
		{"text_only", h.TextOnly, other.TextOnly, false},
		{"ids", h.IDs, other.IDs, false},
		{"ids_cover", h.IDsCover, other.IDsCover, false},
		{"tokenizer", h.Tokenizer, other.Tokenizer, h.Tokenizer == "" || other.Tokenizer == ""},
		{"template", h.Template, other.Template, h.Template == "" || other.Template == ""},
	} {
		if c.found != c.want && !c.unknown {
			return c.field, fmt.Sprintf("%#v", c.found), fmt.Sprintf("%#v", c.want)
		}
	}
	return "", "", ""
}
