package cli

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/predict"
)

var catalogName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*$`)

func newCatalogAdd() *cobra.Command {
	var name, to, family string
	cmd := &cobra.Command{
		Use:   "add CONFIG.json",
		Short: "Add a language model from its Hugging Face config.json",
		Long: `Add a language model to your own catalogue, so that latency.model_name and --model find it by name.
Your catalogue is $REPRISE_MODELS, or reprise/models.csv in your configuration folder.
A catalogue with another header is rewritten, and the original is kept as FILE.bak.

A config.json with an unknown model_type can be read as the family that --family names. Compare the
parameters that are then printed with the model card. The families are:
` + familyLines(),
		Example: `  reprise catalog add examples/config.json --name my-model --to my-models.csv`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := predict.ModelAs(args[0], family)
			if err != nil {
				return err
			}
			m.Name, m.Source = strings.ToLower(cmp.Or(name, m.Name)), table.EscapeFormula(m.Source)
			if !catalogName.MatchString(m.Name) {
				return fmt.Errorf("name %q: want letters, digits, dots and dashes (--name)", m.Name)
			}
			if to = cmp.Or(to, predict.ModelsFile()); to == "" {
				return errors.New("no configuration folder: want --to FILE or REPRISE_MODELS")
			}
			if err := predict.AddModel(to, m); err != nil {
				return err
			}
			text := fmt.Sprintf("added %s to %s: %s\n", m.Name, to, aboutModel(m))
			if family != "" {
				text += fmt.Sprintf("Read as %s, it has %.1f B parameters. If its model card says otherwise, the family is wrong: remove the rows again.\n", m.Type, float64(m.Total())/1e9)
			}
			if m.Assumed != "" {
				text += "The weights may be larger: " + m.Assumed + ".\n"
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), text)
			return fail(err)
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "model `NAME` (default: its folder or file)")
	cmd.Flags().StringVar(&to, "to", "", "catalogue `FILE.csv` to extend (default: your own)")
	cmd.Flags().StringVar(&family, "family", "", "read it as this `FAMILY`, such as llama or mixtral (default: its model_type)")
	return cmd
}

// familyLines lists the families of models for the help.
func familyLines() string {
	var lines []string
	for names := range slices.Chunk(arch.Families(), 6) {
		lines = append(lines, "  "+strings.Join(names, " "))
	}
	return strings.Join(lines, "\n")
}

// languageModels lists the built-in models, then the user's own.
func languageModels() (list []entry) {
	added, err := predict.AddedModels(predict.ModelsFile())
	for _, m := range append(arch.All(), added...) {
		list = append(list, entry{Name: m.Name, About: aboutModel(m), cells: modelCells(m), known: func(name string) bool {
			found, err := arch.Find(name)
			return err == nil && found.Name == m.Name
		}})
	}
	if err != nil {
		list = append(list, entry{Name: "(your own)", About: err.Error()})
	}
	return list
}

// modelCells returns a model's row in the catalogue. The cache per token is in bf16.
func modelCells(m *arch.Model) []string {
	format, _, _ := strings.Cut(m.Weights.String(), " ")
	billions := func(n int64) string {
		if n < 1e9 {
			return human.Short(float64(n)/1e6) + "M"
		}
		return human.Short(float64(n)/1e9) + "B"
	}
	return []string{billions(m.Total()), billions(m.Active()), fmt.Sprint(m.Depth()), fmt.Sprintf("%.4g", m.KVBytesPerToken(precision.BF16)/1024), format}
}

func aboutModel(m *arch.Model) string {
	return fmt.Sprintf("%d layers, %.4g B parameters, %.4g B active, %.4g KiB of bf16 cache per token, weights %s; source %s",
		m.Depth(), float64(m.Total())/1e9, float64(m.Active())/1e9, m.KVBytesPerToken(precision.BF16)/1024, m.Weights, m.Source)
}
