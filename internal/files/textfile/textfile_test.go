package textfile

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"
)

func TestEverySpellingGivesTheSameText(t *testing.T) {
	const want = "name,cost\nZoë,5 €\n"
	files := []string{"name,cost\r\nZo\xeb,5 \x80\r\n"}
	for _, end := range []string{"\n", "\r\n", "\r"} {
		for _, mark := range []string{"", byteOrderMark} {
			text := mark + strings.ReplaceAll(want, "\n", end)
			files = append(files, text)
			for _, w := range wideEncodings {
				wide, _ := w.encoding.NewEncoder().String(text)
				files = append(files, wide)
			}
		}
	}

	for _, file := range files {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		z.Write([]byte(file))
		z.Close()

		for _, stored := range []string{file, packed.String()} {
			got, err := ReadAll(iotest.OneByteReader(strings.NewReader(stored)))
			if string(got) != want || err != nil {
				t.Errorf("%q: %q, %v", stored, got, err)
			}
		}
	}
}

func TestACodeFenceKeepsLineNumbers(t *testing.T) {
	if got, _ := Decode([]byte("\n```yaml\na: 1\n```\n")); string(got) != "\n\na: 1\n" {
		t.Errorf("%q", got)
	}
}

func TestBinaryFilesAreNamed(t *testing.T) {
	for stored, want := range map[string]string{
		"PK\x03\x04\x14": ".xlsx",
		"PAR1\x15\x04":   "Parquet file is damaged or not supported",
		"BZh91AY&SY":     "bzip2",
		"\x1f\x8bxyz":    "gzip data cannot be unpacked",
	} {
		_, err := Decode([]byte(stored))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", stored, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00\r\x00b\x00"))
	f.Add([]byte("```\n{/* \xe9 */}\n```"))

	f.Fuzz(func(t *testing.T, stored []byte) {
		if text, err := Decode(stored); err == nil && !utf8.Valid(text) {
			t.Errorf("%q", text)
		}
	})
}
