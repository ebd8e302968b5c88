package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/manifest"
	"github.com/reprise-sim/reprise/internal/script"
	"github.com/reprise-sim/reprise/internal/servercmd"
)

// Deployment returns the files of [Sources].Deployments as they were read, or nil.
func (b *Base) Deployment() *manifest.Deployment { return b.c.deployment }

// applyDeployment sets the keys that manifests or compose files stand for.
func (c *Config) applyDeployment(s *Sources) error {
	var files []manifest.File
	for _, path := range s.Deployments {
		f, err := manifest.Open(path)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	d, err := manifest.Read(files, s.Workload)
	if err != nil {
		return err
	}
	return c.readDeployment(s, d)
}

// readDeployment is [Config.applyDeployment] for files that have been parsed.
func (c *Config) readDeployment(s *Sources, d *manifest.Deployment) error {
	r := c.newFleetReader(s, deploymentFlag, &d.Fleet)
	r.where = d.Where
	if !r.final.wrote("latency.model") { // one that the user chose may need neither
		r.requireHardware(d)
	}
	for i, site := range d.Sites {
		r.final.Latency.GPU = cmp.Or(r.final.Latency.GPU, site.GPU)
		r.readSite(i, site)
	}
	c.deployment = d
	return r.apply()
}

// requireHardware records a gap for each GPU and model that neither the files nor the user name.
func (r *fleetReader) requireHardware(d *manifest.Deployment) {
	const gpuKey, modelKey = "latency.gpu", "latency.model_name"
	for i, p := range d.Pools {
		command := p.Command()
		if d.Sites[i].GPU == "" && !r.final.namesGPU() {
			r.miss(p.Role, servercmd.Gap{Key: gpuKey, Subject: "the GPU", Cause: "no node selector names one of the catalogue", Word: command.Start()})
		}
		name := cmp.Or(command.Model(), r.final.Latency.ModelName)
		if _, err := r.c.loader.Model(name); err != nil {
			word := command.ModelWord()
			cause := strconv.Quote(name) + ` is neither in "reprise catalog models" nor a checkpoint on this machine`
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
	if site.Version != "" && r.final.takes("engine.rules", backend) {
		rules, exact := rulesFor(backend, site.Version)
		r.add(i, at, servercmd.Setting{Key: "engine.rules", Value: rules})
		if !exact && !r.overridden("engine.rules") {
			r.note("", "The image has %s %s, and the run follows the rules and defaults of %s: write out the flags whose defaults differ.", backend, site.Version, rules)
		}
	}
	if site.Autoscaled {
		r.note(poolKey(p.Role, countKey), "An autoscaler owns the number of servers, and the run keeps the %d of the file: give another with --instances, or set cluster.scaling.", p.Servers)
	}
	for _, note := range site.Notes {
		r.note("", "%s", note)
	}
}

// rulesFor returns the newest rules of an engine that are not newer than a version, or else the oldest,
// and whether they are that version's own.
func rulesFor(backend, version string) (rules string, exact bool) {
	release := func(text string) []int {
		var major, minor int
		_, _ = fmt.Sscanf(text, "%d.%d", &major, &minor) // both callers give numbers
		return []int{major, minor}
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
