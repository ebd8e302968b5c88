package recommend

import (
	"reflect"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/fit"
)

// asFitted restricts the search to the deployment on which a fitted model or a table was measured. Its times do
// not depend on the GPU or the layout, so one GPU would seem as fast as eight. A fit that names its deployment
// supplies the keys that the user has not set.
func asFitted(b *config.Base, gpus []string, axes sweep.Grid) (*config.Base, error) {
	l := &b.Written().Latency
	if card := b.Loader().CorrectionOf(*l); card != nil && card.Description == nil {
		return asCorrected(b, card)
	}
	if l.Path == "" || space.IsRoofline(b) {
		return b, nil
	}
	if len(gpus) > 1 && !axes.Sets(b, "latency.path") {
		return nil, usererr.New("--gpu names %d GPU types, but %s was measured on one", len(gpus), l.Path).
			Remedy("Give only the GPU that was measured.")
	}
	for _, key := range []string{
		tunable.GPU, tunable.Model,
		tunable.TensorParallel, tunable.DataParallel, tunable.ExpertParallel, tunable.PipelineParallel,
	} {
		for _, axis := range axes {
			if one := (sweep.Grid{axis}); one.Sets(b, key) && !one.Sets(b, "latency.path") {
				return nil, sweep.CannotVary(&axis, key).Because("the times of %s do not depend on it", l.Path).
					Remedy("Remove it, or give variants that each set latency.path too.")
			}
		}
	}
	text, _ := textfile.ReadFile(l.Path) // building the model reports a bad file
	card, err := fit.ReadCard(l.Path, text)
	if err != nil || card.Settings == nil || card.Deployment == nil || axes.Sets(b, "latency.path") {
		return b, nil
	}
	was, d := card.Settings, card.Deployment
	return supply(b, []keyValue{
		{tunable.GPU, was.GPU}, {tunable.Model, was.ModelName}, {tunable.Engine, d.Backend},
		{tunable.TensorParallel, d.TensorParallel}, {tunable.DataParallel, d.DataParallel},
		{tunable.PipelineParallel, was.Pipeline}, {tunable.ExpertParallel, was.ExpertGPUs}, {tunable.AllExpertParallel, was.AllExpertGPUs},
		{tunable.Weights, was.Weights}, {tunable.KVCache, was.KVCache},
	})
}

// asCorrected supplies what a correction without a description was measured on, if the question names no model.
// A correction carries to any layout, so the search keeps its axes.
func asCorrected(b *config.Base, card *fit.Card) (*config.Base, error) {
	was := card.Settings
	values := []keyValue{{tunable.GPU, was.GPU}}
	if !b.Mentions(tunable.Model) {
		values = append(values, []keyValue{
			{tunable.Model, was.ModelName}, {tunable.Engine, card.Deployment.Backend}, {"latency.engine", was.Engine},
			{tunable.Weights, was.Weights}, {tunable.KVCache, was.KVCache},
			{"latency.max_position_embeddings", was.Positions}, {"latency.language_model_only", was.TextOnly},
			{"latency.mm_encoder_tp_mode", was.EncoderMode}, {"latency.mm_feature_transport", was.FeatureTransport},
		}...)
	}
	return supply(b, values)
}

type keyValue struct {
	key   string
	value any
}

// supply sets the keys that the user has not, unless their values are zero.
func supply(b *config.Base, values []keyValue) (*config.Base, error) {
	var supplied []keys.Assignment
	for _, k := range values {
		if value := reflect.ValueOf(k.value); !b.Mentions(k.key) && !value.IsZero() {
			supplied = append(supplied, space.Assign(k.key, reflect.Indirect(value).Interface()))
		}
	}
	return b.With(supplied...)
}
