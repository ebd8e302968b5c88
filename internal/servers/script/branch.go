package script

import (
	"maps"
	"regexp"
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

// arm is one of the branches of a choice, which exclude each other.
type arm struct{ choice, index int }

// exits is the choice between the branches that end the script, and the rest of the script.
const exits = -1

// branch is a part of a script that may or may not run.
type branch struct {
	body []*syntax.Stmt
	// node: the script's argument selects it by a number. Each machine of a fleet runs one such branch.
	node bool
}

// choose reads branches. Afterwards, what any of them has assigned is unknown.
func (r *reader) choose(branches ...branch) {
	r.choices++
	choice := r.choices
	before := r.variables
	outer := r.frame
	path := r.arms
	after := r.snapshot()
	for i, b := range branches {
		switch {
		case b.node:
			r.arms = append(slices.Clip(path), arm{choice, -1})
		case endsScript(b.body):
			r.choices++
			r.arms = append(slices.Clip(path), arm{choice, i}, arm{exits, r.choices})
		default:
			r.arms = append(slices.Clip(path), arm{choice, i})
		}
		r.variables = before
		r.variables = r.snapshot()
		r.statements(b.body)
		if !endsScript(b.body) {
			for name, items := range r.variables {
				after[name] = merged(name, before[name], items, after[name])
			}
			if !sameText(outer.arguments, r.arguments) {
				after["@"] = merged("", outer.arguments, r.arguments, outer.arguments)
			}
		}
		r.frame = outer
	}
	if arguments, changed := after["@"]; changed {
		r.arguments = arguments
		delete(after, "@")
	}
	r.variables = after
	r.arms = path
}

func sameText(a, b []Word) bool {
	return slices.EqualFunc(a, b, func(x, y Word) bool { return x.text == y.text })
}

// merged returns what is known of a variable after a branch changed it from before to now, given what
// is known from the other branches. If the branch only appended items, the earlier ones stay known.
func merged(name string, before, now, known []Word) []Word {
	switch appended := len(now) > len(before) && sameText(before, now[:len(before)]); {
	case sameText(before, now):
		return known
	case appended && len(known) >= len(before) && sameText(before, known[:len(before)]):
		return append(slices.Clip(before), Unknown(name))
	}
	return []Word{Unknown(name)}
}

func endsScript(body []*syntax.Stmt) bool {
	if len(body) == 0 {
		return false
	}
	last := body[len(body)-1]
	call, _ := last.Cmd.(*syntax.CallExpr)
	if call == nil || len(call.Args) == 0 || last.Background {
		return false
	}
	return call.Args[0].Lit() == "exit" || call.Args[0].Lit() == "exec" && len(call.Args) > 1
}

func (r *reader) binary(c *syntax.BinaryCmd) {
	switch c.Op {
	case syntax.AndStmt: // each command of a chain runs only after all before it
		chain := []*syntax.Stmt{c.Y}
		first := c.X
		for inner, ok := first.Cmd.(*syntax.BinaryCmd); ok && inner.Op == syntax.AndStmt; inner, ok = first.Cmd.(*syntax.BinaryCmd) {
			chain = append(chain, inner.Y)
			first = inner.X
		}
		slices.Reverse(chain)
		r.statement(first)
		r.choose(branch{body: chain})
	case syntax.OrStmt: // the second command stands in for the first
		r.choices++
		path := r.arms
		choice := r.choices
		r.arms = append(slices.Clip(path), arm{choice, 0})
		r.statement(c.X)
		r.arms = append(slices.Clip(path), arm{choice, 1})
		r.choose(branch{body: []*syntax.Stmt{c.Y}})
		r.arms = path
	default:
		r.statement(c.X)
		r.statement(c.Y)
	}
}

func (r *reader) ifClause(c *syntax.IfClause) {
	var branches []branch
	for ; c != nil; c = c.Else {
		r.statements(c.Cond)
		branches = append(branches, branch{body: c.Then})
	}
	r.choose(branches...)
}

var number = regexp.MustCompile(`^\d+$`)

func (r *reader) caseClause(c *syntax.CaseClause) {
	byArgument := r.value(c.Word, false).text == Unknown("1").text
	var branches []branch
	for _, item := range c.Items {
		numbered := slices.ContainsFunc(item.Patterns, func(w *syntax.Word) bool { return number.MatchString(w.Lit()) })
		branches = append(branches, branch{item.Stmts, byArgument && numbered})
	}
	r.choose(branches...)
}

// loop reads once the body of a loop whose rounds are not known. What it starts in the background piles up with
// each round, unless the loop also waits for a process or kills one, as a loop that restarts a server does.
func (r *reader) loop(condition, body []*syntax.Stmt) {
	outer := r.background
	r.background = false // A loop that runs in the background still waits for its own commands.
	first := len(r.calls)
	r.statements(condition)
	r.choose(branch{body: body})
	r.background = outer
	calls := r.calls[first:]
	restarts := slices.ContainsFunc(calls, func(c Call) bool { return slices.Contains([]string{"wait", "kill", "pkill"}, c.Words[0].text) })
	for i := range calls {
		calls[i].Repeated = calls[i].Repeated || calls[i].background && !restarts
		calls[i].background = calls[i].background || outer
	}
}

// forClause reads the body once for each item of a known list. It reads it once if the list is unknown, or if
// rounds may be skipped.
func (r *reader) forClause(c *syntax.ForClause) {
	if loop, ok := c.Loop.(*syntax.WordIter); ok {
		items := r.words(loop.Items)
		known := len(items) > 0 && !unknownList.MatchString(Join(items...).text)
		if known && !mayJump(c) {
			for _, item := range items {
				r.variables[loop.Name.Value] = []Word{item}
				r.statements(c.Do)
			}
			return
		}
		if known {
			r.variables[loop.Name.Value] = items[:1]
			r.loop(nil, c.Do)
			return
		}
		r.variables[loop.Name.Value] = []Word{Unknown(loop.Name.Value)}
	}
	outer := r.repeated
	r.repeated = true
	r.choose(branch{body: c.Do})
	r.repeated = outer
}

// mayJump reports whether a loop has a break or a continue outside the loops within it.
func mayJump(loop *syntax.ForClause) (found bool) {
	syntax.Walk(loop, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.WhileClause, *syntax.ForClause:
			return node == loop
		case *syntax.CallExpr:
			found = found || len(n.Args) > 0 && slices.Contains([]string{"break", "continue"}, n.Args[0].Lit())
		}
		return true
	})
	return found
}

// unknownList matches variables, patterns of file names and ranges in braces.
var unknownList = regexp.MustCompile(`[*?{` + opening + `]`)

// Together reports which of some calls run together. Of branches that exclude each other, it takes the
// first one with the most calls.
func Together(calls []Call) []bool {
	path := func(c Call) []arm {
		if slices.ContainsFunc(c.arms, func(a arm) bool { return a.choice == exits }) {
			return c.arms
		}
		return append(slices.Clip(c.arms), arm{exits, 0})
	}
	counts := map[arm]int{}
	for _, c := range calls {
		for _, a := range path(c) {
			counts[a]++
		}
	}
	order := make([]int, len(calls))
	weights := make([]int, len(calls)) // the calls in the smallest branch around each
	for i, c := range calls {
		order[i] = i
		weights[i] = len(calls)
		for _, a := range path(c) {
			weights[i] = min(weights[i], counts[a])
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return weights[b] - weights[a] })
	taken := map[int]int{}
	together := make([]bool, len(calls))
	for _, i := range order {
		own := map[int]int{}
		together[i] = true
		for _, a := range path(calls[i]) {
			own[a.choice] = a.index
		}
		for choice, index := range own {
			if other, decided := taken[choice]; decided && other != index {
				together[i] = false
			}
		}
		if together[i] {
			maps.Copy(taken, own)
		}
	}
	return together
}
