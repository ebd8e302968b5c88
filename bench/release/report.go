//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// report gathers the differences of all commands.
type report struct {
	isWhole  bool
	compared int
	counts   map[string]int      // by source and fate
	statuses map[string][]string // the commands of each change of status
	lost     map[string][]string // the commands that lack each field
	written  map[string]bool     // the fields that today's build wrote for any command
	moves    map[string][]string // the commands of each group, with their moved figures
}

// readReport judges the records. It keeps some figures of each command to show.
func readReport(records io.Reader, figures int) (*report, error) {
	r := &report{counts: map[string]int{}, statuses: map[string][]string{}, lost: map[string][]string{}, written: map[string]bool{}, moves: map[string][]string{}}
	for decoder := json.NewDecoder(records); ; {
		var c record
		switch err := decoder.Decode(&c); {
		case err == io.EOF || err == io.ErrUnexpectedEOF:
			return r, nil
		case err != nil:
			return nil, err
		case c.Last:
			r.isWhole = true
		case c.Skipped != "":
			r.counts[c.Source+": not compared: "+c.Skipped]++
		default:
			r.compared++
			r.counts[c.Source+": compared "+r.add(c, figures)]++
		}
	}
}

// add notes the differences of a command, and returns how far it was compared.
func (r *report) add(c record, figures int) string {
	title := c.Where + ": reprise " + strings.Join(c.Args, " ")
	if c.Before.Status != c.After.Status {
		change := strings.Replace(fmt.Sprintf("%d → %d", c.Before.Status, c.After.Status), fmt.Sprint(killed), "killed, as at the time limit", 1)
		lines := append([]string{title}, lastMessage(c.After.Stderr)...)
		r.statuses[change] = append(r.statuses[change], strings.Join(lines, "\n      "))
	}
	hasNoResult := c.After.Status == refused || c.After.Status == killed
	if hasNoResult || len(c.Before.Documents) == 0 {
		return "by status alone"
	}
	before, after := contentsOf(c.Before.Documents), contentsOf(c.After.Documents)
	for f := range after.types {
		r.written[f.String()] = true
	}
	for _, f := range lostFields(before, after) {
		r.lost[f.String()] = append(r.lost[f.String()], title)
	}
	if c.Live || !before.hasNumbers() {
		return "by status and fields"
	}
	if moved := movedFigures(before, after); moved != nil {
		lines := append([]string{fmt.Sprintf("%s (%d of %d)", title, len(moved), len(before.values))}, moved[:min(figures, len(moved))]...)
		group := groupOf(c.Args, moved)
		r.moves[group] = append(r.moves[group], strings.Join(lines, "\n      "))
	}
	return "by status, fields and figures"
}

// lastMessage returns the last line without indentation, and the indented remedies or bad rows below it.
func lastMessage(stderr string) []string {
	lines := strings.Split(stderr, "\n")
	first := len(lines) - 1
	for first > 0 && strings.HasPrefix(lines[first], " ") {
		first--
	}
	return lines[first:]
}

// groupOf names a command and the first keys that moved, so that commands with one cause tend to stand together.
func groupOf(args, moved []string) string {
	const most = 6
	var keys []string
	for _, move := range moved {
		path := move[:strings.LastIndex(move, ": ")]
		key := path[strings.LastIndex(path, ".")+1:]
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	if len(keys) > most {
		keys = append(keys[:most], "and others")
	}
	name, _, _ := strings.Cut(strings.Join(args, " "), " ")
	return name + ": " + strings.Join(keys, ", ")
}

func (r *report) breaks() bool { return len(r.statuses) > 0 || len(r.lost) > 0 }

func (r *report) print(w io.Writer) {
	lost := map[string][]string{}
	for name, commands := range r.lost {
		if r.written[name] {
			name += ", which other commands still write or whose type has changed"
		}
		lost[name] = commands
	}
	r.section(w, "Exit statuses that changed", r.statuses)
	r.section(w, "Files, JSON fields and CSV columns that are gone", lost)
	r.section(w, fmt.Sprintf("Figures and lengths of lists that moved by over %.0f %%", 100*tolerance), r.moves)
	fmt.Fprintln(w, "Commands")
	for _, fate := range slices.Sorted(maps.Keys(r.counts)) {
		fmt.Fprintf(w, "%7d %s\n", r.counts[fate], fate)
	}
	if !r.isWhole {
		fmt.Fprintln(w, "The comparison has not ended: an unknown number of commands did not run.")
	}
}

func (r *report) section(w io.Writer, title string, groups map[string][]string) {
	fmt.Fprintln(w, title)
	if len(groups) == 0 {
		fmt.Fprintf(w, "  none in the %d commands that were compared, as far as the counts below say\n", r.compared)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		fmt.Fprintf(w, "  %s (%d)\n    %s\n", name, len(groups[name]), strings.Join(groups[name], "\n    "))
	}
	fmt.Fprintln(w)
}
