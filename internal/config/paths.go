package config

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/parameter"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/servers/traffic"
	"github.com/reprise-sim/reprise/internal/simulate"
)

type pathSetting struct {
	key  string
	path *string
}

// latencyFiles returns the latency and tokenizer settings that may be paths.
func (c *Config) latencyFiles() []pathSetting {
	pathSettingsOf := func(key string, s *latency.Settings) []pathSetting {
		files := []pathSetting{
			{key + ".gpu", &s.GPU},
			{key + ".model_name", &s.ModelName},
			{key + ".kernels", &s.Kernels},
			{key + ".path", &s.Path},
		}
		if e := s.Experts; e != nil {
			key += ".experts."
			files = append(files,
				pathSetting{key + "profile", &e.Profile},
				pathSetting{key + "placement_profile", &e.PlacementProfile},
			)
			if e.Listed() {
				files = append(files, pathSetting{key + "placement", &e.Placement})
			}
		}
		return files
	}

	files := append(pathSettingsOf("latency", &c.Latency), pathSetting{"trace.tokenizer", &c.Trace.Tokenizer})
	for _, l := range c.allLayers() {
		if l.Latency != nil {
			files = append(files, pathSettingsOf(l.key+".latency", l.Latency)...)
		}
	}
	return files
}

// isPath reports whether the setting is a path relative to dir rather than a catalogue name.
func (s *pathSetting) isPath(dir string) bool {
	switch filepath.Ext(*s.path) {
	case ".csv", ".json", ".gz", ".parquet":
		return true
	case "":
		if *s.path == "" {
			return false
		}
	}

	path := relativeTo(dir, *s.path)
	info, err := input.Stat(path)
	switch {
	case err != nil:
		return false
	case strings.HasSuffix(s.key, ".gpu"): // a GPU is described by a file, and people name the folder of a run after it
		return !info.IsDir()
	case s.namesModel(): // up to 0.19.0, a run in a folder with its model's name stored that name as "."
		return *s.path == "." || !checkpoint.IsResultFolder(path)
	}
	return true
}

// isPathToRead reports whether a run reads what the setting leads to. It reads no model from a folder without a
// config.json, such as one that has just been made for its own result.
func (s *pathSetting) isPathToRead() bool {
	if info, err := input.Stat(*s.path); err == nil && info.IsDir() && s.namesModel() {
		_, configErr := input.Stat(filepath.Join(*s.path, "config.json"))
		return configErr == nil
	}
	return s.isPath("")
}

// anchorPaths makes paths relative to the working directory instead of the file that names them. dirOf
// returns the folder of that file.
func (c *Config) anchorPaths(dirOf func(key string) string) {
	for _, f := range c.latencyFiles() {
		if f.isPath(dirOf(f.key)) {
			*f.path = relativeTo(dirOf(f.key), *f.path)
		}
	}

	files := c.inputFiles()
	if c.Output.Dir != nil {
		files = append(files, pathSetting{"output.dir", c.Output.Dir})
	}
	for _, f := range files {
		*f.path = relativeTo(dirOf(f.key), *f.path)
	}
}

// inputFiles returns the settings that are always paths: traces, schedules and lists of faults.
func (c *Config) inputFiles() []pathSetting {
	files := []pathSetting{{"cluster.scaling.path", &c.Cluster.Scaling.Path}}
	for i := range c.Trace.Path {
		files = append(files, pathSetting{fmt.Sprint("trace.path.", i), &c.Trace.Path[i]})
	}
	for _, l := range c.allLayers() {
		if l.Scaling != nil {
			files = append(files, pathSetting{l.key + ".scaling.path", &l.Scaling.Path})
		}
	}
	for i := range c.Cluster.Faults {
		files = append(files, pathSetting{fmt.Sprintf("cluster.faults.%d.path", i), &c.Cluster.Faults[i].Path})
	}
	return files
}

// relativeTo resolves a path that is relative to dir. "-" is standard input.
func relativeTo(dir, path string) string {
	if path == "" || path == "-" || dir == "" || filepath.IsAbs(path) || traffic.IsURL(path) {
		return path
	}
	return filepath.Join(dir, filepath.FromSlash(path))
}

// portableJSON returns the configuration for run.json. Paths are relative to the run folder, and
// output.dir is unset so that repeating the run overwrites nothing.
func (c *Config) portableJSON(plan *simulate.Plan) (json.RawMessage, error) {
	stored := keys.Copy(*c)
	stored.dropPricesOfOtherGPUs()
	stored.Arrival.FromS = plan.Arrival.FromS
	if c.pilotsInitialSize() {
		stored.Cluster.NumInstances = new(plan.Pools[0].Instances)
	}
	c.storePilotedSizes(plan, &stored)
	for key, tokens := range c.defaultContextsByKey(plan) {
		field, _ := keys.Lookup(&stored, key)
		field.Set(reflect.ValueOf(&tokens))
	}
	if c.derivedServedModels != nil {
		stored.Cluster.ServedModels = c.derivedServedModels
	}
	stored.Policy = parameter.Fill(parameter.Section(c.policies().usedKeys()), c.Policy)
	for i, path := range stored.Trace.Path {
		stored.Trace.Path[i] = traffic.RedactURL(path)
	}

	if t := c.assumedTraffic(); t != nil {
		_, _ = c.sampleTraffic(t) // lowers an unset spread as the run will; the run reports any error
		stored.Trace.Spread = &t.Spread
	}

	if c.Output.Dir == nil {
		return stored.marshalForRun(plan)
	}
	stored.Output.Dir = nil
	stored.relocatePaths(*c.Output.Dir)
	if c.savesRebuiltTrace {
		stored.Trace.useRebuiltFile()
	}
	return stored.marshalForRun(plan)
}

// filesToRead returns the settings that name a file or a folder to read.
func (c *Config) filesToRead() []pathSetting {
	files := slices.DeleteFunc(c.latencyFiles(), func(f pathSetting) bool { return !f.isPathToRead() })
	isNoFile := func(f pathSetting) bool {
		return *f.path == "" || *f.path == "-" || traffic.IsURL(*f.path)
	}
	return append(files, slices.DeleteFunc(c.inputFiles(), isNoFile)...)
}

func (c *Config) relocatePaths(dir string) {
	for _, f := range c.filesToRead() {
		*f.path = relativePath(dir, *f.path)
	}
}

// relativePath returns path relative to dir, or absolute if that is impossible.
func relativePath(dir, path string) string {
	from, err := filepath.Abs(dir)
	if err != nil {
		return path
	}
	to, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	if relative, err := filepath.Rel(from, to); err == nil {
		return filepath.ToSlash(relative)
	}
	return to
}
