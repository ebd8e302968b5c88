package transform_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/workload/transform"
)

const plainHeader = `{"schema":"reprise.trace","version":1,"block_size":2,"ids":"global"}` + "\n"

// byDefault is the redaction of a user who gives no flag, except that its salt is not random.
var byDefault = transform.Redaction{Salt: "salt"}

func redactAndReopen(t *testing.T, original trace.Trace, redaction transform.Redaction) trace.Trace {
	redacted := mustGet(transform.Redact(original, redaction))
	return saveAndReopen(t, redacted, mustGet(redacted.Tasks()))
}

func nativeText(t trace.Trace) string {
	var text strings.Builder
	writer := mustGet(trace.NewWriter(&text, t.Header()))
	mustGet(trace.Save(writer, mustGet(t.Tasks())))
	return text.String()
}

// oneCall returns a trace of one call with the given fields.
func oneCall(t *testing.T, fields string) trace.Trace {
	return openTraceText(t, plainHeader+`{"id":"a","kind":"llm",`+fields+"}\n")
}

func TestCopiesWithOneSaltShareWhatTheirOriginalsShared(t *testing.T) {
	var before, after [][]uint32
	for seed := range uint64(3) {
		original := branchingTrace(t, seed, 500)
		before = append(before, contextsOf(original)...)
		after = append(after, contextsOf(redactAndReopen(t, original, byDefault))...)
	}

	for i := range before {
		expect.Equal(t, "the length of a context", len(after[i]), len(before[i]))
		for k := range i {
			what := fmt.Sprintf("the prefix of calls %d and %d", i, k)
			expect.Equal(t, what, lists.CommonPrefixLen(after[i], after[k]), lists.CommonPrefixLen(before[i], before[k]))
		}
	}
}

func TestHashedIDsShowNoFrequencyAndAvoidSpecialTokens(t *testing.T) {
	const numTokens = 2000
	original := oneCall(t, `"input":{"tokens":[7`+strings.Repeat(",7", numTokens-2)+`]},"output":{"tokens":[7]}`)

	ids := contextsOf(redactAndReopen(t, original, byDefault))[0]

	// Of 2,000 uniform draws from the 28,544 ids from 256 to 28,799, about 70 repeat an earlier one.
	slices.Sort(ids)
	expect.Equal(t, "all are in the range", ids[0] >= 256 && ids[numTokens-1] < 28_800, true)
	expect.Equal(t, "nearly all differ", len(slices.Compact(ids)) > numTokens-120, true)
}

// Users read new copies together with stored ones. The expected values are from Python's hashlib and hmac, the Python
// package xxhash, and openssl enc -aes-128-ecb.
func TestASaltGivesTheSameIDsInEveryVersion(t *testing.T) {
	original := oneCall(t, `"input":{"tokens":[1,2]},"output":{"tokens":[3]}`)

	redacted := redactAndReopen(t, original, transform.Redaction{Salt: "abc"})

	expect.Equal(t, "the ids", contextsOf(redacted)[0], []uint32{27569, 28086, 19698})
	expect.Equal(t, "the salt's digest", redacted.Header().SaltDigest, "4e08ef2a1ca2f8e982ef479c8d1ed98f")
}

func TestNoTokenIDSurvivesWhereverItStands(t *testing.T) {
	const lengths = `"input":{"length":3},"output":{"length":1}`
	for name, fields := range map[string]string{
		"a prompt":                  `"input":{"tokens":[77777]},"output":{"length":1}`,
		"an output after a length":  `"input":{"length":3},"output":{"tokens":[77777]}`,
		"an output after block ids": `"input":{"length":3,"hash_ids":[1,2]},"output":{"tokens":[77777]}`,
		"only a retokenized output": `"input":{"length":3},"output":{"tokens":[77777],"retokenized_from":2}`,
		"a bias":                    lengths + `,"sampling":{"logit_bias":{"77777":-100}}`,
		"a list of stop tokens":     lengths + `,"sampling":{"stop_token_ids":[77777]}`,
		"expert ids":                `"input":{"tokens":[1]},"output":{"length":1},"experts":{"key":"77777"}`,
	} {
		original := oneCall(t, fields)

		hidden := nativeText(redactAndReopen(t, original, byDefault))
		kept := nativeText(redactAndReopen(t, original, transform.Redaction{}))

		expect.Equal(t, name+", by default", strings.Contains(hidden, "77777"), false)
		expect.Equal(t, name+", without a salt", strings.Contains(kept, "77777"), true)
	}
}

func TestEqualOutputsOfDifferentPromptsDoNotLookAlike(t *testing.T) {
	const row = `{"id":%q,"kind":"llm","input":{%s},"output":{"tokens":[5,6]}}` + "\n"
	original := openTraceText(t, plainHeader+
		fmt.Sprintf(row, "a", `"length":2`)+
		fmt.Sprintf(row, "b", `"length":2`)+
		fmt.Sprintf(row, "c", `"length":2,"hash_ids":[1]`)+
		fmt.Sprintf(row, "d", `"length":2,"hash_ids":[2]`))

	outputs := contextsOf(redactAndReopen(t, original, byDefault))

	slices.SortFunc(outputs, slices.Compare)
	expect.Equal(t, "distinct outputs", len(slices.CompactFunc(outputs, slices.Equal)), 4)
}

func TestAPromptStillRepeatsARetokenizedOutput(t *testing.T) {
	original := openTraceText(t, plainHeader+
		`{"id":"a","task":"t","kind":"llm","input":{"tokens":[1]},"output":{"tokens":[2,3],"retokenized_from":5}}`+"\n"+
		`{"id":"b","task":"t","kind":"llm","after":[{"id":"a"}],"input":{"extends":"a","keep":3},"output":{"length":1}}`+"\n")

	redacted := redactAndReopen(t, original, byDefault)

	firstCall := &mustGet(tasks.All(redacted))[0].Nodes[0]
	expect.Equal(t, "the repeated ids", contextsOf(redacted)[1][1:], tasks.RetokenizedOutput(firstCall))
}

func TestATraceWithoutTokenIDsLosesItsOtherIDsToo(t *testing.T) {
	original := oneCall(t, `"input":{"length":3,"hash_ids":[1,2]},"output":{"length":1},"experts":{"key":"a"}`)

	hidden := redactAndReopen(t, original, byDefault)
	kept := redactAndReopen(t, original, transform.Redaction{})

	expect.Equal(t, "the block ids stay", strings.Contains(nativeText(hidden), "[1,2]"), false)
	expect.Equal(t, "the experts stay", strings.Contains(nativeText(hidden), "experts"), false)
	expect.Equal(t, "the header", hidden.Header(), original.Header())
	expect.Equal(t, "without a salt", nativeText(kept), nativeText(original))
}

func TestTheHeaderHoldsNoDigestThatIsKnownWithoutTheSalt(t *testing.T) {
	original := openTraceText(t, `{"schema":"reprise.trace","version":1,"source":{"digest":"sha256:77777"}}`+"\n"+
		`{"id":"a","kind":"llm","input":{"tokens":[1]},"output":{"length":1}}`+"\n")

	first := redactAndReopen(t, original, transform.Redaction{Salt: "first"})
	second := redactAndReopen(t, original, transform.Redaction{Salt: "second"})
	twice := redactAndReopen(t, first, transform.Redaction{Salt: "second"})

	expect.Equal(t, "the sources are equal", first.Header().Source == second.Header().Source, false)
	expect.Equal(t, "two salts look equal", first.Header().SaltDigest == second.Header().SaltDigest, false)
	expect.Equal(t, "one and two passes look equal", twice.Header().SaltDigest == second.Header().SaltDigest, false)
}

func TestTenantsOfSeparateCopiesStayApart(t *testing.T) {
	aliasOf := func(tenant string) string {
		original := oneCall(t, `"input":{"tokens":[1]},"output":{"length":1},"sampling":{"cache_salt":"`+tenant+`"}`)
		return tasks.CacheSalt(&mustGet(tasks.All(redactAndReopen(t, original, byDefault)))[0].Nodes[0])
	}

	alias := aliasOf("north")

	expect.Equal(t, "the alias has the name", strings.Contains(alias, "north"), false)
	expect.Equal(t, "the same tenant", aliasOf("north"), alias)
	expect.Equal(t, "another tenant has it too", aliasOf("south") == alias, false)
}

func TestAMixKnowsTheSaltsOfItsParts(t *testing.T) {
	recorded := oneCall(t, `"input":{"tokens":[1]},"output":{"length":1}`)
	hashed := redactAndReopen(t, recorded, byDefault)
	for _, c := range []struct {
		name             string
		other            trace.Trace
		hasOnlyHashedIDs bool
	}{
		{name: "the same salt", other: hashed, hasOnlyHashedIDs: true},
		{name: "no ids", other: oneCall(t, `"input":{"length":1},"output":{"length":1}`), hasOnlyHashedIDs: true},
		{name: "recorded ids", other: recorded},
	} {
		mixed := mustGet(transform.Mix([]trace.Trace{c.other, hashed}, []string{"a", "b"}, transform.MixOptions{}))

		expect.Equal(t, c.name+": some are hashed", mixed.Header().HasHashedIDs(), true)
		expect.Equal(t, c.name+": all are hashed", mixed.Header().HasOnlyHashedIDs(), c.hasOnlyHashedIDs)
		expect.Equal(t, c.name+": no note", len(mixed.Report().Notes) == 0, c.hasOnlyHashedIDs)
	}
}
