package report

import (
	"fmt"
	"html"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/human"
)

// Generator marks the start of every page and plot, so that a later report may overwrite the file.
const Generator = "reprise report"

// palette holds the colours of runs, as in the light theme of assets/page.css.
var palette = [...]string{"#2563b0", "#d9730d", "#14866d", "#a8438f", "#8a6d00", "#0e93b0", "#c8372d", "#6b4fc8"}

// The frame of an SVG plot, in pixels.
const svgWidth, svgLeft, svgRight, svgTop, svgBottom, svgLine = 720.0, 76.0, 680.0, 50.0, 370.0, 18.0

// scale maps an axis to pixels.
type scale struct {
	Axis
	low, high, from, to float64
	ticks               []float64
}

func (p *Plot) scale(axis int, a Axis, from, to float64) scale {
	low, high := p.extent(axis)
	s := scale{Axis: a, from: from, to: to}
	switch {
	case a.Unit == tail:
		s.high, s.ticks = high, []float64{math.Log10(2)}
		for x := 1.0; x <= high; x++ {
			s.ticks = append(s.ticks, x)
		}
	case a.Log:
		s.low, s.high = math.Floor(math.Log10(low)), math.Ceil(math.Log10(high))
		for x := s.low; x <= s.high; x++ {
			s.ticks = append(s.ticks, math.Pow(10, x))
		}
	default:
		step := roundStep(high / 6)
		n := max(1, math.Ceil(high/step))
		for k := 0.0; k <= n; k++ {
			s.high, s.ticks = k*step, append(s.ticks, k*step)
		}
	}
	return s
}

// roundStep rounds x up to 1, 2 or 5 times a power of ten.
func roundStep(x float64) float64 {
	if x <= 0 {
		return 1
	}
	power := math.Pow(10, math.Floor(math.Log10(x)))
	for _, factor := range [...]float64{1, 2, 5} {
		if factor*power >= x {
			return factor * power
		}
	}
	return 10 * power
}

func (s *scale) pixel(v float64) float64 {
	if s.Log {
		v = math.Log10(v)
	}
	return s.from + (s.to-s.from)*(v-s.low)/(s.high-s.low)
}

func (s *scale) label(v float64) string {
	switch {
	case s.Unit == tail:
		return "p" + strconv.FormatFloat(100-float64(100*math.Pow(10, -v)), 'f', max(0, int(v)-2), 64)
	case s.Unit == "share":
		return human.Percent(v)
	case s.Unit == "ms" && v >= 1000:
		return human.Short(v/1000) + " s"
	case s.Unit == "ms":
		return human.Short(v) + " ms"
	}
	return human.Short(v)
}

type canvas struct{ strings.Builder }

func (c *canvas) text(x, y float64, anchor, text string) {
	fmt.Fprintf(c, `<text x="%.1f" y="%.1f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(textfile.Printable(text)))
}

func (c *canvas) dot(x, y float64, colour string) {
	fmt.Fprintf(c, `<circle cx="%.1f" cy="%.1f" r="4.5" fill="%s"/>`+"\n", x, y, colour)
}

// WriteSVG draws the plot, or the reason why it has no data.
func (p *Plot) WriteSVG(w io.Writer) error {
	var c canvas
	fmt.Fprintf(&c, `<svg xmlns="http://www.w3.org/2000/svg" role="img" width="%g" height="%g" viewBox="0 0 %[1]g %[2]g" font-family="sans-serif" font-size="12" fill="#1c2330">
<metadata>%s</metadata><title>%s</title><rect width="100%%" height="100%%" fill="#fff"/><text x="16" y="22" font-size="15" font-weight="bold">%[4]s</text>
`, svgWidth, svgBottom+float64(svgLine*float64(3+len(p.Series))), Generator, html.EscapeString(p.Title))
	c.text(16, 38, "start", p.Help)
	if len(p.Series) == 0 {
		c.text(svgWidth/2, svgBottom/2, "middle", p.Empty)
	} else {
		p.draw(&c)
	}
	_, err := io.WriteString(w, c.String()+"</svg>\n")
	return err
}

func (p *Plot) draw(c *canvas) {
	x, y := p.scale(0, p.X, svgLeft, svgRight), p.scale(1, p.Y, svgBottom, svgTop)
	for _, v := range x.ticks {
		fmt.Fprintf(c, `<path d="M%.1f %gV%g" stroke="#e3e7ed"/>`, x.pixel(v), svgTop, svgBottom)
		c.text(x.pixel(v), svgBottom+svgLine, "middle", x.label(v))
	}
	for _, v := range y.ticks {
		fmt.Fprintf(c, `<path d="M%g %.1fH%g" stroke="#e3e7ed"/>`, svgLeft, y.pixel(v), svgRight)
		c.text(svgLeft-8, y.pixel(v)+4, "end", y.label(v))
	}
	c.text((svgLeft+svgRight)/2, svgBottom+2*svgLine, "middle", p.X.Label)
	for i, s := range p.Series {
		colour := palette[(s.Colour-1)%len(palette)]
		fmt.Fprintf(c, `<polyline fill="none" stroke-width="2" stroke="%s" points="`, colour)
		for _, point := range s.Line {
			fmt.Fprintf(c, "%.1f,%.1f ", x.pixel(point[0]), y.pixel(point[1]))
		}
		c.WriteString("\"/>\n")
		if len(s.Line) == 1 {
			c.dot(x.pixel(s.Line[0][0]), y.pixel(s.Line[0][1]), colour)
		}
		for _, m := range s.Marks {
			c.dot(x.pixel(m.At[0]), y.pixel(m.At[1]), colour)
			c.text(x.pixel(m.At[0]), y.pixel(m.At[1])-9, "middle", m.Name)
		}
		legend := svgBottom + float64(svgLine*float64(3+i))
		c.dot(svgLeft, legend, colour)
		c.text(svgLeft+12, legend+4, "start", s.Name)
	}
}
