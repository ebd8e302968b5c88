package live

import (
	"testing"

	"github.com/reprise-sim/reprise/workload"
)

func TestTargetsAreAddressesWithoutSecrets(t *testing.T) {
	for target, want := range map[string]string{
		"http://localhost:8000":           "",
		"https://gateway.example/models/": "",
		"localhost:8000":                  "target: localhost:8000: want the URL of a server, such as http://localhost:8000",
		"http://localhost:8000?key=a":     "target: http://localhost:8000?***: want the URL of a server, such as http://localhost:8000",
		"http://localhost:":               "target: http://localhost:: want a port after the colon",
		"http://localhost:8000#a":         "target: http://localhost:8000#***: want the URL of a server, such as http://localhost:8000",
		"http://localhost:8000/v1":        "target: http://localhost:8000/v1: want http://localhost:8000: Reprise appends the API path",
		"http://me:secret@localhost:8000": "target: http://***@localhost:8000: want no user and password in it: the files of the run would show them (REPRISE_API_KEY)",
	} {
		s := Defaults()
		s.Run, s.Targets = "r", []string{target}
		got := ""
		if err := s.Validate(); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", target, got, want)
		}
	}
}

// A pace that would have no effect is an error rather than silently ignored.
func TestPacesAreRejectedWithRecordedTurns(t *testing.T) {
	for _, c := range []struct{ tools, think, turns, want string }{
		{PaceExecute, PaceRecorded, workload.TurnsRecorded, "tools: execute: want recorded with turns: recorded, where calls start at their recorded times"},
		{PaceNone, PaceRecorded, workload.TurnsRecorded, "arrival.tools: none: want recorded with turns: recorded, where calls start at their recorded times"},
		{PaceRecorded, PaceNone, workload.TurnsRecorded, "arrival.think: none: want recorded with turns: recorded, where calls start at their recorded times"},
		{PaceRecorded, PaceRecorded, workload.TurnsRecorded, ""},
		{PaceExecute, PaceNone, workload.TurnsAfterPrevious, ""},
	} {
		s := Defaults()
		s.Run, s.Targets, s.Arrival.Turns = "r", []string{"http://localhost:8000"}, c.turns
		s.Tools.Kind, s.Think.Kind = c.tools, c.think
		if c.tools == PaceExecute {
			s.ToolCommands = map[string]string{anyTool: "cat"}
		}
		got := ""
		if err := s.Validate(); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s, %s, %s: %q, want %q", c.tools, c.think, c.turns, got, c.want)
		}
	}
}
