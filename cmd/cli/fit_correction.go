package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/fit"
)

// correctionFlags are the flags of fit that describe the servers of logs and benchmark results.
type correctionFlags struct {
	keys keyFlags
	set  []string
	own  []string // names of the flags that apply only to such files
}

// add follows the flags that fit has for all kinds of input.
func (f *correctionFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	end := beginGroup(cmd, systemGroup)
	f.keys.define(flags, slices.DeleteFunc(slices.Clone(systemFlags), func(k keyFlag) bool { return k.name != "instances" && k.name != "router" }))
	f.keys.addServers(flags)
	flags.StringArrayVar(&f.set, "set", nil, "set a configuration `key=value`; repeatable")
	complete(cmd, "router", oneOf(routerNames()...))
	complete(cmd, "set", settings(config.Defaults()))
	end()
	end = beginGroup(cmd, loadGroup)
	f.keys.define(flags, []keyFlag{
		{"rate", "arrival.rate", false, "the benchmark sent `N` requests per second, if its result does not say; inf: all at once"},
		{"concurrency", "arrival.concurrency", false, "the benchmark ran at most `N` requests at a time, if its result does not say"},
		{"images", "trace.images", false, "each request of the benchmark had `N` images"},
		imageSizeFlag,
	})
	end()
	f.keys.addReading(cmd)
	f.own = []string{"server-command", "deployment", "workload", "set"}
	for _, k := range f.keys.all {
		f.own = append(f.own, k.name)
	}
	f.keys.all = append(f.keys.all, modelFlags...)
}

// refuseOwn returns an error if a flag is given that only a correction takes.
func (f *correctionFlags) refuseOwn(cmd *cobra.Command) error {
	if i := slices.IndexFunc(f.own, cmd.Flags().Changed); i >= 0 {
		return usererr.New("--%s applies only to a fit of requests, but this is a fit of forward passes", f.own[i]).OfFlag("--" + f.own[i]).
			Remedy("Add --requests, or describe the servers with --config FILE instead.")
	}
	return nil
}

// runCorrection fits a correction to logs, runs and results.
func (f *fitFlags) runCorrection(cmd *cobra.Command, args []string) error {
	paths, err := measurements(args)
	if err != nil {
		return err
	}
	base, pace, err := f.describe(cmd, paths)
	if err != nil {
		return err
	}
	correction, err := fitting.PrepareCorrection(base, paths, pace)
	if err != nil {
		return err
	}
	correction.Findings.Join(f.unused(cmd, base, pace)...)
	correction.Findings.Join(f.doubtInstances(cmd, base, paths[0])...)
	o, err := correction.Solve(cmd.Context())
	if err != nil {
		return err
	}
	return f.conclude(cmd, o, mediansTable(o), f.howToUse(o), closingTable(o))
}

// howToUse says what a correction assumes, and what to do with it.
func (f *fitFlags) howToUse(o *fitting.Outcome) page.Table {
	const assumes = "The correction is right only if you stated the real GPU, layout and settings. "
	switch {
	case o.Refusal != nil:
		return page.Table{}
	case f.out == "":
		return page.Table{Note: assumes + "To save it, add --out FILE."}
	}
	return page.Table{Note: assumes + "To use it, add --fitted " + f.out + " to simulate, sweep or recommend."}
}

// conclude writes and prints a correction. It opens with any figure that stays far off, and with what was fitted.
func (f *fitFlags) conclude(cmd *cobra.Command, o *fitting.Outcome, tables ...page.Table) (err error) {
	opening := o.Misfit()
	if opening != "" && f.json {
		remark(cmd.ErrOrStderr(), opening)
	}
	if o.Refusal == nil {
		err = f.write(o.Card)
		opening = human.Join(" ", opening, strings.Join(cardNotes(o.Card), " "))
	}
	switch w := cmd.OutOrStdout(); {
	case err != nil:
	case !f.json:
		err = page.WriteText(w, slices.Insert(tables, 0, page.Table{Note: opening}), false)
	case o.Refusal == nil:
		err = printJSON(w, o.Card)
	}
	if o.Refusal != nil && f.out != "" {
		return errors.Join(o.Refusal, usererr.New("%s was not written", f.out))
	}
	return cmp.Or(o.Refusal, fail(err))
}

// mediansTable lays out the medians before and after a correction, and says what it was fitted to.
func mediansTable(o *fitting.Outcome) (table page.Table) {
	points := o.Card.Requests.Points
	statistic := o.Loads[0].Statistic()
	head := []string{statistic + " of " + human.Plural(points[0].Requests, "request")}
	if len(points) > 1 {
		head[0] = statistic + " of"
	}
	columns := slices.DeleteFunc(slices.Clone(fitting.Figures), func(c fitting.Figure) bool {
		return !slices.ContainsFunc(points, func(p fit.PointCard) bool { return c.Of(p.Measured) > 0 })
	})
	for _, c := range columns {
		head = append(head, c.Name)
	}
	table.Head = page.Cells(head...)
	add := func(name string, m fit.Medians) {
		row := []string{name}
		for _, c := range columns {
			row = append(row, human.Missing)
			if c.Of(m) > 0 {
				row[len(row)-1] = human.Duration(c.Of(m))
			}
		}
		table.Rows = append(table.Rows, page.Cells(row...))
	}
	byLoad := func(a, b *measurement.Load) int { return a.Pace.Load().Compare(b.Pace.Load()) }
	for _, l := range slices.SortedStableFunc(slices.Values(o.Loads), byLoad) {
		p := points[slices.Index(o.Loads, l)]
		if table.Rows != nil {
			table.Rows = append(table.Rows, nil)
		}
		name, own := filepath.Base(p.Data)+", measured", l.Statistic()
		if own != statistic {
			name += " " + own
		}
		for _, c := range columns {
			if other := l.StatisticOf(c.Name); other != own {
				name += " (" + other + " " + c.Name + ")"
			}
		}
		add(name, p.Measured)
		add("predicted before", p.Before)
		if o.Refusal == nil {
			add("predicted now", p.Predicted)
		}
	}
	if o.Refusal == nil {
		table.Note = strings.Join(loadNotes(o), " ")
	}
	return table
}

// closingTable has the findings of a correction, and the columns that it did not read.
func closingTable(o *fitting.Outcome) page.Table {
	closing := page.Table{Findings: o.Findings}
	var notRead []string
	for _, l := range o.Loads {
		isListed := func(name string) bool { return slices.Contains(notRead, name) }
		notRead = append(notRead, slices.DeleteFunc(slices.Clone(l.NotRead), isListed)...)
	}
	closing.AddText("not read", human.Names(notRead))
	return closing
}

// cardNotes says in sentences what was fitted.
func cardNotes(c *fit.Card) []string {
	r, factor := c.Requests, c.Weights[0]
	notes := []string{fmt.Sprintf("Your forward passes take %s times as long as predicted.", fitting.Factor(factor))}
	if t := terms.Of(c); t != terms.None {
		notes[0] = fmt.Sprintf("On your servers, %s.", t.Times(factor))
	}
	if !r.KeptRequestTime() {
		notes = append(notes, fmt.Sprintf("Each request takes %s outside the engine, with your network and gateway.", human.Duration(r.RequestUs/1000)))
	} else {
		notes = append(notes, fmt.Sprintf("The time outside the engine is not fitted, and stays %s for each request.", human.Duration(r.RequestUs/1000)))
	}
	if ms := c.Settings.ImageMs; ms != nil {
		notes = append(notes, fmt.Sprintf("A megapixel of an image takes %s in the CPU's queue.", human.Duration(*ms)))
	}
	if r.PromptTokenUs > 0 {
		notes = append(notes, fmt.Sprintf("Tokenization adds %.2g µs per prompt token.", r.PromptTokenUs))
	}
	return notes
}

// loadNotes says in sentences to what a correction was fitted.
func loadNotes(o *fitting.Outcome) (notes []string) {
	r := o.Card.Requests
	if o.RandomRouting {
		notes = append(notes, "The prompts are assumed to be random tokens, which activate other experts than text does; for text, add --set latency.routing=recorded.")
	}
	if effect := o.TextEffect(); effect != "" {
		notes = append(notes, fmt.Sprintf("Later runs assume text (%s at these loads), unless they have --set latency.routing=random.", effect))
	}
	allRebuilt := len(o.Loads) > 1 && !slices.ContainsFunc(o.Loads, func(l *measurement.Load) bool { return !l.Rebuilt })
	if allRebuilt {
		notes = append(notes, "The loads are rebuilt from the benchmarks' settings.")
	}
	if spreads := measurement.InferredSpreads(o.Loads); spreads != nil {
		notes = append(notes, fmt.Sprintf("The measured times suggest that output lengths vary by about %.0f %%; --set trace.spread overrides that.", 100*spreads[len(spreads)/2]))
	}
	for i, l := range o.Loads {
		name := filepath.Base(l.Name)
		if l.Rebuilt && !allRebuilt {
			notes = append(notes, fmt.Sprintf("The load of %s is rebuilt from the benchmark's settings.", name))
		}
		if l.Rebuilt && l.Shares {
			notes = append(notes, fmt.Sprintf("The simulation of %s finds %s of its prompt tokens cached.", name, human.Percent(r.Points[i].CachedPredicted/100)))
		}
		if length := l.Drafts.AcceptanceLength; length > 0 {
			notes = append(notes, fmt.Sprintf("The fit uses the acceptance length that %s states, %.2f tokens per forward pass.", name, length))
		}
		if l.Compared < l.Measured {
			notes = append(notes, fmt.Sprintf("The fit uses %s of the %s measured requests of %s.", human.Count(float64(l.Compared)), human.Count(float64(l.Measured)), name))
		}
		if l.Unstreamed > 0 && !l.Doubt.Coarse {
			notes = append(notes, fmt.Sprintf("The TTFT of %s of %s is not used, since the whole output came at once.", human.Plural(l.Unstreamed, "request"), name))
		}
		if l.FromEnds {
			notes = append(notes, fmt.Sprintf("The fit reads the timestamps of %s as the ends of the requests; other commands read them as arrivals.", name))
		}
		if l.Instances > 1 {
			notes = append(notes, fmt.Sprintf("The %d instances of %s are simulated one by one.", l.Instances, name))
		}
		if p := &r.Points[i]; p.LeftOut > 0 {
			notes = append(notes, fmt.Sprintf("The fit leaves out %s of %s (%s).", human.Plural(p.LeftOut, "row"), name, measurement.Reasons(p.Reasons)))
		}
	}
	return notes
}

// spellOutFit gives the advice of a printed summary the paths of this run, which a stored one must not have.
func spellOutFit(c *config.Config, r *config.Result) {
	l := r.Summary.Logged
	if l == nil || l.Advice == "" || len(c.Trace.Path) != 1 {
		return
	}
	fleet := "with this fleet's flags"
	if r.Dir != "" {
		fleet = "--config " + r.Dir
	}
	if n := c.Cluster.NumInstances; n != nil && *n == 1 { // one instance may be the default, which fit does not take
		fleet += " --instances N"
	}
	l.Advice = fmt.Sprintf("reprise fit --requests %s %s corrects the prediction, if this fleet wrote the log", c.Trace.Path[0], fleet)
}
