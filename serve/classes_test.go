package serve_test

import (
	"fmt"
	"net/http"
	"testing"
)

func TestAHeaderNamesTheClassOfARequest(t *testing.T) {
	r := startSmallServer(t, 1000, "sla={ttft_ms: 1, classes: [{name: batch, e2e_ms: 60000}, {name: idle, e2e_ms: 1}]}")

	for _, class := range []string{"batch", "other", ""} {
		w := r.sendRequest(t.Context(), http.MethodPost, "/v1/completions", `{"prompt":[1,2,3],"max_tokens":2}`, http.Header{"X-Request-Class": {class}})
		if w.Code != http.StatusOK {
			t.Fatal(w.Code, w.Body)
		}
	}

	s, got := r.stop(t), ""
	for _, c := range s.PerClass {
		got += fmt.Sprintf("%q %d of %d; ", c.Name, c.Measured.Good, c.Measured.Calls)
	}
	if want := `"" 0 of 2; "batch" 1 of 1; "idle" 0 of 0; `; got != want || !s.Findings.Has("no_effect") {
		t.Errorf("%s, want %s; findings %v", got, want, s.Findings)
	}
}
