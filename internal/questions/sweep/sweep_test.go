package sweep

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/live"
)

// Digests and --resume compare settings as JSON, so a setting that JSON leaves out would be forgotten.
func TestJSONHoldsEverySetting(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(reflect.Type)
	visit = func(of reflect.Type) {
		for of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice || of.Kind() == reflect.Map {
			of = of.Elem()
		}
		if of.Kind() != reflect.Struct || seen[of] {
			return
		}
		seen[of] = true

		for f := range of.Fields() {
			if !f.IsExported() || f.Tag.Get("yaml") == "-" { // derived from keys
				continue
			}
			if f.Tag.Get("json") == "-" {
				t.Errorf("%v.%s is not in JSON", of, f.Name)
			}
			visit(f.Type)
		}
	}

	visit(reflect.TypeFor[config.Config]())
	visit(reflect.TypeFor[live.Settings]())
}

func TestBriefRowsWrittenOneByOneGiveTheSameJSON(t *testing.T) {
	whole := &study.Trial{Status: study.OK, Summary: []byte(`{"system":"<a>","n":1.5,"none":null,"per_bucket":[{"n":1}],"findings":[{"code":"c","text":"a \"rows\": ["}]}`)}
	for n := range 3 {
		sweepOf := func(trial *study.Trial) *study.Sweep {
			rows := make([]study.Row, n)
			for i := range rows {
				rows[i] = study.Row{Labels: []string{"<1>"}, Trial: trial}
			}
			return Summarize([]string{"seed"}, rows, study.Target{})
		}

		var want, got bytes.Buffer
		e := json.NewEncoder(&want)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		if e.Encode(sweepOf(whole)) != nil || sweepOf(whole.Brief()).WriteJSON(&got) != nil || got.String() != want.String() {
			t.Errorf("%d rows:\n%s\nwant\n%s", n, &got, &want)
		}
	}
}

func TestFindingsNameAxesAsTheTablesDo(t *testing.T) {
	rows := []study.Row{
		{
			Labels: []string{"2", "64"},
			Trial:  &study.Trial{Status: study.OK, Summary: []byte(`{"findings": [{"code": "c", "text": "So."}]}`)},
		},
		{
			Labels: []string{"4", "64"},
			Trial:  &study.Trial{Status: study.OK, Summary: []byte(`{}`)},
		},
	}

	found := Summarize([]string{"engine.tensor_parallel_size", "engine.max_num_seqs"}, rows, study.Target{}).Findings

	if len(found) != 1 || found[0].Text != "With TP 2, max_num_seqs 64: So." {
		t.Error(found)
	}
}
