package journal

// cut returns the entry to write, without the digests, roles and tool result ids (Answers) of the first Keep messages,
// which the earlier call Base has. Every turn repeats the history, so a session's size would otherwise be quadratic.
func (e *Entry) cut() *Entry {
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

// link connects a conversation that was cut to its base. If the base is missing or too short, as after damage to the
// journal, only the new messages remain.
func (t *Talk) link(base *Talk) {
	if base == nil || t.Keep < 0 || t.Keep > base.Len() || t.Answered < 0 || t.Answered > base.answers() {
		t.Base = 0
		t.Keep = 0
		t.Answered = 0
		return
	}
	t.base = base
}

// Len returns the number of messages, including those that were cut.
func (t *Talk) Len() int {
	if t.base == nil {
		return len(t.Roles)
	}
	return t.Keep + len(t.Roles)
}

// answers returns the number of tool results, including those that were cut.
func (t *Talk) answers() int {
	if t.base == nil {
		return len(t.Answers)
	}
	return t.Answered + len(t.Answers)
}

// NewAnswers returns the ids of the tool results that are not among the first Keep messages.
func (t *Talk) NewAnswers() []string {
	if t.base != nil {
		return t.Answers
	}
	return t.Answers[min(max(t.Answered, 0), len(t.Answers)):]
}

// Joined undoes cut: its result has the digests, roles and answers of the whole conversation. The result is not cached,
// because keeping it for all calls would take memory quadratic in a session's length.
func (t *Talk) Joined() *Talk {
	if t == nil || t.base == nil {
		return t
	}
	whole, roles := *t, make([]byte, t.Len())
	whole.base = nil
	whole.Chain = make([]uint64, t.Len())
	whole.Answers = make([]string, t.answers())
	messages, answers := len(roles), len(whole.Answers)
	// Fill the lists from their ends: each conversation has its own last part, and its base has what comes before.
	for part := t; part != nil && messages+answers > 0; part = part.base {
		from, answered := min(part.Len()-len(part.Roles), messages), min(part.answers()-len(part.Answers), answers)
		copy(whole.Chain[from:messages], part.Chain)
		copy(roles[from:messages], part.Roles)
		copy(whole.Answers[answered:answers], part.Answers)
		messages, answers = from, answered
	}
	whole.Roles = string(roles)
	return &whole
}

// request returns the part of a conversation that later calls build on, for the call's spare copy.
func (t *Talk) request() *Talk {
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
