package formats_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/reprise-sim/reprise/trace/formats"
	"github.com/reprise-sim/reprise/trace/internal/tracetest"
)

func TestParquetGivesTheTasksOfTheSameRowsAsText(t *testing.T) {
	type counts struct {
		In  int32 `parquet:"prompt_tokens"`
		Out int32 `parquet:"completion_tokens"`
	}
	type logged struct {
		At     int64  `parquet:"created_at,timestamp(millisecond)"`
		Prompt string `parquet:"prompt"`
		Usage  counts `parquet:"usage"`
	}
	type hashed struct {
		At  float64 `parquet:"timestamp"`
		In  int64   `parquet:"input_length"`
		Out int64   `parquet:"output_length"`
		IDs []int64 `parquet:"hash_ids,list"`
	}
	for text, folder := range map[string]string{
		"created_at,input_tokens,output_tokens\n2026-03-14 10:00:02.5,7,3\n2026-03-14 10:00:00,9,4\n": parquetFolder(t,
			logged{1773482402500, "two\nlines; \"quoted\"", counts{7, 3}}, logged{1773482400000, "", counts{9, 4}}),
		`{"timestamp":1.125,"input_length":600,"output_length":3,"hash_ids":[5,6]}`: parquetFolder(t, hashed{1.125, 600, 3, []int64{5, 6}}),
	} {
		var stories []string
		for _, path := range []string{tracetest.File(t, "a", text), folder} {
			tr, err := formats.Open([]string{path}, formats.Options{})
			if err != nil {
				t.Fatal(err)
			}
			story := tracetest.Story(tracetest.Tasks(t, tr))
			if tr.Header().Format == "mooncake" { // a JSON file has no line of column names
				story = strings.ReplaceAll(story, "request_1", "request_2")
			}
			stories = append(stories, story)
		}
		if stories[0] != stories[1] {
			t.Errorf("as text:\n%sas Parquet:\n%s", stories[0], stories[1])
		}
	}
	_, err := formats.Open([]string{parquetFolder(t, logged{1773482400000, "", counts{9, -4}})}, formats.Options{})
	if want := `a.parquet:2: usage.completion_tokens: found "-4"`; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%v, want %s", err, want)
	}
}

func parquetFolder[T any](t *testing.T, rows ...T) string {
	dir := t.TempDir()
	if err := parquet.WriteFile(filepath.Join(dir, "a.parquet"), rows); err != nil {
		t.Fatal(err)
	}
	return dir
}
