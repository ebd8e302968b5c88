package manifest

import (
	"errors"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// container is a mapping whose command may start a server or a router.
type container struct {
	*place
	variables *expander
	image     string
	fleetcmd.Script
	// err says why its command cannot be read. That matters only if the container is selected.
	err error
}

// maxContainers limits those that are read, each of which may hold a script.
const maxContainers = 512

// commandKeys are joined in this order. Compose has the first two, and Kubernetes the last two.
var commandKeys = []string{"entrypoint", "command", "args"}

// readContainers returns the containers that start a server or a router, or that may and cannot be read.
func readContainers(all *objects) (containers []*container, err error) {
	candidates := all.places(mayStartServer)
	if len(candidates) > maxContainers {
		p := candidates[maxContainers]
		return nil, p.doc.errorAt(p.offset(), errManyContainers)
	}
	for _, p := range candidates {
		c := readContainer(p)
		if p.doc.variables > maxExpansion {
			return nil, p.doc.errorAt(p.offset(), errLongCommands)
		}
		if c.Pools != nil || c.Routers != nil || c.err != nil {
			containers = append(containers, c)
		}
	}
	return containers, nil
}

// places returns the mappings that pass a test, in the objects that may hold containers of their own.
func (all *objects) places(passes func(*place) bool) (found []*place) {
	for _, o := range all.list {
		if _, owned := o.owner(); owned || slices.Contains(chartKinds, o.kind) || o.kind == "Secret" || o.kind == "ConfigMap" {
			continue
		}
		(&place{node: o.node, object: o}).walk(func(p *place) {
			if passes(p) {
				found = append(found, p)
			}
		})
	}
	return found
}

func mayStartServer(p *place) bool {
	has := func(key string) bool { return p.get(key).exists() }
	mentions := func(key string) bool { return p.get(key).matches(servercmd.Mention) }
	if isFrontend(p) {
		return true
	}
	if !slices.ContainsFunc(commandKeys, has) {
		return false
	}
	return slices.ContainsFunc(commandKeys, mentions) || slices.ContainsFunc([]string{"image", "env", "environment"}, mentions) ||
		p.get("image").matches(pickerImage)
}

func readContainer(p *place) *container {
	c := &container{place: p, variables: newExpander(p)}
	c.image = c.variables.value(p.get("image")).String()
	words, err := c.command()
	var found *fleetcmd.Script
	if err == nil {
		found, err = fleetcmd.Find(words, c.variables.Environment, c.mounted)
	}
	if err == nil && found.Pools == nil && found.Routers == nil {
		if entry := c.entryPoint(words); entry != nil {
			found, err = fleetcmd.Find(slices.Concat(entry, words), c.variables.Environment, c.mounted)
		}
	}
	if err != nil {
		c.err = c.explain(err)
		return c
	}
	c.Script = *found
	if pickerImage.MatchString(c.image) {
		c.Routers = append(c.Routers, fleetcmd.EndpointPicker(p.get("image").word()))
	}
	c.Pools = slices.DeleteFunc(c.Pools, func(p servercmd.Pool) bool { return p.Command().Value("model") == "" && p.Servers > 0 })
	mounts := c.mounts()
	for _, p := range c.Pools {
		for _, command := range p.Commands {
			command.UnreadVariables = c.variables.Open || c.variables.secrets
			command.FollowMounts(mounts)
		}
		if templateAction.MatchString(p.Command().Value("model")) {
			c.err = c.doc.errorAt(c.offset(), errTemplate)
		}
	}
	return c
}

// command returns the words of the container's command.
func (c *container) command() (words []script.Word, err error) {
	e := c.variables
	expand := e.kubernetes
	if e.compose {
		expand = e.interpolate
	}
	for _, key := range commandKeys {
		n := c.get(key)
		if n.isScalar() {
			split, closed := script.Split(expand(n.word()))
			if !closed {
				return nil, &script.SyntaxError{At: span(n.offset(), n.offset()+1)}
			}
			words = append(words, split...)
		}
		for _, item := range n.items() {
			if item.isMapping() {
				return nil, &servercmd.Error{Word: at(item), Err: errMappingInCommand}
			}
			words = append(words, expand(item.word()))
		}
	}
	if !e.compose { // tools such as envsubst fill in what no shell will
		inline := script.Index(words)
		for i := range words {
			if i != inline {
				words[i] = e.interpolate(words[i])
			}
		}
	}
	return words, nil
}

// at returns a word that only marks the place of a node.
func at(n node) script.Word {
	return script.Written(" ", []script.Span{span(n.offset(), n.offset()+1)})
}

var (
	// routerImages gives the entry points of routers' images.
	routerImages = []struct {
		image   *regexp.Regexp
		program string
	}{
		{regexp.MustCompile(`lmstack-router`), "vllm_router.app"},
		{regexp.MustCompile(`vllm[-/]router`), "vllm-router"},
		{regexp.MustCompile(`sglang-router|sgl-model-gateway`), "sglang-router"},
		{regexp.MustCompile(`(^|/)smg([:@]|$)`), "smg"},
	}
	// pickerImage matches the endpoint pickers of llm-d and of the Gateway API Inference Extension.
	pickerImage = regexp.MustCompile(`endpoint-picker|inference-scheduler|inference-extension/epp`)
	modelFlag   = regexp.MustCompile(`^--(model|config)(=|$)`)
	sizeFlag    = regexp.MustCompile(`^--tensor.parallel.size(=|$)`)
	routingFlag = regexp.MustCompile(`^--routing-logic(=|$)`)
)

// entryPoint returns the words that the image puts before the container's arguments, or nil.
func (c *container) entryPoint(words []script.Word) []script.Word {
	program := func(names ...string) (entry []script.Word) {
		for _, name := range names {
			entry = append(entry, script.Plain(name).Through(at(c.node)))
		}
		return entry
	}
	has := func(flag *regexp.Regexp) bool {
		return slices.ContainsFunc(words, func(w script.Word) bool { return flag.MatchString(w.Text()) })
	}
	isFlag := func(i int) bool { return i >= len(words) || strings.HasPrefix(words[i].Text(), "-") }
	replaced := c.get("entrypoint").exists() || !c.object.compose && c.get("command").exists()
	switch {
	case isFrontend(c.place):
		return program("dynamo.frontend")
	case replaced, len(words) == 0, script.Index(words) >= 0:
		return nil
	case has(routingFlag):
		return program("vllm_router.app")
	}
	for _, r := range routerImages {
		if r.image.MatchString(c.image) {
			return program(r.program)
		}
	}
	ofVLLM := strings.Contains(c.image, "vllm")
	positional := !isFlag(0) && isFlag(1) && !has(modelFlag) && (len(words) > 1 || strings.Contains(words[0].Text(), "/"))
	namesModel := isFlag(0) && has(modelFlag) || positional && ofVLLM
	if namesModel && (ofVLLM || has(sizeFlag)) {
		return program("vllm", "serve")
	}
	return nil
}

// explain gives an error in the command its place, and leaves out what may quote the file. It returns
// nil if the command does not look like a server's.
func (c *container) explain(err error) error {
	offset := c.offset()
	mentions := func(pattern *regexp.Regexp) bool {
		return slices.ContainsFunc(commandKeys, func(key string) bool { return c.get(key).matches(pattern) })
	}
	var where script.Span
	inServer := false
	if e, ok := errors.AsType[*servercmd.Error](err); ok {
		where = e.Word.Used()
		inServer = true
	}
	if e, ok := errors.AsType[*script.SyntaxError](err); ok {
		where = e.At
		err = errShellSyntax
	}
	if where.To > 0 {
		offset = int(where.From)
	}
	from, to := c.doc.lineOf(offset)
	switch {
	case !inServer && !mentions(serverMention) && !mentions(modelFlag):
		return nil
	case templateAction.MatchString(c.doc.text[from:to]):
		err = errTemplate
	}
	return c.doc.errorAt(offset, err)
}

// folder returns that of the container's file.
func (c *container) folder() string {
	name, _ := c.doc.locate(c.offset())
	return filepath.Dir(name)
}

// filled returns a scalar with the variables that are known.
func (c *container) filled(n node) string { return c.variables.value(n).String() }

// composeMount reads a service's volume in the short or the long syntax.
func (c *container) composeMount(volume node) servercmd.Mount {
	if volume.isScalar() {
		return servercmd.ParseMount(c.filled(volume))
	}
	return servercmd.Mount{Source: c.filled(volume.get("source")), Target: c.filled(volume.get("target"))}
}

// mounts lists those of the container. In a Kubernetes volume without a path, the source starts at the volume's root.
func (c *container) mounts() (mounts []servercmd.Mount) {
	for _, volume := range c.get("volumes").items() {
		m := c.composeMount(volume)
		beside := filepath.Join(c.folder(), m.Source)
		if _, err := input.Stat(beside); err == nil && strings.HasPrefix(m.Source, ".") {
			m.Source = beside
		}
		mounts = append(mounts, m)
	}
	roots := map[string]string{}
	for _, volume := range c.nearest("volumes").items() {
		roots[volume.get("name").text()] = c.filled(volume.get("hostPath", "path")) + c.filled(volume.get("nfs", "path"))
	}
	for _, mount := range c.get("volumeMounts").items() {
		source := path.Join("/", roots[mount.get("name").text()], c.filled(mount.get("subPath")), c.filled(mount.get("subPathExpr")))
		mounts = append(mounts, servercmd.Mount{Source: source, Target: c.filled(mount.get("mountPath"))})
	}
	return mounts
}

// mounted returns a file that the container sees: an entry of a ConfigMap, or a file that compose binds.
func (c *container) mounted(file string) ([]byte, error) {
	for _, mount := range c.get("volumeMounts").items() {
		rest, ok := servercmd.Mount{Target: mount.get("mountPath").text()}.Holds(file)
		for _, volume := range c.nearest("volumes").items() {
			if !ok || volume.get("name").text() != mount.get("name").text() {
				continue
			}
			data := c.object.configMap(volume.get("configMap", "name").text())
			if entry := data.get(path.Join(mount.get("subPath").text(), rest)); entry.isScalar() && len(entry.text()) <= script.MaxText {
				return []byte(entry.text()), nil
			}
		}
	}
	for _, volume := range c.get("volumes").items() {
		m := c.composeMount(volume)
		if rest, ok := m.Holds(file); ok && strings.HasPrefix(m.Source, ".") { // only what lies with the compose file
			f, err := Open(filepath.Join(c.folder(), m.Source, rest))
			if err == nil && len(f.Text) > script.MaxText {
				err = usererr.New("%s exceeds the limit of %s bytes for a file of server flags", f.Name, human.Count(script.MaxText))
			}
			return f.Text, err
		}
	}
	return nil, errNotMounted
}
