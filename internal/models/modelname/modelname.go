// Package modelname reads the names and paths that people give language models.
//
// An [Index] holds the names of a catalogue, and finds the one that a text means. It ignores separators
// and, within limits, further words, but never a size, a version or a number format. The package knows
// nothing of a model but its name.
package modelname

import (
	"cmp"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// lazy compiles a pattern on first use, because most runs give a model's exact name.
func lazy(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

var (
	separators = lazy(`[\s\p{Z}\p{Pd}_(),]+`)
	token      = lazy(`\d+(?:\.\d+)?(?:[bmt]\b)?|\pL+`)
	size       = lazy(`\d+(?:\.\d+)?[bmt]\b`)
	activeSize = lazy(`(\d[bt])-a[\d.]+[bm]\b`)
	// quantized matches a number format below 16 bits, or a tool that writes one.
	quantized = lazy(`awq|gptq|bnb|bitsandbytes|quant|marlin|autoround|hqq|aqlm|exl\d|mlx|fp[468]|nf4|int[2-8]|w\da\d+|\b\d-?bits?\b`)
	// recipe matches a way to quantize, and captures the format after it, which alone decides size and speed.
	recipe = lazy(`-(?:smoothquant|autoround)(-(?:int\d|w\da\d|awq|gptq|(?:nv|mx)?fp[48]))`)
	// routine matches what training, building and caching add to a path.
	routine = lazy(`\b((checkpoint|ckpt|step|epoch|iter)-?\d+|(tp|pp|bs?|in|out)\d+|kv(fp|bf)16|[0-9a-f]{40})\b`)
)

const (
	// reshaping lists words that mark another architecture, vocabulary or format, beside those in the catalogue's names.
	reshaping = `moe eagle medusa dflash mtp draft speculator assistant pruned reap sparse sheared upscaled audio asr tts
		guard reward rm prm mamba mla diffusion swiftkv llava qat torchao chinese korean ko`
	// neutral lists words of the catalogue's names that say nothing of a shape.
	neutral = `instruct chat it base hf pt meta nvidia rl llm a x`
)

// dashed lowercases a text, and joins its words by single dashes.
func dashed(text string) string {
	text = separators().ReplaceAllString(strings.ToLower(text), "-")
	return strings.ReplaceAll(strings.Trim(text, "-"), "fp16", "bf16") // both have the same size and speed
}

// Quantized reports whether a name states a number format below 16 bits.
func Quantized(name string) bool { return quantized().MatchString(dashed(name)) }

// Index holds the names and aliases of a catalogue.
type Index struct {
	names       []string
	words       [][]string            // of each name, without repeats
	spellings   map[string][]spelling // by their letters and digits
	significant map[string]bool       // words that tell models apart
	suffix      *regexp.Regexp
}

// spelling is a way to write a name.
type spelling struct{ name, joints string }

// NewIndex indexes lower-case names. suffix matches an ending that may follow any of them.
func NewIndex(names []string, suffix *regexp.Regexp) *Index {
	x := &Index{names: names, spellings: map[string][]spelling{}, significant: map[string]bool{}, suffix: suffix}
	for _, name := range names {
		for _, written := range []string{name, activeSize().ReplaceAllString(name, "$1")} {
			letters, joints := squash(dashed(written))
			x.spellings[letters] = append(x.spellings[letters], spelling{name, joints})
		}
		x.words = append(x.words, slices.Compact(slices.Sorted(slices.Values(tokens(name)))))
	}
	for _, word := range append(slices.Concat(x.words...), tokens(reshaping)...) {
		x.significant[word] = true
	}
	for word := range strings.FieldsSeq(neutral) {
		delete(x.significant, word)
	}
	return x
}

func tokens(text string) []string { return token().FindAllString(dashed(text), -1) }

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// What can stand between two digits.
const (
	nothing    = ' '
	dash       = '-'
	versionDot = '.'
	sizeDot    = ','
)

// squash returns a dashed name without its separators, and what stood between each two digits.
func squash(name string) (letters, joints string) {
	name = size().ReplaceAllStringFunc(name, func(s string) string { return strings.Replace(s, ".", string(sizeDot), 1) })
	var kept, between []byte
	joint := byte(nothing)
	for _, c := range []byte(name) {
		if c == dash || c == versionDot || c == sizeDot {
			joint = c
			continue
		}
		if len(kept) > 0 && isDigit(c) && isDigit(kept[len(kept)-1]) {
			between = append(between, joint)
		}
		kept = append(kept, c)
		joint = nothing
	}
	return string(kept), string(between)
}

// accepts reports whether digits that are joined so give the spelling's numbers. A dash may stand for a
// dot, and a version may lose its dot, as in llama-31-8b. A size may not: 17b is not 1.7b.
func (s spelling) accepts(joints string) bool {
	for i, given := range []byte(joints) {
		own := s.joints[i]
		dashStandsIn := given == dash && own != nothing
		versionLostDot := given == nothing && own == versionDot
		if given != own && !dashStandsIn && !versionLostDot {
			return false
		}
	}
	return true
}

// respell returns the catalogue's spelling of a dashed name with its suffixes, or "".
func (x *Index) respell(name string) string {
	letters, joints := squash(name)
	for _, s := range x.spellings[letters] {
		if s.accepts(joints) {
			return s.name
		}
	}
	if last := x.suffix.FindString(name); last != "" {
		if stem := x.respell(strings.TrimSuffix(name, last)); stem != "" {
			return stem + last
		}
	}
	return ""
}

// maxName is the longest file name of common file systems.
const maxName = 255

// Match returns the catalogue's spelling of the model that a name or a path means, or "". whole reports
// that only separators and the order of the endings differ. Otherwise words were left out, and the match is an assumption.
func (x *Index) Match(text string) (name string, whole bool) {
	parts := folders(text)
	for i, part := range slices.Backward(parts) {
		if len(part) > maxName {
			break
		}
		name = x.inAnyOrder(part)
		whole = name != "" && i == len(parts)-1
		if name == "" {
			name = x.inside(part)
		}
		if name != "" && foldersAgree(parts[:i], name) {
			return name, whole
		}
		if name != "" || !x.saysNoMore(part, "") {
			break
		}
	}
	return "", false
}

// folders returns the dashed parts of a path. The hub's cache calls a folder models--ORG--NAME.
func folders(text string) (parts []string) {
	for part := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == '/' || c == '\\' }) {
		if strings.HasPrefix(part, "models--") {
			part = part[strings.LastIndex(part, "--"):]
		}
		parts = append(parts, dashed(part))
	}
	return parts
}

// inside returns the longest name among words that say nothing else. It must state its size, because
// in a family without sizes any word may mark another member.
func (x *Index) inside(text string) string {
	words := strings.Split(text, "-")
	for n := len(words) - 1; n > 0; n-- {
		for first := 0; first+n <= len(words); first++ {
			name := x.respell(strings.Join(words[first:first+n], "-"))
			others := strings.Join(slices.Concat(words[:first], words[first+n:]), "-")
			if size().MatchString(name) && x.saysNoMore(others, "") {
				return name
			}
		}
	}
	return ""
}

// saysNoMore reports whether a name has each number, number format and significant word of a dashed text.
func (x *Index) saysNoMore(text, name string) bool {
	own := tokens(name)
	for _, word := range tokens(routine().ReplaceAllString(text, "")) {
		if i := slices.Index(own, word); i >= 0 {
			own = slices.Delete(own, i, i+1)
		} else if isDigit(word[0]) || x.significant[word] || Quantized(word) {
			return false
		}
	}
	return true
}

// foldersAgree reports whether a name has each size and number format that the folders above it state.
func foldersAgree(parts []string, name string) bool {
	text := routine().ReplaceAllString(strings.Join(parts, "/"), "")
	own := tokens(name + " " + strings.ReplaceAll(name, ".", "-"))
	otherSize := func(s string) bool { return strings.HasSuffix(s, "b") && !slices.Contains(own, s) } // 4t is a disk
	otherFormat := func(f string) bool { return !Quantized(name) || isDigit(f[len(f)-1]) && !strings.Contains(name, f) }
	return !slices.ContainsFunc(size().FindAllString(text, -1), otherSize) &&
		!slices.ContainsFunc(quantized().FindAllString(text, -1), otherFormat)
}

// Agrees reports whether a path may hold the model of a name: it states no other family, size, version or format.
func (x *Index) Agrees(checkpoint, name string) bool {
	parts := folders(checkpoint)
	last := len(parts) - 1
	return last < 0 || x.saysNoMore(parts[last], name) && foldersAgree(parts[:last], name)
}

// Nearest returns up to five names that share the most words with a text. A family counts most, and then a size.
func (x *Index) Nearest(text string) []string {
	asked := tokens(path.Base(text))
	scores := map[string]int{}
	var related []string
	for i, name := range x.names {
		shared := false
		score := 0
		for _, word := range x.words[i] {
			switch {
			case !slices.Contains(asked, word):
				score--
			case size().MatchString(word):
				score += 8
				shared = true
			case len(word) > 2 && !isDigit(word[0]) && x.significant[word]:
				score += 10
				shared = true
			default:
				score += 3
			}
		}
		if shared {
			scores[name] = score
			related = append(related, name)
		}
	}
	slices.SortStableFunc(related, func(a, b string) int { return cmp.Compare(scores[b], scores[a]) })
	return related[:min(5, len(related))]
}

var (
	gguf      = lazy(`gguf|ggml|\bi?q\d(-[k01]|-x+s|-(nl|[sm])\b|$)`)
	ollamaTag = lazy(`^[\w./-]{2,}:[\w.-]+$`)
	pooling   = lazy(`embed|rerank|minilm|\b(bge|gte|e5|bert)\b`)
)

// NotCovered says why Reprise simulates no model of such a name, or returns "".
func NotCovered(name string) string {
	switch last := dashed(path.Base(name)); {
	case pooling().MatchString(last):
		return "embedding and reranking models are not covered"
	case gguf().MatchString(last):
		return "GGUF checkpoints are not covered, and neither are llama.cpp and Ollama"
	case ollamaTag().MatchString(name):
		return "this is a tag of Ollama, which is not covered"
	}
	return ""
}

// SameFile reports whether two paths end alike: in a file's name, or in the folder of a config.json.
func SameFile(a, b string) bool {
	last := func(path string) string {
		return filepath.Base(strings.TrimSuffix(filepath.ToSlash(path), "/config.json"))
	}
	return last(a) == last(b)
}
