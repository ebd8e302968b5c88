package hardware

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/spelling"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Find looks a GPU up by name or alias, or as people and drivers write it: by its number, with an
// optional form factor and memory size, as in "4090" or "NVIDIA A100-PCIE-40GB". The size may be up to a
// tenth below the data sheet's, as drivers report it. Any other size, and any unknown word, is an error.
func Find(name string) (GPU, error) {
	want := normalize(name)
	for _, g := range catalogue() {
		if normalize(g.Name) == want || slices.ContainsFunc(g.Aliases, func(a string) bool { return normalize(a) == want }) {
			return g, nil
		}
	}
	asked := describe(name)
	matches := lists.Filter(cards(), func(c card) bool { return c.matches(asked) })
	if matches == nil {
		return GPU{}, &invalid.Name{Name: name, Wording: unknownGPU(name, asked.product)}
	}
	usual := slices.IndexFunc(matches, func(c card) bool { return slices.Contains(c.names, description{product: asked.product}) })
	return matches[max(0, usual)].GPU, nil
}

var separators = strings.NewReplacer(" ", "", "-", "", "_", "")

// normalize lowercases a name and strips its vendor prefix and separators.
func normalize(name string) string {
	name = separators.Replace(strings.ToLower(name))
	return strings.TrimPrefix(strings.TrimPrefix(name, "nvidia"), "amd")
}

// description is what a name says about a GPU.
type description struct {
	product string  // such as h100 or 4070ti
	form    string  // sxm, pcie, nvl or ""
	gib     float64 // 0 if it is not stated
}

// nameParts is compiled on first use, because most runs give a GPU's exact name.
var nameParts = sync.OnceValue(func() (p struct{ punctuation, brand, form, size, bareSize, memoryType *regexp.Regexp }) {
	p.punctuation = regexp.MustCompile(`\((r|tm)\)|[\s\p{Z}\p{Pd}_,()\[\]（）®™]+`)
	p.brand = regexp.MustCompile(`\b(nvidia|geforce|tesla|rtx|amd|instinct|intel)+|\b(tensor core|graphics|gpus?|cards?|vram|oam|ac|generation|edition|blackwell)\b`)
	p.form = regexp.MustCompile(`(sxm)[2-6]?\b|(pci ?e|nvl)\b`)
	p.size = regexp.MustCompile(`\b([1-9]\d*(?:\.\d+)?) ?(gi?b?|mi?b)\b`)
	p.bareSize = regexp.MustCompile(`(\d.* [1-9]\d\d?) *$`)
	p.memoryType = regexp.MustCompile(`\b(hbm(2|3e?)?|gddr\dx?)\b`) // HBM2e is missing, because it tells an H100's form
	return p
})

// describe takes a name apart. A second form or size stays in the product, which then matches no GPU.
func describe(name string) (d description) {
	p := nameParts()
	text := p.punctuation.ReplaceAllString(strings.ToLower(name), " ")
	text = p.brand.ReplaceAllString(text, " ")
	if m := p.form.FindStringSubmatch(text); m != nil {
		d.form = separators.Replace(m[1] + m[2])
		text = strings.Replace(text, m[0], " ", 1)
	}
	text = p.bareSize.ReplaceAllString(text, "${1}gb")
	if at := p.size.FindStringSubmatchIndex(text); at != nil {
		d.gib, _ = strconv.ParseFloat(text[at[2]:at[3]], 64) // the pattern matches only numbers
		if text[at[4]] == 'm' {
			d.gib /= 1024
		}
		text = p.memoryType.ReplaceAllString(text[:at[0]]+text[at[1]:], "")
	}
	d.product = separators.Replace(text)
	return d
}

// card is a GPU of the catalogue, with what its names and its data sheet say.
type card struct {
	GPU
	names []description
	gib   float64
}

var cards = table.Embedded("gpus.csv", builtIn, func(file string, text []byte) (list []card, err error) {
	t, err := table.Read(file, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	for r := range t.Rows() {
		c := card{GPU: catalogue()[len(list)], gib: r.Number("memory_gib")}
		for _, name := range append([]string{c.Name}, c.Aliases...) {
			c.names = append(c.names, describe(name))
		}
		list = append(list, c)
	}
	return list, t.Err()
})

// matches reports whether a description fits the card. If all of a card's names state its size, it is sold
// with several, and the description must state one too.
func (c *card) matches(d description) bool {
	named := slices.ContainsFunc(c.names, func(own description) bool {
		return own.product == d.product && (d.gib > 0 || own.gib == 0)
	})
	sized := d.gib == 0 || d.gib <= c.gib && 10*d.gib >= 9*c.gib
	return named && sized && c.hasForm(d.form)
}

// hasForm reports whether the card has a form factor. An SXM module's link is faster than that to its host.
func (c *card) hasForm(form string) bool {
	switch form {
	case "sxm":
		return c.Link > c.Host
	case "pcie":
		return c.Link <= c.Host
	}
	return form == "" || form == c.names[0].form
}

// notCovered lists the hardware whose speed does not follow from its data sheet and the known kernels.
var notCovered = []struct{ pattern, what string }{
	{`ascend|昇腾|huawei|atlas|\b(910[a-d]?|310p)\d?\b`, "Ascend NPUs"},
	{`strix|ryzen|\b80[56]0s\b|gfx1151`, "Strix Halo and other APUs"},
	{`\b(mi ?[56]0|gfx906|a7[57]0)\b`, "the MI50 and Intel's Arc A cards"},
	{`apple|\bmac|\bm[1-5]\b`, "Apple's chips"},
}

// unknownGPU says what to give in place of an unknown name.
func unknownGPU(name, product string) *usererr.Error {
	const listGPUs = "For a GPU of your own, give a .csv file. To list the catalogue, run: reprise catalog gpus"
	for _, n := range notCovered {
		if regexp.MustCompile(n.pattern).MatchString(strings.ToLower(name)) {
			return usererr.New("%q cannot be simulated: %s are not covered", name, n.what).
				Because("a data sheet does not predict their speed").
				Remedy("Give a .csv file with measured figures, or choose another GPU from: reprise catalog gpus")
		}
	}
	var all, variants, related []string
	var export string
	digits := regexp.MustCompile(`\d{3,}`)
	for _, c := range cards() {
		all = append(all, c.Name)
		if slices.ContainsFunc(c.names, func(own description) bool { return own.product == product }) {
			variants = append(variants, fmt.Sprintf("%s (%g GB)", c.Name, c.gib))
			export = cmp.Or(export, "reprise catalog gpus "+c.Name+" --csv")
		}
		own := c.names[0].product
		number := digits.FindString(own)
		hasProduct := number != "" && strings.Contains(product, own)
		hasModelNumber := len(number) == 4 && strings.Contains(product, number)
		if hasProduct || hasModelNumber {
			related = append(related, c.Name)
		}
	}

	unknown := usererr.Unknown("", "GPU", name, nil)
	switch {
	case variants != nil:
		return usererr.New("the catalogue has no GPU with the memory size and form factor of %q", name).
			Remedy("Use %s.", usererr.Or(variants)).
			Remedy("Or give a .csv file of your own, edited from the output of: %s", export)
	case related != nil:
		return usererr.New("%w. Did you mean %s?", unknown, usererr.Or(related)).Remedy(listGPUs)
	case digits.MatchString(product) && product[0] <= '9':
		product = "rtx-" + product
	}

	const numNearest = 4
	nearest := spelling.NearestByBeginning(product, all)[:numNearest]
	return unknown.Remedy("Use a known one, such as %s.", usererr.Or(nearest)).Remedy(listGPUs)
}
