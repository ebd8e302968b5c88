package cli

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"
)

// remarkOnPipes warns if --model or --fitted was a pipe, because the configuration saved in dir then names an input
// that cannot be read again.
func remarkOnPipes(cmd *cobra.Command, dir string) {
	for _, name := range []string{"model", "fitted"} {
		flag := cmd.Flags().Lookup(name)
		if flag == nil || !flag.Changed {
			continue
		}
		if info, err := os.Stat(flag.Value.String()); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			printRemark(cmd.ErrOrStderr(), fmt.Sprintf(
				"--%s was a pipe, so the files in %s name %s, which cannot be read again: give --%[1]s when you run them, and a server its real model",
				name, dir, flag.Value))
		}
	}
}
