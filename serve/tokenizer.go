package serve

import (
	"encoding/json"
	"strconv"
	"unicode/utf8"

	"github.com/reprise-sim/reprise/tokenize"
)

// Tokenizer turns text into token ids and back.
type Tokenizer interface {
	// Encode tokenizes text. If special is set, it adds special tokens such as BOS.
	Encode(text string, special bool) ([]uint32, error)
	// Chat renders and tokenizes a conversation; generate adds the generation prompt. messages,
	// tools and the template arguments are the request's JSON, or nil if absent.
	Chat(messages, tools, arguments json.RawMessage, generate bool) ([]uint32, error)
	// AppendPiece appends the bytes of a token to dst.
	AppendPiece(dst []byte, id uint32) []byte
	// Special reports whether id is a special token, which output text omits by default.
	Special(id uint32) bool
	// Vocabulary returns the number of token ids.
	Vocabulary() int
	// Words returns a non-empty list of ids for synthetic output. Their text must be plain and must
	// tokenize back to the same ids.
	Words() []uint32
}

// Bytes is the fallback tokenizer, with one token per byte. It accepts the ids of any current
// model, so that recorded prompts can be replayed, and decodes ids above 255 as "<id>".
type Bytes struct{}

// bytesVocabulary is above the vocabularies of today's models (at most 262,144 entries,
// latency/arch/models.csv).
const bytesVocabulary = 1 << 20

// Encode implements [Tokenizer].
func (Bytes) Encode(text string, _ bool) ([]uint32, error) {
	ids := make([]uint32, len(text))
	for i := range len(text) {
		ids[i] = uint32(text[i])
	}
	return ids, nil
}

// AppendPiece implements [Tokenizer].
func (Bytes) AppendPiece(dst []byte, id uint32) []byte {
	if id <= 0xFF {
		return append(dst, byte(id))
	}
	return append(strconv.AppendUint(append(dst, '<'), uint64(id), 10), '>')
}

// Chat implements [Tokenizer]. It writes the tools, then for each message a <|role|> line and a
// line with the content and tool calls.
func (b Bytes) Chat(messages, tools, _ json.RawMessage, generate bool) ([]uint32, error) {
	var list []struct {
		Role      string
		Content   string
		ToolCalls json.RawMessage `json:"tool_calls"`
	}
	messages, tools, err := tokenize.Normalize(messages, tools)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(messages, &list); err != nil {
		return nil, err
	}
	text := ""
	if tools != nil {
		text = "<|tools|>\n" + string(tools) + "\n"
	}
	for _, m := range list {
		text += "<|" + m.Role + "|>\n" + m.Content
		if isSet(m.ToolCalls) {
			text += string(m.ToolCalls)
		}
		text += "\n"
	}
	if generate {
		text += "<|assistant|>\n"
	}
	return b.Encode(text, false)
}

// Special implements [Tokenizer]. There are no special tokens.
func (Bytes) Special(uint32) bool { return false }

// Vocabulary implements [Tokenizer].
func (Bytes) Vocabulary() int { return bytesVocabulary }

// Words implements [Tokenizer].
func (Bytes) Words() (ids []uint32) {
	for _, letter := range []byte("etaoin shrdlu cmfwyp ") {
		ids = append(ids, uint32(letter))
	}
	return ids
}

// decode returns the text of ids, including special tokens. It replaces invalid UTF-8.
func decode(t Tokenizer, ids []uint32) string {
	d := decoder{tokenizer: t, keepSpecial: true, left: -1}
	return d.next(ids) + d.flush()
}

// decoder is an incremental detokenizer. It buffers incomplete UTF-8 sequences.
type decoder struct {
	tokenizer   Tokenizer
	keepSpecial bool // include special tokens
	held        []byte
	left        int // remaining bytes to emit; negative: unlimited
}

func (d *decoder) next(ids []uint32) string {
	for _, id := range ids {
		if d.keepSpecial || !d.tokenizer.Special(id) {
			d.held = d.tokenizer.AppendPiece(d.held, id)
		}
	}
	whole := len(d.held)
	for back := 1; back < utf8.UTFMax && back <= len(d.held); back++ {
		if tail := d.held[len(d.held)-back:]; utf8.RuneStart(tail[0]) {
			if !utf8.FullRune(tail) {
				whole -= back
			}
			break
		}
	}
	text := validUTF8(d.held[:whole])
	d.held = append(d.held[:0], d.held[whole:]...)
	return d.limit(text)
}

// limit truncates text to the remaining bytes.
func (d *decoder) limit(text string) string {
	if d.left < 0 {
		return text
	}
	text = text[:min(len(text), d.left)]
	d.left -= len(text)
	return text
}

// flush returns the buffered text.
func (d *decoder) flush() string {
	text := validUTF8(d.held)
	d.held = d.held[:0]
	return d.limit(text)
}

// validUTF8 replaces each invalid byte with U+FFFD.
func validUTF8(b []byte) string {
	return string([]rune(string(b)))
}
