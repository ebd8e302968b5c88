package tokenize_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/trace/tokenize"
)

// checkFallback compares the tokenizers that testdata/fallback.py wrote to a folder with their references.
func checkFallback(t *testing.T, folder string, texts int) {
	for _, style := range []string{"llama2", "mistral", "gemma", "words"} {
		model, reference := openIn(t, filepath.Join(folder, style))
		if len(reference.Texts) != texts || len(model.Words()) < 2 {
			t.Errorf("%s: %d texts, %d words", style, len(reference.Texts), len(model.Words()))
		}

		memo := new(tokenize.Memo)
		for _, c := range reference.Texts {
			got, err := model.Encode(c.Text, true)
			if err != nil || !slices.Equal(got, c.IDs) {
				t.Errorf("%s: %q: %v %v, want %v", style, c.Text, got, err, c.IDs)
			}

			got, err = model.EncodeAgain(c.Text, memo)
			if err != nil || !slices.Equal(got, c.IDs) {
				t.Errorf("%s: %q again: %v %v, want %v", style, c.Text, got, err, c.IDs)
			}

			if strings.ContainsAny(c.Text, "<▁") { // a space may follow an added token
				continue
			}
			ids, err := model.EncodeContinuation(c.Text)
			var text []byte
			for _, id := range ids {
				text = model.AppendPiece(text, id)
			}
			if err != nil || string(text) != c.Text {
				t.Errorf("%s: %q decodes to %q: %v", style, c.Text, text, err)
			}
		}
	}
}

func TestByteFallbackMatchesTheReference(t *testing.T) { checkFallback(t, "testdata/fallback", 60) }

func TestByteFallbackMatchesHuggingFace(t *testing.T) {
	python := filepath.Join(externaldata.Virtualenv(t, "tokenizers", "tokenizers==0.23.3"), "bin", "python") // 1.0 has no trainers
	folder := t.TempDir()
	if text, err := exec.Command(python, "testdata/fallback.py", folder, "5000").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}

	checkFallback(t, folder, 5000)
}

func TestALongTextIsNotOneWord(t *testing.T) {
	const sentence, repeats = " the cat sat on a mat.\n", 32000
	for _, style := range []string{"llama2", "mistral", "gemma"} {
		model, _ := openIn(t, filepath.Join("testdata/fallback", style))
		encode := func(n int) []uint32 {
			ids, err := model.EncodeContinuation(strings.Repeat(sentence, n))
			if err != nil {
				t.Fatalf("%s: %v", style, err)
			}
			return ids
		}

		short := encode(3)
		period := len(encode(4)) - len(short)
		middle := slices.Repeat(short[period:2*period], repeats-3)
		want := slices.Concat(short[:period], middle, short[period:])

		if got := encode(repeats); !slices.Equal(got, want) {
			t.Errorf("%s: %d tokens differ from the %d that a short text repeats", style, len(got), len(want))
		}
	}
}
