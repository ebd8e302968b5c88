package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/arch"
	gpus "github.com/reprise-sim/reprise/latency/hardware"
)

// Deployment returns the files of [Sources].Deployments as they were read, or nil.
func (b *Base) Deployment() *manifest.Deployment { return b.c.serverText.deployment }

// mappingLine matches a key of YAML or JSON at the top level, which no script has.
var mappingLine = regexp.MustCompile(`(?m)^[\w.-]+:(\s|$)|\A\s*\{`)

// applyDeployment sets the keys that manifests, compose files, a script or an engine's log stand for.
func (s serverKeySync) applyDeployment(given *Sources) error {
	var files []manifest.File
	for _, path := range given.Deployments {
		if enginelog.Is(input.Peek(path)) {
			return afterFlag(deploymentFlag, s.applyLog(given, path))
		}
		f, err := manifest.Open(path)
		if err != nil {
			return afterFlag(deploymentFlag, err)
		}
		files = append(files, f)
	}
	d, err := manifest.Read(files, given.Workload)
	if err != nil && len(files) == 1 && given.Workload == "" && !mappingLine.Match(files[0].Text) {
		fleet, notScript := fleetcmd.ParseFleet(string(files[0].Text), readFile)
		switch {
		case notScript == nil:
			r := s.newFleetReader(given, filepath.Base(files[0].Name), fleet)
			if manifest.PlannerProgram.Match(files[0].Text) {
				r.note(scalingKey, "The script starts Dynamo's Planner, but this run has a fixed number of servers: %s.", describeScaling)
			}
			return afterFlag(deploymentFlag, r.apply())
		case filepath.Ext(files[0].Name) == ".sh":
			return afterFlag(deploymentFlag, fmt.Errorf("%s: %w", files[0].Name, notScript))
		}
	}
	if err != nil {
		return err
	}
	return s.readDeployment(given, d)
}

// readDeployment is [serverKeySync.applyDeployment] for files that have been parsed.
func (s serverKeySync) readDeployment(given *Sources, d *manifest.Deployment) error {
	r := s.newFleetReader(given, deploymentFlag, &d.Fleet)
	r.where = d.Where
	if !r.final.wrote("latency.model") { // one that the user chose may need neither
		if err := r.requireWholeGPUs(d); err != nil {
			return err
		}
		r.requireHardware(d)
	}
	for i, site := range d.Sites {
		r.final.Latency.GPU = cmp.Or(r.final.Latency.GPU, site.GPU)
		r.readSite(i, site)
	}
	r.noteUnread(&d.Unread)
	if d.Unread.PickerHasAffinity {
		r.chooseBaselineProfile()
	}
	if d.AssumedRouter != "" {
		r.note(servercmd.RouterKey, "%s", d.AssumedRouter)
	}
	s.deployment = d
	return r.apply()
}

// requireWholeGPUs refuses servers on parts of GPUs, unless a file of the user's describes such a part.
func (r *fleetReader) requireWholeGPUs(d *manifest.Deployment) error {
	gpu := r.final.Latency.GPU
	_, notInCatalogue := gpus.Find(gpu)
	described := gpu != "" && notInCatalogue != nil
	for i, site := range d.Sites {
		if site.Fraction != "" && !described {
			err := usererr.New("a server gets only a part of a GPU (%s), but only whole GPUs are modelled", site.Fraction).
				Remedy("Give the server whole GPUs.").
				Advise("", "Or add --gpu with a .csv file that gives the memory, bandwidth and arithmetic of that part.")
			return r.located(d.Pools[i].Command().Start(), err)
		}
	}
	return nil
}

// noteUnread names what the files hold beside the fleet.
func (r *fleetReader) noteUnread(u *manifest.Unread) {
	if u.Limits != nil {
		r.note("", "The run does not model what may limit or steer the servers' requests: %s. Check the figures against a replay.", strings.Join(u.Limits, ", "))
	}
	if u.Timeouts != nil {
		r.note("", "The run lets every request finish, but the files have a timeout: %s. %s.", strings.Join(u.Timeouts, ", "), countTimeouts)
	}
	if u.Others != nil {
		r.remark("", "These parts of the deployment are not read: %s.", strings.Join(u.Others, ", "))
	}
	if u.Picker != "" {
		r.note(servercmd.RouterKey, "The EndpointPickerConfig at %s only chooses the profile of llm_d, so the run does not have its weights and thresholds: %s.",
			filepath.Base(u.Picker), describePicker)
	}
}

// requireHardware records a gap for each GPU and model that neither the files nor the user name.
func (r *fleetReader) requireHardware(d *manifest.Deployment) {
	const gpuKey, modelKey = "latency.gpu", "latency.model_name"
	for i, p := range d.Pools {
		command := p.Command()
		if d.Sites[i].GPU == "" && !r.final.namesGPU() {
			r.miss(p.Role, servercmd.Gap{Key: gpuKey, Subject: "the GPU", Cause: "no node selector names a GPU of the catalogue", Word: command.Start()})
		}
		own, _ := r.config.modelOf(command)
		name := cmp.Or(own, r.final.Latency.ModelName)
		if _, err := r.config.loader.Model(name); err != nil {
			word := command.ModelWord()
			cause := strconv.Quote(name) + ` is neither in "reprise catalog models" nor a checkpoint on this machine`
			if why := modelname.NotCovered(name); why != "" {
				cause = fmt.Sprintf("%q is not covered (%s)", name, why)
			} else if hub.IsID(name) {
				cause += " (to download it, run: reprise catalog add " + name + ")"
			}
			r.miss(p.Role, servercmd.Gap{Key: modelKey, Subject: "the model", Variables: script.Variables(word.Text()), Cause: cause, Word: word})
		}
	}
}

// readSite collects what the files say about a pool besides its commands.
func (r *fleetReader) readSite(i int, site *manifest.Site) {
	p := &r.fleet.Pools[i]
	at, backend := p.Command().Start(), p.Command().Engine()
	if site.GPU != "" && r.final.takes("latency.gpu", backend) {
		r.add(i, at, servercmd.Setting{Key: "latency.gpu", Value: strconv.Quote(site.GPU)})
	}
	r.readAutoscaler(i, site.Autoscaler)
	for _, note := range site.Notes {
		r.note("", "%s", note)
	}
}

// readVersion gives a pool the rules for the version of its engine. It returns the defaults of an old version: its
// memory share, unless something else sizes the KV cache, and its prefix caching, unless a cache tier needs that.
func (r *fleetReader) readVersion(i int, model *arch.Model) (defaults []servercmd.Setting) {
	command := r.fleet.Pools[i].Command()
	backend := command.Engine()
	source := cmp.Or(when(command.IsLogged, "log"), when(command.Image != "" || r.flag == deploymentFlag, "image"))
	if !r.final.takes(rulesKey, backend) || r.overridden(rulesKey) {
		return nil
	}
	rules, exact := rulesFor(backend, cmp.Or(command.Version, "9999.0"))
	if command.Version == "" {
		if card := r.final.loader.CorrectionOf(r.final.Latency); card != nil && card.Server != nil && card.Deployment.Backend == backend {
			rules = card.Deployment.Rules + " for the measured model"
		}
		if source != "" && !r.final.wrote(rulesKey) {
			r.remark("", "The %s does not give the version of %s, so the run assumes the rules and defaults of %s: %s.",
				source, backend, rules, nameVersion)
		}
		return nil
	}
	r.add(i, command.Start(), servercmd.Setting{Key: rulesKey, Value: cmp.Or(rules, backend)})
	share, isOld := servercmd.EarlierShare(backend, command.Version)
	isSized := slices.ContainsFunc([]string{tunable.MemoryShare, bytesKey, tunable.Blocks}, func(key string) bool {
		return r.final.wrote(key) || slices.ContainsFunc(r.settings[i], func(s servercmd.Setting) bool { return s.Key == key })
	})
	if !exact && source != "" {
		except := when(isOld && !isSized, ", except for the "+source+"'s default GPU memory utilization of "+share.Value)
		r.remark("", "The %s has %s %s, and the run follows the rules and defaults of %s%s: write out the flags whose defaults differ.", source, backend, command.Version, rules, except)
	}
	if isOld && !isSized && r.final.namesGPU() {
		defaults = append(defaults, share)
	}
	caching, isOff := servercmd.EarlierCaching(backend, command.Version, model)
	hasTier := r.setsCache(i) || r.final.states("cluster.cache")
	if isOff && !hasTier && r.isOpen(i, caching.Key) && !command.Resolved.Get("enable_prefix_caching").Bool() {
		r.remark(caching.Key, "Prefix caching is off, as it is by default for models with Mamba layers before vLLM 0.28.")
		defaults = append(defaults, caching)
	}
	return defaults
}

// rulesFor returns the newest rules of an engine that are not newer than a version, or else the oldest,
// and whether they are that version's own.
func rulesFor(backend, version string) (rules string, exact bool) {
	release := func(text string) []int {
		var major, minor int
		_, _ = fmt.Sscanf(text, "%d.%d", &major, &minor) // all callers give numbers
		return []int{major, minor}
	}
	if backend == "vllm" && slices.Equal(release(version), []int{0, 34}) { // it already divides its memory as 0.35 does
		return "vllm-0.35", false
	}
	for _, b := range engine.Builders() {
		for _, set := range b.RuleSets { // from the newest
			own, versioned := strings.CutPrefix(set.Name, backend+"-")
			if b.Backend != backend || !versioned {
				continue
			}
			rules = set.Name
			if order := slices.Compare(release(own), release(version)); order <= 0 {
				return rules, order == 0
			}
		}
	}
	return rules, false
}
