package mooncake

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/mooncaketable"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// Name is the format's name.
const Name = "mooncake"

// DefaultBlockSize is the tokens per block id in the kvcache-ai/Mooncake traces (FAST 2025).
const DefaultBlockSize = 512

// Options supply the properties that a file does not declare.
type Options struct {
	BlockSize int    // tokens per block; 0: DefaultBlockSize
	IDs       string // scope of block ids; "" or "auto": trace.IDsGlobal
	IDsCover  string // which blocks have ids; "" or "auto": trace.CoverStarted

	// Prompts decides what happens if the turns look like deltas: "auto" returns [ErrDeltas] on clear
	// evidence, "" only adds a note, and trace.PromptsWhole does neither.
	Prompts string
	// TimeUnit is the unit of timestamps and delays: s, ms, us or ns; "": ms.
	TimeUnit string
}

// unitMs holds the milliseconds of each [Options.TimeUnit].
var unitMs = map[string]float64{"": 1, "s": 1e3, "ms": 1, "us": 1e-3, "ns": 1e-6}

// Open validates the files and returns their trace.
func Open(inputs []*trace.Input, o Options) (trace.Trace, error) {
	f := &format{asked: o, blockSize: o.BlockSize, ids: o.IDs, cover: o.IDsCover, sheets: mooncaketable.Files{}}
	f.unitMs = unitMs[o.TimeUnit]
	if f.unitMs == 0 {
		return nil, usererr.Invalid("time_unit", o.TimeUnit, "s, ms, us or ns")
	}
	var declared mooncaketable.Declared
	for _, in := range inputs {
		if err := f.peek(in, &declared); err != nil {
			return nil, err
		}
	}
	f.blockSize = cmp.Or(f.blockSize, declared.BlockSize)
	if f.blockSize == 0 {
		f.blockSize = DefaultBlockSize
	}
	if f.blockSize < 0 {
		return nil, usererr.Invalid("block_size", o.BlockSize, "a number of tokens above 0")
	}
	if auto(o.IDs) {
		f.ids = trace.IDsGlobal
	}
	if auto(f.cover) {
		f.cover = trace.CoverStarted
	}
	if err := oneOf("ids", f.ids, trace.IDsGlobal, trace.IDsFile, trace.IDsSession); err != nil {
		return nil, err
	}
	if err := oneOf("ids_cover", f.cover, trace.CoverStarted, trace.CoverFull); err != nil {
		return nil, err
	}
	t, err := trace.OpenRows(inputs, f)
	if err != nil && f.checker != nil && f.checker.sizes.misfitRows > 0 {
		err = f.checker.sizes.withRemedy(err)
	}
	return t, err
}

// peek detects a table and reads block_size and ids_cover from the first row. Options take
// precedence; a row that contradicts them is refused later.
func (f *format) peek(in *trace.Input, declared *mooncaketable.Declared) error {
	row, err := f.sheets.Add(in)
	if auto(f.cover) && gjson.GetBytes(row, "ids_cover").Str == trace.CoverFull {
		f.cover = trace.CoverFull
	}
	return cmp.Or(err, declared.Add(in, row))
}

// checkUnused returns a setting error for each block id option, for a trace without ids.
func (o *Options) checkUnused() error {
	return readerkit.RefuseBlockOptions(o.BlockSize, o.IDs, o.IDsCover, "no row has hash_ids")
}

func auto(word string) bool { return word == "" || word == "auto" }

func oneOf(key, value string, known ...string) error {
	if slices.Contains(known, value) {
		return nil
	}
	return usererr.Invalid(key, value, "auto, "+usererr.Or(known))
}

// format implements [trace.RowFormat] with resolved options.
type format struct {
	asked      Options
	blockSize  int
	unitMs     float64
	ids, cover string
	sheets     mooncaketable.Files
	checker    *reader // the validation pass, which sees every row
}

func (f *format) Name() string { return Name }

// Begin returns false: the format has no header.
func (f *format) Begin([]byte, trace.Place) (bool, error) { return false, nil }

// Cut lets a quoted cell of a table span lines.
func (f *format) Cut(head []byte) trace.Cut {
	return mooncaketable.Cut(head)
}

func (f *format) NewReader() trace.RowReader[row] {
	r := &reader{format: f, sizes: newSizeSearch()}
	if f.checker == nil {
		f.checker = r
	}
	return r
}

// Sniff reports whether head, the start of a file, has a row with an output length and a prompt. A
// malformed line that mentions both fields also counts, so that validation can report its error.
func Sniff(head []byte) bool {
	if mooncaketable.Sniff(head) {
		return true
	}
	var s jsonrow.Scanner
	bad := false
	for line := range trace.HeadRows(head) {
		prompt, output := false, false
		s.Reset(bytes.TrimSpace(line))
		for s.Open(); ; {
			key, ok := s.Key()
			if !ok {
				break
			}
			switch name := string(key); name {
			case "input_length", "input_tokens", "hash_ids":
				prompt = true
			case "output_length", "output_tokens":
				output = true
			default:
				if slices.Contains(mooncaketable.Foreign, name) {
					return false
				}
			}
			s.Skip()
		}
		if prompt && output {
			return true
		}
		bad = bad || s.Fault() != nil && mentionsLengths(line)
	}
	return bad
}

// mentionsLengths reports whether a malformed line contains both a prompt and an output field name.
func mentionsLengths(line []byte) bool {
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(line, []byte(`"`+name+`"`)) })
	}
	return has("input_length", "input_tokens", "hash_ids") && has("output_length", "output_tokens")
}
