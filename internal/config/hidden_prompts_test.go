package config

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const (
	plainVLLM        = "vllm serve Qwen/Qwen3-8B"
	routerOfFour     = "vllm-router --worker-urls http://a:1 http://b:1 http://c:1 http://d:1"
	hidingFleet      = plainVLLM + " & " + routerOfFour
	routesByLoad     = "routes them by load"
	assumesSight     = "lets vllm-router see the prompts, but"
	logShowsSight    = "routing by load would give only"
	prefillConnector = ` --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_producer"}'`
	decodeConnector  = ` --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_consumer"}'`
)

func vllmInImage(tag string) string { return "docker run vllm/vllm-openai:" + tag + " Qwen/Qwen3-8B" }

func routerModes(plan *simulate.Plan) string {
	var modes []string
	for _, p := range plan.Pools {
		modes = append(modes, p.Router.Mode)
	}
	return strings.Join(modes, " ")
}

// scaleOutTexts joins the findings that name the flag.
func scaleOutTexts(findings metrics.Findings) (texts string) {
	for _, f := range findings {
		if strings.Contains(f.Text, scaleOutOption) {
			texts += f.Text
		}
	}
	return texts
}

func expectScaleOutFinding(t *testing.T, name string, findings metrics.Findings, want string) {
	t.Helper()
	if got := scaleOutTexts(findings); !strings.Contains(got, want) || (want == "" && got != "") {
		t.Errorf("%s: %q: want %q", name, got, want)
	}
}

func planOfOwnFleet(t *testing.T, base *Base) *simulate.Plan {
	t.Helper()
	point, err := base.Resolve()
	expect.NoError(t, err)
	return point.Plan()
}

func baseOfOwnFleet(t *testing.T, command string, set ...string) *Base {
	t.Helper()
	base, err := LoadBase(Sources{ServerCommand: command, Set: append(set, "latency.gpu=h100-sxm"), Traceless: true})
	expect.NoError(t, err)
	return base
}

func TestAnOwnRouterThatCannotSeePromptsRoutesByLoad(t *testing.T) {
	const pairRouter = " & vllm-router --vllm-pd-disaggregation --prefill http://a:1 --prefill http://b:1" +
		" --decode http://c:1 --decode http://d:1"

	for _, c := range []struct{ name, command, set, modes, finding string }{
		{name: "no flag", command: hidingFleet, modes: byLoadMode, finding: "that clients send text"},
		{name: "0.32", command: vllmInImage("v0.32.0") + " & " + routerOfFour, modes: byLoadMode, finding: routesByLoad},
		{name: "0.31", command: vllmInImage("v0.31.0") + " & " + routerOfFour, modes: byCacheMode, finding: "chats with tools"},
		{name: "0.29", command: vllmInImage("v0.29.0") + " & " + routerOfFour, modes: byCacheMode},
		{name: "an old llm-d", command: "docker run llm-d-cuda:v0.7.1 " + hidingFleet, modes: byCacheMode},
		{name: "negated", command: plainVLLM + " --no-enable-scale-out & " + routerOfFour, modes: byLoadMode, finding: routesByLoad},
		{name: "the flag", command: plainVLLM + " --enable-scale-out & " + routerOfFour, modes: byCacheMode},

		{name: "a router that matches text", command: "pip install vllm-router==0.1.16.1; " + hidingFleet, modes: byCacheMode},
		{
			name:    "the first router that asks",
			command: plainVLLM + " & docker run vllm/vllm-router:v0.1.17 " + routerOfFour,
			modes:   byLoadMode, finding: routesByLoad,
		},
		{name: "another router", command: plainVLLM + " & smg --worker-urls http://a:1 http://b:1", modes: byCacheMode},
		{name: "gRPC", command: plainVLLM + " & vllm-router --worker-urls grpc://a:1 grpc://b:1", modes: byCacheMode},

		{name: "another engine", command: hidingFleet, set: "engine.backend=sglang", modes: byCacheMode},
		{name: "a stated mode", command: hidingFleet, set: "cluster.router.mode=cache_aware", modes: byCacheMode, finding: assumesSight},
		{
			name: "a stated router", command: plainVLLM, set: "cluster.router.mode=cache_aware cluster.num_instances=2",
			modes: byCacheMode, finding: assumesSight,
		},

		{
			name:    "the flag in the prefill pool",
			command: plainVLLM + prefillConnector + " --enable-scale-out & " + plainVLLM + decodeConnector + pairRouter,
			modes:   byCacheMode + " " + byLoadMode, finding: routesByLoad,
		},
		{
			name:    "the flag in the decode pool",
			command: plainVLLM + prefillConnector + " & " + plainVLLM + decodeConnector + " --enable-scale-out" + pairRouter,
			modes:   byLoadMode + " " + byCacheMode, finding: routesByLoad,
		},
	} {
		plan := planOfOwnFleet(t, baseOfOwnFleet(t, c.command, strings.Fields(c.set)...))

		expect.Equal(t, c.name, routerModes(plan), c.modes)
		expectScaleOutFinding(t, c.name, plan.Findings, c.finding)
	}
}

func TestASearchSeesPromptsAndTodaysFleetDoesNot(t *testing.T) {
	searched := baseOfOwnFleet(t, hidingFleet).WithShownPrompts()
	searched, err := searched.With(keys.Assign("--instances", numInstancesKey, "8"))
	expect.NoError(t, err)
	today, err := searched.AsDeployed()
	expect.NoError(t, err)

	expect.Equal(t, "the search", routerModes(planOfOwnFleet(t, searched)), byCacheMode)
	expectScaleOutFinding(t, "the search", planOfOwnFleet(t, searched).Findings, "")
	expect.Equal(t, "today", routerModes(planOfOwnFleet(t, today)), byLoadMode)
	expect.Equal(t, "today's own settings", len(today.ShownPromptSettings()), 0)
	expect.Equal(t, "what the search has changed", fmt.Sprintf("%s", searched.ShownPromptSettings()),
		`[{cluster.router.mode "cache_aware"}]`)
	expect.Says(t, "today's file", string(today.YAML(".")), byLoadMode)
	expect.Equal(t, "a fit", routerModes(planOfOwnFleet(t, today.AsMeasured())), byCacheMode)
}

func TestOnlyAnOldRouterTakesTheFirstOfTiedServers(t *testing.T) {
	for pin, takesFirst := range map[string]bool{"": false, "==0.1.17": true, "==0.1.18": false} {
		plan := planOfOwnFleet(t, baseOfOwnFleet(t, "pip install vllm-router"+pin+"; "+hidingFleet))
		expect.Equal(t, pin, plan.Pools[0].Router.TakesFirstOfTied, takesFirst)
		expect.Equal(t, pin+", by load", plan.Pools[0].Router.DrawsLeastLoaded, !takesFirst)
	}
}

func TestLeastLoadedBreaksTiesAsTheRouterThatRunsIt(t *testing.T) {
	const stated = "cluster.router.mode=least_loaded"
	const sglang = "python3 -m sglang.launch_server --model-path Qwen/Qwen3-8B"
	const dynamo = "python3 -m dynamo.frontend --router-mode least-loaded & python3 -m dynamo.vllm --model Qwen/Qwen3-8B"

	for _, c := range []struct {
		name, command, set string
		draws              bool
	}{
		{name: "vLLM gets vllm-router", command: plainVLLM, set: stated, draws: true},
		{name: "SGLang gets sglang-router", command: sglang, set: stated},
		{name: "the user's vllm-router", command: sglang + " & " + routerOfFour, set: stated, draws: true},
		{name: "Dynamo's own mode", command: dynamo},
		{name: "AISimulate", command: plainVLLM, set: stated + " engine.rules=aisimulate-0.13"},
	} {
		router := planOfOwnFleet(t, baseOfOwnFleet(t, c.command, strings.Fields(c.set)...)).Pools[0].Router

		expect.Equal(t, c.name+": the mode", router.Mode, byLoadMode)
		expect.Equal(t, c.name, router.DrawsLeastLoaded, c.draws)
	}
}

// writeConversations writes a log of 60 conversations. Each turn has the previous prompt and its output, and 512 new
// tokens. hasHit says whether a later turn found the previous prompt in a cache. The log lacks that column if it is nil.
func writeConversations(t *testing.T, hasHit func(session, turn int) bool) string {
	t.Helper()
	const sessions, turns, firstTokens, outputTokens, newTokens = 60, 3, 2048, 64, 512

	jitter := rand.New(rand.NewPCG(1, 2)) // a fixed order would bring turns back to their servers
	log := "timestamp,session_id,input_tokens,output_tokens" + textIf(hasHit != nil, ",cached_tokens") + "\n"
	for turn := range turns {
		for session := range sessions {
			promptTokens := firstTokens + turn*(outputTokens+newTokens)
			seconds := 10*float64(turn) + 8*jitter.Float64()
			log += fmt.Sprintf("%.2f,s%d,%d,%d", 1.7e9+seconds, session, promptTokens, outputTokens)

			switch {
			case hasHit == nil:
			case turn > 0 && hasHit(session, turn):
				log += fmt.Sprint(",", promptTokens-newTokens-outputTokens)
			default:
				log += ",0"
			}
			log += "\n"
		}
	}

	path := filepath.Join(t.TempDir(), "log.csv")
	expect.NoError(t, os.WriteFile(path, []byte(log), 0o666))
	return path
}

// simulateOwnFleet returns the finished simulation, and its hit rate.
func simulateOwnFleet(t *testing.T, sources Sources) (*Simulation, float64) {
	t.Helper()
	sources.Set = append(sources.Set, "latency.gpu=h100-sxm")
	c, err := Load(sources)
	expect.NoError(t, err)

	var cachedTokens, promptTokens float64
	s, err := Prepare(context.Background(), c, Options{Row: func(r *metrics.Row) {
		cachedTokens += float64(r.CachedTokens)
		promptTokens += float64(r.InputTokens)
	}})
	expect.NoError(t, err)
	_, err = s.Run(context.Background())
	expect.NoError(t, err)
	return s, cachedTokens / promptTokens
}

// hitsByChance holds among four servers for a quarter of the second turns, and for 7 in 16 of the third.
func hitsByChance(session, turn int) bool { return session%16 < 1+3*turn }

func TestOnlyAHitRateThatNeedsAffinityOverrulesTheGuess(t *testing.T) {
	for _, c := range []struct {
		name          string
		hasHit        func(session, turn int) bool
		mode, finding string
	}{
		{name: "every turn hits", hasHit: func(int, int) bool { return true }, mode: byCacheMode, finding: logShowsSight},
		{name: "hits by chance", hasHit: hitsByChance, mode: byLoadMode, finding: routesByLoad},
		{name: "no counts", mode: byLoadMode, finding: routesByLoad},
	} {
		log, dir := writeConversations(t, c.hasHit), filepath.Join(t.TempDir(), "run")
		first, hitRate := simulateOwnFleet(t, Sources{ServerCommand: hidingFleet, Trace: []string{log}, Out: dir})
		repeated, repeatedHitRate := simulateOwnFleet(t, Sources{File: filepath.Join(dir, rundir.InfoFile), Out: t.TempDir()})

		searched := baseOfOwnFleet(t, hidingFleet, "trace.path=["+log+"]")
		_, err := searched.OpenTraceForFleet()
		expect.NoError(t, err)

		for name, plan := range map[string]*simulate.Plan{
			"the run": first.Plan(), "its repeat": repeated.Plan(), "a study": planOfOwnFleet(t, searched),
		} {
			expect.Equal(t, c.name+", "+name, routerModes(plan), c.mode)
			expectScaleOutFinding(t, c.name+", "+name, plan.Findings, c.finding)
		}
		expect.Equal(t, c.name+": the hit rate of the repeat", repeatedHitRate, hitRate)

		// Routing by load must not lose the logged hits a second time.
		if logged := loggedHitRate(first.Trace()); c.hasHit != nil && math.Abs(hitRate-*logged) > 0.07 {
			t.Errorf("%s: the run has a hit rate of %.2f, and the log of %.2f", c.name, hitRate, *logged)
		}
	}
}

func TestInferredSessionsDoNotOverruleTheGuess(t *testing.T) {
	// Each second turn hits the first prompt of its conversation, whose length no other has.
	const conversations = 80
	text := "timestamp,input_tokens,output_tokens,cached_tokens\n"
	for i := range conversations {
		firstTokens := 2048 + 128*i
		text += fmt.Sprintf("%d,%d,16,0\n", 1_700_000_000+10*i, firstTokens)
		text += fmt.Sprintf("%d,%d,16,%d\n", 1_700_000_005+10*i, firstTokens+64, firstTokens)
	}
	log := filepath.Join(t.TempDir(), "log.csv")
	expect.NoError(t, os.WriteFile(log, []byte(text), 0o666))

	s, hitRate := simulateOwnFleet(t, Sources{ServerCommand: hidingFleet, Trace: []string{log}, Out: t.TempDir()})

	expectScaleOutFinding(t, "the guess", s.Plan().Findings.Of(metrics.Caution), "probably routes")
	if logged := *loggedHitRate(s.Trace()); math.Abs(hitRate-logged) > 0.07 {
		t.Errorf("the run has a hit rate of %.2f, and the log of %.2f", hitRate, logged)
	}
}

func TestAStoredRunReadsAnotherTraceByItsOwnRules(t *testing.T) {
	log, dir := writeConversations(t, hitsByChance), filepath.Join(t.TempDir(), "run")
	first, _ := simulateOwnFleet(t, Sources{ServerCommand: hidingFleet, Trace: []string{log}, Out: dir})
	expectScaleOutFinding(t, "the first run", first.Plan().Findings, "repeats its session's history")

	next, _ := simulateOwnFleet(t, Sources{
		File: filepath.Join(dir, rundir.InfoFile), Trace: []string{"../../examples/agents.jsonl"}, Out: t.TempDir(),
	})

	expect.Equal(t, "the router", routerModes(next.Plan()), byLoadMode)
}

func TestToolCallsAreHiddenEvenByAServerThatOnlyLacksTheRoute(t *testing.T) {
	command := vllmInImage("v0.30.0") + " & " + routerOfFour
	for path, mode := range map[string]string{writeConversations(t, nil): byCacheMode, "../../examples/agents.jsonl": byLoadMode} {
		base := baseOfOwnFleet(t, command, "trace.path=["+path+"]")

		_, err := base.OpenTraceForFleet()

		expect.NoError(t, err)
		expect.Equal(t, path, routerModes(planOfOwnFleet(t, base)), mode)
	}
}

func TestAReplayOfTokenIDsIsPredictedWithAffinity(t *testing.T) {
	log := writeConversations(t, nil)
	for sendsText, mode := range map[bool]string{false: byCacheMode, true: byLoadMode} {
		base := baseOfOwnFleet(t, hidingFleet, "trace.path=["+log+"]")
		opened, err := base.OpenTrace()
		expect.NoError(t, err)
		point, err := base.Resolve()
		expect.NoError(t, err)
		options, err := point.ForReplay(context.Background(), opened, Options{})
		expect.NoError(t, err)

		dir := t.TempDir()
		replay := &rundir.Live{Targets: make([]rundir.Target, 1), SendsText: sendsText}
		expect.NoError(t, options.Predict(context.Background(), work.Spec{Trace: opened}, replay, dir, dir))

		stored, err := LoadBase(Sources{File: filepath.Join(dir, rundir.InfoFile)})
		expect.NoError(t, err)
		expect.Equal(t, fmt.Sprint("text: ", sendsText), routerModes(planOfOwnFleet(t, stored)), mode)
	}
}

func TestAnUnknownImageOfLLMDIsACaution(t *testing.T) {
	for tag, want := range map[string]string{
		"v0.5.1":     "vllm-0.32",
		"v0.9.0-rc1": "vllm-0.32 with a caution",
		"v9.0.0":     "vllm-0.36 with a caution",
	} {
		plan := planOfOwnFleet(t, baseOfOwnFleet(t, "docker run ghcr.io/llm-d/llm-d-cuda:"+tag+" "+plainVLLM))

		hasCaution := plan.Findings.Of(metrics.Caution).Has("deployment_reading")
		expect.Equal(t, tag, plan.Pools[0].Engine.Rules+textIf(hasCaution, " with a caution"), want)
	}
}
