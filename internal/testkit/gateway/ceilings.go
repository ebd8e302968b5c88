package gateway

import (
	"testing"

	"github.com/tidwall/gjson"
)

// ExpectMeasuredTPOTs checks in the summary of a replay that the server's way of streaming brings no ceiling. Such a
// habit would show in every call. A single call may get one rightly, if a busy machine has bunched its first chunks.
func ExpectMeasuredTPOTs(t *testing.T, summary gjson.Result) {
	t.Helper()
	ceilings := summary.Get("tpot_ceilings.calls")
	numCalls := summary.Get("completed_requests").Int()
	t.Logf("%d of %d calls have a ceiling", ceilings.Int(), numCalls)

	if !ceilings.Exists() || 2*ceilings.Int() > numCalls {
		t.Errorf("the TPOT of most calls is not measured: %s", summary.Get("tpot_ceilings").Raw)
	}
}
