package manifest

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// Picker is the configuration of llm-d's endpoint picker, as keys of the router llm_d.
type Picker struct {
	At string // file and line
	// SettingsByPool holds keys under cluster.router for each pool of the fleet.
	SettingsByPool [][]servercmd.Setting
	// NotRead completes "The configuration is not read, because". If it is not nil, the settings only choose a profile.
	NotRead error
	// LeftOut names the plugins and parameters that affect routing, but that no key expresses.
	LeftOut []string

	KeepsDefaultWeights bool // a profile depends on scorers that are left out
	AssumesTokenLoad    bool // a profile has the affinity filter without token-load-scorer
	PicksByLottery      bool // a profile has weighted-random-picker
	HasPreciseIndex     bool // a profile learns from KV events what the servers have cached
	// ScalesWithoutHeadroom reports that an autoscaler reads the pool's saturation, which llm-d computes from the
	// thresholds alone, while the keys include a headroom.
	ScalesWithoutHeadroom bool
	// ScalesByDefaultThresholds is like ScalesWithoutHeadroom for thresholds that no key holds, because no filter has them.
	ScalesByDefaultThresholds bool
	// LacksFilter reports that a pool has no saturation filter, because the picker's image adds none.
	LacksFilter bool
	// IsKServeDefault reports that KServe chooses the configuration, for which the router's defaults stand.
	IsKServeDefault bool
	// SkipsPrefill completes "The picker sends no request to the prefill pool, because", or is "".
	SkipsPrefill string
	// SkipsSomePrefills reports that the picker decides for each request whether it goes to the prefill pool.
	SkipsSomePrefills bool

	hasConfig             bool // At is a configuration that was read
	hasHeadroom           bool
	hasUnlistedThresholds bool
	hasFlowControl        bool
}

const (
	pickerKind = "EndpointPickerConfig"
	// maxPickerFiles limits the configurations that are parsed and compared.
	maxPickerFiles = 32
)

var (
	pickerConfig   = lazyregexp.New(`\b` + pickerKind + `\b`)
	pickerKindLine = lazyregexp.New(`(?m)^[^#\n]*\bkind["']?\s*:\s*["']?` + pickerKind + `\b`)
	// The picker's flag was once called configText.
	configTextFlag = lazyregexp.New(`^--?config-?[tT]ext=`)
	affinityLine   = lazyregexp.New(`(?m)^[^#\n]*\b` + affinityFilter + `\b`)
	detectorLine   = lazyregexp.New(`(?m)^[^#\n]*\bpluginRef\W+` + utilizationDetector + `\b`)
	poolSaturation = lazyregexp.New(`_pool_saturation\b`)

	errSeveralPickerFiles = errors.New("the files do not show which configuration the picker of these servers uses")
	errNoPickerFile       = errors.New("the files lack the one that its --config-file names")
	errPickerSyntax       = errors.New("it does not parse as YAML of that kind")
)

// pickerFile is a picker's configuration: a mapping, or a string that holds one.
type pickerFile struct {
	yamlNode
	object *manifestObject
	key    string // under which the object holds it
	// isInUse reports that the configuration is the argument of --config-text, or a file that a path in the manifests
	// names. llm-d's chart puts several files into one ConfigMap, and the picker's --config-file names one.
	isInUse bool
}

// findPicker sets d.Picker if the files say how the service's endpoint picker routes. It refuses nothing.
func (d *Deployment) findPicker(s *service) {
	var allFiles []pickerFile
	for _, o := range s.set.objects {
		allFiles = append(allFiles, s.pickerFilesIn(o)...)
	}
	configs := closest(s, allFiles, s.relationOfConfig)
	files := s.filesInUse(configs.best)

	routesByPicker := d.Router != nil && d.Router.IsEndpointPicker()
	if routesByPicker {
		d.addPickerGuesses(s, configs)
	}

	brokenAt := s.brokenConfigLocation()
	switch {
	case files != nil:
		d.Picker = d.readPicker(s, files)
	case brokenAt != "":
		d.Picker = d.defaultPicker(brokenAt, errPickerSyntax, s.addsNoFilter())
	case routesByPicker && s.takesConfigFile():
		d.Picker = d.defaultPicker(s.pickerLocation(), errNoPickerFile, s.addsNoFilter())
	case routesByPicker && s.scheduler != nil:
		d.Picker = d.defaultPicker(s.pickerLocation(), s.scheduler.whyConfigIsMissing(), s.addsNoFilter())
		d.Picker.IsKServeDefault = d.Picker.NotRead == nil
	case routesByPicker && s.addsNoFilter():
		d.Picker = d.defaultPicker(s.pickerLocation(), nil, true)
	}
}

// addPickerGuesses records the pools, pickers and configurations that apply without proof.
func (d *Deployment) addPickerGuesses(s *service, configs candidates[pickerFile]) {
	guesses := slices.Concat(s.pools.guesses(s), s.pickers.guesses(s))

	// Several configurations must mean the same, or none is read.
	if objects := configs.guesses(s); len(objects) == 1 {
		guesses = append(guesses, objects...)
	}
	d.routerGuesses = lists.AppendMissing(d.routerGuesses, guesses...)
}

// brokenConfigLocation returns the file and line of a configuration that does not parse, and so is in no object, or "".
func (s *service) brokenConfigLocation() string {
	source := s.servers[0].doc.sourceText
	kindAt := pickerKindLine.FindStringIndex(source.text)
	if kindAt == nil || slices.ContainsFunc(s.set.objects, func(o *manifestObject) bool { return o.containsMatch(pickerConfig) }) {
		return ""
	}
	return source.fileLine(kindAt[0])
}

// pickerLocation returns the file and line of KServe's scheduler, of the picker, or else of its pool.
func (s *service) pickerLocation() string {
	if s.scheduler != nil {
		return s.scheduler.declaredAt.doc.fileLine(s.scheduler.declaredAt.offset())
	}
	if s.pickers.best == nil {
		pool := s.pools.best[0]
		return pool.doc.fileLine(pool.offset())
	}

	picker := s.pickers.best[0]
	return picker.doc.fileLine(picker.offset())
}

func (s *service) takesConfigFile() bool {
	return slices.ContainsFunc(s.pickers.best, func(p *pickerContainer) bool { return p.configPath != "" })
}

// defaultPicker returns a picker whose configuration is missing, or is not read for a reason.
func (d *Deployment) defaultPicker(at string, reason error, lacksFilter bool) *Picker {
	picker := &Picker{At: at, NotRead: reason, LacksFilter: lacksFilter}
	picker.SettingsByPool = make([][]servercmd.Setting, len(d.Pools))
	if lacksFilter {
		picker.addToAllPools(thresholdSettings(0, 0)...)
	}
	return picker
}

func (p *Picker) addToAllPools(settings ...servercmd.Setting) {
	for i := range p.SettingsByPool {
		p.SettingsByPool[i] = append(p.SettingsByPool[i], settings...)
	}
}

// readPicker translates the configurations that may apply. If that fails, it takes what it can from the last one's text.
//
// The text of an unreadable configuration still selects optimized_baseline for all pools if it names the affinity
// filter.
func (d *Deployment) readPicker(s *service, files []pickerFile) *Picker {
	last := files[len(files)-1]
	at := last.doc.fileLine(last.offset())

	picker, err := d.readPickerFiles(s, files)
	if err != nil {
		picker = d.defaultPicker(at, err, s.addsNoFilter() && !last.containsMatch(detectorLine))
		if last.containsMatch(affinityLine) {
			picker.addToAllPools(pickerSetting("profile", routing.OptimizedBaseline))
		}
		return picker
	}

	scalesOnSaturation := slices.ContainsFunc(s.set.objects, func(o *manifestObject) bool {
		return isScalerKind(o.kind) && o.containsMatch(poolSaturation) && s.relationOf(o) != foreign
	})
	picker.ScalesWithoutHeadroom = picker.hasHeadroom && scalesOnSaturation
	picker.ScalesByDefaultThresholds = picker.hasUnlistedThresholds && scalesOnSaturation
	picker.At = at
	picker.hasConfig = true
	return picker
}

// pickerFilesIn returns the configurations that an object holds.
func (s *service) pickerFilesIn(o *manifestObject) (files []pickerFile) {
	if o.kind == "CustomResourceDefinition" {
		return nil
	}
	for _, root := range append(o.inlineConfigs(), o.yamlNode) {
		if root.containsMatch(pickerConfig) {
			files = o.appendPickerFiles(files, "", root)
		}
	}
	return files
}

// filesInUse returns the configurations that are known to be in use, or else all.
func (s *service) filesInUse(files []pickerFile) []pickerFile {
	if len(files) > maxPickerFiles { // the list is incomplete
		return files
	}

	for i, f := range files {
		files[i].isInUse = f.isScalar() &&
			(slices.Contains(commandKeys, f.key) || slices.ContainsFunc(s.pickers.best, f.isMountedBy) || s.namesFile(f.key))
	}
	if inUse := lists.Filter(files, func(f pickerFile) bool { return f.isInUse }); inUse != nil {
		return inUse
	}
	return files
}

// appendPickerFiles appends the configurations within n, which is the value of key in the object.
func (o *manifestObject) appendPickerFiles(files []pickerFile, key string, n yamlNode) []pickerFile {
	switch {
	case len(files) > maxPickerFiles, ignoredKey.MatchString(key) && !n.isScalar():
		return files
	case n.get("kind").text() == pickerKind, pickerKindLine.MatchString(n.text()):
		return append(files, pickerFile{yamlNode: n, object: o, key: key})
	}

	for _, item := range n.items() {
		files = o.appendPickerFiles(files, key, item)
	}
	for inner, value := range n.entries() {
		files = o.appendPickerFiles(files, inner, value)
	}
	return files
}

// namesFile reports whether an object that may be the service's has a path that ends in a file's name.
func (s *service) namesFile(name string) bool {
	path, err := regexp.Compile("/" + regexp.QuoteMeta(name) + `($|["'\s])`)
	return err == nil && slices.ContainsFunc(s.set.objects, func(o *manifestObject) bool {
		return o.containsMatch(path) && s.relationOf(o) != foreign
	})
}

// readPickerFiles reads the configurations that may apply, all of which must mean the same.
func (d *Deployment) readPickerFiles(s *service, files []pickerFile) (*Picker, error) {
	lacksNamedFile := !files[0].isInUse && files[0].object.kind == configMapKind && s.takesConfigFile()
	if lacksNamedFile || len(files) > maxPickerFiles {
		return nil, errSeveralPickerFiles
	}

	var roles []string
	for _, pool := range d.Pools {
		roles = append(roles, pool.Role)
	}

	picker, err := files[0].read(roles, s.addsNoFilter())
	for _, f := range files[1:] {
		if other, _ := f.read(roles, s.addsNoFilter()); !reflect.DeepEqual(picker, other) {
			return nil, errSeveralPickerFiles
		}
	}
	return picker, err
}

// read translates the configuration for the pools of some roles.
func (f pickerFile) read(roles []string, addsNoFilter bool) (*Picker, error) {
	if f.object.kind == "Secret" {
		return nil, errors.New("it is in a Secret")
	}
	if f.isMapping() {
		return translatePicker(f.yamlNode, roles, addsNoFilter)
	}

	text := strings.TrimPrefix(f.text(), configTextFlag.FindString(f.text()))
	source, err := newSource([]File{{Text: []byte(text)}})
	if err != nil {
		return nil, errPickerSyntax
	}
	roots, err := source.parseDocuments(source.files[0])
	if err != nil || len(roots) != 1 || roots[0].get("kind").text() != pickerKind {
		return nil, errPickerSyntax
	}
	return translatePicker(roots[0], roles, addsNoFilter)
}
