package live

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/live/probe"
)

func TestOnlyAWeakerForcingThatWorksIsOffered(t *testing.T) {
	for workingMode, want := range map[string]string{
		force.Length: "--tokens length",
		force.Text:   "--tokens length",
		force.None:   "--tokens none",
		"":           "POST /v1/completions for this model.",
	} {
		server := &probe.Capabilities{URL: "http://server"}
		for _, m := range force.Modes() {
			server.Ways = append(server.Ways, probe.Way{Mode: m, Works: m.Name() == workingMode})
		}

		s := Defaults()
		s.Tokens = TokensExact
		_, err := s.strongest([]*probe.Capabilities{server}, force.Tokens)
		if !errors.As(err, new(*Unable)) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("with the mode %q: %v, want %q", workingMode, err, want)
		}
	}
}
