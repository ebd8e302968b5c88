package ui

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestEveryObjectiveOfAFileReachesTheCommand(t *testing.T) {
	settings, err := readSettings("slo.yaml", []byte(`sla:
  ttft_ms: null
  objectives:
    - {metric: ttft, statistic: p98, limit_ms: 900}
    - {metric: ttft, statistic: mean, limit_ms: 300}
    - {metric: itl, statistic: max, limit_ms: 80}
    - {metric: e2e, statistic: p95, limit_ms: 9000}`))
	expect.NoError(t, err)
	form := &checkedForm{formValues: formValues{"ttft": {""}}}

	withoutField := form.importObjectives(settings)
	form.filesBySlot = map[string][]upload{settingsSlot.forSetup("a").name: {{settings: withoutField}}}

	expect.Equal(t, "--slo", form.sloTargets("a"), "p98_ttft<=900ms,tpot<=50ms,max_itl<=80ms,mean_ttft<=300ms,p95_e2e<=9000ms")
	expect.Equal(t, "the plain limit on the TTFT", form.plainLimit(ttftField), "")
	expect.Equal(t, "the plain limit on the TPOT", form.plainLimit(tpotField), "50")
}
