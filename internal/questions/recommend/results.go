package recommend

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/tunable"
)

// row is a line of results.csv.
type row struct {
	study.Row
	index  int // of its shape
	labels labels
	counts []string // the columns with its pools' instances
}

// rowOf returns the row of a candidate's trial. more holds its values in further columns, and may be nil.
func (c candidate) rowOf(trial study.Row, more labels) row {
	r := row{Row: trial, index: c.index, labels: maps.Clone(c.labels)}
	maps.Copy(r.labels, more)
	if u, err := c.setup(); err == nil {
		for pool, section := range u.sections {
			column := tunable.In(section, tunable.Instances)
			r.labels[column] = strconv.Itoa(c.counts[pool])
			r.counts = append(r.counts, column)
		}
	}
	return r
}

// excludedRows returns a row for each shape that cannot run.
func (sp *space) excludedRows() (rows []row) {
	for _, e := range sp.excluded {
		rows = append(rows, row{Row: study.Row{Trial: sweep.Refusal(e.why)}, index: e.index, labels: e.labels})
	}
	return rows
}

// sortRows puts rows into the order of the axes.
func sortRows(rows []row) {
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.index, b.index) })
}

// results returns the table of some rows. Its columns are the axes, the instances of each pool, and then more.
func (sp *space) results(rows []row, more ...string) study.Results {
	columns := sp.axes.Names()
	for _, r := range rows {
		for _, column := range r.counts {
			if !slices.Contains(columns, column) {
				columns = append(columns, column)
			}
		}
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
