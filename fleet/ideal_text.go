package fleet

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/screen"
	"github.com/reprise-sim/reprise/metrics"
)

// CSV returns the content of ideal.csv.
func (d *Ideal) CSV() []byte {
	b := []byte("start_ms,requests,needed,had,within_sla,too_few\n")
	for _, w := range d.Windows {
		needed, within := math.NaN(), math.NaN()
		if w.Needed != nil {
			needed = float64(*w.Needed)
		}
		if w.Within != nil {
			within = *w.Within
		}
		b = strconv.AppendFloat(b, w.StartMs, 'f', -1, 64)
		b = fmt.Appendf(appendCells(b, float64(w.Requests), needed, w.Had, within), ",%t\n", w.TooFew)
	}
	return b
}

// String formats the result as a table.
func (d *Ideal) String() string { return d.text(metrics.TableWidth) }

// WriteText prints the table.
func (d *Ideal) WriteText(w io.Writer) error {
	_, err := io.WriteString(w, d.text(screen.Within(w, metrics.TableWidth)))
	return err
}

func (d *Ideal) text(width int) string {
	var b strings.Builder
	paragraph := func(lines []string) {
		if len(lines) > 0 {
			b.WriteString(strings.Join(lines, "\n") + "\n\n")
		}
	}
	paragraph(d.Findings.Opening(width))
	if d.System != "" {
		paragraph(human.Wrap("As configured: "+d.System, width))
	}
	if d.Load != nil && d.Load.String() != "" {
		paragraph(human.Hang("load  ", d.Load.String(), width))
	}
	paragraph(human.Wrap(d.balance(), width))
	t := screen.NewTable("window", "needed", "had", "requests within the SLA", "<")
	for _, w := range d.Windows {
		needed, remark := fmt.Sprintf(">%d", d.Largest), ""
		if w.Needed != nil {
			needed = fmt.Sprint(*w.Needed)
		}
		if w.TooFew && w.Within != nil && *w.Within >= d.Attain {
			remark = "← fewer, but enough"
		} else if w.TooFew {
			remark = "← too few"
		}
		t.Add(d.clock(w.StartMs), needed, fmt.Sprint(math.Floor(10*w.Had)/10), percent(w.Within), remark)
	}
	t.Add("all", "–", "–", percent(d.Within), "")
	paragraph(t.Lines(width))
	paragraph(d.classLines(width))
	paragraph(human.Wrap(d.Note, width))
	paragraph(d.Findings.Closing(width, "--json"))
	return strings.TrimSuffix(b.String(), "\n")
}

func (d *Ideal) classLines(width int) []string {
	if d.Classes == nil {
		return nil
	}
	lines := []string{"Each share is that of the lowest class. Over all windows:"}
	for _, c := range d.Classes {
		lines = append(lines, human.Hang("  ", fmt.Sprintf("%s: %s of %s", metrics.ClassName(c.Name), percent(c.Within), human.Plural(c.Requests, "request")), width)...)
	}
	return lines
}

func (d *Ideal) balance() string {
	if d.NeededGPUHours == 0 {
		return ""
	}
	excess, side := 100*(d.HadGPUHours/d.NeededGPUHours-1), "above"
	if excess < 0 {
		excess, side = -excess, "below"
	}
	return fmt.Sprintf("needed %.4g GPU-hours, had %.4g: %.0f %% %s; %d of %s below",
		d.NeededGPUHours, d.HadGPUHours, excess, side, d.Below, human.Plural(len(d.Windows), "window"))
}

// clock formats the time since the start as hh:mm, with seconds if the window length needs them.
func (d *Ideal) clock(atMs float64) string {
	ms := int64(atMs)
	text := fmt.Sprintf("%02d:%02d", ms/hourMs, ms/60_000%60)
	if math.Mod(d.WindowMs, 60_000) != 0 {
		text += fmt.Sprintf(":%02d", ms/1000%60)
	}
	if math.Mod(d.WindowMs, 1000) != 0 {
		text += fmt.Sprintf(".%03d", ms%1000)
	}
	return text
}

func percent(share *float64) string {
	if share == nil {
		return "–"
	}
	return human.Attainment(*share)
}
