package studypage

import "testing"

func TestACrowdedScreenKeepsTheSLOAndTheNextSteps(t *testing.T) {
	screen := printedScreen(t, AnswerScreen{Dir: "best"}, splitOnTwoGPUTypes(t))

	wantAll(t, screen, "of the requests within", "Before you buy", "After the launch", "-v adds")
}
