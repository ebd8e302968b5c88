package cli

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// Apart from refusals and voids, a screen opens with a figure that the command's JSON confirms. Its sentences have no
// broken template, and a sweep ranks its setups as results.csv does, and names one choice that no other trial beats.
// Costs, prices, periods and causes are those in the files of the runs.
// REPRISE_SCREEN_SEED=N draws other commands. REPRISE_QUESTION_PROGRAM names another build to ask. With -v, the test
// lists the first sentences.
func TestAScreenOpensWithItsAnswer(t *testing.T) {
	const numRounds = 3
	if testing.Short() || slow.RaceDetector() {
		t.Skip("it runs dozens of commands")
	}

	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("REPRISE_SCREEN_SEED"), "1"), 10, 64)
	expect.NoError(t, err)

	dir := newAdviceFollower(t).dir
	draws := append(slices.Repeat(screenDraws, numRounds), (*screenUser).drawReplay)
	draws = slices.Concat(draws, aimedSweepDraws(), quoteDraws)

	var numRun, numAnswers, numWrong int
	var openings []string
	for i, draw := range draws {
		isRight := t.Run(fmt.Sprint(i), func(t *testing.T) {
			user := &screenUser{t: t, dir: dir, random: rand.New(rand.NewPCG(seed, uint64(i)))}
			screen := user.ask(draw(user))

			numRun++
			if screen.owesAnswer() {
				numAnswers++
				openings = append(openings, screen.opening())
			}
			checkScreen(t, screen)
		})
		if !isRight {
			numWrong++
		}
	}

	t.Logf("of %d commands, %d owe an answer, and %d have a fault", numRun, numAnswers, numWrong)
	if numRun == len(draws) && numAnswers < numRun/2 {
		t.Errorf("only %d of %d commands were neither refused nor void", numAnswers, numRun)
	}
	if patterns := unmatchedClaims(openings); numRun == len(draws) && patterns != nil {
		t.Errorf("no sweep has made these claims, so their wording has changed or they need a draw: %q", patterns)
	}
}

func checkScreen(t *testing.T, screen *drawnScreen) {
	t.Logf("reprise %s\n%s", screen.command, cmp.Or(screen.firstSentence(), "is refused"))

	faults := slices.Concat(wordingFaults(screen.stdout+"\n"+screen.stderr), separatorsInFiles(t, screen.outDir))
	if !screen.isRefused() {
		faults = slices.Concat(faults, firstSentenceFaults(screen), sweepFaults(t, screen), quoteFaults(t, screen))
	}

	for _, fault := range faults {
		t.Error(fault)
	}
	if faults != nil {
		t.Logf("the screen:\n%s%s", screen.stdout, screen.stderr)
	}
}

// drawnScreen is what a command has printed and stored.
type drawnScreen struct {
	command, verb  string
	stdout, stderr string
	document       gjson.Result // what --json prints
	workDir        string       // in which the command ran
	outDir         string       // "" unless the command stores a folder
}

// isRefused also holds for a fit that shows its measurements before it refuses them.
func (s *drawnScreen) isRefused() bool {
	return s.stdout == "" || s.document.Get("schema").Str == "reprise.error"
}

func (s *drawnScreen) owesAnswer() bool { return !s.isRefused() && len(s.voids()) == 0 }

// voids returns the texts of the findings that void the answer, or a side of a comparison.
func (s *drawnScreen) voids() (texts []string) {
	for _, findings := range []string{"findings", "base.findings", "new.findings"} {
		for _, text := range s.document.Get(findings + `.#(weight=="void")#.text`).Array() {
			texts = append(texts, text.Str)
		}
	}
	return texts
}

// opening returns the first paragraph on one line.
func (s *drawnScreen) opening() string { return unwrapLines(s.stdout)[0] }

func (s *drawnScreen) firstSentence() string {
	sentence, _, _ := strings.Cut(s.opening()+" ", ". ")
	return strings.TrimSpace(sentence)
}

// screenUser draws a command, and prepares its inputs in a folder.
type screenUser struct {
	t      *testing.T
	dir    string
	random *rand.Rand
}

// storedDocuments names the file in which a command stores what --json prints, so that it need not run twice.
var storedDocuments = map[string]string{
	"simulate": "summary.json", "replay": "summary.json", "sweep": "sweep.json", "recommend": "recommendation.json",
}

// ask runs a command for its screen and its JSON.
func (u *screenUser) ask(command string) *drawnScreen {
	screen := &drawnScreen{command: strings.Join(strings.Fields(command), " "), verb: strings.Fields(command)[0], workDir: u.dir}
	file, isStored := storedDocuments[screen.verb]
	if !isStored {
		screen.stdout, screen.stderr = u.run(command)
		document, _ := u.run(command + " --json")
		screen.document = gjson.Parse(document)
		return screen
	}

	screen.outDir = filepath.Join(u.dir, "answer")
	screen.stdout, screen.stderr = u.store(command, "answer")
	if !screen.isRefused() {
		screen.document = gjson.Parse(textIn(u.t, filepath.Join(screen.outDir, file)))
	}
	return screen
}

// store runs a command into a new folder.
func (u *screenUser) store(command, folder string) (stdout, stderr string) {
	expect.NoError(u.t, os.RemoveAll(filepath.Join(u.dir, folder)))
	return u.run(command + " --out " + folder)
}

// prepare stores a run that the drawn command reads.
func (u *screenUser) prepare(command, folder string) {
	u.t.Logf("after reprise %s --out %s", command, folder)
	u.store(command, folder)
}

func (u *screenUser) run(command string) (stdout, stderr string) {
	var output, messages bytes.Buffer
	process := exec.Command(cmp.Or(os.Getenv("REPRISE_QUESTION_PROGRAM"), "reprise"), strings.Fields(command)...)
	process.Dir = u.dir
	process.Stdout = &output
	process.Stderr = &messages

	if err := process.Run(); process.ProcessState == nil || strings.Contains(messages.String(), "goroutine ") {
		u.t.Fatalf("reprise %s: %v\n%s", command, err, &messages)
	}
	return output.String(), messages.String()
}
