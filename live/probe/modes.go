package probe

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/live/wire"
)

// A server's features cannot be told from its version, and a gateway hides even the kind of server. So each forcing
// mode is tried with a short call (a trial), on each endpoint that the server may have. dialect.OpenAI stands for a
// server that is not identified yet, and a trial that reveals the server replaces it.

// Probe calls use low ids (single bytes), which every model has.
var (
	trialPrompt = []uint32{11, 12, 13, 14, 15, 16, 17, 18}
	trialOutput = []uint32{31, 22, 27}
)

// mode returns the forcing mode that a constant of package force names.
func mode(name string) force.Mode {
	m, err := force.Find(name)
	if err != nil {
		panic(err) // the names are constants
	}
	return m
}

// tryModes fills in c.Ways. The mode Length is tried first, since that trial shows which endpoint takes token ids, and
// which optional fields the endpoint refuses.
func (p *Prober) tryModes(ctx context.Context, c *Capabilities) {
	length := p.tryEach(ctx, c, force.Length, func(d *dialect.Dialect) []*dialect.Endpoint { return d.Plain })
	c.Ways = []Way{length}
	p.describeLoaded(ctx, c)
	native := p.tryNative(ctx, c)
	plugin := p.tryEach(ctx, c, force.Plugin, func(d *dialect.Dialect) []*dialect.Endpoint { return d.Plugin })
	if c.Dialect.ByGrammar != nil { // llama.cpp
		plugin.Why = c.Dialect.Name + " needs none"
	}
	none := length // a server that takes a forced length also takes a free one
	none.Mode = force.In(mode(force.None), force.StyleOf(length.Mode))
	if !length.Works {
		none, _ = p.try(ctx, c, none.Mode)
	}
	c.Ways = []Way{native, plugin, length, none}
	if length.Works {
		return
	}
	// The server may take no token ids at all, so try text.
	text := *p.TryText(ctx, c)
	if none := c.Way(none.Mode); !none.Works {
		if asText, _ := p.try(ctx, c, force.In(none.Mode, force.StyleOf(text.Mode))); asText.Works {
			*none = asText
		}
	}
}

// tryEach tries a mode on the endpoints that the server may have, until one works. An endpoint that forces tokens
// reveals the kind of server behind a gateway. If all fail, the result is the failure that got furthest (see progress).
func (p *Prober) tryEach(ctx context.Context, c *Capabilities, name string, endpoints func(*dialect.Dialect) []*dialect.Endpoint) Way {
	best := Way{Mode: mode(name), Why: c.Dialect.Name + " has no way to force tokens"}
	var (
		tried    []*dialect.Endpoint
		furthest *wire.Answer
	)
	for _, d := range c.Dialect.Candidates() {
		for _, e := range endpoints(d) {
			if slices.Contains(tried, e) || c.rulesOut(name, e, furthest) {
				continue
			}
			tried = append(tried, e)
			w, a := p.try(ctx, c, c.styled(name, e))
			if c.Dialect == dialect.OpenAI && w.Works && w.Mode.Level() >= force.Tokens {
				c.Dialect = d
			}
			if w.Works {
				return w
			}
			if furthest == nil || progress(a) > progress(furthest) {
				best, furthest = w, a
			}
		}
	}
	if furthest != nil {
		best.Advice = advice(c.Dialect, name, furthest)
	}
	return best
}

// rulesOut reports whether earlier trials make an endpoint pointless. For Length, another endpoint has answered with
// the wrong length already. For Plugin, Length (c.Ways[0]) has worked on another path, so only that path is tried.
func (c *Capabilities) rulesOut(name string, e *dialect.Endpoint, furthest *wire.Answer) bool {
	if name == force.Length {
		return furthest != nil && furthest.Failure == nil
	}
	return name == force.Plugin && c.Ways[0].Works && c.Ways[0].Mode.Path() != e.Path
}

// styled returns a mode for an endpoint, without the fields that its path is known to refuse.
func (c *Capabilities) styled(name string, e *dialect.Endpoint) force.Mode {
	m := force.In(mode(name), force.Style{Endpoint: e, Context: c.MaxModelLen})
	for _, w := range c.Ways {
		if w.Works && w.Mode.Path() == e.Path {
			m = force.Without(m, force.StyleOf(w.Mode).Omitted()...)
		}
	}
	return m
}

// progress ranks failed trials by how far they got: a missing route is lowest, then a refusal, then a wrong answer.
func progress(a *wire.Answer) int {
	switch {
	case a.Failure == nil:
		return 2
	case a.Failure.Status == http.StatusNotFound:
		return 0
	}
	return 1
}

// advice returns how to enable a mode after a failed trial.
func advice(d *dialect.Dialect, name string, a *wire.Answer) string {
	f := a.Failure
	if f == nil && len(a.IDs) == 0 && name != force.Length {
		return "no token ids come back, so forcing cannot be verified"
	}
	for _, r := range d.Advice.Remedies {
		fitsWrongAnswer := f == nil && r.Status == 0 && r.Text == ""
		fitsStatus := f != nil && (r.Status == 0 || r.Status == f.Status)
		fitsFailure := fitsStatus && strings.Contains(f.Detail, r.Text)
		if r.Mode == name && (fitsWrongAnswer || fitsFailure) {
			return r.Advice
		}
	}
	return ""
}

// TryText returns the result of sending a prompt as text, which is tried only on demand. It picks the
// spelling that the server tokenizes closest to one token for each id.
func (p *Prober) TryText(ctx context.Context, c *Capabilities) *Way {
	m := mode(force.Text)
	if w := c.Way(m); w != nil {
		return w
	}
	style := force.StyleOf(c.styled(force.Text, cmp.Or(c.Dialect, dialect.OpenAI).Plain[0]))
	var best Way
	least := math.Inf(1)
	for _, style.Text = range force.Spellings {
		w, a := p.try(ctx, c, force.In(m, style))
		off := math.MaxFloat64 // relative distance from one token for each id
		if a.Usage != nil {
			off = math.Abs(math.Log(float64(a.Usage.PromptTokens) / textTrial))
		}
		if best.Mode == nil || w.Works && off < least {
			best = w
			least = off
			style = force.StyleOf(w.Mode)
		}
		if !w.Works || off < 0.1 { // within about 10 % is close enough
			break
		}
	}
	c.Ways = slices.Insert(c.Ways, len(c.Ways)-1, best)
	return c.Way(m)
}

// textTrial is the length of a trial's prompt as text: enough to tell how it is tokenized.
const textTrial = 64

// try sends a short call in mode m. If the response has fields that only one kind of server sends, that identifies the
// server.
func (p *Prober) try(ctx context.Context, c *Capabilities, m force.Mode) (Way, *wire.Answer) {
	call := p.call(c.Model, trialPrompt, trialOutput)
	if force.StyleOf(m).Text != nil {
		call.Prompt = patterned(textTrial)
	}
	call.Experts = true
	var a *wire.Answer
	if m.Level() >= force.Tokens { // the trial of Length has already found the refused fields
		a = p.send(ctx, m, call)
	} else {
		m, a = p.negotiate(ctx, m, call)
	}
	if c.Dialect == dialect.OpenAI && a.From != nil {
		c.Dialect = a.From
	}
	w := Way{Mode: m}
	if a.Failure != nil {
		w.Why = brief(a.Failure.Detail)
		if a.Failure.Status > 0 {
			w.Why = fmt.Sprintf("%d: %s", a.Failure.Status, w.Why)
		}
		return w, a
	}
	w.Times = a.Times != nil
	w.IDs = len(a.IDs) > 0
	w.Experts = a.Experts != "" || a.FlatExperts != ""
	w.Repeats = a.Repeats
	for _, d := range m.Differences(call, a) {
		w.Why = d.String()
		return w, a
	}
	w.Works = true
	return w, a
}

// brief shortens a server's message, which may go on to list all known fields or to repeat the request.
func brief(message string) string {
	const most = 160
	message, _, _ = strings.Cut(message, ", expected one of")
	if runes := []rune(message); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return message
}

// negotiate sends a call, and leaves out the optional fields that the server refuses. Servers word their refusals
// differently, so it drops all such fields and restores them one by one. If the call fails even without them, it
// returns m unchanged, with that failure.
func (p *Prober) negotiate(ctx context.Context, m force.Mode, call *force.Call) (force.Mode, *wire.Answer) {
	a := p.send(ctx, m, call)
	if f := a.Failure; f == nil || f.Status != http.StatusBadRequest && f.Status != http.StatusUnprocessableEntity {
		return m, a
	}
	optional := force.Optional(m, call)
	a = p.send(ctx, force.Without(m, optional...), call)
	if a.Failure != nil {
		return m, a
	}
	var refused []string
	for i, field := range optional {
		with := p.send(ctx, force.Without(m, slices.Concat(refused, optional[i+1:])...), call)
		if with.Failure == nil {
			a = with
		} else {
			refused = append(refused, field)
		}
	}
	return force.Without(m, refused...), a
}

// Accepting returns m without those of the sampling parameters that the server refuses.
func (p *Prober) Accepting(ctx context.Context, c *Capabilities, m force.Mode, s *force.Sampling) force.Mode {
	call := p.call(c.Model, trialPrompt, trialOutput)
	call.Sampling = s
	m, _ = p.negotiate(ctx, m, call)
	return m
}

// call builds a probe call. Its max_tokens is one above the output length: enough to show whether a plug-in ends the
// request itself, and so little that the server reserves almost no memory.
func (p *Prober) call(model string, prompt, output []uint32) *force.Call {
	s, err := force.ParseSampling(fmt.Appendf(nil, `{"max_tokens":%d}`, len(output)+1))
	if err != nil {
		panic(err) // it is an object
	}
	return &force.Call{Model: model, Prompt: prompt, Output: output, N: len(output), Sampling: s, Salt: p.Salt, Stream: true}
}

func (p *Prober) request(m force.Mode, c *force.Call) *wire.Request {
	body := m.Append(nil, c)
	// On llama.cpp, a field that bypasses the cache stands in for a new salt, as it does in a replay.
	if cold := force.StyleOf(m).Endpoint.Cold; cold != nil && c.Salt != "" && c.Salt != p.Salt {
		body = cold.AddTo(body)
	}
	return &wire.Request{URL: p.URL + m.Path(), Header: p.Header, Body: body, Most: force.Most(m, c)}
}

func (p *Prober) send(ctx context.Context, m force.Mode, c *force.Call) *wire.Answer {
	useTrialOutput(ctx, m, c)
	return p.Client.Do(ctx, p.request(m, c))
}

// weakest returns the mode that asks the least of a server and still bounds the output, or nil.
func (c *Capabilities) weakest() force.Mode {
	for _, name := range []string{force.Length, force.Text, force.None, force.Plugin, force.Native} {
		if w := c.Way(mode(name)); w != nil && w.Works {
			return w.Mode
		}
	}
	return nil
}
