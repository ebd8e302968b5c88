package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
)

// addConfigHelp adds `reprise help config`.
func addConfigHelp(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.Short = `Help for a command; "help config [KEY]" describes configuration keys`
	help.AddCommand(&cobra.Command{
		Use:     "config [KEY]",
		Short:   "Describe configuration keys",
		Example: "  reprise help config arrival\n  reprise help config max_num_seqs",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := config.Help(strings.Join(args, ""))
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), text)
			return asRunFailure(err)
		},
	})
}
