package config

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// storedRun is the run whose run.json a configuration was read from. It is nil for other configurations, and all of its
// methods except origin accept a nil receiver.
type storedRun struct {
	file    string
	version string        // of the program that wrote it
	trace   *rundir.Trace // the trace to repeat; nil if the configuration is used for other requests
	inputs  []rundir.Input
	leaves  []keys.Leaf    // the keys that the run did not derive
	policy  *rundir.Policy // nil if it had no policy program
	// engines holds its resolved engines by the key of their pool, "" for the common one.
	engines map[string]engine.Settings
}

// storedFindings returns the findings in the summary of a run's folder, or nil if it cannot be read.
func storedFindings(dir string) metrics.Findings {
	var summary struct{ Findings metrics.Findings }
	text, err := os.ReadFile(filepath.Join(dir, rundir.SummaryFile))
	if err != nil || json.Unmarshal(text, &summary) != nil {
		return nil
	}
	return summary.Findings
}

// adviceOfFindings returns the advice of a stored run's findings by their texts. Up to version 0.10.0, run.json stored
// notes without marking their advice, which only the summary did. Without a summary, the notes are shown in full.
func adviceOfFindings(dir string) map[string]advice.Advice {
	adviceByText := map[string]advice.Advice{}
	for _, finding := range storedFindings(dir) {
		if finding.Advice.Text != "" {
			adviceByText[finding.Text] = finding.Advice
		}
	}
	return adviceByText
}

// readRun applies a run.json like a configuration file, and unsets the keys that it lists as derived.
func (c *Config) readRun(sources *Sources, text []byte, doc *keys.Document) error {
	var info rundir.Info
	if err := jsonfield.UnmarshalText(text, &info); err != nil {
		return damagedRunError(sources.File, "the run cannot be read, because %w", err)
	}

	upgradeRun(&info)
	stored := &storedRun{
		file:    sources.File,
		version: info.Tool.Version,
		inputs:  info.Inputs,
		policy:  info.Policy,
		engines: map[string]engine.Settings{},
	}

	switch {
	case info.Version != rundir.InfoVersion:
		return usererr.Invalid("version", info.Version, rundir.InfoVersion).At(stored.file).
			Remedy("Use the release of Reprise that wrote this run, or a later one.")
	case info.Live != nil && info.Live.Workload != nil && !sources.Served && !sources.Traceless:
		return c.readReplay(sources.File, &info, doc)
	case info.Live != nil && !sources.Served && !sources.Traceless:
		return usererr.New("this run on real servers was begun by version 0.10.0 or earlier, which stored no workload").
			At(stored.file).
			Remedy("Give its trace and its load instead.")
	case info.Kind == rundir.KindLive:
		return usererr.New("a run on real servers has no configuration to simulate").At(stored.file).
			Remedy("Name the run of a simulation, or a configuration. Where a trace is needed, give the one that was replayed.")
	case len(info.Config) == 0:
		return damagedRunError(stored.file, "the run lacks the field config, which holds its configuration")
	case sources.Served || len(sources.Trace) > 0:
	case len(info.Traces) == 0 && sources.Traceless:
	case len(info.Traces) == 0:
		return usererr.New("this run of a server has no trace, because its requests came from outside").At(stored.file).
			Remedy("Add --trace FILE.")
	case len(info.Traces) > 1:
		return usererr.New("the run lists %d traces, but only a run of one can be repeated", len(info.Traces)).
			At(stored.file).
			Remedy("Add --trace FILE.")
	default:
		stored.trace = &info.Traces[0]
	}

	c.storedRun = stored
	c.userServers.sourceName = stored.file
	c.userServers.sourceKind = keys.File
	if err := c.userServers.restore(info.ServerCommand); err != nil {
		return damagedRunError(stored.file, "server_command cannot be read (%w)", err)
	}
	if info.ServerCommand != nil && info.ServerCommand.Notes != nil && c.userServers.AdviceByNote == nil {
		c.userServers.AdviceByNote = adviceOfFindings(filepath.Dir(stored.file))
	}

	if info.Policy != nil && c.policyProgram == nil {
		c.readWithoutProgram(info.Config, doc.Section("config"))
	} else {
		c.keyTracker.Document(doc.Section("config"))
	}

	c.upgradeRules()
	c.readHostRates()
	if !c.Cluster.isDisaggregated() { // the run transferred no KV
		c.keyTracker.Forget(transferModeKey)
	}
	for _, p := range c.pools() {
		stored.engines[p.engineKey()] = keys.Copy(p.Engine)
	}
	for _, key := range c.inheritedKeys() { // empty values are not stored
		c.keyTracker.Mark(key, stored.origin())
	}
	for _, key := range c.userServers.Overridden {
		if _, exists := keys.Lookup(c, key); exists && !c.keyTracker.Mentions(key) {
			c.keyTracker.Mark(key, stored.origin())
		}
	}

	c.upgradeDraftKeys(&info)

	// Derived keys are unset, so that they follow any input that the user changes.
	for _, key := range info.Derived {
		if key == tunable.ServedModels && sources.Served { // a server has no traffic from which to derive them
			continue
		}
		c.keyTracker.Forget(key)
		c.resetValue(key)
	}
	if len(sources.Trace) > 0 {
		c.dropSessionReading()
	}
	c.restoreSizesBeforePilot(&info)
	stored.leaves = c.keyTracker.Leaves()
	return nil
}

func (s *storedRun) origin() keys.Origin {
	return keys.Origin{At: s.file, Dir: filepath.Dir(s.file), Kind: keys.File}
}

// repeatedTrace returns the stored run's trace if the run is being repeated on it, or else nil.
func (s *storedRun) repeatedTrace(tracker *keys.Reading) *rundir.Trace {
	overridden := func(key string) bool { return keys.Within(key, "trace.path") }
	if s == nil || slices.ContainsFunc(tracker.Overrides(), overridden) {
		return nil
	}
	return s.trace
}

// storedEngine returns the engine that the earlier run resolved for a pool, or nil.
func (s *storedRun) storedEngine(key string) *engine.Settings {
	if s == nil {
		return nil
	}
	if stored, ok := s.engines[key]; ok {
		return new(keys.Copy(stored))
	}
	return nil
}

// Rederived lists the derived settings that differ from those in the run.json that the
// configuration was read from, one line for each engine.
func (c *Config) Rederived() (lines []string) {
	for _, p := range c.pools() {
		stored := c.storedRun.storedEngine(p.engineKey())
		if stored == nil {
			continue
		}

		var changes []string
		for _, key := range keys.Diff(stored, &p.Engine) {
			oldValue, _ := keys.Lookup(stored, key)
			newValue, _ := keys.Lookup(&p.Engine, key)
			key = "engine." + key
			isDecodeDefault := key == tunable.PrefixCaching && p.isSGLangDecode() && !p.statesDecodeCaching()
			if isDecodeDefault || (slices.Contains(derivableKeys, key) && !p.isSet(key)) {
				changes = append(changes, fmt.Sprintf("%s %s (was %s)",
					key, formatValue(newValue), formatValue(oldValue)))
			}
		}

		if line := p.messagePrefix() + "derived again: " + strings.Join(changes, ", "); changes != nil &&
			!slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

func formatValue(v reflect.Value) string {
	text, _ := json.Marshal(v.Interface())
	return strings.Trim(string(text), `"`)
}

// StoredVersion returns the version of Reprise that wrote the run.json from which the configuration was read. It
// returns "" for any other configuration.
func (c *Config) StoredVersion() string {
	if c.storedRun == nil {
		return ""
	}
	return c.storedRun.version
}
