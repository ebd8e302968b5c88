package mooncake

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// row is one parsed request.
type row struct {
	at                  trace.Place
	timeMs              float64 // NaN if there is none
	delayMs             float64 // NaN if there is none
	input               int32
	output              int32
	ids                 []uint64 // nil if there are none
	outputIDs           []uint32 // nil if there are none
	session             string
	request             string
	priority            int32
	hasPriority         bool
	strict              uint32
	class               string
	rank                *int32
	images, imageTokens int32
	converted           bool // the row has the layout of Writer
	whole               bool // the row declares that it holds a whole prompt
}

// Expected values, for error messages.
const (
	wantTime    = "0 or more milliseconds"
	wantTokens  = "a whole number of tokens from 0 to 2,147,483,647"
	wantBlockID = "a block id from 0 to 2^64 - 1"
	wantTokenID = "a token id from 0 to 4,294,967,295"
	wantText    = "text in quotes"
	wantInt32   = "a whole number of 32 bits"
	wantUint32  = "a whole number from 0 to 4,294,967,295"
)

// fields is a bit set that detects duplicate fields, aliases included.
type fields uint16

const (
	timeField fields = 1 << iota
	inputField
	outputField
	idsField
	outputIDsField
	sessionField
	requestField
	delayField
	priorityField
	strictField
	classField
	blockSizeField
	coverField
	rankField
)

// field returns the field for a key or its alias, or 0.
func field(key []byte) fields {
	switch string(key) {
	case "timestamp", "created_time":
		return timeField
	case "input_length", "input_tokens":
		return inputField
	case "output_length", "output_tokens":
		return outputField
	case "hash_ids":
		return idsField
	case "output_token_ids":
		return outputIDsField
	case "session_id":
		return sessionField
	case "request_id":
		return requestField
	case "delay", "delay_ms":
		return delayField
	case "priority":
		return priorityField
	case "strict_priority":
		return strictField
	case "policy_class":
		return classField
	case "dp_rank":
		return rankField
	case "block_size":
		return blockSizeField
	case "ids_cover":
		return coverField
	}
	return 0
}

// Parse reads one line.
func (r *reader) Parse(line []byte, at trace.Place, w *row, slab *trace.Slab) (err error) {
	line, err = r.format.sheets.JSON(line, at)
	if err != nil {
		return err
	}
	w.at = at
	w.timeMs = trace.Untimed()
	w.delayMs = math.NaN()
	s := &r.scan
	s.Reset(line)
	seen := fields(0)
	for s.Open(); ; {
		key, ok := s.Key()
		if !ok {
			break
		}
		f := field(key)
		if f&(inputField|outputField) == 0 && s.Null() {
			continue
		}
		if f == 0 {
			r.skipUnknown(string(key), w)
			continue
		}
		if seen&f != 0 {
			s.Duplicate()
		}
		seen |= f
		r.value(f, w, slab)
	}
	s.Close()
	w.converted = !math.IsNaN(w.delayMs) && convertedByReprise(line)
	r.validate(seen, w)
	if f := s.Fault(); f != nil {
		return at.Fault(f.Field, f.Value, f.Want).Worded(f.Wording())
	}
	return nil
}

// value reads the value of field f into w.
func (r *reader) value(f fields, w *row, slab *trace.Slab) {
	switch s := &r.scan; f {
	case timeField:
		w.timeMs = r.time()
	case inputField:
		w.input = s.Count(wantTokens)
	case outputField:
		w.output = s.Count(wantTokens)
	case idsField:
		r.ids = s.Uint64s(r.ids[:0], wantBlockID)
		w.ids = slab.IDs(r.ids)
	case outputIDsField:
		r.tokens = s.Uint32s(r.tokens[:0], wantTokenID)
		w.outputIDs = slab.Tokens(r.tokens)
	case sessionField:
		w.session = slab.Text(s.Name(wantText))
	case requestField:
		w.request = slab.Text(s.Name(wantText))
	case delayField:
		w.delayMs = r.time()
	case priorityField:
		w.priority = int32(s.Int(math.MinInt32, math.MaxInt32, wantInt32))
		w.hasPriority = true
	case strictField:
		w.strict = uint32(s.Int(0, math.MaxUint32, wantUint32))
	case classField:
		w.class = slab.Text(s.Name(wantText))
	case rankField:
		w.rank = new(s.Count("a data-parallel rank of 0 or more"))
	case blockSizeField:
		if size := s.Count(wantTokens); int(size) != r.format.blockSize {
			message := usererr.Invalid(usererr.This, size, fmt.Sprintf("%d, the block size of the trace", r.format.blockSize)).
				Remedy("Give all rows the same block_size.").
				Advise("trace.block_size", "Remove a --block-size that differs from it.")
			s.Refuse("", fmt.Sprint(size), message.Expectation(), message)
		}
	case coverField:
		if cover := s.Text(wantText); string(cover) != r.format.cover {
			s.Fail("", jsonrow.Excerpt(cover), r.format.cover+", as --ids-cover or the first row says")
		}
	}
}

// time reads a time or a pause, in ms.
func (r *reader) time() float64 {
	unitMs := r.format.unitMs
	if unitMs == 1 {
		return r.scan.Time(wantTime)
	}
	text := r.scan.Raw()
	v, err := strconv.ParseFloat(string(text), 64)
	if err != nil || !(v >= 0 && v*unitMs <= trace.MaxMs) {
		r.scan.Fail("", jsonrow.Excerpt(text), "a time of 0 "+r.format.asked.TimeUnit+" or more")
	}
	return jsonrow.Micros(v * unitMs)
}

// skipUnknown handles a field that Mooncake lacks, and fails if it belongs to another format.
func (r *reader) skipUnknown(name string, w *row) {
	s := &r.scan
	switch value := s.Raw(); name {
	case "chat_id", "parent_chat_id":
		s.Refuse("", jsonrow.Excerpt(value), "no such field", readerkit.OfOtherFormat("bailian"))
	case "wait_for", "dependencies":
		s.Refuse("", jsonrow.Excerpt(value), "no such field", readerkit.OfOtherFormat("agentic-mooncake"))
	case "context_mode", "message_mode":
		w.whole = true
		if !bytes.HasPrefix(value, []byte(`"message_array`)) && string(value) != `"history"` {
			mode := jsonrow.Excerpt(value)
			message := usererr.Invalid(usererr.This, usererr.Words("%s", mode), "a mode with whole prompts").
				Advise("trace.format", "If each turn adds to a prompt, read the file with --format mooncake-delta.")
			s.Refuse("", mode, message.Expectation(), message)
		}
	case "num_images", "images":
		w.images = r.countOrUnread(name, value)
	case "image_tokens":
		w.imageTokens = r.countOrUnread(name, value)
	default:
		r.unread.See(name, value)
	}
}

// countOrUnread returns a value that is a count. Other tools put lists and names in such fields, which stay unread.
func (r *reader) countOrUnread(name string, value []byte) int32 {
	n, err := strconv.ParseUint(string(bytes.TrimSuffix(value, []byte(".0"))), 10, 31)
	if err != nil {
		r.unread.See(name, value)
		return 0
	}
	return int32(n)
}

// validate checks that required fields are present and that lengths match ids.
func (r *reader) validate(seen fields, w *row) {
	s := &r.scan
	if seen&outputField == 0 {
		s.Missing("output_length", wantTokens)
	}
	if seen&outputIDsField != 0 && len(w.outputIDs) != int(w.output) {
		message := jsonrow.WrongLength(len(w.outputIDs), "id", int(w.output), "as output_length says")
		s.Refuse("output_token_ids", human.Plural(len(w.outputIDs), "id"), human.Plural(w.output, "id"), message)
	}
	if seen&inputField == 0 {
		if len(w.ids) == 0 {
			s.Missing("input_length", wantTokens+", unless the row has hash_ids")
			return
		}
		tokens := int64(len(w.ids)) * int64(r.format.blockSize)
		if tokens > math.MaxInt32 {
			s.Fail("hash_ids", human.Plural(len(w.ids), "id"), "short enough for a prompt of at most 2,147,483,647 tokens")
			return
		}
		w.input = int32(tokens)
	}
	if seen&idsField != 0 {
		r.checkBlockCount(w)
	}
}

// checkBlockCount requires one id per prompt block. The format has no empty lists, so an empty prompt
// may carry one dummy id.
func (r *reader) checkBlockCount(w *row) {
	size := int64(r.format.blockSize)
	blocks, which := (int64(w.input)+size-1)/size, "started"
	if r.format.cover == trace.CoverFull {
		blocks, which = int64(w.input)/size, "full"
	}
	if w.input == 0 && len(w.ids) == 1 {
		w.ids = w.ids[:0]
	}
	if r.scan.Fault() != nil {
		return
	}
	r.sizes.addRow(w.at.File, int64(w.input), int64(len(w.ids)))
	if int64(len(w.ids)) != blocks {
		r.sizes.misfitRows++
		message := jsonrow.WrongBlockCount(len(w.ids), w.input, blocks, which, size)
		r.scan.Refuse("hash_ids", human.Plural(len(w.ids), "id"), human.Plural(blocks, "id"), message)
	}
}

// Label returns a row's session and time.
func (r *reader) Label(w *row) trace.Label {
	return trace.Label{Task: w.session, Named: w.request != "", TimeMs: w.timeMs}
}

// reader reads the rows of one pass.
type reader struct {
	format *format
	scan   jsonrow.Scanner
	ids    []uint64
	tokens []uint32
	name   []byte
	order  []int
	times  []float64
	counts counts
	unread readerkit.Unread
	deltas deltaEvidence
	sizes  sizeSearch
}
