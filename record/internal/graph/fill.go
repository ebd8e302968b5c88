package graph

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/trace"
)

// fillWait makes a call wait for its causes. Only the time that they leave over becomes tool runs or think time,
// because no server can change those. before is the agent's previous call or nil, and runs are the marked tool runs.
func (t *taskOrder) fillWait(it, before *pendingNode, causes, runs []*pendingNode) {
	others := lists.Filter(causes, func(o *pendingNode) bool { return o != before })
	readyMs := lastToEnd(slices.Concat(causes, runs)).end
	startsInTool := it.runsInToolOf(it.asker) && (it.opensConversation() || slices.Contains(causes, it.asker))

	switch {
	case len(runs) > 0, len(it.newResults) > 0 && before.hasMarkedRuns:
		for _, run := range runs {
			trimMarkedRun(run, others)
			isInsideRun := func(o *pendingNode) bool { return o.parentSession == "" && run.mayHaveMade(o) }
			it.mayHideCall = it.mayHideCall || slices.ContainsFunc(others, isInsideRun)
		}
	case len(it.newResults) > 0:
		runs = t.runsForResults(it, before, others)
	case startsInTool:
		runs = t.runsBeforeNestedCall(it, causes)
	case it.isUserTurn:
		runs = t.pauseBefore(it, before, causes)
	}

	// A cause needs no edge if a run waits for it, and the previous call needs none if anything else leads to it.
	awaited := slices.DeleteFunc(slices.Concat(others, runs), func(o *pendingNode) bool {
		return slices.ContainsFunc(runs, func(run *pendingNode) bool { return run.start >= o.end && run.waitsFor(o) })
	})
	visited := map[*pendingNode]bool{}
	if before != nil && !slices.ContainsFunc(awaited, func(o *pendingNode) bool { return o.dependsOn(before, visited) }) {
		awaited = append(awaited, before)
	}
	it.wait(true, awaited...)

	if slices.ContainsFunc(t.looseEnds, func(o *pendingNode) bool { return o.open && o.end > readyMs && !o.returnsToAsker() }) {
		it.mayHideCall = true
	}
}

// runsForResults infers the runs of the tools whose results a call brings. A proxy sees only when all results were
// ready, so each duration is an upper bound. A tool that ran a sub-agent gets no run for that time.
func (b *builder) runsForResults(it, before *pendingNode, others []*pendingNode) (runs []*pendingNode) {
	last := lastToEnd(append([]*pendingNode{before}, others...))
	isHidden := last.endsWait(before.end, it.start)

	plainTools := b.toolsWithoutSubAgent(it, before, others, isHidden)
	for _, i := range plainTools {
		run := b.toolRun(before, i, it, []*pendingNode{before})
		if isHidden {
			run.end = run.start // until estimateHiddenRuns
			run.inferred.hiddenUntilMs = last.end
		} else if last != before {
			it.mayHideCall = true
		}
	}

	// If every tool made calls of its own, one of them went on after the last of those. A summary follows the tools.
	wentOn := last.asker == before && !last.isDelegated && !last.isSummary && it.start-last.end >= overheadMs
	if len(plainTools) == 0 && wentOn {
		return []*pendingNode{b.toolRun(before, b.likeliestTool(last, it), it, others)}
	}

	for _, i := range it.newResults {
		if run := b.runs[toolCall{before, i}]; run != nil {
			runs = append(runs, run)
		}
	}
	return runs
}

// toolsWithoutSubAgent returns those of a call's new results that neither a run nor another call explains. Sub-agents
// of unknown tool calls explain the rest only if there are enough of them, since any tool may be the one without.
func (b *builder) toolsWithoutSubAgent(it, before *pendingNode, others []*pendingNode, isHidden bool) []int {
	explainedIDs := slices.Clone(it.quotedResults)
	subAgents := 0
	for _, o := range others {
		if o.asker == before {
			explainedIDs = append(explainedIDs, o.toolID)
		}
		if o.asker == before || (isHidden && (o.asker != nil || o.start >= before.end)) {
			subAgents++
		}
	}
	if subAgents >= len(it.newResults) {
		return nil
	}

	return lists.Filter(it.newResults, func(i int) bool {
		return b.runs[toolCall{before, i}] == nil && !slices.Contains(explainedIDs, before.call.Talk.Tools[i].ID)
	})
}

// runsBeforeNestedCall infers what ran before a call in its asker's wait for tools: all of them before a summary, or
// else the tool that made the call. A tool that only passes its argument on to a sub-agent does no work of its own.
func (b *builder) runsBeforeNestedCall(it *pendingNode, causes []*pendingNode) (runs []*pendingNode) {
	asker := it.asker
	last := lastToEnd(causes)

	switch {
	case it.isDelegated || asker.hasMarkedRuns:
	case it.isSummary && last == asker:
		for _, i := range asker.resultCall.newResults {
			runs = append(runs, b.toolRun(asker, i, it, causes))
		}
	case it.start-last.end >= overheadMs:
		runs = append(runs, b.toolRun(asker, b.likeliestTool(it, asker.resultCall), it, causes))
	}
	return runs
}

// likeliestTool returns the index of the tool call that made a nested call. If no text shows that, it is the first one
// without a run among those whose results resultCall brings.
func (b *builder) likeliestTool(nested, resultCall *pendingNode) int {
	if i := toolIndex(nested.asker, nested.toolID); i >= 0 {
		return i
	}
	hasNoRun := func(i int) bool { return b.runs[toolCall{nested.asker, i}] == nil }
	return resultCall.newResults[max(0, slices.IndexFunc(resultCall.newResults, hasNoRun))]
}

// toolRun returns a run of asker's tool call i that lasts from the end of causes to the start of next. Calls that
// follow the same causes share the run.
func (b *builder) toolRun(asker *pendingNode, i int, next *pendingNode, causes []*pendingNode) *pendingNode {
	key := toolCall{asker, i}
	if run := b.runs[key]; run != nil && !slices.ContainsFunc(causes, func(o *pendingNode) bool { return !run.waitsFor(o) }) {
		return run
	}

	resultCall := cmp.Or(asker.resultCall, next)
	b.runs[key] = &pendingNode{
		kind: trace.Tool, id: fmt.Sprintf("%s/t%d", asker.id, i), name: asker.call.Talk.Tools[i].Name,
		session: resultCall.session, inferred: &toolUse{asker: asker, user: resultCall, index: i},
	}
	b.addBetween(causes, b.runs[key], next)
	return b.runs[key]
}

// pauseBefore infers the think time before a user message. There is none if the message comes from another agent.
func (b *builder) pauseBefore(it, before *pendingNode, causes []*pendingNode) []*pendingNode {
	isNotice := slices.ContainsFunc(causes, func(o *pendingNode) bool { return o != before && o.isDelegated })
	last := lastToEnd(causes)
	isReaction := len(causes) > 1 && (it.start-last.end < quickReactionMs || last.endsWait(before.end, it.start))
	if isNotice || isReaction || it.hasNewPrompt {
		return nil
	}

	pause := &pendingNode{kind: trace.Think, id: before.id + "/w", session: it.session}
	if name := b.journal.Start.PauseTool; name != "" { // the agent sends this tool's results as user messages
		if it.matchedBy == Dropped { // the agent rejected the response, so it ran no tool
			return nil
		}
		pause.kind = trace.Tool
		pause.id = before.id + "/t"
		pause.name = name
	}
	b.addBetween(causes, pause, it)
	return []*pendingNode{pause}
}

// addBetween adds an inferred item that fills the time from the end of causes to the start of next.
func (b *builder) addBetween(causes []*pendingNode, it, next *pendingNode) {
	it.family = next.family
	it.start = min(lastToEnd(causes).end, next.start)
	it.end = next.start
	b.addInferred(it, causes...)
	it.placed = next.placed - 1 // the stable sort in group then puts it directly before next
}

// addInferred adds an inferred item as a node that waits for causes.
func (b *builder) addInferred(it *pendingNode, causes ...*pendingNode) {
	it.wait(true, causes...)
	b.claim(it)
	b.put(it)
}

// mayHaveMade reports whether the call o lies inside a marked tool run, and is not known to belong to another tool.
func (it *pendingNode) mayHaveMade(o *pendingNode) bool {
	isOfOtherTool := o.toolID != "" && o.toolID != it.mark.Tool && toolIndex(o.asker, it.mark.Tool) >= 0
	return o.start >= it.start && o.end <= it.end && o.placed > it.placed && !isOfOtherTool
}

// trimMarkedRun ends a marked tool run where its sub-agent begins, if the run ended just after that sub-agent.
func trimMarkedRun(run *pendingNode, causes []*pendingNode) {
	nestedCalls := lists.Filter(causes, func(o *pendingNode) bool { return run.mayHaveMade(o) && o.endsWait(run.start, run.end) })
	if len(nestedCalls) == 0 {
		return
	}

	first := lastToEnd(nestedCalls)
	for o := first; o != nil && o.placed > run.placed; o = o.lastAwaited().source() {
		first = o
	}
	if len(first.newResults) > 0 { // that agent was at work before the run began
		return
	}

	run.end = first.start
	if first.evidence != Stated || first.isSpawned {
		first.wait(true, run)
	}
}

// estimateHiddenRuns gives a tool run whose end a sub-agent hid the median duration of that tool's other runs. If the
// run lasted until its result was sent, it would include the sub-agent's model time.
func (b *builder) estimateHiddenRuns() {
	var hiddenRuns []*pendingNode
	durationsByTool := map[string][]float64{}
	for _, it := range b.items {
		switch {
		case it.inferred != nil && it.inferred.hiddenUntilMs > 0:
			hiddenRuns = append(hiddenRuns, it)
		case it.kind == trace.Tool:
			durationsByTool[it.name] = append(durationsByTool[it.name], it.end-it.start)
		}
	}
	for _, durations := range durationsByTool {
		slices.Sort(durations)
	}

	for _, run := range hiddenRuns {
		if durations := durationsByTool[run.name]; len(durations) > 0 {
			run.end = min(run.start+durations[(len(durations)-1)/2], run.inferred.hiddenUntilMs)
		}
	}
	b.noteItems(hiddenRuns, "tool run",
		"the end of %s is unknown, because the agent also waited for a sub-agent (first: %s): each takes the median time of that tool's other runs, or none")
}
