package cli

import (
	"fmt"
	"os"
	"os/signal"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/show/ui"
)

func newUI() *cobra.Command {
	var port int
	cmd := &cobra.Command{
		Use:   "ui [RUN...]",
		Short: "See in a browser whether a model fits, what load it serves and what it costs",
		Long: `Serve one page on this machine, and print its address. Choose a model, the traffic and up to
three setups: the page says whether each fits, how much load it takes within the SLO, and what it
costs. It also takes a launch line, a compose file or manifest, logs of requests or of an engine,
a benchmark's result, a config.json and a fitted model. It links to the report of each RUN,
and shows the commands that give its numbers.

The page listens only on 127.0.0.1, needs no network, and works only with the token in the address.
For a remote machine, forward the same port: ssh -L 8080:127.0.0.1:8080 HOST. An upload may have
64 MiB, and a command may take five minutes. Ctrl-C ends the server and deletes the uploads.

Exit codes: 0 after Ctrl-C, 1 the server failed, 2 bad command line, or the port is in use.`,
		Example: `  reprise ui
  reprise ui --port 8080`,
		RunE: func(cmd *cobra.Command, args []string) error {
			program, err := os.Executable()
			if err != nil {
				return asRunFailure(err)
			}

			ctx, stop := signal.NotifyContext(cmd.Context(), stopSignals()...)
			defer stop()
			server, err := ui.Listen(ctx, ui.Options{Program: program, Port: port, Runs: args})
			if err != nil {
				return err
			}

			printRemark(cmd.ErrOrStderr(), "open this address in a browser; Ctrl-C ends the page")
			fmt.Fprintln(cmd.OutOrStdout(), server.Address())
			err = server.Serve(ctx)
			return appendError(asRunFailure(err), asRunFailure(server.Close()))
		},
	}

	cmd.Flags().IntVar(&port, "port", 0, "listen on port `N` of 127.0.0.1 (default: a free one)")
	return cmd
}
