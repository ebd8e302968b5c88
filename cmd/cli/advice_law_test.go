package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// A user who does what a caution or a void says is rid of it, and the first remedy of explain does not depend on
// clients that stay synchronized. REPRISE_ADVICE_SEED=N draws other commands. REPRISE_QUESTION_PROGRAM names another
// build to ask. With -v, the test lists and counts the advice that it has followed.
func TestFollowingAdviceHelps(t *testing.T) {
	const (
		numDrawnCommands   = 40
		numDrawnBenchmarks = 16
	)
	if testing.Short() || slow.RaceDetector() {
		t.Skip("it runs over a hundred commands")
	}

	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("REPRISE_ADVICE_SEED"), "1"), 10, 64)
	expect.NoError(t, err)
	random := rand.New(rand.NewPCG(seed, 0))

	commands := parseAdviceCommands(commandsWithAdvice)
	for range numDrawnCommands {
		commands = append(commands, drawAdviceCommand(random))
	}
	benchmarks := parseAdviceCommands(benchmarksWithRemedies)
	for range numDrawnBenchmarks {
		benchmarks = append(benchmarks, drawAdviceBenchmark(random))
	}

	user := newAdviceFollower(t)
	for _, command := range commands {
		user.followFindings(command)
	}
	t.Logf("of %d pieces of advice, %d failed, and %d more need a fact", user.numFollowed, user.numFailed, user.numExempt)

	for i, edit := range adviceEdits {
		if !user.usedEdits[i] {
			t.Errorf("no command had the advice %q of %s", edit.words, edit.code)
		}
	}
	user.followFirstRemedies(benchmarks)
}

// commandsWithAdvice have had advice that led nowhere, or reach a row of [adviceEdits] whatever is drawn.
var commandsWithAdvice = []string{
	"simulate agents.jsonl --model qwen3-32b --gpu h200 --rate 0.5",
	"simulate --model qwen3-32b --gpu h100 --tp 2 --isl 4000 --osl 300 --num-prompts 100 --concurrency 16 --slo p95_ttft<=2s",
	"simulate --model qwen3-32b --gpu h100 --tp 2 --isl 4000 --osl 300 --num-prompts 32 --concurrency 16 --slo p90_ttft<=2s",
	"simulate mooncake.jsonl.gz --model qwen3-8b --gpu h100 --instances 8",
	"simulate mooncake.jsonl.gz --model qwen3-8b --gpu h100 --instances 8 --max-model-len 40960",
	"simulate mooncake.jsonl.gz --model qwen3-8b --gpu 4090 --engine sglang --concurrency 12 --limit 200",
	"simulate gateway.csv --model llama-3.1-8b --gpu h100 --max-model-len 8192",
	"simulate gateway.csv --model qwen3-8b --gpu h100 --engine sglang --prefill-instances 1 --decode-instances 1 --max-model-len 8192 --limit 100",
	"simulate --model qwen3-8b --gpu h100 --isl 500 --osl 400 --num-prompts 100 --rate 30",
	"simulate --model qwen3-8b --gpu a100 --isl 8000 --osl 200 --num-prompts 200 --rate 1.7 --concurrency 16 --slo tpot<=100ms",

	"simulate mooncake.jsonl.gz --model qwen3-8b --gpu 4090 --instances 8 --limit 200",
	"simulate gateway.csv --model qwen3-8b --gpu 4090 --max-model-len 32768 --prefill-instances 2 --decode-instances 2 --limit 50",
	"simulate --model qwen3-8b --gpu 4090 --set engine.gpu_memory_utilization=0.82 --isl 500 --osl 50 --max-model-len 4096 --num-prompts 20 --concurrency 2",
	"simulate --model qwen3-8b --gpu h100 --input 2000 --output 100 --rate 8 --slo ttft<=300ms",
	"simulate agents.jsonl --model qwen3-8b --gpu h100 --instances 4 --speedup 2",
	"simulate agents.jsonl --model qwen3-8b --gpu h100 --instances 2 --concurrency 48",
	"simulate agents.jsonl --model qwen3-8b --gpu h100 --concurrency 4 --duration 20s",
	"sweep agents.jsonl --model qwen3-8b --gpu a100 --rate 0.5,1 --slo p99_itl<=100ms --jobs 1",
	"sweep agents.jsonl --model qwen3-30b-a3b --gpu h100 --instances 2 --router kv_router --rate 1,2 --slo ttft<=3s --jobs 1",
	"simulate --model qwen3-8b --gpu h100 --instances 4 --isl 4000 --osl 50 --set trace.shared_prefix=3500 --num-prompts 200 --concurrency 16 --router llm_d",
	"simulate mooncake.jsonl.gz --model qwen3-8b --gpu a100 --instances 6 --router prefix_affinity --max-model-len 40960 --limit 200",
	"simulate --model qwen3-8b --gpu 4090 --engine sglang --prefill-instances 2 --decode-instances 1 --input 8000 --output 200 --duration 5m --rate 1.145",
	"simulate --model qwen3-8b --gpu h100 --prefill-instances 1 --decode-instances 1 --isl 4000 --osl 50 --num-prompts 100 --concurrency 8 --set cluster.transfer.gbps=2",
	"simulate --model qwen3-8b --gpu a100 --instances 2 --router kv_router --input 12000 --output 100 --rate 0.96774 --seed 42 --slo ttft<=5s,tpot<=100ms",

	// The run meets its SLO, but the quarter of an hour with the peak does not.
	"simulate peak.jsonl --model qwen3-8b --gpu l40s --speedup 0.95 --slo ttft<=5s --attain 70%",

	// These end before the warm-up that they need.
	"simulate chat.jsonl --model qwen3-8b --gpu h100 --users 12 --duration 40s",
	"simulate --model qwen3-8b --gpu h100 --input 1000 --output 100 --cached 80% --rate 2 --duration 3m",
	"simulate --model qwen3-8b --gpu h100 --input 1000 --output 100 --cached 80% --rate 2 --duration 3m --limit 500",
}

var benchmarksWithRemedies = []string{
	"simulate --model qwen3-14b --gpu a100 --isl 16000 --osl 200 --concurrency 4 --num-prompts 40 --slo tpot<=40ms",
	"simulate --model qwen3-8b --gpu 4090 --instances 4 --router llm_d --input 1000 --output 300 --concurrency 128 --slo ttft<=3s",
}

// adviceGoal says what following a piece of advice must achieve.
type adviceGoal int

const (
	endsFinding  adviceGoal = iota
	easesFinding            // or ends it
	doesNoHarm
)

// adviceEdit is what a user does about advice that states no value.
type adviceEdit struct {
	code  string
	words string // a regular expression for the finding's text
	goal  adviceGoal
	// apply changes a command, given the submatches of words. It is nil if the advice needs a fact from the user.
	apply func(c *adviceCommand, match []string)
}

var adviceEdits = []adviceEdit{
	{code: "load_not_reached|short_window", words: `(\. L|, l)eave out --limit or --num-prompts\.$`, apply: leaveOutLimit},
	{code: "not_steady", words: `, and leave out --limit`, apply: leaveOutLimit},
	{code: "load_not_reached", words: `use --users \d+ in place of --concurrency`, apply: leaveOutConcurrency},
	{code: "not_steady", words: `Run for at least (\w+)`, apply: runForAtLeast},
	{code: "rejected|not_completed", words: `with more GPUs\.$`, apply: doubleTP},
	{code: "link_bound", words: `add instances to that pool`, goal: easesFinding, apply: doubleInstances},
	{code: "overload", words: `Try another router`, goal: easesFinding, apply: balanceLoad},
	{code: "idle_instances", words: `Check the router`, goal: doesNoHarm, apply: balanceLoad},
	{code: "idle_instances", words: `Raise cluster.router.prefix_k`, apply: hashMoreBlocks},

	{code: "overload|rejected", words: `use reprise explain\.$`}, // it names no remedy
	{code: "load_not_reached", words: `[Uu]se a (longer trace|trace whose)`},
	{code: "peak_missed", words: `give sweep or recommend --window`}, // it is for a search, and changes no simulation
	{code: "rejected|clipped", words: `Servers that extend the model's context`},
	{code: "assumed_link", words: `your network's bandwidth`},
	{code: "tight_memory", words: `start-up log`},
	{code: "long_prompts", words: `If your lengths vary less|give them a class`},
}

func doubleInstances(c *adviceCommand, _ []string) {
	switch {
	case c.buckets != nil:
		c.buckets.numShort *= 2
		c.buckets.numLong *= 2
	case c.flags["--prefill-instances"] != "":
		c.double("--prefill-instances")
		c.double("--decode-instances")
	default:
		c.double("--instances")
	}
}

func doubleTP(c *adviceCommand, _ []string) { c.double("--tp") }

func balanceLoad(c *adviceCommand, _ []string) { c.flags["--router"] = "least_loaded" }

// hashMoreBlocks exceeds the 8 blocks with which all prompts of the Mooncake sample start.
func hashMoreBlocks(c *adviceCommand, _ []string) { *c = c.with("--set cluster.router.prefix_k=16") }

func runForAtLeast(c *adviceCommand, match []string) { c.flags["--duration"] = match[1] }

func leaveOutConcurrency(c *adviceCommand, _ []string) { delete(c.flags, "--concurrency") }

func leaveOutLimit(c *adviceCommand, _ []string) {
	delete(c.flags, "--limit")
	delete(c.flags, "--num-prompts")
}

var (
	// asideOrAlternative matches what follows the first remedy of a piece of advice.
	asideOrAlternative = regexp.MustCompile(`( \(|, or ).*`)
	pastableFlag       = regexp.MustCompile(`--[a-z-]+ \d[\w.]*|--set [\w.]+=[\w.]+`)

	raisesSetting = regexp.MustCompile(`(?i)^raise`)
	lowersSetting = regexp.MustCompile(`(?i)^(lower|shorten|add --max-model-len)`)
)

// adviceFollower runs commands in a folder with their logs, and does what they advise.
type adviceFollower struct {
	t         *testing.T
	dir       string
	usedEdits map[int]bool // by the index in adviceEdits

	numFollowed, numFailed, numExempt int
}

func newAdviceFollower(t *testing.T) *adviceFollower {
	user := &adviceFollower{t: t, dir: t.TempDir(), usedEdits: map[int]bool{}}
	for _, name := range []string{"gateway.csv", "mooncake.jsonl.gz"} {
		log, err := os.ReadFile(filepath.Join("..", "..", "examples", name))
		expect.NoError(t, err)
		expect.NoError(t, os.WriteFile(filepath.Join(user.dir, name), log, 0o644))
	}

	for _, shape := range []string{
		"--tasks 200 --turns 4 --think-ms 8000 --input 800 --output 200 --out chat.jsonl",
		"--tasks 40 --turns 12 --think-ms 1000 --input 1500 --output 80 --out agents.jsonl",
		"--tasks 3600 --input 6000 --output 50 --out peak.jsonl --set arrival.process=diurnal --set arrival.rate=1" +
			" --set arrival.period_s=3600 --set arrival.amplitude=0.9",
	} {
		_, err := user.output(strings.Fields("trace generate " + shape))
		expect.NoError(t, err)
	}
	return user
}

// output returns the stdout of a command. The error of a refused one holds its message.
func (u *adviceFollower) output(args []string) (gjson.Result, error) {
	var stderr bytes.Buffer
	process := exec.Command(cmp.Or(os.Getenv("REPRISE_QUESTION_PROGRAM"), "reprise"), args...)
	process.Dir = u.dir
	process.Stderr = &stderr

	stdout, err := process.Output()
	if err != nil {
		return gjson.Result{}, fmt.Errorf("%w: %s", err, &stderr)
	}
	return gjson.ParseBytes(stdout), nil
}

// adviceOutcome is what a command has shown. The figures of a sweep are those of its last row.
type adviceOutcome struct {
	figures  gjson.Result
	warnings metrics.Findings // the voids and the cautions
}

func (o adviceOutcome) e2eMs() float64      { return o.figures.Get("mean_e2e_latency_ms").Num }
func (o adviceOutcome) throughput() float64 { return o.figures.Get("output_throughput_tok_s").Num }
func (o adviceOutcome) meets() bool         { return o.figures.Get("meets").Bool() }

func (o adviceOutcome) rejectionsByReason() map[string]gjson.Result {
	return o.figures.Get("accounting.reasons.rejected").Map()
}

func (u *adviceFollower) run(command adviceCommand) (outcome adviceOutcome, err error) {
	if b := command.buckets; b != nil {
		expect.NoError(u.t, os.WriteFile(filepath.Join(u.dir, b.fileName()), b.yaml(), 0o644))
	}
	outcome.figures, err = u.output(append(command.args(), "--json"))
	if err != nil {
		return outcome, err
	}

	var findings metrics.Findings
	expect.NoError(u.t, json.Unmarshal([]byte(outcome.figures.Get("findings").Raw), &findings))
	outcome.warnings = slices.Concat(findings.Of(metrics.Void), findings.Of(metrics.Caution))

	if rows := outcome.figures.Get("rows").Array(); len(rows) > 0 {
		outcome.figures = rows[len(rows)-1]
	}
	return outcome, nil
}

// followFindings follows each piece of advice that a command gives. A drawn command may be refused.
func (u *adviceFollower) followFindings(command adviceCommand) {
	before, err := u.run(command)
	if err != nil {
		u.t.Logf("%v is refused: %v", command, err)
		return
	}

	for _, finding := range before.warnings {
		if finding.Advice.Text == "" {
			continue
		}

		edit, match := u.editFor(finding)
		if edit != nil && edit.apply == nil {
			u.numExempt++
			continue
		}

		u.numFollowed++
		if fault := u.follow(command, before, finding, edit, match); fault != "" {
			u.numFailed++
			u.t.Errorf("%v\n  says: %s [%s]\n  but %s", command, finding.Text, finding.Code, fault)
		} else {
			u.t.Logf("%s: %s", finding.Code, finding.Advice)
		}
	}
}

// editFor returns the row of [adviceEdits] for a finding, or nil.
func (u *adviceFollower) editFor(finding metrics.Finding) (*adviceEdit, []string) {
	for i, edit := range adviceEdits {
		match := regexp.MustCompile(edit.words).FindStringSubmatch(finding.Text)
		if match != nil && slices.Contains(strings.Split(edit.code, "|"), finding.Code) {
			u.usedEdits[i] = true
			return &edit, match
		}
	}
	return nil, nil
}

// follow pastes the flags of a finding's advice, and applies the edit, which may be nil. It says what has gone wrong,
// or returns "".
func (u *adviceFollower) follow(
	command adviceCommand, before adviceOutcome, finding metrics.Finding, edit *adviceEdit, match []string,
) (fault string) {
	flags := pastableFlag.FindAllString(asideOrAlternative.ReplaceAllString(finding.Advice.Text, ""), -1)
	if flags == nil && edit == nil {
		return "it has neither flags to paste nor a row in adviceEdits"
	}

	// Advice on how to reach a rate must fit a list of rates, unless it says otherwise.
	fitsList := finding.Code == "load_not_reached" && strings.Contains(command.flags["--rate"], ",") &&
		!strings.HasPrefix(finding.Advice.Clause().Text, "in a single run")
	if command.words[0] == "sweep" && flags != nil && !fitsList {
		command = command.trialOf(finding)
	}

	changed := command.with(strings.Join(flags, " "))
	goal := endsFinding
	if edit != nil {
		edit.apply(&changed, match)
		goal = edit.goal
	}

	after, err := u.run(changed)
	if err != nil {
		return fmt.Sprintf("%v is refused: %v", changed, err)
	}
	if fault := faultAfterAdvice(finding, goal, before, after); fault != "" {
		return fmt.Sprintf("%v %s", changed, fault)
	}

	if leavesOnlyOtherReasons(finding, before, after) {
		u.followFindings(changed)
	}
	return ""
}

// faultAfterAdvice compares the outcomes before and after a finding's advice was followed.
func faultAfterAdvice(followed metrics.Finding, goal adviceGoal, before, after adviceOutcome) string {
	for _, f := range after.warnings {
		if f.Weight == metrics.Void && !before.warnings.Has(f.Code) {
			return "has a new void: " + f.Text
		}
		if f.Advice.Key == followed.Advice.Key && areOpposite(f.Advice.Text, followed.Advice.Text) {
			return "advises the opposite: " + f.Text
		}
	}

	figures := fmt.Sprintf("the mean E2E goes from %.0f to %.0f ms, and the throughput from %.0f to %.0f tokens/s",
		before.e2eMs(), after.e2eMs(), before.throughput(), after.throughput())
	if goal == doesNoHarm {
		if after.e2eMs() > 1.5*before.e2eMs() && !after.meets() {
			return "does harm: " + figures
		}
		return ""
	}

	remaining := slices.IndexFunc(after.warnings, func(f metrics.Finding) bool { return f.Code == followed.Code })
	isEased := after.e2eMs() <= 0.8*before.e2eMs() || after.throughput() >= 1.25*before.throughput()
	// A longer run can reveal an overload, about which the next screen then gives advice.
	revealsOverload := after.hasOverloadInTrialOf(followed) && !before.hasOverloadInTrialOf(followed)
	if remaining < 0 || (goal == easesFinding && isEased) || revealsOverload {
		return ""
	}
	if leavesOnlyOtherReasons(followed, before, after) {
		return ""
	}
	return fmt.Sprintf("still says: %s\n  and %s", after.warnings[remaining].Text, figures)
}

// leavesOnlyOtherReasons reports whether some requests are still rejected, but none for the reason that was the most
// common, and no more than before for any other. The finding has one remedy, which is for that reason. The next screen
// advises on the others.
func leavesOnlyOtherReasons(followed metrics.Finding, before, after adviceOutcome) bool {
	countsBefore, countsAfter := before.rejectionsByReason(), after.rejectionsByReason()
	if followed.Code != "rejected" || len(countsAfter) == 0 {
		return false
	}

	var maxCountBefore int64
	for _, count := range countsBefore {
		maxCountBefore = max(maxCountBefore, count.Int())
	}

	for reason, count := range countsAfter {
		countBefore := countsBefore[reason].Int()
		if countBefore == maxCountBefore || count.Int() > countBefore {
			return false
		}
	}
	return true
}

// trialLabel matches the words with which a finding of a sweep names its first trial.
var trialLabel = regexp.MustCompile(`^(At|With|On) [^:(]*[^:( ]`)

// hasOverloadInTrialOf reports whether the run that a finding is about has the finding overload too.
func (o adviceOutcome) hasOverloadInTrialOf(finding metrics.Finding) bool {
	trial := trialLabel.FindString(finding.Text)
	return slices.ContainsFunc(o.warnings, func(f metrics.Finding) bool {
		overloadedTrial := trialLabel.FindString(f.Text)
		return f.Code == "overload" && (trial == "" || overloadedTrial == "" || overloadedTrial == trial)
	})
}

func areOpposite(a, b string) bool {
	return (raisesSetting.MatchString(a) && lowersSetting.MatchString(b)) ||
		(lowersSetting.MatchString(a) && raisesSetting.MatchString(b))
}

// followFirstRemedies applies the first change that explain shows to meet the SLO of each benchmark. Five in six must
// also help if the clients start one after another.
func (u *adviceFollower) followFirstRemedies(benchmarks []adviceCommand) {
	var numRemedies int
	var fragileRemedies []string
	for i, benchmark := range benchmarks {
		runDir := fmt.Sprint("benchmark-", i)
		unchanged := u.mustRun(benchmark.with("--out " + runDir))
		if unchanged.meets() {
			continue
		}

		diagnosis, err := u.output([]string{"explain", runDir, "--json"})
		expect.NoError(u.t, err)
		changes := slices.Concat(diagnosis.Get("changes").Array(), diagnosis.Get("pairs").Array())
		first := slices.IndexFunc(changes, func(change gjson.Result) bool { return change.Get("meets").Bool() })
		if first < 0 {
			continue
		}

		numRemedies++
		remedied := benchmark.with(changes[first].Get("flags").Str)
		if !u.mustRun(remedied).meets() {
			u.t.Errorf("%v misses the SLO, although explain says that it meets it", remedied)
		}

		ramp := fmt.Sprintf("--ramp %.0fms", unchanged.e2eMs())
		staggered := u.mustRun(remedied.with(ramp))
		if !staggered.meets() && !isAFifthBetter(staggered, u.mustRun(benchmark.with(ramp))) {
			fragileRemedies = append(fragileRemedies, remedied.with(ramp).String())
		}
	}

	u.t.Logf("of %d first remedies, %d fail with a ramp:\n%s",
		numRemedies, len(fragileRemedies), strings.Join(fragileRemedies, "\n"))
	if numRemedies == 0 || 6*len(fragileRemedies) > numRemedies {
		u.t.Errorf("%d of %d first remedies fail with a ramp: want at most one in six", len(fragileRemedies), numRemedies)
	}
}

func (u *adviceFollower) mustRun(command adviceCommand) adviceOutcome {
	outcome, err := u.run(command)
	expect.NoError(u.t, err)
	return outcome
}

// isAFifthBetter compares two runs by the value of their objective, or else by the share of requests that miss.
func isAFifthBetter(changed, unchanged adviceOutcome) bool {
	badness := func(o adviceOutcome) float64 {
		if used := o.figures.Get("objectives.0.budget_used"); used.Exists() {
			return o.figures.Get("objectives.0.value_ms").Num
		}
		return 1 - o.figures.Get("attainment").Num
	}
	return badness(changed) <= 0.8*badness(unchanged)
}

// adviceCommand is a command line whose settings can be changed one by one.
type adviceCommand struct {
	words   []string          // the verb and the files
	flags   map[string]string // the value by a flag, or by a configuration key
	buckets *bucketPair
}

// bucketPair is a fleet that divides the prompts at a length.
type bucketPair struct{ border, numShort, numLong int }

func (b *bucketPair) fileName() string {
	return fmt.Sprintf("buckets-%d-%d-%d.yaml", b.border, b.numShort, b.numLong)
}

func (b *bucketPair) yaml() []byte {
	return fmt.Appendf(nil, `cluster:
  buckets:
    - {name: short, input_length_max: %d, num_instances: %d}
    - {name: long, input_length_min: %d, num_instances: %d}
`, b.border, b.numShort, b.border+1, b.numLong)
}

func parseAdviceCommands(lines []string) (commands []adviceCommand) {
	for _, line := range lines {
		words, flags, _ := strings.Cut(line, " --")
		commands = append(commands, adviceCommand{words: strings.Fields(words)}.with("--"+flags))
	}
	return commands
}

// with returns a copy of the command with more flags, each of which has a value and replaces any earlier one.
func (c adviceCommand) with(flags string) adviceCommand {
	changed := adviceCommand{words: slices.Clone(c.words), flags: map[string]string{}}
	maps.Copy(changed.flags, c.flags)
	if c.buckets != nil {
		changed.buckets = new(*c.buckets)
	}

	for pair := range slices.Chunk(strings.Fields(flags), 2) {
		name, value := pair[0], pair[1]
		if name == "--set" {
			name, value, _ = strings.Cut(value, "=")
		}
		changed.flags[name] = value
	}
	return changed
}

// trialOf returns the single run of a sweep to which the values in a finding apply. That is the trial which the finding
// names before its text, or else the first.
func (c adviceCommand) trialOf(finding metrics.Finding) adviceCommand {
	trial := c.with("")
	trial.words[0] = "simulate"
	delete(trial.flags, "--jobs")

	label, _, _ := strings.Cut(finding.Text, ":")
	for name, value := range c.flags {
		first, second, isList := strings.Cut(value, ",")
		if !isList || name == "--slo" {
			continue
		}

		trial.flags[name] = first
		if strings.HasPrefix(label, "With ") && slices.Contains(strings.Fields(label), second) {
			trial.flags[name] = second
		}
	}
	return trial
}

// double doubles the count of a flag whose default is 1.
func (c *adviceCommand) double(flag string) {
	c.flags[flag] = fmt.Sprint(2 * gjson.Parse(cmp.Or(c.flags[flag], "1")).Int())
}

func (c adviceCommand) args() []string {
	args := slices.Clone(c.words)
	if c.buckets != nil {
		args = append(args, c.buckets.fileName())
	}

	for _, name := range slices.Sorted(maps.Keys(c.flags)) {
		if strings.HasPrefix(name, "--") {
			args = append(args, name, c.flags[name])
		} else {
			args = append(args, "--set", name+"="+c.flags[name])
		}
	}
	return args
}

func (c adviceCommand) String() string { return "reprise " + strings.Join(c.args(), " ") }

// adviceServer is an instance, with roughly the prompt and output tokens that it serves in a second.
type adviceServer struct {
	flags                   string
	prefillRate, decodeRate float64
}

// adviceServers end with the one whose memory is too small for a benchmark of long prompts.
var adviceServers = []adviceServer{
	{flags: "--model llama-3.1-8b --gpu h100", prefillRate: 32000, decodeRate: 6000},
	{flags: "--model qwen3-8b --gpu a100", prefillRate: 12000, decodeRate: 3000},
	{flags: "--model qwen3-8b --gpu l40s", prefillRate: 11000, decodeRate: 1200},
	{flags: "--model qwen3-32b --gpu h200", prefillRate: 8500, decodeRate: 2000},
	{flags: "--model qwen3-32b --gpu h100 --tp 2", prefillRate: 14000, decodeRate: 2500},
	{flags: "--model llama-3.3-70b --gpu h100 --tp 4", prefillRate: 13000, decodeRate: 2500},
	{flags: "--model qwen3-30b-a3b --gpu h100", prefillRate: 40000, decodeRate: 2500},
	{flags: "--model qwen3-14b --gpu a100", prefillRate: 7000, decodeRate: 1600},
	{flags: "--model qwen3-8b --gpu 4090", prefillRate: 9000, decodeRate: 600},
}

// drawAdviceBenchmark draws equal, long prompts in a closed loop, with a limit on TPOT alone.
func drawAdviceBenchmark(random *rand.Rand) adviceCommand {
	server := drawItem(random, adviceServers[:len(adviceServers)-1]...)
	numClients := drawItem(random, 4, 5, 8, 16)
	return adviceCommand{words: []string{"simulate"}}.with(fmt.Sprintf(
		"%s --isl %d --osl %d --concurrency %d --num-prompts %d --slo %s",
		server.flags, drawItem(random, 4000, 8000, 16000), drawItem(random, 100, 200), numClients, 10*numClients,
		drawItem(random, "mean_tpot<=30ms", "p90_tpot<=50ms", "tpot<=40ms")))
}

// drawnLoadFlag is a flag that sets the load, with its value.
type drawnLoadFlag struct {
	name  string
	value float64
}

// drawAdviceCommand draws a small, ordinary run or sweep, at loads around the capacity of its fleet.
func drawAdviceCommand(random *rand.Rand) adviceCommand {
	server := drawItem(random, adviceServers...)
	lengths := drawItem(random, [][2]int{{500, 200}, {1000, 300}, {2000, 150}, {4000, 300}, {8000, 200}, {12000, 100}}...)
	input, output := lengths[0], lengths[1]
	traffic := drawItem(random, "means", "means", "benchmark", "log", "log")

	verb := drawItem(random, "simulate", "simulate", "simulate", "simulate", "sweep")
	command := adviceCommand{words: []string{verb}}.with(server.flags + drawItem(random, "", "", "", " --engine sglang"))
	size := command.drawFleet(random, traffic, input)

	requestS := float64(input)/server.prefillRate + float64(output)/server.decodeRate
	rate := drawnLoadFlag{"--rate", size * drawItem(random, 0.3, 0.5, 0.7, 0.9, 1.2) / requestS}
	clients := drawnLoadFlag{"--concurrency", size * drawItem(random, 4.0, 8, 16, 32)}

	var load drawnLoadFlag
	switch traffic {
	case "means":
		command = command.with(fmt.Sprintf("--input %d --output %d %s %s", input, output,
			drawItem(random, "", "", "--cached 50%"), drawItem(random, "", "", "--limit 500", "--duration 5m")))
		users := drawnLoadFlag{"--users", float64(max(2, int(30*rate.value)))}
		load = drawItem(random, rate, rate, clients, users)
	case "benchmark":
		command = command.with(fmt.Sprintf("--isl %d --osl %d --num-prompts %d", input, output, drawItem(random, 100, 200, 400)))
		load = drawItem(random, rate, clients, clients)
		if load == clients && random.Float64() < 0.3 {
			command = command.with(fmt.Sprintf("--rate %.3g", rate.value))
		}
	default:
		log := drawItem(random, "gateway.csv", "mooncake.jsonl.gz", "chat.jsonl", "agents.jsonl")
		command.words = append(command.words, log)
		load = drawLoadOfLog(random, log, size)
	}

	command.flags[load.name] = fmt.Sprintf("%.5g", load.value)
	if verb == "sweep" {
		command.flags[load.name] += fmt.Sprintf(",%.5g", 2*load.value)
		command.flags["--jobs"] = "1"
	}

	slo := drawItem(random, "", "ttft<=2s,tpot<=50ms", "ttft<=5s,tpot<=100ms", "p95_ttft<=2s", "p90_ttft<=3s,p90_tpot<=50ms",
		"mean_tpot<=30ms", "p99_itl<=100ms", "p95_e2e<=20s", "ttft<=3s", "mean_tps>=30")
	if slo != "" {
		command.flags["--slo"] = slo
	}
	return command
}

// drawFleet gives the command one pool, two pools or two buckets. It returns how many instances share the prompts.
func (c *adviceCommand) drawFleet(random *rand.Rand, traffic string, inputTokens int) (size float64) {
	switch shape := drawItem(random, "pool", "pool", "pool", "pool", "pair", "buckets"); {
	case shape == "pair":
		size = drawItem(random, 1.0, 2)
		c.flags["--prefill-instances"] = fmt.Sprint(size)
		c.flags["--decode-instances"] = drawItem(random, "1", "2")
	case shape == "buckets" && traffic != "benchmark":
		size = 2
		c.buckets = &bucketPair{border: inputTokens, numShort: drawItem(random, 1, 2), numLong: drawItem(random, 1, 2)}
		if traffic == "log" {
			c.buckets.border = 4096
		}
	default:
		size = drawItem(random, 1.0, 1, 2, 4)
		c.flags["--instances"] = fmt.Sprint(size)
		if router := drawItem(random, "", "", "kv_router", "llm_d"); router != "" && size > 1 {
			c.flags["--router"] = router
		}
	}
	return size
}

func drawLoadOfLog(random *rand.Rand, log string, size float64) drawnLoadFlag {
	users := drawnLoadFlag{"--users", 12 * size}
	if strings.HasPrefix(log, "mooncake") { // it has no sessions for users to repeat
		users.name = "--concurrency"
	}
	return drawItem(random,
		drawnLoadFlag{"--speedup", 1}, drawnLoadFlag{"--speedup", 2}, drawnLoadFlag{"--scale", 2},
		drawnLoadFlag{"--rate", size * drawItem(random, 0.5, 1)}, drawnLoadFlag{"--concurrency", 8 * size}, users)
}
