package ui

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
)

// catalogue holds what "reprise catalog" lists.
type catalogue struct {
	models  []model
	choices map[string][]option // by the keys of the fields whose options are listed there
}

type model struct {
	Name string
	study.ModelFacts
}

func (c *catalogue) read(ctx context.Context, p *program) error {
	var gpus []struct {
		Name string
		study.GPUFacts
	}
	var engines, routers []struct {
		Name, Key string
		Rules     []string
	}
	list := func(what string, v any) error { return p.ask(ctx, command{args: []string{"catalog", what}}, v, nil) }
	err := errors.Join(list("models", &c.models), list("gpus", &gpus), list("engines", &engines), list("routers", &routers))
	c.choices = map[string][]option{}
	for _, gpu := range gpus {
		o := option{value: gpu.Name, text: strings.ToUpper(gpu.Name), group: gpu.Generation}
		c.choices[gpuField.key] = append(c.choices[gpuField.key], o)
	}
	for _, engine := range engines {
		c.choices[engineField.key] = append(c.choices[engineField.key], option{value: engine.Name, text: engine.Name})
		versions := slices.DeleteFunc(engine.Rules, func(rules string) bool { return !strings.HasPrefix(rules, engine.Name) })
		c.choices[versionField.key] = append(c.choices[versionField.key], listed(versions...)...)
	}
	for _, router := range routers {
		if router.Key == routerField.key {
			c.choices[routerField.key] = append(c.choices[routerField.key], option{value: router.Name, text: router.Name})
		}
	}
	return err
}

// options returns the choices of a field, or nil if its value is typed.
func (c *catalogue) options(f formField) []option { return slices.Concat(f.options, c.choices[f.key]) }

// modelNamed returns the catalogue's name for a text such as Qwen/Qwen3-32B, or "". It is never a path.
func (c *catalogue) modelNamed(text string) string {
	if c.model(text) != nil {
		return text
	}
	if name, whole := arch.Match(text); whole {
		return name
	}
	if family := c.family(text); len(family) == 1 {
		return family[0]
	}
	return ""
}

// fromSize matches the end of a model's name, from its size on.
var fromSize = regexp.MustCompile(`-[\d.x]+b\b.*`)

// family returns the models whose names add a size to a text such as llama3.3.
func (c *catalogue) family(text string) (names []string) {
	for _, m := range c.models {
		name, whole := arch.Match(text + fromSize.FindString(m.Name))
		if whole && !slices.ContainsFunc(names, func(other string) bool { return strings.HasPrefix(name, other) }) {
			names = append(names, name)
		}
	}
	return names
}

func (c *catalogue) isSameModel(a, b string) bool {
	first, errA := arch.Find(c.modelNamed(a))
	second, errB := arch.Find(c.modelNamed(b))
	areKnown := errA == nil && errB == nil
	return a == b || areKnown && first.SameShape(second)
}

// gpuNamed returns the catalogue's name for a text such as "DGX Spark" or "4090", or "".
func gpuNamed(text string) string {
	gpu, _ := hardware.Find(text)
	return gpu.Name
}

func (c *catalogue) model(name string) *model {
	if i := slices.IndexFunc(c.models, func(m model) bool { return m.Name == name }); i >= 0 {
		return &c.models[i]
	}
	return nil
}

func (c *catalogue) modelNames() (names []string) {
	for _, m := range c.models {
		names = append(names, m.Name)
	}
	return names
}

// modelsLike returns the names that a text may mean.
func (c *catalogue) modelsLike(text string) []string {
	if family := c.family(text); family != nil {
		return family
	}
	near := modelname.NewIndex(c.modelNames(), regexp.MustCompile(`$`)).Nearest(text)
	return lists.Filter(near, func(name string) bool { return strings.Contains(strings.ToLower(text), brand.FindString(name)) })
}

// brand matches the first word of a model's name.
var brand = regexp.MustCompile(`^[a-z]*`)
