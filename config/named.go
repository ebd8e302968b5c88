package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/metrics"
)

// modelOf returns the name of a command's model, or "". If its path is absent and unknown, the served name or the
// tokenizer may give one, and flag says which. Those can mislead, so they must agree with the path and each other.
func (c *Config) modelOf(command *servercmd.Command) (name, flag string) {
	name = command.Model()
	configured := name == "" && c.Latency.ModelName != ""
	if _, err := c.loader.Model(name); configured || !errors.As(err, new(*invalid.Name)) {
		return name, ""
	}
	var first *arch.Model
	for _, hint := range command.Hints() {
		spelling, _ := arch.Match(hint.Name)
		m, err := arch.Find(spelling)
		switch {
		case err != nil:
		case first != nil && !first.SameShape(m):
			return command.Model(), ""
		case first == nil && agrees(command, hint, spelling):
			first = m
			name = spelling
			flag = hint.Flag
		}
	}
	return name, flag
}

// agrees reports whether a command's path may hold the model that a hint names. A tokenizer serves a whole
// family, so the served name must not state another member either.
func agrees(command *servercmd.Command, hint servercmd.Hint, spelling string) bool {
	served := command.Hints()[0]
	return arch.MayHold(cmp.Or(command.Model(), command.Value("model")), spelling) && (hint == served || arch.MayHold(served.Name, spelling))
}

// inferModel gives a translation the model that another flag than the command's path names, and notes what a mount adds.
func (r *fleetReader) inferModel(command *servercmd.Command, t *servercmd.Translation) {
	if doubt := command.MountDoubt(); doubt != "" && !r.overridden(tunable.Model) {
		r.note(tunable.Model, "%s: %s.", doubt, correctModel)
	}
	name, flag := r.config.modelOf(command)
	if flag == "" || r.overridden(tunable.Model) {
		return
	}
	t.Settings = slices.DeleteFunc(t.Settings, func(s servercmd.Setting) bool { return s.Key == tunable.Model })
	t.Settings = append(t.Settings, servercmd.Setting{Flag: flag, Key: tunable.Model, Value: strconv.Quote(name)})
	r.note(tunable.Model, "The command's checkpoint is not on this machine, so the run takes %s from %s: %s.", name, flag, correctModel)
}

// inferWeights keeps the number format in the name of an unknown checkpoint, of which --model gives only the
// architecture. model may be nil.
func (r *fleetReader) inferWeights(command *servercmd.Command, model *arch.Model, t *servercmd.Translation) {
	_, unknown := r.config.loader.Model(command.Model())
	isStated := modelname.Quantized(r.final.Latency.ModelName) || r.final.wrote(tunable.Weights) ||
		slices.ContainsFunc(t.Settings, func(s servercmd.Setting) bool { return s.Key == tunable.Weights })
	if format := command.NamedWeights(model); unknown != nil && !isStated && format != "" {
		t.Settings = append(t.Settings, servercmd.Setting{Flag: "--model", Key: tunable.Weights, Value: strconv.Quote(format)})
		r.note(tunable.Weights, "The run takes weights in %s from the name of the command's checkpoint: if it has another format, set %s.", format, tunable.Weights)
	}
}

var correctModel = advice.On(tunable.Model, "if it has another architecture or number format, give --model its config.json")

// namedFindings says which models were taken from a part of their names, and whether GPUs of the user's stay unused.
func (c *Config) namedFindings(pools []*pool) (found metrics.Findings) {
	for _, p := range pools {
		if spelling, whole := checkpoint.Matched(p.Latency.ModelName, p.deployment().Checkpoint()); spelling != "" && !whole {
			found.Add("deployment_reading", "%s is not on this machine, so the run takes %s from its name: %s.", p.Latency.ModelName, spelling, correctModel)
		}
	}
	if c.serverText.gpus == 0 {
		return found
	}
	if used, _ := total(pools, (*pool).gpus); used < int64(c.serverText.gpus) {
		subject := "The run"
		if c.serverText.command != nil && c.serverText.origin != keys.Described && !c.mentionsLayout() {
			subject = "This command"
		}
		found.Add("deployment_reading", "%s uses %d of your %d GPUs: %s.", subject, used, c.serverText.gpus, advice.On("cluster.num_instances", "to use more, raise --instances or --tp"))
	}
	return found
}

// gpus returns the number of GPUs of an instance.
func (p *pool) gpus() int { return int(p.deployment().GPUs()) }

// checkOwnedGPUs refuses a fleet that needs more GPUs than the user has.
func (c *Config) checkOwnedGPUs() error {
	if c.serverText.gpus == 0 {
		return nil
	}
	used, largest := total(c.pools(), (*pool).gpus)
	if used <= int64(c.serverText.gpus) {
		return nil
	}

	owned := fmt.Sprintf("%d × %s", c.serverText.gpus, c.Latency.GPU)
	enough := usererr.This.To(fmt.Sprintf("%dx%s", used, c.Latency.GPU))
	maxInstances, sizeKey := largest.largest()
	message := usererr.New("the layout takes %d GPUs, but %s gives only %s", used, usererr.This, owned).
		Remedy("Lower %s or %s, or use %s.", usererr.Key(largest.keyOf(tunable.TensorParallel)), usererr.Key(sizeKey), enough)
	if maxInstances > largest.size {
		message = usererr.New("the autoscaler may take %d GPUs, but %s gives only %s", used, usererr.This, owned).
			Remedy("Lower %s, or use %s.", usererr.Key(sizeKey), enough)
	}
	return invalid.Setting(tunable.GPU, owned, message)
}

func (c *Config) mentionsLayout() bool {
	layout := []string{tunable.TensorParallel, tunable.DataParallel, "latency.pipeline_parallel_size", countKey, "cluster.buckets", "cluster.prefill", "cluster.scaling"}
	return slices.ContainsFunc(layout, c.keyTracker.Mentions)
}

// askByFlag tells programs that the flag of a missing GPU or model is at fault, if a flag gave the other of the two.
func (c *Config) askByFlag(err error) error {
	missing := tunable.GPU
	given := tunable.Model
	if c.Latency.GPU != "" {
		missing = tunable.Model
		given = tunable.GPU
	}
	problems, _ := errors.AsType[keys.Problems](err)
	o, _ := c.keyTracker.Written(given)
	byFlag := o.Kind == keys.Flag || o.Kind == keys.Server || o.Kind == keys.Described || o.Kind == keys.Varied
	for _, p := range problems {
		if p.Key == missing && !c.keyTracker.Mentions(missing) && byFlag {
			p.At = "--" + tunable.Of(missing).Flag
			p.Key = ""
		}
	}
	return err
}
