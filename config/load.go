package config

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/rundir"
)

// Sources lists the inputs of a configuration. Later ones override earlier ones.
type Sources struct {
	File  string   // YAML, or the run.json of a run to be repeated; "": defaults
	Trace []string // overrides trace.path if not empty
	Out   string   // overrides output.dir if not empty
	Set   []string // key=value arguments, from left to right
	// OnUnroutable overrides cluster.on_unroutable if not empty.
	OnUnroutable string
	// Served marks a server configuration, which needs no trace.
	Served bool
	// Short lists shorthand flags. They apply before Set.
	Short []Short
	// LikeServer, if set, makes Load fill unset keys from the server in the trace's header. It
	// receives messages that name those keys.
	LikeServer func(line string)
}

// repeated identifies the earlier run that a run.json repeats.
type repeated struct {
	file   string
	digest string // of its trace
	format string
}

// Load reads a configuration and resolves it. The error lists every problem, as [keys.Problems], or
// says why the file cannot be read.
func Load(s Sources) (*Config, error) {
	c := Defaults()
	c.served = s.Served
	c.reading = keys.Read(&c, isPlanned)
	if s.File != "" {
		if err := c.load(&s); err != nil {
			return nil, err
		}
	}
	if len(s.Trace) > 0 {
		c.reading.Give("--trace", "trace.path", s.Trace)
	}
	if s.Out != "" {
		c.reading.Give("--out", "output.dir", s.Out)
	}
	if s.OnUnroutable != "" {
		c.reading.Give("--on-unroutable", "cluster.on_unroutable", s.OnUnroutable)
	}
	for _, short := range s.Short {
		c.reading.SetBy(short.Flag, short.Set)
	}
	for _, argument := range s.Set {
		c.reading.Set(argument)
	}
	if s.LikeServer != nil && c.reading.Err() == nil {
		if err := c.likeServer(s.LikeServer); err != nil {
			return nil, err
		}
	}
	c.inherit()
	c.anchorLatency() // Resolve opens these files
	c.reading.Check(c.Resolve())
	if err := c.reading.Err(); err != nil {
		return nil, err
	}
	c.anchor()
	return &c, nil
}

// maxFile limits a configuration's size in bytes. A larger file is probably not a configuration,
// and parse time is quadratic in the size of a mapping.
const maxFile = 1 << 18

// load applies the file of s to the configuration.
func (c *Config) load(s *Sources) error {
	text, err := readFile(s.File)
	if err != nil {
		return err
	}
	d, err := keys.Parse(s.File, text)
	if err != nil {
		return err
	}
	if d.Text("schema") != rundir.InfoSchema {
		c.reading.Document(d)
		return nil
	}
	if c.repeats, err = readRun(s, text); err != nil {
		return err
	}
	c.fromRun = true
	c.reading.Document(d.Section("config"))
	return nil
}

// readRun reads the identity of the run from a run.json. It returns nil if the configuration is
// being reused for other requests.
func readRun(s *Sources, text []byte) (*repeated, error) {
	path := s.File
	var info rundir.Info
	if err := json.Unmarshal(text, &info); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	switch {
	case info.Version != rundir.InfoVersion:
		return nil, fmt.Errorf("%s: version: %d: want %d", path, info.Version, rundir.InfoVersion)
	case info.Kind == rundir.KindLive:
		return nil, fmt.Errorf("%s: a run on real servers: want the run of a simulation, or a configuration (and --trace for what was replayed)", path)
	case len(info.Config) == 0:
		return nil, fmt.Errorf("%s: config: missing: want the configuration of the run", path)
	case s.Served || len(s.Trace) > 0:
		return nil, nil
	case len(info.Traces) == 0:
		return nil, fmt.Errorf("%s: a run of a server, whose requests came from outside: want --trace as well", path)
	case len(info.Traces) > 1:
		return nil, fmt.Errorf("%s: traces: %d: want 1", path, len(info.Traces))
	}
	return &repeated{file: path, digest: info.Traces[0].Digest, format: info.Traces[0].Format}, nil
}

// readFile returns the text of a configuration file as UTF-8.
func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s: is a folder: want a configuration", path)
	}
	r, err := textfile.NewReader(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	text, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s: more than %d bytes: want a configuration (a trace is given by --trace)", path, maxFile)
	}
	return textfile.Clean(text), nil
}

// anchor makes paths relative to the working directory instead of their file. If the trace was
// overridden, the run no longer counts as a repetition.
func (c *Config) anchor() {
	for i, path := range c.Trace.Path {
		o, _ := c.reading.Origin(fmt.Sprintf("trace.path.%d", i))
		c.Trace.Path[i] = relativeTo(o.Dir, path)
		if o.Dir == "" {
			c.repeats = nil
		}
	}
	if c.Output.Dir != nil {
		o, _ := c.reading.Origin("output.dir")
		dir := relativeTo(o.Dir, *c.Output.Dir)
		c.Output.Dir = &dir
	}
	c.fleetFiles(func(path *string, dir string) { *path = relativeTo(dir, *path) })
}

// relativeTo resolves a path that is relative to dir. "-" is standard input.
func relativeTo(dir, path string) string {
	if path == "" || path == "-" || dir == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, filepath.FromSlash(path))
}
