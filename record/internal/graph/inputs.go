package graph

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/record/internal/journal"
)

// conversation is a set of calls that continue each other.
type conversation struct {
	firstCall  *pendingNode
	latestCall *pendingNode // of the calls that have been read
	// looseEnds holds the unquoted answers of the conversation's sub-agents, until its next call waits for them.
	looseEnds []*pendingNode
}

// launch says on whose behalf a call runs. It is zero for a main agent.
type launch struct {
	asker       *pendingNode // the call that started the sub-agent
	toolID      string       // the asker's tool call that did so; "" if unknown
	isDelegated bool         // the sub-agent's prompt is an argument of that tool call
	isSummary   bool         // the answer comes back beside the results of the asker's tools, and not as one of them
}

// callInputs is what a request shows about the calls before it.
type callInputs struct {
	launch
	conversation  *conversation
	inputs        []*pendingNode // the calls whose output the request holds; the one that it continues comes first
	isSpawned     bool           // a spawn mark has given it one of its inputs
	newResults    []int          // indexes of the previous call's tool calls whose results the request brings
	quotedResults []string       // ids of the tool calls whose result is the answer of one of the inputs
	isUserTurn    bool           // the request has a new user message
	goesBack      bool           // its conversation has had other calls since the one that it continues
	hasNewPrompt  bool           // it is the first call for the prompt that a tool call delegated
}

func (it *pendingNode) opensConversation() bool { return it.conversation.firstCall == it }

// readInputs finds a call's conversation and its inputs. It makes no edges.
func (b *builder) readInputs(it *pendingNode) {
	before := it.continues
	// A sub-agent may begin with a copy of its parent's messages.
	isFork := before != nil && b.counts[it.session] == 1 && it.parentSession == before.session
	if before == nil || isFork {
		b.readFirstCall(it)
	} else {
		b.readNextCall(it, before)
	}
	it.conversation.latestCall = it

	for _, input := range it.inputs {
		// A sub-agent's answer is for its asker, even if the sub-agent gets another prompt later.
		if input != before || !it.hasNewPrompt {
			input.open = false
		}
		input.isQuoted = input.isQuoted || input != before
	}
}

// readFirstCall reads the call that opens a conversation.
func (b *builder) readFirstCall(it *pendingNode) {
	it.conversation = &conversation{firstCall: it}
	from := b.origin(it)
	it.inputs = lists.Filter(from.calls, func(o *pendingNode) bool { return o.family == it.family })
	if from.asked != nil && from.asked.by.family == it.family {
		it.takePrompt(from.asked)
	}
}

func (it *pendingNode) takePrompt(d *delegation) {
	it.launch = launch{asker: d.by, toolID: d.tool, isDelegated: true}
	it.hasNewPrompt = true
}

// readNextCall reads a call that continues the conversation of before.
func (b *builder) readNextCall(it, before *pendingNode) {
	it.conversation = before.conversation
	it.inputs = []*pendingNode{before}
	if before.isDelegated {
		it.launch = before.launch
	}

	it.readNewMessages(before)
	if len(it.newResults) > 0 && before.resultCall == nil {
		before.resultCall = it
	}

	// The first call with a tool's result has waited for that tool, whatever other branches did meanwhile.
	latest := it.conversation.latestCall
	it.goesBack = latest != before && before.resultCall != it && latest.start >= before.end && latest.end <= it.start
	if it.goesBack {
		it.inputs = append(it.inputs, latest)
	}
	if it.call.Talk == nil {
		return
	}

	if it.isUserTurn && it.origin == nil && it.matchedBy != Dropped { // origin: the prompt was looked up before
		isOtherAgent := func(by *pendingNode) bool { return by.family == it.family && by.conversation != it.conversation }
		if d := b.delegation(it, isOtherAgent); d != nil {
			it.inputs = append(it.inputs, d.by)
			it.takePrompt(d)
		}
	}

	for _, quote := range slices.Concat(it.call.Talk.Quotes, it.call.Talk.Parts) {
		if author := b.quoteAuthor(it, quote); author != nil {
			b.families.merge(it.family, author.family)
			it.addQuotedInput(author, quote.Result)
		}
	}
}

// readNewMessages notes what a request brings after the response of before: a user message, or results of its tools.
func (it *pendingNode) readNewMessages(before *pendingNode) {
	talk := it.call.Talk.Joined()
	if talk == nil {
		return
	}

	it.isUserTurn = newUser(before.call.Talk, talk, it.matchedBy)
	for _, id := range talk.Answers {
		if i := toolIndex(before, id); i >= 0 && it.matchedBy != Dropped && !slices.Contains(it.newResults, i) {
			it.newResults = append(it.newResults, i)
		}
	}
}

// quoteAuthor returns the call whose answer an ongoing conversation quotes, or nil. Several calls may have said the
// same, so it tries the likeliest first.
func (b *builder) quoteAuthor(it *pendingNode, quote journal.Quote) *pendingNode {
	if quote.Arg != "" { // it repeats a tool argument, not the answer
		return nil
	}

	before := it.continues
	answer := b.bySeq[quote.Of].said()
	isOwnAnswer := b.quoted(quote, func(o *pendingNode) bool { return o.conversation == it.conversation }) != nil
	isExplained := isOwnAnswer || slices.ContainsFunc(it.inputs, func(o *pendingNode) bool { return o.said() == answer })
	// Another task needs more evidence than equal text, which unrelated users get too. Either it began while the
	// conversation waited, or a message passes on all of a recent answer that nobody else gave.
	isPassedOn := quote.Result == "" && !quote.Again && len(b.index.byAnswer[answer.digest]) == 1 &&
		slices.Contains(it.call.Talk.Quotes, quote)
	mayJoin := func(o *pendingNode) bool { return o.family.unnamed && !isOwnAnswer && it.evidence != Stated }

	for _, isLikely := range []func(o *pendingNode) bool{
		func(o *pendingNode) bool { return o.open && o.asker != nil && o.asker.conversation == it.conversation },
		func(o *pendingNode) bool { return o.open && o.family == it.family },
		func(o *pendingNode) bool { return o.open && mayJoin(o) && o.family.calls[0].start >= before.end },
		func(o *pendingNode) bool { return o.family == it.family && !isExplained },
		func(o *pendingNode) bool { return isPassedOn && mayJoin(o) && o.end > before.start },
	} {
		fits := func(o *pendingNode) bool { return o.end <= it.start && isLikely(o) && !slices.Contains(it.inputs, o) }
		if author := b.quoted(quote, fits); author != nil {
			return author
		}
	}
	return nil
}

// addQuotedInput adds a call whose answer the request quotes: in the result of the tool call toolID, or in another
// message if that is empty.
func (it *pendingNode) addQuotedInput(author *pendingNode, toolID string) {
	before := it.continues
	it.inputs = append(it.inputs, author)
	if author.end > before.end || (author.open && author.isDelegated) { // otherwise a tool has only looked it up
		it.quotedResults = append(it.quotedResults, toolID)
	}

	// A framework may wrap a sub-agent's prompt, so that only the way of its answer shows who asked. The sub-agent's
	// first call then lies in the wait, and nothing else in the wait explains that call.
	first := author
	for !first.opensConversation() && first.continues.start >= before.end {
		first = first.continues
	}
	beganInWait := first.start >= before.end && first.placed > before.placed && len(first.newResults) == 0
	isUnexplained := len(first.inputs) == 0 || (len(it.newResults) > 0 && lastToEnd(first.inputs).end <= before.end)
	if beganInWait && isUnexplained && first.asker == nil {
		first.launch = launch{asker: before, toolID: toolID, isSummary: toolID == ""}
	}
}

// toolIndex returns the index of a tool call id in o's response, or -1.
func toolIndex(o *pendingNode, id string) int {
	if o.call.Talk == nil || id == "" {
		return -1
	}
	return slices.IndexFunc(o.call.Talk.Tools, func(tool journal.ToolCall) bool { return tool.ID == id })
}

// newUser reports whether the second conversation has a user message after the response to the first. The evidence that
// links the two says where the new messages begin: after the last assistant message if the history was edited
// (Repeated), at the start if the server holds the history (Response), and otherwise after the first one's messages.
func newUser(before, now *journal.Talk, evidence string) bool {
	known := 0
	if evidence == Repeated {
		known = strings.LastIndexByte(now.Roles, 'a') + 1
	} else if evidence != Response {
		if before == nil {
			return false
		}
		known = min(before.Len(), len(now.Roles))
	}
	return strings.ContainsRune(now.Roles[known:], 'u')
}
