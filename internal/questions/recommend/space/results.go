package space

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// Row is a line of results.csv.
type Row struct {
	study.Row
	index  int // index of its shape
	labels Labels
	counts []string // the columns with its pools' instances
}

// RowOf returns the row of a candidate's trial. more holds its values in further columns, and may be nil.
func (c Candidate) RowOf(trial study.Row, more Labels) Row {
	r := Row{Row: trial, index: c.index, labels: maps.Clone(c.labels)}
	maps.Copy(r.labels, more)
	if u, err := c.setup(); err == nil {
		for pool, section := range u.sections {
			column := tunable.In(section, tunable.Instances)
			r.labels[column] = strconv.Itoa(c.Counts[pool])
			r.counts = append(r.counts, column)
		}
	}
	return r
}

// ExcludedRows returns a row for each shape that cannot run.
func (sp *Space) ExcludedRows() (rows []Row) {
	for _, e := range sp.excluded {
		rows = append(rows, Row{Row: study.Row{Trial: sweep.Refusal(e.why)}, index: e.index, labels: e.labels})
	}
	return rows
}

// SortRows puts rows into the order of the axes.
func SortRows(rows []Row) {
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(a.index, b.index) })
}

// Results returns the table of some rows. Its columns are the axes, the instances of each pool, and then more.
func (sp *Space) Results(rows []Row, more ...string) study.Results {
	columns := sp.axes.Names()
	for _, r := range rows {
		columns = lists.AppendMissing(columns, r.counts...)
	}
	table := study.Results{Axes: append(columns, more...)}
	for _, r := range rows {
		for _, column := range table.Axes {
			r.Labels = append(r.Labels, r.labels[column])
		}
		table.Rows = append(table.Rows, r.Row)
	}
	return table
}
