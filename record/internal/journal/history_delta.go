package journal

// withoutBaseMessages returns the entry to write, without the digests, roles and tool result ids (Answers) of the first
// Keep messages, which the earlier call Base has. Every turn repeats the history, so a session's size would otherwise
// be quadratic.
func (e *Entry) withoutBaseMessages() *Entry {
	if e.Call == nil || e.Call.Talk == nil || e.Call.Talk.Keep == 0 {
		return e
	}

	c, t := *e.Call, *e.Call.Talk
	t.Chain = t.Chain[t.Keep:]
	t.Roles = t.Roles[t.Keep:]
	t.Answers = t.Answers[t.Answered:]
	t.Cut = true
	c.Talk = &t
	return &Entry{Call: &c}
}

// linkToBase connects a conversation that was cut to its base. If the base is missing or too short, as after damage to
// the journal, only the new messages remain.
func (t *ChatHistory) linkToBase(base *ChatHistory) {
	if base == nil ||
		t.Keep < 0 ||
		t.Keep > base.Len() ||
		t.Answered < 0 ||
		t.Answered > base.numToolResults() {
		t.Base = 0
		t.Keep = 0
		t.Answered = 0
		return
	}
	t.base = base
}

// Len returns the number of messages, including those that were cut.
func (t *ChatHistory) Len() int {
	if t.base == nil {
		return len(t.Roles)
	}
	return t.Keep + len(t.Roles)
}

// numToolResults returns the number of tool results, including those that were cut.
func (t *ChatHistory) numToolResults() int {
	if t.base == nil {
		return len(t.Answers)
	}
	return t.Answered + len(t.Answers)
}

// NewAnswers returns the ids of the tool results that are not among the first Keep messages.
func (t *ChatHistory) NewAnswers() []string {
	if t.base != nil {
		return t.Answers
	}
	return t.Answers[min(max(t.Answered, 0), len(t.Answers)):]
}

// Joined undoes [Entry.withoutBaseMessages]: its result has the digests, roles and answers of the whole conversation.
// The result is not cached, because keeping it for all calls would take memory quadratic in a session's length.
func (t *ChatHistory) Joined() *ChatHistory {
	if t == nil || t.base == nil {
		return t
	}

	joined, roles := *t, make([]byte, t.Len())
	joined.base = nil
	joined.Chain = make([]uint64, t.Len())
	joined.Answers = make([]string, t.numToolResults())

	messagesEnd, answersEnd := len(roles), len(joined.Answers)
	// Fill the lists from their ends: each conversation has its own last part, and its base has what comes before.
	for part := t; part != nil && messagesEnd+answersEnd > 0; part = part.base {
		messagesStart, answersStart :=
			min(part.Len()-len(part.Roles), messagesEnd),
			min(part.numToolResults()-len(part.Answers), answersEnd)
		copy(joined.Chain[messagesStart:messagesEnd], part.Chain)
		copy(roles[messagesStart:messagesEnd], part.Roles)
		copy(joined.Answers[answersStart:answersEnd], part.Answers)
		messagesEnd, answersEnd = messagesStart, answersStart
	}

	joined.Roles = string(roles)
	return &joined
}

// requestOnly returns the part of a conversation that later calls build on, for the call's spare copy.
func (t *ChatHistory) requestOnly() *ChatHistory {
	if t == nil {
		return nil
	}

	shared := *t
	shared.Reply = nil
	shared.Prompt = ""
	shared.Tools = nil
	shared.Said = nil
	shared.Quotes = nil
	shared.Parts = nil
	shared.Prompts = nil
	return &shared
}
