package synonyms

import (
	"slices"
	"testing"
)

func TestASynonymMayHaveAnyStyle(t *testing.T) {
	for _, name := range []string{"max-replicas", "max_replicas", "maxReplicas"} {
		if got := Keys.Of(name); !slices.Equal(got, []string{"max"}) {
			t.Errorf("%s stands for %q, want max", name, got)
		}
	}
}

func TestAnotherWordIsNoMisspelling(t *testing.T) {
	names := []string{"block-size", "max-gpus", "model", "slo"}
	for typed, want := range map[string]string{
		"blok_size": "block-size", "modle": "model", "moddel": "model", "sla": "slo",
		"batch-size": "", "min-gpus": "", "foo": "",
	} {
		if got := SuggestForTypo(typed, names); got != want {
			t.Errorf("%s is taken for %q, want %q", typed, got, want)
		}
	}
}
