package live

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/live/probe"
	"github.com/reprise-sim/reprise/trace"
)

// Unable is the error for servers that lack a required capability, as opposed to an error in the
// settings or the trace.
type Unable struct{ Err error }

func (u *Unable) Error() string { return u.Err.Error() }
func (u *Unable) Unwrap() error { return u.Err }

// choice is the forcing mode of each server, with notes for the user. All modes have one level.
type choice struct {
	modes []force.Mix
	notes []string
}

// choose picks a forcing mode for each server: the one that --force names, or else one of the strongest level that
// works on every server. A level that --tokens does not accept is an error. If the level is accepted, but below what
// the trace would allow, a note says how to get more.
func (s *Settings) choose(servers []*probe.Capabilities, h trace.Header) (choice, error) {
	if s.Force != Auto {
		m, err := force.Find(s.Force)
		if err != nil {
			return choice{}, err
		}
		if err := s.checkMode(m); err != nil {
			return choice{}, err
		}
		var c choice
		for _, server := range servers {
			w := server.Way(m)
			if !w.Works {
				return choice{}, namedModeError(failedMode{server.URL, w})
			}
			c.modes = append(c.modes, force.Mix{Mode: w.Mode})
		}
		if h.Depth == trace.Tokens { // the trace has token ids, though perhaps not for every call
			s.addFallbacks(c.modes, servers)
		}
		return c, nil
	}
	most := force.Tokens
	switch {
	case s.Tokens == TokensLength:
		most = force.Lengths
	case s.Tokens == TokensNone:
		most = force.Floating
	case h.Depth < trace.Tokens && s.Tokens == TokensExact:
		lacksIDs := usererr.New("%s needs a trace with token ids, but this one has only %s", usererr.This.To(TokensExact), h.Depth).
			Remedy("Use %s, or make ids from a recording's text with --tokenizer DIR.", usererr.This.To(TokensLength))
		return choice{}, invalid.Setting("tokens", TokensExact, lacksIDs)
	case h.Depth < trace.Tokens:
		most = force.Lengths
	}
	return s.strongest(servers, most)
}

// levelsOf lists the levels that each value of Settings.Tokens accepts, except auto.
var levelsOf = map[string][]force.Level{
	TokensExact:  {force.Tokens},
	TokensLength: {force.Lengths, force.Texts},
	TokensNone:   {force.Floating},
}

// accepts reports whether the tokens setting allows a level.
func (s *Settings) accepts(l force.Level) bool {
	return s.Tokens == Auto || slices.Contains(levelsOf[s.Tokens], l)
}

// checkMode rejects a forcing mode that conflicts with the tokens setting.
func (s *Settings) checkMode(m force.Mode) error {
	if !s.accepts(m.Level()) {
		conflict := usererr.Conflict(usererr.This.To(m.Name()), usererr.Key("tokens").To(s.Tokens)).
			Because("that mode forces %s", m.Level()).
			Remedy("Remove one of them.")
		return invalid.Setting("force", m.Name(), conflict)
	}
	return nil
}

// addFallbacks gives each mode that forces tokens a fallback, which forces only the length of the calls that have no
// recorded ids. There is no fallback if the settings demand exact tokens or experts.
func (s *Settings) addFallbacks(modes []force.Mix, servers []*probe.Capabilities) {
	if modes[0].Level() != force.Tokens || s.Tokens != Auto || s.Experts == ExpertsExact {
		return
	}
	fallbacks, _ := modesAt(servers, force.Lengths)
	for i, m := range fallbacks {
		modes[i].Lacking = m
	}
}

// strongest returns the modes of the strongest level, up to most, that works on every server.
func (s *Settings) strongest(servers []*probe.Capabilities, most force.Level) (choice, error) {
	var failures []failedMode // why the stronger levels do not work
	for level := most; level >= force.Floating && s.accepts(level); level-- {
		modes, missing := modesAt(servers, level)
		failures = append(failures, missing...)
		if modes == nil {
			continue
		}
		var c choice
		for _, m := range modes {
			c.modes = append(c.modes, force.Mix{Mode: m})
		}
		s.addFallbacks(c.modes, servers)
		if level < most {
			c.notes = []string{fmt.Sprintf("forcing %s only; for more:", level)}
			for _, f := range failures {
				c.notes = append(c.notes, f.note())
			}
		}
		return c, nil
	}
	return choice{}, s.noModeError(servers, most, failures)
}

// modesAt returns a mode of one level for each server: the same for all if possible. If a server has no such mode,
// modes is nil and missing says why.
func modesAt(servers []*probe.Capabilities, level force.Level) (modes []force.Mode, missing []failedMode) {
	modes = make([]force.Mode, len(servers))
	why := make([][]failedMode, len(servers))
	for _, m := range force.Modes() {
		if m.Level() != level {
			continue
		}
		var working []force.Mode
		for i, c := range servers {
			switch w := c.Way(m); {
			case w == nil: // not probed
			case w.Works:
				modes[i] = cmp.Or(modes[i], w.Mode)
				working = append(working, w.Mode)
			default:
				why[i] = append(why[i], failedMode{c.URL, w})
			}
		}
		if len(working) == len(servers) {
			return working, nil
		}
	}
	if at := slices.Index(modes, nil); at >= 0 {
		return nil, why[at]
	}
	return modes, nil
}
