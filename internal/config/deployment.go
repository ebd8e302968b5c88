package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/arch"
	gpus "github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// Deployment returns the files of [Sources].Deployments as they were read, or nil.
func (b *Base) Deployment() *manifest.Deployment { return b.config.userServers.deployment }

// mappingLine matches a key of YAML or JSON at the top level, which no script has.
var mappingLine = lazyregexp.New(`(?m)^[\w.-]+:(\s|$)|\A\s*\{`)

// applyDeployment sets keys from manifests, compose files, a script or an engine's log.
func (s serverKeySync) applyDeployment(sources *Sources) error {
	var files []manifest.File
	for _, path := range sources.Deployments {
		if enginelog.Is(input.Peek(path)) {
			return prefixWithFlag(deploymentFlag, s.applyLog(sources, path))
		}
		f, err := manifest.Open(path)
		if err != nil {
			return prefixWithFlag(deploymentFlag, err)
		}
		files = append(files, f)
	}

	deployment, err := manifest.Read(files, sources.Workload)
	// A single file that is no manifest may be a script that starts the servers.
	if err != nil && len(files) == 1 && sources.Workload == "" && !mappingLine.Match(files[0].Text) {
		fleet, scriptErr := fleetcmd.ParseFleet(string(files[0].Text), readFile)
		switch {
		case scriptErr == nil:
			r := s.newFleetReader(sources, filepath.Base(files[0].Name), fleet)
			if manifest.PlannerProgram.Match(files[0].Text) {
				r.addNote(scalingPolicyKey,
					"The script starts Dynamo's Planner, but this run has a fixed number of servers%s.",
					describeScalingAdvice.Tail())
			}
			return prefixWithFlag(deploymentFlag, r.applyScript())
		case filepath.Ext(files[0].Name) == ".sh":
			return prefixWithFlag(deploymentFlag, fmt.Errorf("%s: %w", files[0].Name, scriptErr))
		}
	}
	if err != nil {
		return err
	}

	return s.readDeployment(sources, deployment)
}

// readDeployment is [serverKeySync.applyDeployment] for files that have been parsed.
func (s serverKeySync) readDeployment(sources *Sources, deployment *manifest.Deployment) error {
	reader := s.newFleetReader(sources, deploymentFlag, &deployment.Fleet)
	reader.locationOf = deployment.Where
	reader.sites = deployment.Sites

	for i, site := range deployment.Sites {
		if err := reader.requireWholeGPU(deployment.Pools[i], site.Fraction); err != nil {
			return err
		}
	}

	// A latency model that the user chose may need neither a GPU nor a model name.
	if !reader.finalConfig.isSet("latency.model") {
		reader.requireHardware(deployment)
	}

	for i, site := range deployment.Sites {
		reader.finalConfig.Latency.GPU = cmp.Or(reader.finalConfig.Latency.GPU, site.GPU)
		reader.readSite(i, site)
	}
	for _, sentence := range deployment.LostAutoscalers {
		reader.addNote("", "%s", sentence)
	}

	if deployment.UnusedServices != "" {
		reader.addNote("", "%s", deployment.UnusedServices)
	}

	reader.noteUnread(&deployment.Unread)
	reader.readPicker(deployment.Picker)
	if deployment.AssumedRouter != "" {
		// Pools with different policies have only their own keys.
		for _, role := range poolRoles {
			reader.addNote(poolKey(role, servercmd.RouterKey), "%s", deployment.AssumedRouter)
		}
	}

	s.deployment = deployment
	if err := reader.applyKeys(); err != nil {
		return err
	}
	reader.convertIndexCapacity(sources)
	return nil
}

// requireWholeGPU rejects a pool whose servers get a fraction of a GPU for some cause, unless the user's own GPU file or
// latency model describes that fraction.
func (r *fleetReader) requireWholeGPU(serverPool servercmd.Pool, cause string) error {
	gpu := r.finalConfig.Latency.GPU
	_, notInCatalogue := gpus.Find(gpu)
	isCustomGPU := gpu != "" && notInCatalogue != nil
	if cause == "" || isCustomGPU || r.finalConfig.isSet("latency.model") {
		return nil
	}

	err := usererr.New("a server gets only a part of a GPU (%s), but only whole GPUs are modelled", cause).
		Remedy("Give the server whole GPUs.").
		Advise("", "Or add --gpu with a .csv file that gives the memory, bandwidth and arithmetic of that part.")
	return r.errorAt(serverPool.Command().Start(), err)
}

// applyScript is [fleetReader.applyKeys] for the fleet of a script or a pasted text.
func (r *fleetReader) applyScript() error {
	cause := textIf(r.fleet.SharesDevices, fleetcmd.SharedDevice)
	if err := r.requireWholeGPU(r.fleet.Pools[0], cause); err != nil {
		return usererr.Of(err).Remedy("If the commands run on different machines, give each its own --host.")
	}
	return r.applyKeys()
}

// noteUnread adds notes on the parts of the deployment that the run does not model.
func (r *fleetReader) noteUnread(u *manifest.Unread) {
	if u.Limits != nil {
		r.addNote("", "The run does not model what may limit or steer the servers' requests: %s. Check the figures against a replay.",
			strings.Join(u.Limits, ", "))
	}
	if u.Timeouts != nil {
		r.addNote("", "The run lets every request finish, but the files have a timeout: %s. %s.",
			strings.Join(u.Timeouts, ", "), timeoutAdvice)
	}

	if u.Others != nil {
		r.addRoutineNote("", "These parts of the deployment are not read: %s.", strings.Join(u.Others, ", "))
	}
}

// requireHardware records a gap for each GPU and model that neither the files nor the user name.
func (r *fleetReader) requireHardware(d *manifest.Deployment) {
	const gpuKey, modelKey = "latency.gpu", "latency.model_name"
	for i, p := range d.Pools {
		command := p.Command()
		if d.Sites[i].GPU == "" && !r.finalConfig.namesGPU() {
			r.addGaps(p.Role, servercmd.Gap{
				Key:     gpuKey,
				Subject: "the GPU",
				Cause:   "no node selector names a GPU of the catalogue",
				Word:    command.Start(),
			})
		}

		commandModel, _ := r.config.modelOf(command)
		name := cmp.Or(commandModel, r.finalConfig.Latency.ModelName)
		if _, err := r.config.loader.Model(name); err != nil {
			word := command.ModelWord()
			cause := strconv.Quote(name) + ` is neither in "reprise catalog models" nor a checkpoint on this machine`
			if why := modelname.NotCovered(name); why != "" {
				cause = fmt.Sprintf("%q is not covered (%s)", name, why)
			} else if hub.IsID(name) {
				cause += " (to download it, run: reprise catalog add " + name + ")"
			}
			r.addGaps(p.Role, servercmd.Gap{
				Key:       modelKey,
				Subject:   "the model",
				Variables: script.Variables(word.Text()),
				Cause:     cause,
				Word:      word,
			})
		}
	}
}

// readSite collects what the files say about a pool besides its commands.
func (r *fleetReader) readSite(poolIndex int, site *manifest.Site) {
	p := &r.fleet.Pools[poolIndex]
	commandStart, backend := p.Command().Start(), p.Command().Engine()
	if site.GPU != "" && r.finalConfig.acceptsKey("latency.gpu", backend) {
		r.addSetting(poolIndex, commandStart, servercmd.Setting{Key: "latency.gpu", Value: strconv.Quote(site.GPU)})
	}
	r.readAutoscaler(poolIndex, site.Autoscaler)
	for _, note := range site.Notes {
		r.addNote("", "%s", note)
	}
}

// readVersion gives a pool the rules for the version of its engine. It returns the defaults in which an old version
// differs: the GPU memory utilization, unless another key sizes the KV cache, and disabled prefix caching, unless a
// cache tier needs prefix caching.
func (r *fleetReader) readVersion(poolIndex int, model *arch.Model) (defaults []servercmd.Setting) {
	command := r.fleet.Pools[poolIndex].Command()
	backend := command.Engine()
	source := cmp.Or(
		textIf(command.IsLogged, "log"),
		textIf(command.Image != "" || r.sourceName == deploymentFlag, "image"),
	)
	if !r.finalConfig.acceptsKey(rulesKey, backend) || r.isOverridden(rulesKey) {
		return nil
	}

	version := command.Version
	if version == "" && source != "" {
		version = r.assumeVersion(poolIndex, source)
	}
	if version == "" {
		return nil
	}

	rules, exact := releases.RulesFor(backend, version)
	isAssumed := command.Version == ""
	r.addSetting(poolIndex, command.Start(), servercmd.Setting{Key: rulesKey, Value: cmp.Or(rules, backend)})
	utilization, isOld := servercmd.EarlierMemoryUtilization(backend, version)
	isSized := slices.ContainsFunc([]string{tunable.GPUMemoryUtilization, cacheBytesKey, tunable.Blocks},
		func(key string) bool {
			return r.finalConfig.isSet(key) ||
				slices.ContainsFunc(r.settingsByPool[poolIndex], func(s servercmd.Setting) bool { return s.Key == key })
		})
	if !exact && source != "" && !isAssumed {
		except := textIf(isOld && !isSized,
			", except for the "+source+"'s default GPU memory utilization of "+utilization.Value)
		r.addRoutineNote("",
			"The %s has %s %s, and the run follows the rules and defaults of %s%s: write out the flags whose defaults differ.",
			source, backend, version, rules, except)
	}
	if isOld && !isSized && r.finalConfig.namesGPU() {
		defaults = append(defaults, utilization)
	}

	caching, isOff := servercmd.EarlierCaching(backend, version, model)
	hasTier := r.setsCache(poolIndex) || r.finalConfig.isExplicit("cluster.cache")
	if isOff && !hasTier && r.isUnset(poolIndex, caching.Key) &&
		!command.Resolved.Get("enable_prefix_caching").Bool() {
		r.noteEarlierCaching(isAssumed)
		defaults = append(defaults, caching)
	}
	return defaults
}
