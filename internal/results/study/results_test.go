package study

import (
	"bytes"
	"encoding/csv"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// writtenResults returns results.csv for some labels on two axes. A recommendation's rows have no label where an axis
// does not apply.
func writtenResults(labelsByRow ...[]string) string {
	results := Results{Axes: []string{"engine.enable_prefix_caching", "variant"}, Target: &Target{Attain: 0.99}}
	for i, labels := range labelsByRow {
		trial := &Trial{Status: OK, Digest: "d" + strconv.Itoa(i), GPUs: new(1.0), USDPerHour: new(2.125)}
		trial.Summary = []byte(`{"mean_tpot_ms": 12.5, "output_throughput_tok_s": 1234.567, "num_requests": 1000}`)
		trial.Misses.NotCompleted = int64(i)
		results.Rows = append(results.Rows, Row{Labels: labels, Trial: trial})
	}
	return string(results.CSV())
}

// withSeparator writes a CSV file again, with each cell edited.
func withSeparator(t *testing.T, text string, separator rune, edit func(string) string) string {
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	expect.NoError(t, err)
	for _, row := range rows {
		for i := range row {
			row[i] = edit(row[i])
		}
	}

	var saved bytes.Buffer
	w := csv.NewWriter(&saved)
	w.Comma = separator
	expect.NoError(t, w.WriteAll(rows))
	return saved.String()
}

func TestResultsThatASpreadsheetSavedReadAsTheyWereWritten(t *testing.T) {
	unchanged := func(cell string) string { return cell }
	decimalPoint := regexp.MustCompile(`^(\d+)\.(\d+)$`)

	for kind, written := range map[string]string{
		"a sweep":          writtenResults([]string{"true", "a,b"}, []string{"false", "=c"}),
		"a recommendation": writtenResults([]string{"", ""}, []string{"true", ""}),
	} {
		rows, err := csv.NewReader(strings.NewReader(written)).ReadAll()
		expect.NoError(t, err)
		var want []Record
		for _, row := range rows[1:] {
			record := Record{}
			for i, cell := range row {
				record[rows[0][i]] = strings.TrimPrefix(cell, "'")
			}
			want = append(want, record)
		}

		utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(withSeparator(t, written, '\t', unchanged))
		expect.NoError(t, err)

		for spelling, text := range map[string]string{
			"as written":        written,
			"a byte order mark": "\ufeff" + written,
			"capital booleans":  strings.NewReplacer("true", "TRUE", "false", "FALSE").Replace(written),
			"semicolons":        withSeparator(t, written, ';', unchanged),
			"decimal commas":    withSeparator(t, written, ';', func(cell string) string { return decimalPoint.ReplaceAllString(cell, "$1,$2") }),
			"tabs in UTF-16":    utf16,
			"CRLF":              strings.ReplaceAll(written, "\n", "\r\n"),
			"a title":           "My results\n" + written,
			"an empty row":      written + strings.Repeat(",", len(rows[0])-1) + "\n",
		} {
			records, err := parseRecords(ResultsFile, strings.NewReader(text))

			expect.NoError(t, err)
			expect.Equal(t, kind+" with "+spelling, records, want)
		}
	}
}

func TestAnErrorInTheResultsNamesTheirFileOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), ResultsFile)
	for _, text := range []string{"", "a,b\n1,2\n", "status,gpus,meets\nok,1\n"} {
		expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))

		_, err := ReadRecords(path)

		if err == nil || strings.Count(err.Error(), ResultsFile) != 1 {
			t.Errorf("%q gives the error %v", text, err)
		}
	}
}

func TestALabelKeepsTheSpellingOfItsBoolean(t *testing.T) {
	const axis = "engine.enable_prefix_caching"
	records, err := parseRecords(ResultsFile, strings.NewReader(writtenResults([]string{"True", "a"}, []string{"false", "a"})))
	expect.NoError(t, err)

	detailed := WithDetails([]string{axis}, records, []byte(`[{"`+axis+`": "True"}, {"`+axis+`": false}]`))

	expect.Equal(t, "labels", []string{detailed[0].Record[axis], detailed[1].Record[axis]}, []string{"True", "false"})
}
