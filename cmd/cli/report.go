package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/questions/logruns"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/parquet"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/timeline"
	reports "github.com/reprise-sim/reprise/internal/show/report"
	"github.com/reprise-sim/reprise/internal/show/studypage"
	"github.com/reprise-sim/reprise/rundir"
)

// reportFlags are the flags of `reprise report`.
type reportFlags struct {
	verdictFlags
	report                       reports.Options
	html, svg, plot, format, out string
	timeline, window, parquet    string
	overwrite                    bool
	logs                         logruns.Set
}

const benchmarkReport = "benchmark-report"

var reportFormats = []string{"text", "md", benchmarkReport}

func newReport() *cobra.Command {
	var f reportFlags
	cmd := &cobra.Command{
		Use:   "report RUN...",
		Short: "Show runs on one page, or export them",
		Long: `Show runs on one HTML page that needs no network, or export them for other tools.
Without a flag, print the main tables.

Each argument is the folder of a run or of repetitions, a log with measured times or a
benchmark's result, and is compared with the first.
BASE... -- NEW... makes two sides instead. Runs at several loads also get a plot of throughput against speed per user.
The folder of a sweep or a recommendation gets its answer, and plots of cost and load.`,
		Example: `  reprise simulate examples/hardware.yaml --out run
  reprise report run --html report.html
  reprise report run --svg ttft.svg --plot ttft
  reprise report run --format benchmark-report`,
		RunE: f.run,
	}
	f.add(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.html, "html", "", "write the page to `FILE`")
	flags.StringVar(&f.svg, "svg", "", "`PATH` of a .svg file for one plot, or of a folder for all")
	flags.StringVar(&f.plot, "plot", "", "plot `NAME` for --svg: ttft (default), tpot, e2e, makespan, ttft-time, tpot-time, e2e-time, offered, completed, waiting, running, kv, instances, frontier, frontier-tasks, frontier-price; of a sweep or a recommendation: cost, load-ttft, load-tpot, load-e2e, load-attainment, frontier, frontier-price")
	flags.StringVar(&f.format, "format", "", "print tables, or llm-d's benchmark report 0.2: `text|md|benchmark-report`")
	flags.StringVar(&f.out, "out", "", "write the output of --format to `FILE`")
	flags.StringVar(&f.timeline, "timeline", "", "write a gzipped Perfetto trace to `FILE`")
	flags.StringVar(&f.window, "timeline-window", "", "keep only this part of the timeline: `FROM..TO`, such as 60s..90s")
	flags.StringVar(&f.parquet, "parquet", "", "write Parquet files to `DIR`")
	flags.Float64Var(&f.report.GPUs, "gpus", 0, "GPUs of live runs, for the title, the cost and the frontier")
	flags.Float64Var(&f.report.USDPerGPUHour, "price", 0, "a GPU-hour costs `USD` US dollars (default: the price of each run)")
	flags.Float64Var(&f.report.USDPerGPUHour, "usd-per-gpu-hour", 0, "the same as --price")
	addAttain(cmd, &f.report.Attain, "the requests that must meet a run's SLO")
	flags.BoolVar(&f.overwrite, "overwrite", false, "replace existing files; earlier pages and plots are always replaced")
	complete(cmd, "format", oneOf(reportFormats...))
	return cmd
}

func (f *reportFlags) check() (err error) {
	switch {
	case f.format != "" && !slices.Contains(reportFormats, f.format):
		return fmt.Errorf("--format: %q: want text, md or %s; --html and --svg write pages and plots", f.format, benchmarkReport)
	case f.out != "" && f.format == "":
		return errors.New("--out: want --format as well; --html names the file of a page")
	case f.plot != "" && f.svg == "":
		return errors.New("--plot: want --svg as well")
	case f.window != "" && f.timeline == "":
		return errors.New("--timeline-window: want --timeline as well")
	case !(f.report.GPUs >= 0) || math.IsInf(f.report.GPUs, 0):
		return fmt.Errorf("--gpus: %v: want a positive number", f.report.GPUs)
	case !(f.report.USDPerGPUHour >= 0) || math.IsInf(f.report.USDPerGPUHour, 0):
		return fmt.Errorf("--price, --usd-per-gpu-hour: %v: want a positive number", f.report.USDPerGPUHour)
	}
	f.report.Compare, err = f.options()
	return err
}

// exportsOneRun reports whether the flags ask for an export that describes a single run.
func (f *reportFlags) exportsOneRun() bool {
	return f.timeline != "" || f.parquet != "" || f.format == benchmarkReport
}

func (f *reportFlags) run(cmd *cobra.Command, args []string) error {
	writing, stop := whilePreparing(cmd.Context())
	defer stop()
	paths, err := groupsOf(cmd, args)
	err = cmp.Or(err, f.check())
	if err != nil || paths == nil {
		return err
	}
	defer f.logs.Close()
	files := &page.Files{Overwrite: f.overwrite}
	rep, benchmark, err := f.open(paths, files)
	if err == nil && f.svg != "" {
		err = f.addPlots(files, rep.Plots())
	}
	if err != nil {
		return err
	}
	if _, ofRuns := rep.(*reports.Report); !ofRuns {
		remarkOnFlags(cmd, "this folder keeps the prices and the verdicts of its own command", "price", "usd-per-gpu-hour", "gpus", "by", "primary", "show", "failures")
	} else if len(paths) == 1 {
		remarkOnFlags(cmd, "there is no second run to compare with", "by", "primary", "show", "failures")
	}
	if f.html == "" && f.svg == "" && len(paths) == 1 {
		remarkOnFlags(cmd, "only the page judges the runs", "attain")
	}
	f.explainMiss(cmd, rep)
	printed := func(w io.Writer) error {
		tables := append(rep.Tables(), page.Table{NotesIn: "--html"})
		return printResult(w, f.format == benchmarkReport, f.format == "md", benchmark, tables...)
	}
	if err := cmp.Or(files.Add(f.html, rep.WriteHTML), files.Add(f.out, printed)); err != nil {
		return err
	}
	writing()
	written, err := files.Write()
	if written != nil {
		remark(cmd.ErrOrStderr(), "wrote "+strings.Join(written, ", "))
	}
	if err == nil && f.out == "" && (f.format != "" || written == nil) {
		err = printed(cmd.OutOrStdout())
	}
	return fail(err)
}

// presentable is the report of runs, or that of a sweep or a recommendation.
type presentable interface {
	Tables() []page.Table
	Plots() []page.Plot
	WriteHTML(io.Writer) error
}

// open reads the folders and adds their exports to files. benchmark is the benchmark report of the first run.
func (f *reportFlags) open(paths [][]string, files *page.Files) (rep presentable, benchmark any, err error) {
	all := slices.Concat(paths...)
	for _, path := range all {
		switch s, err := studypage.OpenStudy(path); {
		case err != nil:
			return nil, nil, err
		case s != nil && (len(all) > 1 || f.exportsOneRun()):
			return nil, nil, fmt.Errorf("%s: holds many trials: want it alone, and as a page, plots or tables; %s", path, study.HowToRun(path))
		case s != nil && f.report.Attain > 0:
			return nil, nil, fmt.Errorf("--attain: %s was judged when it ran: want the share on that command, which reuses its trials", path)
		case s != nil:
			if plots := s.Plots(); f.plot == "" && plots != nil && strings.EqualFold(filepath.Ext(f.svg), ".svg") {
				f.plot = plots[0].Key
			}
			return s, nil, nil
		}
	}
	f.logs.Tool = tool()
	f.logs.Whole = f.exportsOneRun()
	groups, err := f.logs.Open(paths, reports.Columns)
	if err == nil {
		rep, err = reports.New(groups, f.report)
	}
	if err != nil {
		return nil, nil, err
	}
	return rep, reports.Benchmark(groups[0][0]), f.addExports(files, slices.Concat(groups...))
}

func (f *reportFlags) addPlots(files *page.Files, plots []page.Plot) (err error) {
	single := strings.EqualFold(filepath.Ext(f.svg), ".svg")
	var keys []string
	for _, p := range plots {
		keys = append(keys, p.Key)
		switch {
		case single && p.Key == cmp.Or(f.plot, "ttft"):
			return files.Add(f.svg, p.WriteSVG)
		case !single && p.Key == cmp.Or(f.plot, p.Key):
			err = cmp.Or(err, files.Add(filepath.Join(f.svg, p.Key+".svg"), p.WriteSVG))
		}
	}
	if keys == nil {
		return errors.New("--svg: there is nothing to plot: want a sweep with --slo, or with a load as its last axis")
	}
	if f.plot != "" && !slices.Contains(keys, f.plot) {
		return fmt.Errorf("--plot: %q: want a plot that these runs have: %s", f.plot, strings.Join(keys, ", "))
	}
	return err
}

// addExports adds the files that describe a single run.
func (f *reportFlags) addExports(files *page.Files, all []*runs.Run) error {
	if len(all) > 1 && f.exportsOneRun() {
		return fmt.Errorf("%d runs: want one for --timeline, --parquet and --format %s, such as %s", len(all), benchmarkReport, all[0].Dir)
	}
	if all[0].IsSummary() && (f.timeline != "" || f.parquet != "") {
		return fmt.Errorf("--timeline, --parquet: %s lacks the start of each request: want a detailed result", all[0].Name)
	}
	window, err := timeline.ParseWindow(f.window)
	if err != nil {
		return fmt.Errorf("--timeline-window: %w", err)
	}
	err = files.Add(f.timeline, func(w io.Writer) error { return reports.WriteTimeline(w, all[0], window) })
	if f.parquet == "" {
		return err
	}
	for _, name := range []string{rundir.RequestsFile, rundir.SamplesFile} {
		src, problem := os.Open(all[0].Path(name))
		if problem == nil {
			problem = files.Add(filepath.Join(f.parquet, parquet.Name(name)), func(w io.Writer) error { return parquet.FromCSV(w, src) })
			src.Close()
		} else if name == rundir.SamplesFile && errors.Is(problem, os.ErrNotExist) {
			continue
		}
		err = cmp.Or(err, problem)
	}
	return err
}
