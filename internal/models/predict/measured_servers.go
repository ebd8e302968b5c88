package predict

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
)

// MeasuredServers are the servers that a fit measured, as this version derives them.
type MeasuredServers struct {
	ByPool map[string]MeasuredServer // by [regression.ReferencePass].Pool
	Cache  *regression.ServerCard    // the card's Server, with today's estimate of its KV cache
}

// MeasuredServer holds what determines the pass times of a server.
type MeasuredServer struct {
	Settings   latency.Settings
	Deployment latency.Deployment
}

// DescriptionReader derives the servers in the description of a correction. The GPU and the model are those of measured.
type DescriptionReader func(l *Loader, card *regression.Card, measured latency.Settings) (MeasuredServers, error)

// readDescription is written only by an init function.
var readDescription DescriptionReader

// RegisterDescriptionReader is called by an init function of package config. A description is a configuration, which
// this package cannot resolve, because package config imports it.
func RegisterDescriptionReader(read DescriptionReader) { readDescription = read }

// measuredServers returns the servers of a fit. A fit of forward passes is always built for its stored deployment, and
// so is a correction in a program without package config.
func (l *Loader) measuredServers(f *Fit) (MeasuredServers, error) {
	if _, err := l.GPU(f.settings.GPU); err != nil {
		return MeasuredServers{}, err
	}
	if _, err := l.Model(f.settings.ModelName); err != nil {
		return MeasuredServers{}, err
	}

	if f.Card.Base != regression.BaseFactor || readDescription == nil {
		server := MeasuredServer{Settings: f.settings, Deployment: *f.Card.Deployment}
		return MeasuredServers{ByPool: map[string]MeasuredServer{"": server}, Cache: f.Card.Server}, nil
	}
	return readDescription(l, f.Card, f.settings)
}

// MeasuredServerOf returns the first server of the fit that s names, with the settings that a run with that fit takes.
func (l *Loader) MeasuredServerOf(s latency.Settings) (MeasuredServer, error) {
	f, err := l.loadFit(s)
	if err != nil {
		return MeasuredServer{}, err
	}
	if !isRelativeToRoofline(f.Card) {
		return MeasuredServer{}, errNoOperators(s.Path)
	}

	settings := f.settings
	if f.Card.Base != regression.BaseFactor { // such a fit applies the others by itself: see fittedKeys
		settings = latency.Settings{
			GPU: settings.GPU, ModelName: settings.ModelName, Weights: settings.Weights, KVCache: settings.KVCache,
			Pipeline: settings.Pipeline, ExpertGPUs: settings.ExpertGPUs, Speedup: 1, DecodeSpeedup: 1,
		}
	}
	return MeasuredServer{Settings: settings, Deployment: *f.Card.Deployment}, nil
}

// describeEarlyCorrection returns a [regression.Card].Description for a correction of Reprise 0.7.0 or earlier, which has none.
func describeEarlyCorrection(card *regression.Card) (json.RawMessage, error) {
	server := card.Deployment
	valuesByKey := map[string]any{"engine.backend": server.Backend}
	for key, size := range map[string]int{
		"engine.tensor_parallel_size":         server.TensorParallel,
		"engine.dp_size":                      server.DataParallel,
		"engine.decode_context_parallel_size": server.DecodeContextParallel,
	} {
		if size > 1 {
			valuesByKey[key] = size
		}
	}

	latencyKeys := strings.Fields(`gpu model_name weights kv_cache_dtype engine speedup decode_speedup
		pipeline_parallel_size expert_parallel_size enable_expert_parallel max_position_embeddings language_model_only
		mm_encoder_tp_mode mm_feature_transport max_cudagraph_capture_size max_prefill_cudagraph_size`)

	// The earliest corrections lack the field server, and have always run under the newest rules and kernels.
	if card.Server != nil {
		latencyKeys = append(latencyKeys, "calibration", "kernels", "all2all_backend", "two_batch_overlap")
		copyChangedFields(valuesByKey, "engine.", card.Server, regression.ServerCard{},
			[]string{"gpu_memory_utilization", "max_num_seqs", "max_num_batched_tokens", "max_model_len"})
		if server.Rules != "" {
			valuesByKey["engine.rules"] = server.Rules
		}
	}

	settings := *card.Settings
	settings.Speedup = cmp.Or(settings.Speedup, 1)
	settings.DecodeSpeedup = cmp.Or(settings.DecodeSpeedup, 1)
	copyChangedFields(valuesByKey, "latency.", settings, latency.Defaults(), latencyKeys)

	return json.Marshal(map[string]any{
		"keys":           valuesByKey,
		"server_command": map[string]any{"servers": map[string]string{"engine": server.Backend}},
	})
}

// copyChangedFields stores the named JSON fields in which a struct differs from its defaults, each under prefix + name.
func copyChangedFields(valuesByKey map[string]any, prefix string, values, defaults any, names []string) {
	valuesText, _ := json.Marshal(values) // they were read from JSON
	defaultsText, _ := json.Marshal(defaults)

	for name, value := range gjson.ParseBytes(valuesText).Map() {
		if slices.Contains(names, name) && value.Raw != gjson.GetBytes(defaultsText, name).Raw {
			valuesByKey[prefix+name] = json.RawMessage(value.Raw)
		}
	}
}
