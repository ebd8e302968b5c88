package force

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/live/internal/llamacpp"
)

// Style says how a mode's requests are written for one server. It is comparable.
type Style struct {
	Endpoint *dialect.Endpoint
	Context  int       // the server's limit for prompt and output; 0 if unknown
	Text     *Spelling // nil: the prompt is sent as ids
	// Detokenize keeps the server's detokenizer on where the mode would turn it off.
	Detokenize bool
	Forcer     *llamacpp.Forcer // only for llama.cpp, where a grammar of token ids forces the output
	omit       string           // optional fields that are not sent, sorted; a string, to keep Style comparable
}

// mode is a forcing method in one server's style.
type mode struct {
	name  string
	level Level
	Style
}

func (m mode) Name() string { return m.name }
func (m mode) Level() Level { return m.level }
func (m mode) Path() string { return m.Endpoint.Path }

// Refuses implements [Mode].
func (m mode) Refuses(s *Sampling) string {
	if m.level == Floating {
		return s.refuseFree()
	}
	return s.refuseForced()
}

// StyleOf returns the style of a mode of this package.
func StyleOf(m Mode) Style { return m.(mode).Style }

// In returns m in another style.
func In(m Mode, s Style) Mode { return mode{m.Name(), m.Level(), s} }

// Omitted lists the optional fields that s leaves out.
func (s Style) Omitted() []string { return strings.Fields(s.omit) }

// Without returns a mode like m that also omits the given [Optional] fields.
func Without(m Mode, fields ...string) Mode {
	s := StyleOf(m)
	all := append(s.Omitted(), fields...)
	slices.Sort(all)
	s.omit = strings.Join(slices.Compact(all), " ")
	return In(m, s)
}

// The optional fields that callers need to know.
const (
	SaltField  = "cache_salt"
	UsageField = "stream_options"
)

// Optional lists the fields of a call's request that a server may refuse without ruling out the mode.
func Optional(m Mode, c *Call) []string {
	w := writer{mode: m.(mode), call: c}
	w.write(nil)
	return w.optional
}

// TellsLength reports whether the max_tokens of a request gives away its output length, which the recorded request
// could not know. A scheduler that reserves memory by max_tokens then behaves differently. limited says whether the
// recorded requests had a max_tokens.
func TellsLength(m Mode, limited bool) bool {
	// With OpenLimit, the plug-in ends the request itself, so max_tokens can be the recorded limit or the rest of the
	// context. Any other mode that forces the output sets max_tokens to the output length.
	if style := StyleOf(m); m.Name() == Plugin && style.Endpoint.OpenLimit {
		return !limited && style.Context == 0
	}
	return !limited || m.Level() > Floating
}

// Append implements [Mode].
func (m mode) Append(dst []byte, c *Call) []byte {
	w := writer{mode: m, call: c}
	return w.write(dst)
}

// writer writes one request.
type writer struct {
	mode
	call     *Call
	optional []string // the optional fields written
}

func (w *writer) write(dst []byte) []byte {
	o := begin(dst)
	c := w.call
	e := w.Endpoint
	o.string("model", c.Model)
	if w.Text != nil {
		o.string(e.Prompt, w.Text.of(c))
	} else {
		o.ids(e.Prompt, c.Prompt)
	}
	for _, option := range e.Options {
		w.offer(&o, option.Name, option.Value)
	}
	if e.Experts != "" && (c.Experts || c.Routes != "") {
		w.offer(&o, e.Experts, "true")
	}
	o.bool("stream", c.Stream)
	if c.Stream && e.Usage {
		w.offer(&o, UsageField, `{"include_usage":true}`)
	}
	if c.Salt != "" {
		w.offer(&o, SaltField, quoted(c.Salt))
	}
	if c.Priority != 0 {
		o.int("priority", int(c.Priority))
	}
	if e.Params == "" { // this endpoint has no nested object for the sampling parameters
		w.parameters(&o)
		return o.end()
	}
	p := o.open(e.Params)
	w.parameters(&p)
	o.close(p)
	return o.end()
}

// nameOf returns a parameter's name at the endpoint, or "" if it is not sent there.
func (w *writer) nameOf(parameter string) string {
	if name, renamed := w.Endpoint.Renamed[parameter]; renamed {
		return name
	}
	return parameter
}

// offer writes an optional field, unless it is omitted.
func (w *writer) offer(o *object, field, value string) {
	name := w.nameOf(field)
	if name == "" || w.omit != "" && slices.Contains(w.Omitted(), field) {
		return
	}
	if same, other := w.Endpoint.Values[dialect.Member{Name: field, Value: value}]; other {
		value = same
	}
	o.raw(name, value)
	w.optional = append(w.optional, field)
}

// parameters writes the sampling parameters, the limit and what forces the output.
func (w *writer) parameters(o *object) {
	c, limit := w.call, w.nameOf("max_tokens")
	sampling := func(uses use) { c.Sampling.each(uses, func(name, value string) { w.offer(o, name, value) }) }
	if w.Forcer != nil {
		sampling(shape)
		o.int(limit, c.N)
		o.members(w.Forcer.Members(c.Output))
		return
	}
	switch w.name {
	case Native: // vLLM truncates the ids to max_tokens, 16 by default in some versions
		o.int("n", 1)
		sampling(shape)
		o.int(limit, c.N)
		o.bool("ignore_eos", true)
		if name := w.Endpoint.Detokenize; name != "" {
			o.bool(name, w.Detokenize)
		}
		o.ids("trace_decode_token_ids", c.Output)
		w.arguments(o, nil)
	case Plugin:
		sampling(shape)
		o.int(limit, w.pluginLimit())
		if w.Endpoint.OpenLimit && string(c.Sampling.values["ignore_eos"]) == "true" { // it changes what the scheduler reserves
			o.bool("ignore_eos", true)
		}
		w.arguments(o, c.Output)
	case Length, Text:
		sampling(shape | seed)
		o.int(limit, c.N)
		w.offer(o, "min_tokens", strconv.Itoa(c.N))
		o.bool("ignore_eos", true)
	case None:
		sampling(shape | seed | end | grammar)
		o.int(limit, Most(w.mode, c))
	}
}

// pluginLimit returns the max_tokens of a request to the plug-in. That is the output length, unless the plug-in ends
// the request itself (OpenLimit). Then it is the recorded limit, or without one the room left in the context. The limit
// is cut to that room, but is never below the output length.
func (w *writer) pluginLimit() int {
	c := w.call
	switch room := w.Context - len(c.Prompt); {
	case !w.Endpoint.OpenLimit:
		return c.N
	case w.Context > 0:
		return max(c.N, min(room, c.Sampling.maxTokens(room)))
	}
	return max(c.N, c.Sampling.maxTokens(c.N))
}

// arguments writes the plug-in's arguments, if there are any.
func (w *writer) arguments(o *object, tokens []uint32) {
	if len(tokens) == 0 && w.call.Routes == "" {
		return
	}
	x := o.open(w.Endpoint.Arguments)
	if len(tokens) > 0 {
		x.ids("reprise_tokens", tokens)
	}
	if w.call.Routes != "" {
		x.string("reprise_routes", w.call.Routes)
	}
	o.close(x)
}
