package script

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// formatWords writes words with a bar between them, so that their boundaries are visible.
func formatWords(words []Word) string {
	var texts []string
	for _, w := range words {
		texts = append(texts, w.String())
	}
	return strings.Join(texts, "|")
}

// showCalls writes calls with semicolons between them. One that repeats an unknown number of times ends in "…".
func showCalls(calls []Call) string {
	var texts []string
	for _, c := range calls {
		text := formatWords(c.Words)
		if c.Repeated {
			text += "…"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}

func mustRead(t *testing.T, text string) []Call {
	t.Helper()
	calls, err := Read(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return calls
}

// checkCalls reads each script, and compares its calls.
func checkCalls(t *testing.T, cases [][2]string) {
	t.Helper()
	for _, c := range cases {
		if got := showCalls(mustRead(t, c[0])); got != c[1] {
			t.Errorf("%s:\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}

func TestWordsExpandAsInAShell(t *testing.T) {
	checkCalls(t, [][2]string{
		{`p 'a $b' "c d" e\ f "\$g\h" ""`, `p|a $b|c d|e f|$g\h|`},
		{"p a \\\n  b", "p|a|b"},
		{`A="x  y"; p $A "$A"`, "p|x|y|x  y"},
		{`A="x y"; p -$A-`, "p|-x|y-"},
		{`A=; p $A "$A"`, "p|"},
		{`A=x; A+=y; export B=$A; p $B`, "p|xy"},
		{`A=(x "y z"); A+=(w); p "${A[@]}" ${A[@]}`, "p|x|y z|w|x|y|z|w"},
		{`E=; p ${U:-1} ${E:-2} "${E-3}" "${U:+4}"`, "p|1|2||"},
		{`A=x; p ${A:-1} ${A:+2} ${A:?}`, "p|x|2|x"},
		{`: ${A:=1}; p $A`, "p|1"},
		{`N=4; p $((2*(N+1))) $((-7/2)) $(($N%3)) $((0x10+010))`, "p|10|-3|1|24"},
	})
}

func TestWhatOnlyARunningScriptKnowsStaysUnknown(t *testing.T) {
	checkCalls(t, [][2]string{
		{`p $A x${B}y ${C:?} "${D[@]}"`, "p|${A}|x${B}y|${C}|${D}"},
		{`p $1 ${2:-8}`, "p|${1}|${2}"},
		{`p $(nproc) $(POD_IP)`, "p|${}|${POD_IP}"},
		{`A=abc; p ${#A} ${A%c} ${A/a/b} ${A:1}`, "p|${A}|${A}|${A}|${A}"},
		{`A=(x y); A[0]=z; p $A`, "p|${A}"},
		{`A=1; B=2; read A; unset B; p $A $B`, "p|${A}|${B}"},
		{`p $((N+1)) $((1+$M)) $((1/0)) $((2**3))`, "p|${N}|${M}|${}|${}"},
		{`A=1; B=2; C=3; ((A*=B)); let "C = C + 1"; p $A $B $C`, "p|${A}|2|${C}"},
		{`A=1; B=2; : $((A++)); ((--B)); p $A $B`, "p|${A}|${B}"},
		{`A=1; ((A == 1 || A <= 2 || A != 3)); p $A`, "p|1"},
	})
}

func TestAssignmentsReachAsFarAsInAShell(t *testing.T) {
	checkCalls(t, [][2]string{
		{`A=1; (A=2; p $A); q $A`, "p|2; q|1"},
		{`A=1; { A=2; }; p $A`, "p|2"},
		{`A=1; A=2 p $A; q $A`, "p|1; q|1"},
		{`A=1; env A=2 sh -c 'p $A; A=3'; q $A`, "p|2; q|1"},
		{`f() { A=2; }; A=1; f; p $A`, "p|2"},
		{`f() { local A=2 B; local A=3; B=4; p $A $B; }; A=1; f; q $A $B`, "p|3|4; q|1|${B}"},
	})
}

func TestFunctionsAndInnerShellsAreFollowed(t *testing.T) {
	checkCalls(t, [][2]string{
		{`f() { p $1; shift; q "$@"; }; f a "b c" d`, "p|a; q|b c|d"},
		{`f() { p ${1:-x}; }; q`, "q; p|${1}"},
		{`set -- a b c; shift 2; p "$@"`, "p|c"},
		{`/bin/bash -o pipefail --login -ec 'p $1' name a`, "p|a"},
		{`bash start.sh -c x`, "bash|start.sh|-c|x"},
		{`C="p 'a b'"; eval $C`, "p|a b"},
		{`echo p; printf q; time r | s`, "r; s"},
		{"p a \\\n # b \\\n c", "p|a; c"},
	})
}

func TestWhatABranchAssignsIsUnknownAfterIt(t *testing.T) {
	checkCalls(t, [][2]string{
		{`A=1; if t; then A=2; p $A; else q $A; fi; r $A`, "t; p|2; q|1; r|${A}"},
		{`A=1; if t; then A=1; fi; p $A`, "t; p|1"},
		{`A=1; if t; then A=2; exit; fi; p $A`, "t; exit; p|1"},
		{`A=(x); t && A+=(y); p "${A[@]}"`, "t; p|x|${A}"},
		{`t && A=1 && p $A; q $A`, "t; p|1; q|${A}"},
		{`A=1; t || A=2; p $A`, "t; p|${A}"},
		{`set -- a; if t; then set -- "$@" b; fi; p "$@"`, "t; p|a|${}"},
	})
}

func TestOnlyALoopOverAKnownListIsUnrolled(t *testing.T) {
	checkCalls(t, [][2]string{
		{`L="0 1"; for i in $L; do p $((80+i)); done`, "p|80; p|81"},
		{`for i in $L; do p $i; done; q`, "p|${i}…; q"},
		{`for i in {0..3}; do p; done`, "p…"},
		{`for f in *.json; do p; done`, "p…"},
		{`for ((i=0; i<2; i++)); do p; done`, "p…"},
		{`for i in 1 2 3; do t && continue; p & done`, "t; continue; p…"},
		{`for i in 1 2 3; do p && break; done`, "p; break"},
		{`for i in 1 2; do p $i & while t; do break; done; done`, "p|1; t; break; p|2; t; break"},
		{`while t; do p; done`, "t; p"},
		{`while t; do p & q; done`, "t; p…; q"},
		{`f() { p & }; until t; do f; done`, "t; p…"},
		{`while t; do p & wait; done`, "t; p; wait"},
		{`while t; do p; done &`, "t; p"},
	})
}

func TestOfExclusiveBranchesTheLargestRuns(t *testing.T) {
	for _, c := range []struct{ script, want string }{
		{`a & b`, "a; b"},
		{`a || b`, "a"},
		{`a && b`, "a; b"},
		{`if [[ $X ]]; then a; else b; fi; c`, "a; c"},
		{`if [[ $X ]]; then a; else b & c; fi`, "b; c"},
		{`if [[ $X ]]; then exec a; fi; b & c`, "b; c"},
		{`case $X in 0) a;; 1) b;; esac`, "a"},
		{`case $1 in one) a;; 0) b;; 1) c;; esac`, "b; c"}, // Each node runs the branch of its number.
	} {
		calls := mustRead(t, c.script)

		var running []Call
		for i, runs := range RunTogether(calls) {
			if runs {
				running = append(running, calls[i])
			}
		}

		if got := showCalls(running); got != c.want {
			t.Errorf("%s: %s: want %s", c.script, got, c.want)
		}
	}
}

func TestADefaultHoldsOnlyIfTheEnvironmentIsKnown(t *testing.T) {
	words := []Word{Plain("sh"), Plain("-c"), Plain("p ${A:-1} ${B:-2}")}
	for open, want := range map[bool]string{false: "p|8|2", true: "p|8|${B}"} {
		calls, err := Run(words, Environment{
			Values: map[string]Word{"A": Plain("8")},
			Open:   open,
		})

		if got := showCalls(calls); err != nil || got != want {
			t.Errorf("open %v: %s, %v: want %s", open, got, err, want)
		}
	}
}

func TestACallKeepsTheVariablesOfItsMoment(t *testing.T) {
	var got []string
	for _, c := range mustRead(t, `A=1; p; A=2 q; A=3; r`) {
		got = append(got, formatWords(c.Variables["A"]))
	}

	if fmt.Sprint(got) != "[1 2 3]" {
		t.Errorf("A is %v: want 1, 2 and 3", got)
	}
}

func TestScriptsThatGrowWithoutBoundAreRefused(t *testing.T) {
	for _, c := range []struct{ script, want string }{
		{"f() { f; }; f", "expand beyond the limit"},
		{`A='eval $A'; eval $A`, "expand beyond the limit"},
		{"A=x" + strings.Repeat("; A=$A$A", 30), "expand beyond the limit"},
		{strings.Repeat("x", MaxText+1), "more than the limit of 131,072"},
	} {
		_, err := Read(c.script)

		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.30s: %v: want %q", c.script, err, c.want)
		}
	}
}

func TestASyntaxErrorNamesItsPlace(t *testing.T) {
	_, err := Run([]Word{Plain("sh"), Plain("-c"), wordWithSpans(`p a "b`)}, Environment{})

	got, ok := errors.AsType[*SyntaxError](err)
	if !ok || got.At != (Span{4, 5}) {
		t.Errorf("%#v: want a syntax error at the open quote", err)
	}
}

func TestACommentMayHaveAnotherEncoding(t *testing.T) {
	if got := showCalls(mustRead(t, "# Gr\xfc\xdfe \ufffd\nvllm serve m")); got != "vllm|serve|m" {
		t.Errorf("got the calls %q", got)
	}
}
