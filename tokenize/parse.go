package tokenize

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/dlclark/regexp2/v2"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// maxIDs bounds the vocabulary size. Current models stay below 300,000.
const maxIDs = 1 << 24

// parse reads a tokenizer.json.
func parse(text []byte) (*Model, error) {
	var f file
	if err := jsonfield.UnmarshalText(text, &f); err != nil {
		return nil, err
	}
	m := &Model{digest: digest(text)}
	if err := m.readVocabulary(&f); err != nil {
		return nil, err
	}
	if err := m.readNormalizer(f.Normalizer); err != nil {
		return nil, err
	}
	return m, errors.Join(m.readAdded(f.Added), m.readSplits(f.PreTokenizer), m.readProcessor(f.PostProcessor))
}

// readVocabulary loads the vocabulary and the merges.
func (m *Model) readVocabulary(f *file) error {
	b := &f.Model
	old := b.Type == "" && len(b.Merges) > 0 // GPT-2's file does not name its type
	isBPE := b.Type == "BPE" || old
	if !isBPE {
		return usererr.Invalid("model.type", b.Type, "BPE, the only supported kind of tokenizer")
	}
	if b.Prefix != "" || b.Suffix != "" || b.Dropout != 0 {
		return usererr.New("the model has a subword prefix, a word suffix or dropout, and only BPE without them is supported")
	}
	n := f.size()
	if n > maxIDs {
		return usererr.Invalid("the model's largest token id", n-1, "less than "+human.Count(maxIDs))
	}
	m.pieces = make([]piece, n)
	if b.IgnoreMerges {
		m.entire = make(map[string]uint32, len(b.Vocab))
	}
	if f.mergesCharacters() {
		return errors.Join(m.readCharacters(b.Vocab), m.readMerges(b.Merges, b.Vocab))
	}
	for word, id := range b.Vocab {
		text, ok := decodeLetters(word)
		m.pieces[id].bytes = text
		if ok && b.IgnoreMerges {
			m.entire[text] = id
		}
	}
	for i, letter := range letters {
		id, ok := b.Vocab[letter]
		switch {
		case ok:
			m.bytes[i] = int32(id)
		case b.Unknown != "":
			return usererr.New("the model uses the unk_token %q for byte %d, which is not supported", b.Unknown, i).
				Remedy("Use a tokenizer with a token for each byte, or without an unk_token.")
		default:
			m.bytes[i] = -1
		}
	}
	return m.readMerges(b.Merges, b.Vocab)
}

// readMerges ranks the merges in list order.
func (m *Model) readMerges(list []mergeRule, vocab map[string]uint32) error {
	m.merges = make(map[pair]product, len(list))
	for rank, words := range list {
		left, known := vocab[words[0]]
		right, also := vocab[words[1]]
		both, too := vocab[words[0]+words[1]]
		if !known || !also || !too {
			return usererr.New("merges joins %q and %q, but the vocabulary lacks one of them or their concatenation", words[0], words[1])
		}
		m.merges[pair{left, right}] = product{uint32(rank), both}
	}
	return nil
}

func (m *Model) readNormalizer(text json.RawMessage) error {
	list, err := parts(text)
	for _, p := range list {
		replacesSpaces := p.Type == "Replace" && p.Pattern["String"] == " " && p.Content == spaceMark
		marksSpaces := p.Type == "Prepend" || replacesSpaces
		if p.Type != "NFC" && (m.characters == nil || !marksSpaces) {
			return usererr.New("the normalizer %s is not supported", p.Type).
				Remedy("Use a tokenizer with NFC or none. With byte_fallback, Prepend and Replace of a space by %s work too.", spaceMark)
		}
	}
	m.normalizers = list
	return err
}

// readAdded indexes the added tokens, normalizing those that are matched after normalization.
func (m *Model) readAdded(list []added) error {
	for i := range list {
		a := &list[i]
		if a.Content == "" {
			return usererr.New("token %d of added_tokens has no content", a.ID)
		}
		m.pieces[a.ID] = piece{a.Content, a.Special}
		if m.characters != nil {
			m.pieces[a.ID].bytes = strings.ReplaceAll(a.Content, spaceMark, " ")
		}
		if a.Normalized {
			a.Content = m.normalized(a.Content, atStart)
			m.normal.add(a)
		} else {
			m.literal.add(a)
		}
	}
	return nil
}

// split cuts a text into the matches of an expression and, unless only is set, the gaps between
// them.
type split struct {
	*regexp2.Regexp
	only bool
}

// byteLevelSplit is how GPT-2 cuts text into words (Hugging Face tokenizers,
// pre_tokenizers/byte_level.rs).
const byteLevelSplit = `'s|'t|'re|'ve|'m|'ll|'d| ?\p{L}+| ?\p{N}+| ?[^\s\p{L}\p{N}]+|\s+(?!\S)|\s+`

func (m *Model) readSplits(text json.RawMessage) error {
	list, err := parts(text)
	if err != nil {
		return err
	}
	bytes := false
	keepsSpaces := m.normalized(" ", afterText) == " "
	for i, p := range list {
		pattern, only := "", false
		switch {
		case bytes:
			return usererr.New("the pre_tokenizer %s is not supported after ByteLevel", p.Type)
		case p.Type == "Metaspace" && m.characters != nil && i == 0 && p.Replacement == spaceMark:
			pattern = m.readMetaspace(p)
		case p.Type == "Split" && p.Pattern["String"] == " " && !p.Invert && !keepsSpaces: // Gemma 3 splits at spaces that are gone
		case p.Type == "ByteLevel" && (p.AddPrefixSpace == nil || !*p.AddPrefixSpace):
			bytes = true
			if p.UseRegex == nil || *p.UseRegex {
				pattern = byteLevelSplit
			}
		case p.Type == "Split" && p.Behavior == "Isolated" && p.Pattern["Regex"] != "":
			pattern = p.Pattern["Regex"]
		case p.Type == "Split" && p.Behavior == "Removed" && p.Invert && p.Pattern["Regex"] != "":
			pattern, only = p.Pattern["Regex"], true
		case p.Type == "Digits" && p.Individual:
			pattern = `\p{N}`
		case p.Type == "Digits":
			pattern = `\p{N}+`
		default:
			return usererr.New("the pre_tokenizer %s is not supported in this form", p.Type).
				Remedy("Use a tokenizer with ByteLevel without a prefix space, Split that isolates or keeps what a Regex finds, " +
					"or Digits. With byte_fallback, Metaspace may come first.")
		}
		if pattern == "" {
			continue
		}
		// No stack limit: one word may span the whole text.
		re, err := regexp2.Compile(pattern, regexp2.OptionMaxBacktrackingStackSize(-1))
		if err != nil {
			return usererr.New("the pattern of the pre_tokenizer cannot be compiled: %w", err)
		}
		m.splits = append(m.splits, split{re, only})
	}
	if !bytes && m.characters == nil {
		return usererr.Needs("a model without byte_fallback", "the pre_tokenizer ByteLevel")
	}
	return nil
}

// readProcessor loads the tokens that the post-processor adds before and after a text.
func (m *Model) readProcessor(text json.RawMessage) error {
	list, err := parts(text)
	if err != nil {
		return err
	}
	for _, p := range list {
		switch p.Type {
		case "ByteLevel":
		case "TemplateProcessing":
			ids := &m.before
			for _, piece := range p.Single {
				if piece.Special == nil {
					ids = &m.after
					continue
				}
				*ids = append(*ids, p.SpecialTokens[piece.Special.ID].IDs...)
			}
		default:
			return usererr.Invalid("post_processor", p.Type, "ByteLevel or TemplateProcessing")
		}
	}
	return nil
}
