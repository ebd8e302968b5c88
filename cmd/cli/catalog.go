package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/trace/formats"
)

// entry is a catalogue item, such as a GPU or a router.
type entry struct {
	Name     string            `json:"name"`
	Key      string            `json:"key,omitempty"` // set if the list covers several keys
	Rules    []string          `json:"rules,omitempty"`
	Settings []string          `json:"settings,omitempty"`
	About    string            `json:"about"`
	Checked  map[string]string `json:"checked_against,omitempty"` // by rule set
	*study.GPUFacts
	*study.ModelFacts

	cells []string               // in the columns of its list, in place of About
	known func(name string) bool // reports other names of the entry; may be nil
}

// catalog lists the built-in items by kind.
var catalog = []struct {
	kind, short string
	entries     func() []entry
	columns     []string // nil: each entry has a sentence
}{
	{"engines", "Serving engines and their rule sets (engine.backend, engine.rules)", engines, nil},
	{"routers", "Local and global routers (cluster.router.mode, cluster.global_router.mode)", routers, nil},
	{"scaling", "Autoscaling policies (cluster.scaling.policy)", scalingPolicies, nil},
	{"latency", "Latency models (latency.model)", latencyModels, nil},
	{"formats", "Trace formats (trace.format)", traceFormats, nil},
	{"gpus", "Supported GPUs (latency.gpu)", gpus, []string{"GB", "GB/s", "link GB/s", "bf16 TFLOP/s", "fp8", "fp4"}},
	{"models", "Supported language models (latency.model_name)", languageModels, []string{"total", "active", "layers", "KV KiB", "weights"}},
}

func newCatalog() *cobra.Command {
	lists := []*cobra.Command{newCatalogAdd()}
	for _, c := range catalog {
		var asJSON, asCSV bool
		list := &cobra.Command{
			Use:   c.kind + " [WORD...]",
			Short: c.short,
			Long:  c.short + ".\nWith words, only entries whose name has all of them are listed. --json has more detail.",
			RunE: func(cmd *cobra.Command, words []string) error {
				entries := matching(c.entries(), words)
				switch {
				case len(entries) == 0:
					return usererr.New("no name among the %s matches %q", c.kind, strings.Join(words, " ")).
						Remedy("Give a shorter part of a name, or list them all: reprise catalog %s", c.kind)
				case asCSV:
					return fail(printGPUFile(cmd.OutOrStdout(), words, entries))
				case asJSON:
					return fail(printJSON(cmd.OutOrStdout(), entries))
				}
				return fail(printEntries(cmd.OutOrStdout(), c.columns, entries))
			},
		}
		list.Flags().BoolVar(&asJSON, "json", false, "print JSON")
		if c.kind == "gpus" {
			list.Flags().BoolVar(&asCSV, "csv", false, "print a GPU file, which you can edit and give to --gpu")
			list.MarkFlagsMutuallyExclusive("json", "csv")
		}
		lists = append(lists, list)
	}
	return group("catalog", "List the built-in GPUs, models, engines, routers and formats", `  reprise catalog engines
  reprise catalog models llama 70b
  reprise catalog formats --json`, lists...)
}

// matching returns the entries whose name has every word. If there are none, it tries the words
// as another name of an entry.
func matching(entries []entry, words []string) []entry {
	found := slices.DeleteFunc(slices.Clone(entries), func(e entry) bool {
		return slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(strings.ToLower(e.Name), strings.ToLower(w)) })
	})
	if len(found) > 0 {
		return found
	}
	return slices.DeleteFunc(entries, func(e entry) bool { return e.known == nil || !e.known(strings.Join(words, " ")) })
}

// printEntries prints a table for each configuration key.
func printEntries(w io.Writer, columns []string, entries []entry) error {
	out := screen.Writer{Out: w, Width: cmp.Or(screen.Width(w), screen.Standard)}
	for len(entries) > 0 {
		key := entries[0].Key
		if key != "" {
			fmt.Fprintf(w, "%s:\n", key)
		}
		var t screen.Table
		if columns != nil {
			t.Head = wordCells("name", columns...)
		}
		for ; len(entries) > 0 && entries[0].Key == key; entries = entries[1:] {
			t.Rows = append(t.Rows, entries[0].rows()...)
		}
		if err := t.Write(out); err != nil {
			return err
		}
	}
	return nil
}

func (e *entry) rows() (rows [][]screen.Cell) {
	if e.cells != nil {
		return [][]screen.Cell{wordCells(e.Name, e.cells...)}
	}
	name := e.Name
	for _, sentence := range e.sentences() {
		rows = append(rows, wordCells(name, sentence))
		name = ""
	}
	return rows
}

func wordCells(name string, texts ...string) []screen.Cell {
	row := []screen.Cell{{Text: name}}
	for _, text := range texts {
		row = append(row, screen.Cell{Text: text, Style: screen.Words})
	}
	return row
}

// sentences describes an entry.
func (e *entry) sentences() []string {
	all := []string{e.About}
	for _, name := range e.Rules {
		all = append(all, name+": checked against "+e.Checked[name])
	}
	if len(e.Settings) > 0 {
		all = append(all, "settings: "+strings.Join(e.Settings, ", "))
	}
	return all
}

func engines() (list []entry) {
	for _, b := range engine.Builders() {
		e := entry{Name: b.Backend, Rules: b.Rules, About: b.Doc, Checked: map[string]string{}}
		for _, set := range b.RuleSets {
			e.Checked[set.Name] = set.Checked
		}
		list = append(list, e)
	}
	return list
}

func routers() (list []entry) {
	for _, p := range routing.Policies() {
		list = append(list, entry{Name: p.Mode, Key: "cluster.router.mode", Settings: p.Keys, About: p.Doc})
	}
	for _, p := range routing.GlobalPolicies() {
		list = append(list, entry{Name: p.Mode, Key: "cluster.global_router.mode", Settings: p.Keys, About: p.Doc})
	}
	return list
}

func latencyModels() (list []entry) {
	for _, name := range latency.Names() {
		list = append(list, entry{Name: name, About: latency.About(name)})
	}
	return list
}

func traceFormats() (list []entry) {
	for _, f := range formats.All() {
		list = append(list, entry{Name: f.Name, About: f.About})
	}
	return list
}

func gpus() (list []entry) {
	for _, g := range hardware.All() {
		about := fmt.Sprintf("%s, %.5g TFLOP/s bf16", g.Generation, g.BF16/1e12)
		if g.FP8 > 0 {
			about += fmt.Sprintf(", %.5g fp8", g.FP8/1e12)
		}
		if g.FP4 > 0 {
			about += fmt.Sprintf(", %.5g fp4", g.FP4/1e12)
		}
		about += fmt.Sprintf(", %.0f GB/s, %.1f GB, link %.0f GB/s; source %s", g.Bandwidth/1e9, g.Memory/1e9, g.Link/1e9, g.Source)
		whole := func(v float64) string { return cmp.Or(strings.TrimPrefix(fmt.Sprintf("%.0f", v), "0"), "-") }
		known := func(name string) bool {
			found, err := hardware.Find(name)
			return err == nil && found.Name == g.Name
		}
		facts := &study.GPUFacts{
			Generation: g.Generation, Memory: g.Memory, Bandwidth: g.Bandwidth, Link: g.Link,
			BF16: g.BF16, FP8: g.FP8, FP4: g.FP4, NodeGPUs: deploy.NodeGPUs(&g),
		}
		list = append(list, entry{Name: g.Name, About: about, GPUFacts: facts, known: known, cells: []string{
			fmt.Sprintf("%.1f", g.Memory/1e9), whole(g.Bandwidth / 1e9), whole(g.Link / 1e9),
			whole(g.BF16 / 1e12), whole(g.FP8 / 1e12), whole(g.FP4 / 1e12),
		}})
	}
	return list
}

// printGPUFile prints the GPU that the words name, or else all that they matched.
func printGPUFile(w io.Writer, words []string, matched []entry) error {
	if g, err := hardware.Find(strings.Join(words, " ")); err == nil {
		return hardware.WriteCSV(w, []hardware.GPU{g})
	}
	return hardware.WriteCSV(w, slices.DeleteFunc(hardware.All(), func(g hardware.GPU) bool {
		return !slices.ContainsFunc(matched, func(e entry) bool { return e.Name == g.Name })
	}))
}
