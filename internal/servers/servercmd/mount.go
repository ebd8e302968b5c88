package servercmd

import (
	"cmp"
	"path"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/latency/arch"
)

// Mount shows a container the file or folder Source at the path Target.
type Mount struct{ Source, Target string }

// ParseMount reads Docker's SOURCE:TARGET[:OPTIONS], or the fields of its --mount.
func ParseMount(text string) Mount {
	if parts := strings.Split(text, ":"); len(parts) > 1 {
		return Mount{Source: parts[0], Target: parts[1]}
	}
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, ",") {
		key, value, _ := strings.Cut(field, "=")
		fields[key] = value
	}
	return Mount{Source: cmp.Or(fields["source"], fields["src"]), Target: cmp.Or(fields["target"], fields["destination"], fields["dst"])}
}

// Holds reports whether a path of the container is the mount's target or lies below it, and returns the rest.
func (m Mount) Holds(file string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(path.Clean(file)+"/", strings.TrimSuffix(m.Target, "/")+"/")
	return strings.TrimSuffix(rest, "/"), ok && m.Target != ""
}

// FollowMounts makes [Command.Model] the source of the innermost mount above the model's path, if that tells more:
// its config.json is on this machine, or it names another model or a number format. The arguments keep their path.
func (c *Command) FollowMounts(mounts []Mount) {
	inside := c.known(c.server.model)
	var source, target string
	for _, m := range mounts {
		if rest, ok := m.Holds(inside); ok && len(m.Target) > len(target) {
			target = m.Target
			source = strings.TrimRight(strings.TrimRight(m.Source, "/")+"/"+rest, "/")
		}
	}
	if source == "" {
		return
	}
	_, absent := input.Stat(path.Join(source, "config.json"))
	named, _ := arch.Match(source)
	namedInside, _ := arch.Match(inside)
	addsFormat := modelname.Quantized(fromModel(source)) && !modelname.Quantized(inside)
	if absent == nil || named != "" && named != namedInside || addsFormat {
		c.modelSource = source
	}
}

// fromModel returns a path from the first folder that names a model, or else its last element.
func fromModel(file string) string {
	for {
		folder, rest, hasMore := strings.Cut(file, "/")
		if name, _ := arch.Match(folder); name != "" || !hasMore {
			return file
		}
		file = rest
	}
}
