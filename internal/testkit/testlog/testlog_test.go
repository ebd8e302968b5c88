package main

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func TestATestThatPassesInNoRunIsNamed(t *testing.T) {
	results := testResults{}
	for _, event := range []testEvent{
		{Test: "TestSlow", Action: "skip"},
		{Test: "TestSlow", Action: "pass"},
		{Test: "TestSlow", Action: "skip"},
		{Test: "TestScripts/long", Action: "skip"},
		{Test: "TestScripts", Action: "pass"},
		{Test: "TestClients/curl", Action: "skip"},
		{Test: "FuzzReader/seed#0", Action: "skip"},
	} {
		event.Package = modulePath + "/cmd/cli"
		results.addEvent(event)
	}
	declared := []testID{"cmd/cli TestSlow", "cmd/cli TestScripts", "cmd/cli TestClients", "serve TestSlow"}

	var report strings.Builder
	err := results.reportUnrun(&report, declared, "# make clients\ncmd/cli TestClients\n")

	expect.Says(t, "the error", err, "no step starts 1 of")
	expect.Equal(t, "the report", report.String(), `skipped in every step: cmd/cli TestScripts/long
census: not run: 1 of the Go tests, which are listed above
started by no step: serve TestSlow
`)
}

func TestTestsAreFoundBehindBuildTags(t *testing.T) {
	module := fstest.MapFS{
		"a_test.go":          {Data: []byte("func TestMain(m *testing.M) {}\nfunc FuzzRoot(f *testing.F) {}")},
		"e2e/b_test.go":      {Data: []byte("//go:build other\nfunc TestTagged(t *testing.T) {}")},
		"testdata/c_test.go": {Data: []byte("func TestSample(t *testing.T) {}")},
	}

	tests, err := declaredTests(module)

	expect.NoError(t, err)
	expect.Equal(t, "tests", tests, []testID{". FuzzRoot", "e2e TestTagged"})
}

func TestOnlyFailedAndUnfinishedTestsArePrinted(t *testing.T) {
	const events = `a build error
{"Action":"output","Package":"a","Test":"TestPasses","Output":"a log\n"}
{"Action":"output","Package":"b","Test":"TestRuns","Output":"another package\n"}
{"Action":"output","Package":"a","Test":"TestFails","Output":"a wrong value\n"}
{"Action":"pass","Package":"a","Test":"TestPasses"}
{"Action":"fail","Package":"a","Test":"TestFails"}
{"Action":"output","Package":"a","Test":"TestHangs","Output":"a timeout\n"}
{"Action":"fail","Package":"a"}`
	var output strings.Builder
	filter := &outputFilter{out: &output}

	err := readEvents(strings.NewReader(events), filter.printEvent)

	expect.NoError(t, err)
	expect.Equal(t, "output", output.String(), "a build error\na wrong value\na timeout\n")
}

func TestTheSlowestTestsCountEveryStepThatRanThem(t *testing.T) {
	const events = `{"Action":"pass","Package":"a","Test":"TestOnce","Elapsed":40}
{"Action":"pass","Package":"a","Test":"TestTwice","Elapsed":3}
{"Action":"pass","Package":"a","Test":"TestQuick","Elapsed":1}
{"Action":"pass","Package":"a","Elapsed":44}
{"Action":"fail","Package":"a","Test":"TestTwice","Elapsed":39}`
	durations := testDurations{}
	var report strings.Builder

	err := readEvents(strings.NewReader(events), durations.addEvent)
	durations.reportSlowest(&report, 2)

	expect.NoError(t, err)
	expect.Equal(t, "the report", report.String(), "slow test:   42 s  a TestTwice\nslow test:   40 s  a TestOnce\n")
}

func TestAPatternThatMatchesNoTestFails(t *testing.T) {
	slow.Skip(t)

	err := runTests(t.TempDir(), []string{"-vet=off", "-run", "TestRenamed", "../slow"})
	expect.Says(t, "the error", err, "starts no test")

	err = runTests(t.TempDir(), []string{"-vet=off", "-run", "TestEveryListedTestExists", "."})
	expect.NoError(t, err)
}

// "go test" passes if a pattern matches nothing, so a renamed test would leave the race detector or its tier unnoticed.
func TestEveryListedTestExists(t *testing.T) {
	module := os.DirFS("../../..")
	declared, err := declaredTests(module)
	expect.NoError(t, err)
	racedTests, err := fs.ReadFile(module, ".ci/raced-tests")
	expect.NoError(t, err)
	slowTests, err := fs.ReadFile(module, ".ci/slow-e2e-tests")
	expect.NoError(t, err)

	for line := range strings.Lines(string(racedTests) + string(slowTests)) {
		name := strings.TrimSpace(line)
		if name == "" || strings.HasPrefix(name, "#") {
			continue
		}

		if script, isScript := strings.CutPrefix(name, "cmd/cli TestScripts/"); isScript {
			_, err := fs.Stat(module, "cmd/cli/testdata/script/"+script+".txtar")
			expect.NoError(t, err)
		} else {
			expect.Equal(t, name+" exists", slices.Contains(declared, testID(name).topLevel()), true)
		}
	}
}
