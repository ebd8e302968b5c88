package sheet

import (
	"fmt"
	"math"
	"regexp"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/trace"
)

// imageNamespace is what may precede the name of a count of images. Those of an answer are no part of the prompt.
var imageNamespace = regexp.MustCompile(`^(` + exporters + `|usageobject|usagedetails|(prompt|input)(tokens?details)?)*$`)

// images holds what a row says of its images.
type images struct {
	count, tokens int32
	apart         bool   // the tokens exceeded the prompt, and were added to it
	unread        string // the column of a value that is no count
}

// readImages reads the images of a row that has its lengths.
func (r *reader) readImages(f *fileLayout, w *row) {
	count := func(m meaning) int32 {
		text := f.textOf(m, r.cells)
		if isUnknown(text) || text == "[]" {
			return 0
		}
		n, ok := f.Whole(text, f.means[m][0])
		if !ok || n < 0 || n > math.MaxInt32-int64(w.input) {
			w.images.unread = f.nameOf(m)
			return 0
		}
		return int32(n)
	}
	w.images.count = count(imageCount)
	w.images.tokens = count(imageTokens)
	if w.images.tokens > w.input && !w.unsized {
		w.images.apart = true
		w.input += w.images.tokens
	}
}

// attach gives a call the images.
func (m *images) attach(n *trace.Node, slab *trace.Slab) {
	if m.count == 0 && m.tokens == 0 {
		return
	}
	if n.Details == nil {
		n.Details = slab.Details()
	}
	n.Details.Images = m.count
	n.Details.ImageTokens = m.tokens
}

// imageCensus counts the rows whose images were not taken as they stand.
type imageCensus struct {
	apart, unread int
	column        string
}

func (c *imageCensus) add(m *images) {
	if m.apart {
		c.apart++
	}
	if m.unread != "" {
		c.unread++
		c.column = m.unread
	}
}

func (c *imageCensus) describe(report *trace.Report) {
	if c.apart > 0 {
		report.NoteOnRows(c.apart, fmt.Sprintf("image tokens are added to the prompt in %s in which they exceed it, but not in other rows", human.Plural(c.apart, "row")))
	}
	if c.unread > 0 {
		report.NoteOnRows(c.unread, fmt.Sprintf("%s looks like images, but is no count in %s: give their number as num_images, or their tokens as image_tokens", c.column, human.Plural(c.unread, "row")))
	}
}
