package sweep

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

func TestAFindingOnARefusedTrialKeepsTheAdviceOfItsError(t *testing.T) {
	err := usererr.New("the calls are text").Advise("trace.tokenizer", "Add --tokenizer DIR.")
	finding := RefusedTrial(err).FindingOfReason("no_baseline", "It cannot run")

	expect.Equal(t, "text", finding.Text, "It cannot run: the calls are text. Add --tokenizer DIR.")
	expect.Equal(t, "key", finding.Advice.Key, "trace.tokenizer")
	expect.Equal(t, "text without advice", finding.Advice.RemoveFrom(finding.Text), "It cannot run: the calls are text.")
}

func TestAReasonCanLoseSeveralRemedies(t *testing.T) {
	trial := RefusedTrial(usererr.New("it is odd").Advise("", "Add --a.").Remedy("Wait.").Advise("", "Add --b."))

	expect.Equal(t, "reason without advice", trial.ReasonAdvice.RemoveFrom(trial.Reason), "it is odd. Wait")
}
