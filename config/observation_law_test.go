package config_test

import (
	"context"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/config"
)

func TestEveryDrawnConfigurationRuns(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		set := drawSettings(rt)
		rt.Log(set)
		c, err := config.Load(config.Sources{Trace: []string{write(t, dir, "trace.jsonl", drawTrace(rt))}, Set: set})
		if err != nil {
			rt.Fatal(err)
		}
		s, err := config.Prepare(context.Background(), c, config.Options{})
		if err == nil {
			_, err = s.Run(context.Background())
		}
		if err != nil {
			rt.Fatal(err)
		}
	})
}
