package config

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/parameter"
	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/servers/traffic"
	"github.com/reprise-sim/reprise/latency"
)

// file is a setting that may be the path of a file.
type file struct {
	key  string
	path *string
}

// latencyFiles returns the latency and tokenizer settings that may be paths.
func (c *Config) latencyFiles() []file {
	of := func(key string, s *latency.Settings) []file {
		files := []file{{key + ".gpu", &s.GPU}, {key + ".model_name", &s.ModelName}, {key + ".kernels", &s.Kernels}, {key + ".path", &s.Path}}
		if e := s.Experts; e != nil {
			key += ".experts."
			files = append(files, file{key + "profile", &e.Profile}, file{key + "placement_profile", &e.PlacementProfile})
			if e.Listed() {
				files = append(files, file{key + "placement", &e.Placement})
			}
		}
		return files
	}
	files := append(of("latency", &c.Latency), file{"trace.tokenizer", &c.Trace.Tokenizer})
	for _, l := range c.layers() {
		if l.Latency != nil {
			files = append(files, of(l.key+".latency", l.Latency)...)
		}
	}
	return files
}

// isPath reports whether the setting is a path relative to dir rather than a catalogue name.
func (f *file) isPath(dir string) bool {
	switch filepath.Ext(*f.path) {
	case ".csv", ".json", ".gz", ".parquet":
		return true
	case "":
		if *f.path == "" {
			return false
		}
	}
	_, err := input.Stat(relativeTo(dir, *f.path))
	return err == nil
}

// anchor makes paths relative to the working directory instead of the file that names them. dirOf
// returns the folder of that file.
func (c *Config) anchor(dirOf func(key string) string) {
	for _, f := range c.latencyFiles() {
		if f.isPath(dirOf(f.key)) {
			*f.path = relativeTo(dirOf(f.key), *f.path)
		}
	}
	files := c.inputFiles()
	if c.Output.Dir != nil {
		files = append(files, file{"output.dir", c.Output.Dir})
	}
	for _, f := range files {
		*f.path = relativeTo(dirOf(f.key), *f.path)
	}
}

// inputFiles returns the settings that are always paths: traces, schedules and lists of faults.
func (c *Config) inputFiles() []file {
	files := []file{{"cluster.scaling.path", &c.Cluster.Scaling.Path}}
	for i := range c.Trace.Path {
		files = append(files, file{fmt.Sprint("trace.path.", i), &c.Trace.Path[i]})
	}
	for _, l := range c.layers() {
		if l.Scaling != nil {
			files = append(files, file{l.key + ".scaling.path", &l.Scaling.Path})
		}
	}
	for i := range c.Cluster.Faults {
		files = append(files, file{fmt.Sprintf("cluster.faults.%d.path", i), &c.Cluster.Faults[i].Path})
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

// portable returns the configuration for run.json. Paths are relative to the run folder, and
// output.dir is unset so that repeating the run overwrites nothing.
func (c *Config) portable() (json.RawMessage, error) {
	p := keys.Copy(*c)
	p.Policy = parameter.Fill(parameter.Section(c.policies().usedKeys()), c.Policy)
	for i, path := range p.Trace.Path {
		p.Trace.Path[i] = traffic.Public(path)
	}
	if t := c.traffic(); t != nil {
		_, _ = c.sampleTraffic(t) // it lowers an open spread as the run does, which reports any error
		p.Trace.Spread = &t.Spread
	}
	if c.Output.Dir == nil {
		return json.Marshal(&p)
	}
	p.Output.Dir = nil
	p.relocate(*c.Output.Dir)
	if c.keepsTrace {
		p.Trace.useKept()
	}
	return json.Marshal(&p)
}

// files returns the settings that name a file or a folder to read.
func (c *Config) files() []file {
	files := slices.DeleteFunc(c.latencyFiles(), func(f file) bool { return !f.isPath("") })
	isNoFile := func(f file) bool { return *f.path == "" || *f.path == "-" || traffic.IsURL(*f.path) }
	return append(files, slices.DeleteFunc(c.inputFiles(), isNoFile)...)
}

// relocate makes the paths of those relative to dir.
func (c *Config) relocate(dir string) {
	for _, f := range c.files() {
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
