package formats

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

const undeclaredDeltas = `{"session_id":"s","timestamp":0,"input_length":600,"output_length":50,"hash_ids":[1,2]}
{"session_id":"t","timestamp":1,"input_length":10,"output_length":5,"hash_ids":[9]}
{"session_id":"s","delay":1,"input_length":100,"output_length":50,"hash_ids":[3]}
{"session_id":"s","delay":2,"input_length":120,"output_length":50,"hash_ids":[4]}
`

func openText(t *testing.T, text string, o Options) trace.Trace {
	t.Helper()
	path := filepath.Join(t.TempDir(), "rows")
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}

	opened, err := Open([]string{path}, o)
	if err != nil {
		t.Fatal(err)
	}
	return opened
}

func TestDeltasAreGuessedOnlyOnClearEvidence(t *testing.T) {
	const whole = 10 + 600 + 100 + 120
	// A delta adds to the input and output before it: 600 + 50 + 100 = 750, and 750 + 50 + 120 = 920.
	const added = 10 + 600 + 750 + 920
	const saved = "session_id;delay;input_length;output_length;hash_ids\ns;;600;50;[1, 2]\nt;;10;5;[9]\ns;1;100;50;[3]\ns;2;120;50;[4]\n"
	const released = `{"timestamp":0,"input_length":600,"output_length":50,"hash_ids":[1,2],"session_id":"s"}
{"input_length":100,"output_length":50,"hash_ids":[3],"session_id":"s","delay":1}
{"input_length":120,"output_length":50,"hash_ids":[4],"session_id":"s","delay":2}
`
	edit := func(from, to string) string { return strings.Replace(undeclaredDeltas, from, to, 1) }

	for name, c := range map[string]struct {
		text    string
		options Options
		tokens  int64
	}{
		"undeclared":          {undeclaredDeltas, Options{}, added},
		"saved as a table":    {saved, Options{Format: Auto, Prompts: Auto}, added},
		"first release":       {released, Options{}, whole - 10},
		"explicit format":     {undeclaredDeltas, Options{Format: "mooncake"}, whole},
		"explicit prompts":    {undeclaredDeltas, Options{Prompts: trace.PromptsWhole}, whole},
		"other block size":    {undeclaredDeltas, Options{BlockSize: 300}, whole},
		"declared whole":      {edit(`[4]`, `[4],"message_mode":"history"`), Options{}, whole},
		"repeated prefix":     {edit(`[4]`, `[1]`), Options{}, whole},
		"turn without ids":    {edit(`[4]`, `null`), Options{}, whole},
		"timestamped turn":    {edit(`"delay":2`, `"timestamp":9`), Options{}, whole},
		"one context reset":   {edit(`120`, `150`), Options{}, whole + 30},
		"partial blocks only": {edit(`600,"output_length":50,"hash_ids":[1,2]`, `500,"output_length":50,"hash_ids":[1]`), Options{}, whole - 100},
	} {
		r := openText(t, c.text, c.options).Report()
		if r.InputTokens != c.tokens || slices.Contains(r.Notes, deltaGuessNote) != (c.tokens == added) {
			t.Errorf("%s: %d input tokens and notes %q, want %d", name, r.InputTokens, r.Notes, c.tokens)
		}
	}
}

func TestWrittenPromptsAreNotMistakenForDeltas(t *testing.T) {
	for _, mode := range []string{trace.PromptsWhole, trace.PromptsAdded} {
		original := openText(t, undeclaredDeltas, Options{Prompts: mode})

		var text strings.Builder
		f, _ := formatByName("mooncake")
		sink, err := f.Write(&text, original.Header())
		if err == nil {
			err = errors.Join(trace.Each(original, sink.Write), sink.Close())
		}
		if err != nil {
			t.Fatal(err)
		}

		got := openText(t, text.String(), Options{}).Report().InputTokens
		if want := original.Report().InputTokens; got != want {
			t.Errorf("%s: read back %d input tokens, want %d", mode, got, want)
		}
	}
}

func TestASessionTableWithoutIDsMayEndInTotals(t *testing.T) {
	const saved = "session_id,delay,input_length,output_length\ns,,600,50\ns,1,700,50\nTotal,,1300,100\n"

	// As a delta, the second prompt has 600 + 50 + 700 = 1350 tokens.
	for prompts, want := range map[string]int64{Auto: 600 + 700, trace.PromptsAdded: 600 + 1350} {
		r := openText(t, saved, Options{Prompts: prompts}).Report()
		if r.Calls != 2 || r.InputTokens != want {
			t.Errorf("%s: %d calls with %d input tokens, want 2 with %d", prompts, r.Calls, r.InputTokens, want)
		}
	}
}

func TestPromptsThatFailToGrowAreNotReadAsWholeSilently(t *testing.T) {
	for name, c := range map[string]struct {
		lengths []int
		fields  string
		options Options
		warns   bool
	}{
		"a long first turn":      {lengths: []int{6000, 500, 500}, warns: true},
		"equal turns":            {lengths: []int{500, 500}, warns: true},
		"turns with timestamps":  {lengths: []int{500, 400}, fields: `,"timestamp":0`, warns: true},
		"one of four":            {lengths: []int{100, 200, 300, 100, 200}, warns: true},
		"one of five":            {lengths: []int{100, 200, 300, 100, 200, 300}},
		"growth without answers": {lengths: []int{500, 510, 520}},
		"a repeated prompt":      {lengths: []int{500, 500}, fields: `,"hash_ids":[1]`},
		"stated by the format":   {lengths: []int{500, 500}, options: Options{Format: "mooncake"}},
		"stated as whole":        {lengths: []int{500, 500}, options: Options{Prompts: trace.PromptsWhole}},
	} {
		rows, wholeTokens := "", 0
		for _, length := range c.lengths {
			rows += fmt.Sprintf(`{"session_id":"s","input_length":%d,"output_length":50%s}`+"\n", length, c.fields)
			wholeTokens += length
		}

		report := openText(t, rows, c.options).Report()

		expect.Equal(t, name, report.InputTokens, int64(wholeTokens))
		expect.Equal(t, name, strings.Contains(fmt.Sprint(report.Notes), "--format mooncake-delta"), c.warns)
	}
}

func TestANaNHidesNeitherDeltasNorTheirBlockSize(t *testing.T) {
	const rows = `{"session_id":"s","input_length":128,"output_length":50,"hash_ids":[1,2],"a":NaN,"group_id":1,"b":NaN,"block_size":64}
{"session_id":"s","input_length":64,"output_length":50,"hash_ids":[3],"a":NaN,"delay":1}
`

	header := openText(t, rows, Options{}).Header()

	expect.Equal(t, "format", header.Format, "mooncake-delta")
	expect.Equal(t, "block size", header.BlockSize, 64)
}
