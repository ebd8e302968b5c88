package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
)

// Like turns a recorded server into configuration keys. The value is "" for a key that the
// server did not report, or whose GPU or model is not in the catalogue.
func Like(s *trace.Server) map[string]string {
	like := map[string]string{rulesKey: "", tunable.GPU: "", tunable.Blocks: when(s.NumBlocks > 0, strconv.Itoa(s.NumBlocks))}
	command, _, _ := servercmd.Reported(s) // the arguments before an invalid one stay
	if t, err := command.Translate(nil); err == nil {
		for _, one := range t.Settings {
			like[one.Key] = strings.Trim(one.Value, `"`)
		}
		like[countKey] = when(s.Parallel.Data > 0 && like[tunable.DataParallel] == "", strconv.Itoa(t.Replicas))
	}
	if rules, _ := rulesFor(s.Engine, command.Version); command.Version != "" {
		like[rulesKey] = cmp.Or(rules, s.Engine)
	}
	if s.Args["num_speculative_tokens"] != nil || s.Args["speculative_algorithm"] != nil {
		like[tunable.Drafts] = "" // servers do not report acceptance rates
	}
	like[tunable.Engine] = s.Engine
	like[tunable.Model] = ""
	maps.Copy(like, hardwareOf(s))
	return like
}

// likeServer applies the report in the header of the trace.
func (c *Config) likeServer(say func(string)) error {
	files := c.Trace
	if len(files.Path) == 0 || slices.Contains(files.Path, "-") {
		return usererr.New("the trace must be the file of a recording, whose header describes the server").
			Remedy("Name a file that reprise record wrote, or remove --like-server.")
	}
	t, err := files.Open()
	if err != nil {
		return err
	}
	if t.Header().Server == nil {
		return usererr.New("the header of %s describes no server", strings.Join(files.Path, ", ")).
			Remedy("Use recordings that reprise record made on one server, or replace --like-server with --model and --gpu.")
	}
	err = c.applyReport(&serverinfo.Report{Name: files.Path[0], Server: *t.Header().Server}, false)
	for _, line := range c.sourceLines() {
		say(line)
	}
	return err
}
