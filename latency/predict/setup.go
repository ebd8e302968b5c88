package predict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/kernel"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/roofline"
	"github.com/reprise-sim/reprise/latency/work"
)

// Hardware reports whether s names a GPU and a language model, which determine the memory.
func Hardware(s latency.Settings) bool { return s.GPU != "" && s.ModelName != "" }

// GPU loads a GPU from the catalogue or from a CSV file with one row.
func GPU(name string) (hardware.GPU, error) {
	if !isFile(name, ".csv") {
		return hardware.Find(name)
	}
	text, err := input.ReadFile(name)
	if err != nil {
		return hardware.GPU{}, err
	}
	list, err := hardware.ReadCSV(name, text)
	if err != nil {
		return hardware.GPU{}, err
	}
	if len(list) != 1 {
		return hardware.GPU{}, usererr.New("the file %s must describe one GPU, but describes %d", name, len(list)).
			Remedy("For an example, run: reprise catalog gpus h100-sxm --csv")
	}
	if known := hardware.Generations(); !slices.Contains(known, list[0].Generation) {
		return hardware.GPU{}, usererr.Invalid("the column generation", list[0].Generation, usererr.Or(known)).At(name).
			Remedy("Name the generation whose kernels the GPU runs.")
	}
	return list[0], nil
}

// Deployment is [Deployment] on the loaded GPU and model.
func (l *Loader) Deployment(s latency.Settings, d latency.Deployment) (*work.Deployment, error) {
	m, err := l.Model(s.ModelName)
	if err != nil {
		return nil, settingError("model_name", s.ModelName, err)
	}
	if err := checkSize(m, s); err != nil {
		return nil, err
	}
	if d.Backend == "vllm" && m.Type == "bailing_hybrid" { // bailing_moe_v3.py of vLLM 0.36 does not read the flag
		s.StateCache = ""
	}
	spread := work.Deployment{Model: served(m, s), Layout: layout(s, d), Weights: m.Weights}
	if s.Weights != "" {
		spread.Weights, err = arch.ParseWeights(s.Weights)
		if err != nil {
			return nil, settingError("weights", s.Weights, err)
		}
	}
	gpu, _ := l.GPU(s.GPU) // the GPU is optional here
	hasFP8Kernel := gpu.Generation == "blackwell" && m.MoE() && spread.Weights[arch.Experts] == precision.MXFP4
	if hasFP8Kernel && quantizesActivations(s, d, m) {
		spread.Weights[arch.Experts] = precision.MXFP4FP8
	}
	spread.Cache, err = cacheFormat(s.KVCache, d.Backend, &spread, &gpu)
	if err != nil {
		return nil, settingError("kv_cache_dtype", s.KVCache, err)
	}
	if support.NeedsFloat32(d.Backend, m, &gpu) {
		widen(&spread)
	}
	spread.Routing = routings[s.Routing]
	if err := chooseExchange(&spread, s, d, &gpu); err != nil {
		return nil, err
	}
	chooseDivision(&spread, d, &gpu)
	made, err := work.New(spread)
	if err != nil {
		return nil, settingError("model_name", s.ModelName, err)
	}
	return made, placeExperts(made, s.Experts, gpu.Host)
}

// checkSize refuses a size of the checkpoint that the model cannot have, such as one in GB.
func checkSize(m *arch.Model, s latency.Settings) error {
	size := cmp.Or(s.CheckpointBytes, m.CheckpointBytes)
	if size == 0 {
		return nil
	}
	if least, most := checkpoint.Sizes(m); size < least || size > most {
		valid := fmt.Sprintf("from %s to %s bytes for %s", human.Count(float64(least)), human.Count(float64(most)), m.Name)
		return invalid.Setting("checkpoint_bytes", size, usererr.Invalid(usererr.This, size, valid).
			Remedy("Give the size of all weight files in bytes, or remove the setting."))
	}
	return nil
}

// served returns the model as the server's flags change it.
func served(m *arch.Model, s latency.Settings) *arch.Model {
	if s.Positions == 0 && !s.TextOnly && s.CheckpointBytes == 0 && s.StateCache == "" {
		return m
	}
	changed := *m
	changed.CheckpointBytes = cmp.Or(s.CheckpointBytes, m.CheckpointBytes)
	if s.Positions > 0 {
		changed.Positions = s.Positions
	}
	if s.TextOnly {
		changed.Others = max(0, m.Others-m.Vision.Params())
		changed.CheckpointBytes = max(0, changed.CheckpointBytes-2*(m.Others-changed.Others))
		changed.Vision = arch.Vision{}
	}
	changed.Layers = slices.Clone(m.Layers)
	for i := range changed.Layers {
		if a := &changed.Layers[i].Attention; a.Linear != nil && s.StateCache != "" {
			a.Linear = new(*a.Linear)
			a.Linear.BF16 = s.StateCache != "float32"
		}
	}
	return &changed
}

// place resolves the GPU and the deployment.
func (l *Loader) place(s latency.Settings, d latency.Deployment) (hardware.GPU, *work.Deployment, error) {
	gpu, err := l.GPU(s.GPU)
	if err != nil {
		return gpu, nil, settingError("gpu", s.GPU, err)
	}
	spread, err := l.Deployment(s, d)
	return gpu, spread, err
}

// routings maps the values of latency.routing to routing curves.
var routings = map[string]work.Routing{"": work.Recorded, "recorded": work.Recorded, "random": work.Random, "uniform": work.Uniform}

// layout combines the parallelism settings of s and d.
func layout(s latency.Settings, d latency.Deployment) work.Layout {
	l := work.Layout{TP: d.TensorParallel, DP: d.DataParallel, PP: max(1, s.Pipeline), ExpertEP: max(1, s.ExpertGPUs)}
	if d.DecodeContextParallel != 1 {
		l.DCP = d.DecodeContextParallel
	}
	if s.AllExpertGPUs && s.ExpertGPUs == 0 {
		l.ExpertEP = max(1, l.StageGPUs())
	}
	l.ExpertTP = max(1, l.StageGPUs()/l.ExpertEP)
	return l
}

// Setup is [Setup] on the loaded GPU and model.
func (l *Loader) Setup(s latency.Settings, d latency.Deployment) (roofline.Setup, error) {
	made := roofline.Setup{
		Tables: kernel.BuiltIn(), Factors: roofline.Unit(), Draft: d.Draft,
		TwoBatches: s.TwoBatches, Serial: d.Serial && s.HostUs == 0,
	}
	made.GraphTokens = s.GraphTokens
	made.Unpadded = d.Unpadded
	made.MoEBackend = strings.TrimSuffix(s.MoEBackend, "_mxfp8")
	made.LinearBackend = s.LinearBackend
	var err error
	made.GPU, made.Deployment, err = l.place(s, d)
	if err != nil {
		return made, err
	}
	if n := made.Deployment.Layout.GPUs(); n > 1 && made.GPU.Link == 0 {
		noLink := usererr.New("the GPU %s has no link_gbps, which collectives over %d GPUs need", s.GPU, n).
			Remedy("Give that column a value in the GPU's .csv file, or use one GPU for each instance.")
		return made, invalid.Setting("gpu", s.GPU, noLink)
	}
	name := s.Engine
	if name == "" {
		name = d.Backend
	}
	made.Engine, err = roofline.FindEngine(name)
	if err != nil {
		return made, settingError("engine", name, err)
	}
	made.PromptGraphTokens = promptGraphTokens(s, d, &made)
	if s.Kernels != "" {
		text, err := input.ReadFile(s.Kernels)
		if err == nil {
			made.Tables, err = made.Tables.Over(s.Kernels, text)
		}
		if err != nil {
			return made, settingError("kernels", s.Kernels, err)
		}
	}
	if s.Calibration != "off" {
		made.Calibrate(s.Calibration != "engine")
		applyCurrentSGLang(s, d, &made)
	}
	if us := s.RequestUs; us != nil {
		made.FrontMs = *us / 1000
	}
	made.Front = front(s, &made)
	return made, nil
}

// front returns the front end with its time per prompt token, or nil if that is 0. A time per request
// that the user states includes tokenizing.
func front(s latency.Settings, made *roofline.Setup) *latency.Front {
	f := roofline.Tokenizing(&made.Engine, &made.GPU)
	f.Ms = made.FrontMs
	switch {
	case s.PromptTokenUs != nil:
		f.TokenMs = *s.PromptTokenUs / 1000
	case s.RequestUs != nil:
		return nil
	}
	if f.TokenMs == 0 {
		return nil
	}
	return &f
}
