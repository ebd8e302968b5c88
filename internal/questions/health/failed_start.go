package health

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/capacity"
)

// Remedy is a change with which a server would start.
type Remedy struct {
	Flags    string   `json:"flags"`    // of the server
	Settings []string `json:"settings"` // as --set takes them
	Basis    string   `json:"basis"`    // logged, if the engine itself says so, or estimated
}

// highestShare is the most memory that advice gives a server.
const highestShare = 0.95

// change gives a key another value.
type change struct {
	key   string
	value any
}

func (h *Health) addRemedy(basis string, changes ...change) {
	r := Remedy{Basis: basis}
	for _, c := range changes {
		value, _ := json.Marshal(c.value) // finite numbers and words
		r.Settings = append(r.Settings, fmt.Sprint(c.key, "=", c.value))
		r.Flags = strings.TrimSpace(r.Flags + " " + servercmd.Brief(h.Log.Engine, map[string]json.RawMessage{c.key: value}))
	}
	h.WouldFit = append(h.WouldFit, r)
}

// explainStart says what would fit, for a server that did not start. base may be nil.
func (h *Health) explainStart(base *config.Base, log *enginelog.Log) error {
	m := &log.Memory
	h.Normal = new(false)
	h.Text = "The server did not start within this log, which shows no lack of memory."
	if m.Lacking {
		h.Log.Limit = memoryLimit
		h.Text = "The server did not start for lack of memory. " + shortage(m, log.Engine, false)
	}
	if m.Context > 0 {
		h.addRemedy("logged", change{tunable.Context, int(m.Context)})
	}
	if m.Sequences > 0 {
		h.addRemedy("logged", change{tunable.Sequences, int(m.Sequences)})
	}
	if base == nil {
		return nil
	}
	base, err := fitting.CompletedByLog(base, log)
	if err != nil {
		return err
	}
	h.Log.Engine = cmp.Or(log.Engine, base.Written().Engine.Backend) // PyTorch's error names none
	s, err := newFailedStart(base, m)
	if err != nil {
		return err
	}
	if d := s.with(); d != nil {
		h.Server = d.Describe() + ", " + d.Engine.Rules
		if !m.Lacking && d.ContextThatFits() == 0 { // the remedies do not tell the reason
			h.Findings.Join(d.StartUp("")...)
		}
	}
	h.estimate(s, m)
	return nil
}

// shortage says which memory was lacking, and so which way to move the memory share.
func shortage(m *enginelog.Memory, engine string, served bool) string {
	const gib = 1 << 30
	flag := cmp.Or(engineWords[engine].memory, "GPU memory utilization")
	switch {
	case m.FreeShare > 0:
		return fmt.Sprintf("Only %s of the GPU's memory was free, so stop what else uses it.", human.Percent(m.FreeShare))
	case !m.InCache && served:
		return "The GPU was full: lower " + human.Join(" or ", flag, engineWords[engine].budget) + "."
	case !m.InCache:
		return "The GPU was full: if the weights fit, a lower " + flag + " leaves more room for CUDA graphs."
	case m.NeededBytes > 0:
		return fmt.Sprintf("The KV cache needs %.2f GiB and has %.2f GiB: a higher %s gives it more.", m.NeededBytes/gib, *m.CacheBytes/gib, flag)
	case m.LeastShare > 0 && m.LeastShare < 1:
		return fmt.Sprintf("The weights leave no room for the KV cache: it needs %s above %v.", flag, m.LeastShare)
	}
	return "The KV cache had too little room: a higher " + flag + " gives it more."
}

// estimate adds what the plan of the memory says of a failed start.
func (h *Health) estimate(s *failedStart, m *enginelog.Memory) {
	switch fits := s.fits(); {
	case fits && !m.Lacking:
		h.Text += " By the estimate it fits, so look for an error at the end of the log."
		return
	case m.InCache && (fits || s.holdsOtherThan(m.Context)):
		h.Text += " The server as described would have a KV cache of another size, so nothing is estimated: check the GPU, the model and the flags that you stated."
		return
	case fits && m.FreeShare == 0:
		h.Text += " By the estimate it fits, so check the GPU that you stated, and what else uses it."
		return
	case !m.Lacking:
		h.Text += " By the estimate, it cannot start with these settings."
	}
	for _, changes := range s.remedies(m) {
		h.addRemedy("estimated", changes...)
	}
	if h.WouldFit == nil {
		h.Text += " No single change makes it fit: reprise recommend searches other layouts and GPUs."
	}
}

// failedStart tries other settings on a server.
type failedStart struct {
	base  *config.Base
	share float64
	// excess is the share of the GPU by which the estimate of the KV cache exceeds the logged one.
	excess float64
}

func newFailedStart(base *config.Base, logged *enginelog.Memory) (*failedStart, error) {
	var m *capacity.Breakdown
	var cache float64
	point, err := base.Resolve()
	if short, isShort := errors.AsType[*capacity.Shortage](err); isShort {
		m = &short.Memory
		cache = m.Usable - short.Needs
	} else if err != nil {
		return nil, err
	} else if point.Plan().Pools[0].Memory == nil {
		return nil, usererr.New("a failed start can be explained only by the roofline latency model, which plans the memory").
			Remedy("Remove latency.model, and give --gpu and --model.")
	} else {
		m = point.Plan().Pools[0].Memory
		cache = m.Cache
	}
	s := &failedStart{base: base, share: m.Usable / m.Total}
	switch {
	case logged.CacheBytes != nil:
		s.excess = (cache + m.States - *logged.CacheBytes) / m.Total
	case logged.Context > 0:
		s.excess = (cache - float64(logged.Context*m.TokenBytes)) / m.Total
	}
	return s, nil
}

// with returns the server after some changes, or nil if it has no room for a cache.
func (s *failedStart) with(changes ...change) *deploy.Deployment {
	share := s.share
	var set []keys.Assignment
	for _, c := range changes {
		set = append(set, keys.Assign("the log", c.key, fmt.Sprint(c.value)))
		if c.key == tunable.MemoryShare {
			share = c.value.(float64)
		}
	}
	if s.excess != 0 {
		set = append(set, keys.Assign("the log", tunable.MemoryShare, fmt.Sprint(min(1, share-s.excess))))
	}
	base, _ := s.base.With(set...) // Resolve reports a problem
	point, err := base.Resolve()
	if err != nil {
		return nil
	}
	return &point.Plan().Pools[0].Deployment
}

func (s *failedStart) fits(changes ...change) bool {
	d := s.with(changes...)
	return d != nil && d.Refusals() == nil
}

// holdsOtherThan reports whether the logged cache would hold a context far from the logged one, as for another model.
func (s *failedStart) holdsOtherThan(context float64) bool {
	const apart = 0.25
	d := s.with()
	isComparable := d != nil && context > 0 && !capacity.Hybrid(d.Sharded) // the room for windows varies by version
	return isComparable && math.Abs(float64(d.Longest())/context-1) > apart
}

// remedies returns the least change of each setting that fits. If a shorter context alone does not, a change may
// come with one.
func (s *failedStart) remedies(logged *enginelog.Memory) (all [][]change) {
	tp := s.base.Written().Engine.TensorParallelSize
	tried := [][]change{
		{{tunable.MemoryShare, highestShare}}, {{tunable.KVCache, "fp8_e4m3"}}, {{tunable.Weights, "fp8"}},
		{{tunable.TensorParallel, 2 * tp}, {tunable.TensorParallel, 4 * tp}, {tunable.TensorParallel, 8 * tp}},
	}
	context := int(logged.Context)
	if logged.FreeShare > 0 {
		tried = [][]change{{{tunable.MemoryShare, math.Floor(100*logged.FreeShare) / 100}}}
	} else if d := s.with(); d != nil && context == 0 && d.ContextThatFits() > 0 {
		context = d.ContextThatFits()
		tried = append(tried, []change{{tunable.Context, context}})
	}
	for _, steps := range tried {
		for _, step := range steps {
			changes := []change{step}
			if d := s.with(step); d != nil && context == 0 && d.ContextThatFits() > 0 {
				changes = append(changes, change{tunable.Context, d.ContextThatFits()})
			}
			if s.fits(changes...) {
				all = append(all, changes)
				break
			}
		}
	}
	return all
}

func remediesTable(all []Remedy) page.Table {
	t := page.Table{Title: "Each of these would fit:"}
	for _, r := range all {
		t.Add(page.Cell{Text: r.Flags}, page.Cell{Text: "as " + r.Basis, Style: page.Words})
	}
	return t
}
