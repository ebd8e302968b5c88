package config

import (
	"cmp"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/setting"
)

// corrected reports whether the latency model is the roofline with a correction from reprise fit.
func (c *Config) corrected() bool { return c.loader.CorrectionOf(c.Latency) != nil }

// storedDescription is [fit.Card].Description.
type storedDescription struct {
	Keys    map[string]json.RawMessage `json:"keys"`
	Command *rundir.ServerCommand      `json:"server_command,omitempty"`
}

// describesServers reports whether a correction may hold a key.
func describesServers(key string) bool {
	common := inCommon(key)
	isCount := slices.ContainsFunc(poolRoles, func(role string) bool { return key == poolKey(role, countKey) })
	isSection := !strings.Contains(common, ".")
	isOfServers := withinAny(common, "engine", "latency", "cluster.cache", "cluster.router")
	choosesLatencyModel := withinAny(common, "latency.model", "latency.path")
	return isCount || isOfServers && !isSection && !choosesLatencyModel
}

// StoreIn gives a correction the description of the servers, without secrets. That is one server, or a prefill and
// a decode pool; of several buckets, it is the first.
func (b *Base) StoreIn(card *fit.Card) (err error) {
	c := b.copy().c
	s := c.servers()
	d := storedDescription{Keys: map[string]json.RawMessage{}}
	s.command = new(*cmp.Or(s.command, &rundir.ServerCommand{}))
	s.command.Notes = nil // the card has them as findings
	s.command.Routine = nil
	s.Engine = card.Deployment.Backend
	s.Cache = nil // the card has fields for it
	hasRouter := s.fleet != nil && (s.fleet.Router != nil || s.fleet.Pools[0].Command().BalancesRanks())
	pools := c.pools()
	for _, l := range b.Leaves() {
		key := l.Path
		if c.Cluster.Buckets != nil {
			for _, own := range slices.Backward(pools[0].layers) {
				key = strings.TrimPrefix(key, own.key+".")
			}
		}
		o, _ := c.keyTracker.Written(l.Path)
		isOfRouter := keys.Within(inCommon(key), "cluster.router")
		isOfFleet := key == countKey || isOfRouter && !(hasRouter && c.ofServer(key))
		if describesServers(key) && !isOfFleet && o.Kind != keys.Searched {
			d.Keys[key] = l.Value
		}
	}
	set := func(key string, value any) { d.Keys[key], _ = json.Marshal(value) } // numbers and texts
	set(tunable.Engine, card.Deployment.Backend)
	set(rulesKey, card.Deployment.Rules) // the factor is relative to them
	set(tunable.GPU, card.Settings.GPU)
	set(tunable.Model, card.Settings.ModelName)
	if c.Cluster.Decode != nil {
		for _, p := range pools {
			set(poolKey(p.job.String(), countKey), p.size)
		}
	} else if s.command.Replicas > 1 {
		set(countKey, s.command.Replicas)
	}
	if s.fleet != nil && len(s.fleet.Pools) == 1 {
		s.fleet = &fleetcmd.Fleet{Pools: []servercmd.Pool{{Commands: s.fleet.Pools[0].Commands}}, Router: s.fleet.Router}
	}
	limits := card.Server
	for key, field := range map[string]any{
		tunable.MemoryShare: &limits.MemoryShare, tunable.Sequences: &limits.Sequences,
		budgetKey: &limits.BatchedTokens, tunable.Context: &limits.Context,
	} {
		_ = json.Unmarshal(d.Keys[key], field) // it stays zero unless it is stated
	}
	d.Command = s.stored()
	card.Description, err = json.Marshal(d)
	return err
}

// correctionPaths returns the corrections with a description, by the section that names them: "", or that of a pool
// with a dot. A run.json already has the keys of its own.
func (c *Config) correctionPaths() map[string]string {
	paths := map[string]string{}
	add := func(section string, l latency.Settings) {
		o, _ := c.keyTracker.Written(section + "latency.path")
		isRepeated := o.Kind == keys.File && c.serverText.origin == keys.File
		if card := c.loader.CorrectionOf(l); card != nil && card.Description != nil && !isRepeated {
			paths[section] = l.Path
		}
	}
	add("", c.Latency)
	for _, l := range (&Config{Cluster: c.Cluster}).layers() { // a search calls this often, and origins are costly to copy
		if c.wrote(l.key+".latency.path") && l.Latency != nil {
			add(l.key+".", latency.Settings{Model: "fitted", Path: l.Latency.Path})
		}
	}
	return paths
}

// readCorrection returns the description in one of the [Config.correctionPaths].
func (c *Config) readCorrection(path string) *reportedSettings {
	var stored storedDescription
	d := &reportedSettings{name: filepath.Base(path)}
	err := jsonfield.UnmarshalText(c.loader.CorrectionOf(latency.Settings{Model: "fitted", Path: path}).Description, &stored)
	err = cmp.Or(err, d.text.restore(cmp.Or(stored.Command, &rundir.ServerCommand{})))
	for _, key := range slices.Sorted(maps.Keys(stored.Keys)) {
		if !describesServers(key) || strings.ContainsAny(key, "=[]") {
			err = cmp.Or[error](err, usererr.New("the key %q does not describe a server", key))
		}
	}
	if err != nil {
		damaged := usererr.New("the description of the servers in %s is invalid (%w)", path, err).
			Remedy("Write the file again with reprise fit.")
		c.keyTracker.Check(&setting.Error{Field: "latency.path", Cause: damaged})
		return &reportedSettings{}
	}
	d.keys = stored.Keys
	return d
}

// ofCheckpoint lists the keys that describe a checkpoint rather than its architecture.
var ofCheckpoint = []string{tunable.Model, checkpointKey, tunable.Weights, "latency.linear_backend", tunable.KVCache}

// bearingOf returns the part of a correction's description that holds beside the other inputs. It applies wherever
// the factor does, and another model gets only its GPU. A command replaces its flags, also by silence.
func (c *Config) bearingOf(d *reportedSettings, section string, hasCommand bool) *reportedSettings {
	measured := gjson.ParseBytes(d.keys[tunable.Model]).Str
	named := cmp.Or(c.stated(section+tunable.Model), c.Latency.ModelName, measured)
	sameShape, sameCheckpoint := c.relates(measured, named)
	report := cmp.Or(c.described.report, &reportedSettings{})
	isReplaced := func(key string) bool {
		return withinAny(key, report.reportedKeys...) || !sameCheckpoint && slices.Contains(ofCheckpoint, key)
	}
	part := &reportedSettings{name: d.name, keys: maps.Clone(d.keys)}
	maps.DeleteFunc(part.keys, func(key string, _ json.RawMessage) bool {
		switch common := inCommon(key); {
		case common == tunable.GPU:
			return false
		case !sameShape, isReplaced(common):
			return true
		case !hasCommand && !report.whole, common == rulesKey, common == tunable.Model:
			return false
		case hasCommand && keys.Within(common, "cluster") && slices.Contains(d.text.command.Keys, key):
			return true
		}
		return c.servers().changedBy(key, d.keys)
	})
	if !sameShape {
		return part
	}
	c.adaptAcceptance(part, d)
	part.text = d.text
	part.text.fleet = d.text.fleet.Without(func(_, flag, key string) bool {
		isLeftToReport := report.whole && key != "" && key != tunable.Model
		isOfOtherCheckpoint := !sameCheckpoint && flag == "revision"
		return isReplaced(key) || isLeftToReport || isOfOtherCheckpoint
	})
	share, isOld := servercmd.EarlierShare(d.text.Engine, d.text.Version)
	if isOld && hasCommand && !c.wrote(rulesKey) && !c.wrote(bytesKey) && !c.wrote(tunable.Blocks) {
		part.keys[share.Key] = json.RawMessage(share.Value)
	}
	model, _ := c.loader.Model(named) // Resolve reports an unknown one
	caching, isOff := servercmd.EarlierCaching(d.text.Engine, d.text.Version, model)
	if isOff && hasCommand && !c.wrote(rulesKey) && !c.states("cluster.cache") && d.keys[caching.Key] != nil {
		part.keys[caching.Key] = json.RawMessage(caching.Value)
	}
	return part
}

// statedDrafts returns the method and the number of draft tokens that the inputs above the descriptions state, or zeros.
func (c *Config) statedDrafts() (method string, tokens int) {
	if c.states(tunable.Drafts + ".num_speculative_tokens") {
		tokens = c.Engine.Speculative.NumTokens
	}
	return c.stated(tunable.Drafts + ".method"), tokens
}

// adaptAcceptance fits the acceptance rates in a part of a description to the stated drafts. They do not hold for
// another method, and further draft tokens get the last rate.
func (c *Config) adaptAcceptance(part, whole *reportedSettings) {
	method, tokens := c.statedDrafts()
	for key, value := range part.keys {
		var rates []float64
		section, isRates := strings.CutSuffix(key, ".acceptance")
		switch {
		case !isRates || json.Unmarshal(value, &rates) != nil || len(rates) == 0:
		case method != "" && method != gjson.ParseBytes(whole.keys[section+".method"]).Str:
			delete(part.keys, key)
		case tokens > 0 && int64(tokens) != gjson.ParseBytes(whole.keys[section+".num_speculative_tokens"]).Int():
			part.keys[key] = ratesFor(tokens, rates)
		}
	}
}

// ratesFor cuts or extends acceptance rates to a number of draft tokens.
func ratesFor(tokens int, rates []float64) json.RawMessage {
	tokens = min(tokens, 256) // so many are refused later
	text, _ := json.Marshal(slices.Concat(rates, slices.Repeat(rates[len(rates)-1:], tokens))[:tokens])
	return text
}

// adoptEarlierCorrection fills in what a correction without a description supplies, as up to version 0.7. That
// depends on the layout of each pool. It returns the keys that it has filled in.
func (c *Config) adoptEarlierCorrection() (adopted []string) {
	card := c.loader.CorrectionOf(c.Latency)
	if card == nil || card.Description != nil {
		return nil
	}
	server := card.Deployment
	limits := cmp.Or(card.Server, &fit.ServerCard{})
	was := keys.Copy(Config{Latency: *card.Settings, Engine: engine.Settings{
		Backend: server.Backend, Rules: server.Rules, TensorParallelSize: server.TensorParallel, DPSize: server.DataParallel,
		DecodeContextParallelSize: &server.DecodeContextParallel, MaxNumSeqs: limits.Sequences,
		MaxNumBatchedTokens: limits.BatchedTokens, MaxModelLen: limits.Context,
	}})
	adopt := func(applies bool, section, names string) {
		for name := range strings.FieldsSeq(when(applies, names)) {
			key := section + "." + name
			field, _ := keys.Lookup(c, key)
			if value, _ := keys.Lookup(&was, key); !value.IsZero() && !c.wrote(key) {
				field.Set(value)
				adopted = append(adopted, key)
			}
		}
	}
	l := &c.Latency
	unnamed := l.ModelName == ""
	l.GPU = cmp.Or(l.GPU, was.Latency.GPU)
	l.ModelName = cmp.Or(l.ModelName, was.Latency.ModelName)
	adopt(unnamed, "engine", "backend tensor_parallel_size dp_size")
	adopt(unnamed && server.DecodeContextParallel > 1 && c.Engine.TensorParallelSize == server.TensorParallel, "engine", "decode_context_parallel_size")
	adopt(unnamed, "latency", "pipeline_parallel_size expert_parallel_size enable_expert_parallel weights kv_cache_dtype")
	sameEngine := c.Engine.Backend == server.Backend
	adopt(unnamed && sameEngine, "engine", "max_num_seqs max_num_batched_tokens max_model_len")
	adopt(unnamed && sameEngine, "latency", "engine max_position_embeddings language_model_only mm_encoder_tp_mode mm_feature_transport")
	if bearing := c.loader.Correction(*l, deploy.Server(c.Engine)); bearing == nil || !bearing.Applies {
		return adopted
	}
	hasBasis := card.Server != nil
	noCommand := c.serverText.command == nil || c.serverText.origin == keys.Described
	adopt(true, "latency", "speedup decode_speedup")
	adopt(hasBasis && sameEngine && c.Engine.Rules == "", "engine", "rules") // a stored run keeps its own
	adopt(hasBasis, "latency", "calibration kernels")
	isMeasured := c.loader.Correction(*l, deploy.Server(c.Engine)).Measured()
	adopt(hasBasis && isMeasured && noCommand && l.AllToAll == "" && !l.TwoBatches, "latency", "all2all_backend two_batch_overlap")
	adopt(terms.In(card) && sameEngine && noCommand, "latency", "max_cudagraph_capture_size max_prefill_cudagraph_size")
	return adopted
}

// relates reports whether a named model has the shape of a measured one, and whether it is the same checkpoint.
func (c *Config) relates(measured, named string) (sameShape, sameCheckpoint bool) {
	sameFile := modelname.SameFile(measured, named)
	was, err := c.loader.Model(measured)
	if err != nil { // its file may lie elsewhere by now
		return sameFile, sameFile
	}
	is, err := c.loader.Model(named)
	sameShape = err == nil && was.SameShape(is)
	return sameShape, sameShape && (was.Name == is.Name || sameFile) && was.Weights == is.Weights
}
