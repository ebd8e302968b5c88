package ui

import (
	"fmt"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// otherGPU holds the fields of a GPU type that the search for a fleet tries besides those of the setups.
type otherGPU struct{ gpu, price formField }

var otherGPUs = []otherGPU{otherGPUAt(1), otherGPUAt(2), otherGPUAt(3), otherGPUAt(4)}

func otherGPUAt(row int) otherGPU {
	name := fmt.Sprint("other", row)
	return otherGPU{
		gpu: formField{
			name:      name,
			label:     "Also try",
			configKey: gpuField.configKey,
			options:   []menuOption{{text: "choose…"}},
		},
		price: formField{name: name + "-price", label: priceField.label, configKey: priceField.configKey},
	}
}

// filledOtherGPUs returns the rows that the user has begun to fill.
func (v formValues) filledOtherGPUs() []otherGPU {
	return lists.Filter(otherGPUs, func(other otherGPU) bool {
		return v.get(other.gpu) != "" || v.get(other.price) != ""
	})
}

// onGPU returns a copy of the form in which a setup has another GPU type, and no pools from an earlier search.
func (cf *checkedForm) onGPU(setupLetter, gpu string) *checkedForm {
	moved := cf.withoutSearchPools(setupLetter)
	moved.set(gpuField.forSetup(setupLetter), gpu)
	return moved
}

// otherGPUsSection renders the fields of otherGPUs. The style sheet shows the filled rows, and the one that follows.
func (r formRenderer) otherGPUsSection() g.Node {
	return section("Search for the cheapest fleet",
		hint("It tries the GPU types of your setups. Add others with what you would pay for them."),
		h.Div(h.ID("others"), g.Map(otherGPUs, func(other otherGPU) g.Node {
			return r.fieldGrid([]formField{other.gpu, other.price}, "")
		})),
		r.control(marginField, ""))
}
