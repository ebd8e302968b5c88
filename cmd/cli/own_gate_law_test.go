package cli

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// What a search writes passes --fail-on slo on the traffic for which it was found, and fails it on a fleet that is far
// too small. REPRISE_GATE_SEED=N draws other questions, and more of them. REPRISE_QUESTION_PROGRAM names another build
// to ask. With -v, the test lists and counts the answers.
func TestWhatASearchWritesPassesItsOwnGate(t *testing.T) {
	if testing.Short() || slow.RaceDetector() {
		t.Skip("it runs dozens of searches")
	}

	seedText := os.Getenv("REPRISE_GATE_SEED")
	seed, err := strconv.ParseUint(cmp.Or(seedText, "1"), 10, 64)
	expect.NoError(t, err)
	numQuestions := 2 * len(gateLengths)
	if seedText != "" {
		numQuestions = 60
	}

	var numAnswers, numExempt, numWrong int
	for i := range numQuestions {
		isRight := t.Run(fmt.Sprint(i), func(t *testing.T) {
			question := drawGateQuestion(t, i, rand.New(rand.NewPCG(seed, uint64(i))))
			t.Logf("%s (%s)", question.command, question.traffic)

			status, screen := question.run(t, question.command+" --jobs 1 --out answer")
			if _, err := os.Stat(filepath.Join(question.dir, question.writtenFile)); status != 0 || err != nil {
				t.Logf("no answer, and the status %d", status)
				return
			}
			numAnswers++

			if question.hasStatedLength && warnsOfUnsteadyRun.MatchString(screen) {
				numExempt++
				t.Log("a caution says that the stated length is too short")
				return
			}
			question.checkGates(t)
		})
		if !isRight {
			numWrong++
		}
	}

	t.Logf("of %d answers, %d are wrong, and %d more have the caution not_steady", numAnswers, numWrong, numExempt)
	if isWhole := !t.Failed() && numAnswers > 1; isWhole && numAnswers-numExempt < numQuestions/2 {
		t.Errorf("only %d of %d questions were gated", numAnswers-numExempt, numQuestions)
	}
}

var (
	warnsOfUnsteadyRun = regexp.MustCompile(`\[not_steady]`)
	hasManyInstances   = regexp.MustCompile(`num_instances: ([3-9]|\d\d)`)
)

// gateQuestion is a search, with the folder that holds its log.
type gateQuestion struct {
	dir, command    string
	traffic         string // in words
	writtenFile     string // the configuration of its answer
	hasStatedLength bool
}

// gateLengths begins with the default length, once for each kind of load.
var gateLengths = []string{"", "", "", "--duration 5m", "--max-time 10m", "--max-time 1m", "--limit 500"}

// drawGateQuestion takes the search, the kinds of load and traffic, and the length in turn, so that a few questions give
// each of them to both searches. It draws the rest.
func drawGateQuestion(t *testing.T, index int, random *rand.Rand) gateQuestion {
	oneOf := func(values ...string) string { return values[random.IntN(len(values))] }
	question := gateQuestion{dir: t.TempDir(), traffic: "mean lengths"}

	loads := []string{"--concurrency " + oneOf("16", "64"), "--rate 8", "--users 16"}
	load := loads[index%len(loads)]

	traffic := "--input " + oneOf("500", "3000") + " --output 60"
	if hasLog := index%5 != 2; hasLog {
		numRows := []int{60, 150, 400, 1200}[random.IntN(4)]
		numTurns := []int{1, 1, 4}[random.IntN(3)]
		if strings.HasPrefix(load, "--users") { // users need sessions
			numTurns = 4
		}
		traffic = "log.csv"
		minOutputTokens := []int{20, 20, 120}[random.IntN(3)]
		question.traffic = fmt.Sprintf("%d rows in sessions of %d, from %d tokens out", numRows, numTurns, minOutputTokens)
		log := drawSessionLog(random, numRows, numTurns, minOutputTokens)
		expect.NoError(t, os.WriteFile(filepath.Join(question.dir, traffic), log, 0o644))
	}

	search := "recommend " + load + " --vary tp=1 --max-gpus 12"
	question.writtenFile = filepath.Join("answer", study.ConfigFile)
	isSweep := index%2 == 1
	if isSweep {
		search = "sweep " + strings.Fields(load)[0] + " max"
		question.writtenFile = filepath.Join("answer", study.BestTrialFile)
	}

	length := gateLengths[index/2%len(gateLengths)]
	question.hasStatedLength = length != ""

	slo := oneOf("p95_ttft<=2s", "p90_e2e<=5s", "ttft<=3s,tpot<=80ms")
	if !isSweep {
		search += " --vary router=" + oneOf("least_loaded", "cache_aware", "session_affinity")
	}
	question.command = strings.Join([]string{search, traffic, length, "--slo", slo, "--model qwen3-8b --gpu l40s"}, " ")
	return question
}

// drawSessionLog returns requests that arrive at 1.5 a second. The prompts of a session grow with each turn.
func drawSessionLog(random *rand.Rand, numRows, numTurns, minOutputTokens int) []byte {
	log := []byte("timestamp,session_id,prompt_tokens,completion_tokens\n")
	atS := 0.0
	for row := range numRows {
		atS += random.ExpFloat64() / 1.5
		promptTokens := 500 + random.IntN(1001) + 1100*(row%numTurns)
		log = fmt.Appendf(log, "%.3f,s%d,%d,%d\n", atS, row/numTurns, promptTokens, minOutputTokens+random.IntN(81))
	}
	return log
}

// checkGates gates on the answer's folder, on its configuration and on a renamed copy of that file.
func (q gateQuestion) checkGates(t *testing.T) {
	const (
		copiedFile   = "answer/gate.yaml"
		failedStatus = 3
	)

	text, err := os.ReadFile(filepath.Join(q.dir, q.writtenFile))
	expect.NoError(t, err)
	expect.NoError(t, os.WriteFile(filepath.Join(q.dir, copiedFile), text, 0o644))

	// An answer of one or two instances has no fleet that is clearly smaller.
	tooSmall := " --set latency.speedup=0.02"
	if hasManyInstances.Match(text) {
		tooSmall = " --instances 1"
	}

	for _, input := range []string{"answer", q.writtenFile, copiedFile} {
		gate := "simulate " + input + " --fail-on slo"
		if status, screen := q.run(t, gate); status != 0 {
			t.Fatalf("%s exits with %d:\n%s", gate, status, screen)
		}
		if status, screen := q.run(t, gate+tooSmall); status != failedStatus {
			t.Fatalf("%s exits with %d:\n%s", gate+tooSmall, status, screen)
		}
	}
}

// run returns the exit status of a command, and all that it has printed.
func (q gateQuestion) run(t *testing.T, command string) (status int, screen string) {
	process := exec.Command(cmp.Or(os.Getenv("REPRISE_QUESTION_PROGRAM"), "reprise"), strings.Fields(command)...)
	process.Dir = q.dir

	output, err := process.CombinedOutput()
	if process.ProcessState == nil {
		t.Fatalf("%s: %v", command, err)
	}
	return process.ProcessState.ExitCode(), string(output)
}
