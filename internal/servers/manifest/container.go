package manifest

import (
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// container is a mapping whose command may start a server or a router.
type container struct {
	*nestedMapping
	env   *envExpander
	image string
	fleetcmd.Script
	// err says why its command cannot be read. That matters only if the container is selected.
	err error
}

// maxContainers limits the containers that are read, each of which may hold a script.
const maxContainers = 512

// commandKeys are joined in this order. Compose has the first two, and Kubernetes the last two.
var commandKeys = []string{"entrypoint", "command", "args"}

// readContainers returns the containers that start a server or a router. It includes containers that seem to start one,
// but whose command cannot be read.
func readContainers(set *objectSet) (containers []*container, err error) {
	candidates := set.findMappings(mayStartServer)
	if len(candidates) > maxContainers {
		mapping := candidates[maxContainers]
		return nil, mapping.doc.errorAt(mapping.offset(), errManyContainers)
	}

	for _, mapping := range candidates {
		c := readContainer(mapping)
		if mapping.doc.variableBytes > maxExpansion {
			return nil, mapping.doc.errorAt(mapping.offset(), errLongCommands)
		}
		if c.Pools != nil || c.Routers != nil || c.err != nil {
			containers = append(containers, c)
		}
	}
	return withoutKServeDuplicates(containers), nil
}

// findMappings returns the mappings that pass a test. It skips charts, Secrets, ConfigMaps, and objects whose owner is
// in the files too.
func (s *objectSet) findMappings(passes func(*nestedMapping) bool) (matches []*nestedMapping) {
	for _, o := range s.objects {
		if _, owned := o.ownerRef(); owned || !o.mayRunPods() {
			continue
		}
		(&nestedMapping{yamlNode: o.yamlNode, object: o}).walk(func(mapping *nestedMapping) {
			if passes(mapping) {
				matches = append(matches, mapping)
			}
		})
	}
	return matches
}

func mayStartServer(mapping *nestedMapping) bool {
	has := func(key string) bool { return mapping.get(key).exists() }
	mentions := func(key string) bool { return mapping.get(key).containsMatch(servercmd.Mention) }
	if isFrontend(mapping) || mapping.takesPresetCommand() {
		return true
	}
	if !slices.ContainsFunc(commandKeys, has) {
		return false
	}
	return slices.ContainsFunc(commandKeys, mentions) ||
		slices.ContainsFunc([]string{"image", "env", "environment"}, mentions) ||
		mapping.get("image").containsMatch(pickerImage)
}

// newContainer reads a container's variables and image, but not its command.
func newContainer(mapping *nestedMapping) *container {
	c := &container{nestedMapping: mapping, env: newExpander(mapping)}
	c.image = c.expandedText(mapping.get("image"))
	return c
}

func readContainer(mapping *nestedMapping) *container {
	c := newContainer(mapping)
	if c.takesPresetCommand() {
		c.err = c.object.checkPresets()
	}
	if c.err != nil {
		return c
	}

	words, err := c.commandWords()
	var parsed *fleetcmd.Script
	if err == nil {
		parsed, err = fleetcmd.Find(words, c.env.Environment, c.readMountedFile)
	}

	// If the words start nothing by themselves, they may be arguments for the image's entry point.
	if err == nil && parsed.Pools == nil && parsed.Routers == nil {
		if entry := c.entryPoint(words); entry != nil {
			parsed, err = fleetcmd.Find(slices.Concat(entry, words), c.env.Environment, c.readMountedFile)
		}
	}
	if err != nil {
		c.err = c.locateError(err)
		return c
	}

	c.Script = *parsed
	for _, router := range c.Routers {
		if !router.HasVersion() {
			router.ReadVersion(c.image)
		}
	}
	if pickerImage.MatchString(c.image) {
		c.Routers = append(c.Routers, fleetcmd.EndpointPicker(mapping.get("image").word()))
	}

	// A command that leads a server counts only if it names a model.
	c.Pools = slices.DeleteFunc(c.Pools, func(pool servercmd.Pool) bool {
		return pool.Command().Value("model") == "" && pool.Servers > 0
	})

	mounts := slices.Concat(c.downloads(), c.mounts()) // a download fills the volume that is mounted at its folder
	for _, pool := range c.Pools {
		for _, command := range pool.Commands {
			command.UnreadVariables = c.env.Open || c.env.importsSecret
			command.FollowMounts(mounts)
		}
		if templateAction.MatchString(pool.Command().Value("model")) {
			c.err = c.doc.errorAt(c.offset(), errTemplate)
		}
	}
	return c
}

// commandWords joins the values of [commandKeys] into one command, and expands their variables.
func (c *container) commandWords() (words []script.Word, err error) {
	if c.takesPresetCommand() {
		return c.presetCommand()
	}

	env := c.env
	expand := env.expandKubernetes
	if env.isCompose {
		expand = env.interpolate
	}

	for _, key := range commandKeys {
		n := c.get(key)
		if n.isScalar() {
			split, err := splitWords(expand(n.word()), n)
			if err != nil {
				return nil, err
			}
			words = append(words, split...)
		}
		for _, item := range n.items() {
			if item.isMapping() {
				return nil, &servercmd.Error{Word: locationOf(item), Err: errMappingInCommand}
			}
			words = append(words, expand(item.word()))
		}
	}

	// No shell expands the variables outside the script of "sh -c", so assume that a tool such as envsubst does.
	if !env.isCompose {
		scriptIndex := script.InlineScriptIndex(words)
		for i := range words {
			if i != scriptIndex {
				words[i] = env.interpolate(words[i])
			}
		}
	}
	return words, nil
}

// splitWords divides a text by its quotes and white space. An error points to the node.
func splitWords(text script.Word, n yamlNode) ([]script.Word, error) {
	words, closed := script.Split(text)
	if !closed {
		return nil, &script.SyntaxError{At: newSpan(n.offset(), n.offset()+1)}
	}
	return words, nil
}

// impliedWords returns words of the container's command that the files do not hold.
func (c *container) impliedWords(texts ...string) (words []script.Word) {
	for _, text := range texts {
		words = append(words, script.Plain(text).Through(locationOf(c.yamlNode)))
	}
	return words
}

// locationOf returns a word that only marks the position of a node.
func locationOf(n yamlNode) script.Word {
	return script.Written(" ", []script.Span{newSpan(n.offset(), n.offset()+1)})
}

var (
	// routerImages gives the entry points of routers' images.
	routerImages = []struct {
		image   *lazyregexp.Regexp
		program string
	}{
		{lazyregexp.New(`lmstack-router`), "vllm_router.app"},
		{lazyregexp.New(`vllm[-/]router`), "vllm-router"},
		{lazyregexp.New(`sglang-router|sgl-model-gateway`), "sglang-router"},
		{lazyregexp.New(`(^|/)smg([:@]|$)`), "smg"},
	}
	modelFlag   = lazyregexp.New(`^--(model|config)(=|$)`)
	tpSizeFlag  = lazyregexp.New(`^--tensor.parallel.size(=|$)`)
	routingFlag = lazyregexp.New(`^--routing-logic(=|$)`)
)

// entryPoint returns the words that the image puts before the container's arguments, or nil.
func (c *container) entryPoint(words []script.Word) []script.Word {
	hasFlag := func(flag *lazyregexp.Regexp) bool {
		return slices.ContainsFunc(words, func(w script.Word) bool { return flag.MatchString(w.Text()) })
	}
	isFlag := func(i int) bool {
		return i >= len(words) || strings.HasPrefix(words[i].Text(), "-")
	}

	overridesEntryPoint := c.get("entrypoint").exists() || (!c.object.isCompose && c.get("command").exists())
	switch {
	case isFrontend(c.nestedMapping):
		return c.impliedWords("dynamo.frontend")
	case overridesEntryPoint, len(words) == 0, script.InlineScriptIndex(words) >= 0:
		return nil
	case hasFlag(routingFlag):
		return c.impliedWords("vllm_router.app")
	}

	for _, r := range routerImages {
		if r.image.MatchString(c.image) {
			return c.impliedWords(r.program)
		}
	}

	// Assume "vllm serve" if the arguments name a model, and the image or the TP flag points to vLLM.
	isVLLMImage := strings.Contains(c.image, "vllm")
	hasPositionalModel := !isFlag(0) && isFlag(1) && !hasFlag(modelFlag) &&
		(len(words) > 1 || strings.Contains(words[0].Text(), "/"))
	namesModel := (isFlag(0) && hasFlag(modelFlag)) || (hasPositionalModel && isVLLMImage)
	if namesModel && (isVLLMImage || hasFlag(tpSizeFlag)) {
		return c.impliedWords("vllm", "serve")
	}
	return nil
}

// locateError adds the file and the line to an error in the command, and replaces a message that may quote the file. It
// returns nil if the command does not look like a server's.
func (c *container) locateError(err error) error {
	offset := c.offset()
	mentions := func(pattern *lazyregexp.Regexp) bool {
		return slices.ContainsFunc(commandKeys, func(key string) bool { return c.get(key).containsMatch(pattern) })
	}

	// Point to the error's own position if it has one, and otherwise to the container.
	var errSpan script.Span
	isServerError := c.takesPresetCommand()
	if e, ok := errors.AsType[*servercmd.Error](err); ok {
		errSpan = e.Word.Used()
		isServerError = true
	}
	if e, ok := errors.AsType[*script.SyntaxError](err); ok {
		errSpan = e.At
		err = errShellSyntax
	}
	if errSpan.To > 0 {
		offset = int(errSpan.From)
	}

	from, to := c.doc.lineBounds(offset)
	switch {
	case !isServerError && !mentions(serverMention) && !mentions(modelFlag):
		return nil
	case templateAction.MatchString(c.doc.text[from:to]):
		err = errTemplate
	}
	return c.doc.errorAt(offset, err)
}

func (c *container) folder() string {
	name, _ := c.doc.locate(c.offset())
	return filepath.Dir(name)
}

// expandedText returns a scalar with the known variables filled in.
func (c *container) expandedText(n yamlNode) string { return c.env.expand(n).String() }

// composeMount reads a service's volume in the short or the long syntax.
func (c *container) composeMount(volume yamlNode) servercmd.Mount {
	if volume.isScalar() {
		return servercmd.ParseMount(c.expandedText(volume))
	}
	return servercmd.Mount{
		Source: c.expandedText(volume.get("source")),
		Target: c.expandedText(volume.get("target")),
	}
}

// mounts lists the container's mounts. In a Kubernetes volume without a path, the source starts at the volume's root.
func (c *container) mounts() (mounts []servercmd.Mount) {
	// In a compose file, a relative source is resolved against the file's directory, if the result exists.
	for _, volume := range c.get("volumes").items() {
		m := c.composeMount(volume)
		localPath := filepath.Join(c.folder(), m.Source)
		if _, err := input.Stat(localPath); err == nil && strings.HasPrefix(m.Source, ".") {
			m.Source = localPath
		}
		mounts = append(mounts, m)
	}

	// In Kubernetes, a mount refers to one of the pod's volumes by name.
	rootByVolume := map[string]string{}
	for _, volume := range c.getNearest("volumes").items() {
		rootByVolume[volume.get("name").text()] = c.expandedText(volume.get("hostPath", "path")) +
			c.expandedText(volume.get("nfs", "path"))
	}
	for _, mount := range c.get("volumeMounts").items() {
		source := path.Join("/", rootByVolume[mount.get("name").text()],
			c.expandedText(mount.get("subPath")), c.expandedText(mount.get("subPathExpr")))
		mounts = append(mounts, servercmd.Mount{Source: source, Target: c.expandedText(mount.get("mountPath"))})
	}
	return mounts
}

// readMountedFile returns a file that the container sees: an entry of a ConfigMap, or a file that compose binds.
func (c *container) readMountedFile(file string) ([]byte, error) {
	mounted := c.mountedEntry(file)
	if entry := c.object.configMap(mounted.name).get(mounted.key); entry.isScalar() && len(entry.text()) <= script.MaxText {
		return []byte(entry.text()), nil
	}

	for _, volume := range c.get("volumes").items() {
		m := c.composeMount(volume)

		// Only sources relative to the compose file are read.
		if rest, ok := m.Holds(file); ok && strings.HasPrefix(m.Source, ".") {
			f, err := Open(filepath.Join(c.folder(), m.Source, rest))
			if err == nil && len(f.Text) > script.MaxText {
				err = usererr.New("%s exceeds the limit of %s bytes for a file of server flags",
					f.Name, human.Count(script.MaxText))
			}
			return f.Text, err
		}
	}
	return nil, errNotMounted
}
