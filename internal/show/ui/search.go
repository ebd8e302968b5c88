package ui

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

var (
	// keptFields are those of a setup that the search for a fleet keeps. It chooses the others.
	keptFields = []formField{engineField, versionField, weightsField, cacheField, contextField, ropeField, seqsField, memoryField, workloadField}
	// measuredFields are kept too if the size of the cache is given, because that holds for one layout on one GPU.
	measuredFields = []formField{tpField, dpField, epField, ppField, cacheSizeField}
)

// search is a run of "recommend" with the settings of a setup, on the GPUs of all setups that have those.
type search struct {
	from   *checkedForm
	letter string
	kept   []formField
	base   command
	gpus   []string
	prices map[string]string // the lowest that a setup gives each GPU, or ""

	id    string // of its report
	found study.Recommendation
	err   error
}

func (one *search) command() command {
	c := one.base.with(gpuField.argument(strings.Join(one.gpus, ",")))
	var list []string
	for _, gpu := range one.gpus {
		if price := one.prices[gpu]; price != "" {
			list = append(list, gpu+"="+price)
		}
	}
	if list != nil {
		c = c.with(priceField.argument(strings.Join(list, ",")))
	}
	return c
}

// costsMoreThan reports whether a single GPU of any of its types exceeds an hourly price. A dear GPU may still end
// a batch for less.
func (one *search) costsMoreThan(usd float64) bool {
	return !one.from.isBatch() && !slices.ContainsFunc(one.gpus, func(gpu string) bool { return toNumber(one.prices[gpu]) <= usd })
}

// prices returns the GPUs of the setups and the other ones, each with the lowest price that the form gives it, or with "".
func (q *checkedForm) prices(setups []*setup) map[string]string {
	prices := map[string]string{}
	offer := func(gpu, price string) {
		if prices[gpu] == "" || price != "" && toNumber(price) < toNumber(prices[gpu]) {
			prices[gpu] = price
		}
	}
	for _, u := range setups {
		offer(u.gpu(q), q.get(priceField.forSetup(u.letter)))
	}
	for _, other := range q.others() {
		offer(q.get(other.gpu), q.get(other.price))
	}
	return prices
}

// unsearched returns the form without the pools that an earlier search has given a setup.
func (q *checkedForm) unsearched(setupLetter string) *checkedForm {
	plain := *q
	plain.formValues = maps.Clone(q.formValues)
	plain.files = maps.Clone(q.files)
	name := settingsSlot.forSetup(setupLetter).name
	for _, file := range ofKind(q.files[name], fleetSettings) {
		file.settings = lists.Filter(file.settings, func(m study.Member) bool {
			return !keys.Within(m.Key, "cluster.prefill") && !keys.Within(m.Key, "cluster.decode")
		})
		plain.files[name] = []upload{file}
	}
	return &plain
}

// isDeployed reports whether a setup has a compose file or a manifest.
func (q *checkedForm) isDeployed(setupLetter string) bool {
	return ofKind(q.files[serverSlot.forSetup(setupLetter).name], deploymentFile) != nil
}

// searches returns one search for each setup's own settings, so that the order of the cards decides nothing. Each also
// has the other GPU types.
func (q *checkedForm) searches(setups []*setup) (all []*search) {
	for _, u := range setups {
		setupLetter := u.letter
		from := q.unsearched(setupLetter)
		add := func(from *checkedForm, gpu string, kept []formField, args ...string) {
			if q.isDeployed(setupLetter) { // or the router of the files would stay
				kept = append(slices.Clip(kept), routerField)
			}
			base := from.recommend(setupLetter, kept).with(args...)
			i := slices.IndexFunc(all, func(other *search) bool { return other.base.key() == base.key() })
			if i < 0 {
				all = append(all, &search{from: from, letter: setupLetter, kept: kept, base: base, gpus: []string{gpu}, prices: q.prices(setups)})
			} else if !slices.Contains(all[i].gpus, gpu) {
				all[i].gpus = append(all[i].gpus, gpu)
			}
		}
		if q.get(cacheSizeField.forSetup(setupLetter)) == "" || len(u.deployments) == 0 {
			add(from, u.gpu(q), keptFields)
		} else {
			tp := strconv.Itoa(u.deployments[0].TensorParallel)
			from.set(tpField.forSetup(setupLetter), tp)
			add(from, u.gpu(q), slices.Concat(keptFields, measuredFields))
			others := lists.Filter([]string{"1", "2", "4", "8"}, func(other string) bool { return other != tp })
			add(from, u.gpu(q), keptFields, "--vary=tp="+strings.Join(others, ","))
		}
		for _, other := range q.others() {
			add(q.onGPU(setupLetter, q.get(other.gpu)), q.get(other.gpu), keptFields)
		}
	}
	return all
}

func (s *Server) search(ctx context.Context, one *search, each func(study.Event)) {
	one.id = rand.Text()
	dir := filepath.Join(s.dir, one.id)
	c := one.command().with("--out=" + dir)
	c.out = dir
	one.err = s.program.ask(ctx, c, &one.found, each)
	if one.err != nil {
		os.RemoveAll(dir)
		return
	}
	s.searches.put(one.id, dir, 1)
}

func (one *search) hasWinner() bool {
	return one.err == nil && one.found.Best != nil && one.found.Findings.Of(metrics.Void) == nil
}

// cardOf returns the fields of the next card with a fleet of a search.
func (s *Server) cardOf(one *search, fleet *study.Fleet) formValues {
	q := one.from
	setupLetter := q.nextLetter()
	v := formValues{}
	for _, f := range setupFields {
		v.set(f.forSetup(setupLetter), "")
	}
	for _, f := range slices.Concat(one.kept, sourceFields) {
		v.set(f.forSetup(setupLetter), q.get(f.forSetup(one.letter)))
	}
	delete(v, lineField.forSetup(setupLetter).name) // the browser has it under its id
	v.set(gpuField.forSetup(setupLetter), one.gpus[0])
	var settings study.Object
	for _, file := range q.files[settingsSlot.forSetup(one.letter).name] {
		settings = append(settings, file.settings...)
	}
	settings = append(settings, fleet.Settings...)
	for _, repair := range fleet.Repairs {
		settings.Add(tunable.In(human.Join(".", "cluster", repair.Pool), repair.Key), repair.Value)
	}
	s.applySettings(v, setupLetter, upload{kind: fleetSettings, name: fleet.System, settings: settings})
	v.set(priceField.forSetup(setupLetter), one.prices[v.get(gpuField.forSetup(setupLetter))])
	return v
}

// winner is the best fleet of a search, as a card shows it.
type winner struct {
	*setup
	search *search
	card   formValues
	asked  *checkedForm // with that card
}

// confirm runs the card of a search's best fleet.
func (s *Server) confirm(ctx context.Context, one *search) *winner {
	setupLetter := one.from.nextLetter()
	w := &winner{search: one, card: s.cardOf(one, one.found.Best)}
	v := maps.Clone(one.from.formValues)
	maps.Copy(v, w.card)
	v.set(lineField.forSetup(setupLetter), one.from.line(one.letter))
	q, refused := s.read(ctx, v)
	if refused != nil {
		w.setup = &setup{letter: setupLetter, refusal: refused}
		return w
	}
	q.rebuilt = one.from.rebuilt
	w.asked = q
	w.setup = s.simulated(ctx, q, setupLetter)
	return w
}

// simulated returns the result of a card. Its commands are those of [Server.answer], so they share the cache.
func (s *Server) simulated(ctx context.Context, q *checkedForm, setupLetter string) *setup {
	u := &setup{letter: setupLetter}
	s.simulate(ctx, q, u, func(change func()) { change() })
	return u
}

// isSameFleet reports whether two setups that ran have the same servers at the same price.
func isSameFleet(a, b *setup) bool {
	essence := func(d metrics.Deployment) metrics.Deployment {
		d.Memory = nil
		d.Holds = nil
		if d.Instances*d.DataParallel <= 1 {
			d.Router = ""
		}
		return d
	}
	isSamePool := func(x, y metrics.Deployment) bool { return essence(x) == essence(y) }
	return cmp.Or(a.cost()) == cmp.Or(b.cost()) && slices.EqualFunc(a.deployments, b.deployments, isSamePool)
}
