package cli

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os/signal"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record"
)

type playFlags struct {
	listen                  string
	pauses, tolerant, quiet bool
}

func newRecordPlay() *cobra.Command {
	var f playFlags
	cmd := &cobra.Command{
		Use:   "play TRACE",
		Short: "Answer an agent from a recording",
		Long: `Answer an agent from a recording, in the server's place. Use it to test agents in CI.

  reprise record play agent.jsonl.zst --listen 127.0.0.1:8080
  OPENAI_BASE_URL=http://localhost:8080/v1 python agent.py

Streams come in their recorded chunks. Identical requests get their responses in the recorded
order. Any other request gets status 400 and a message that says what differs.
Ids that the client makes up, and the order of parallel tool results, do not matter.
Claude Code and Codex need --tolerant, because their tool results hold times and random ids.
Keep TRACE.calls.jsonl beside the trace: it holds the responses as they were sent.

Exit codes after Ctrl-C: 0 every call was answered, 1 some were not in the recording.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}

	flags := cmd.Flags()
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8080", "`ADDRESS` to listen on; port 0 picks a free one")
	flags.BoolVar(&f.pauses, "pauses", false, "keep the recorded delays between chunks")
	flags.BoolVar(&f.tolerant, "tolerant", false,
		"match requests by their position in the conversation, and report what differs")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "hide progress and remarks")
	return cmd
}

func (f *playFlags) run(cmd *cobra.Command, path string) error {
	player, err := record.NewPlayer(path)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}

	remarks := cmd.ErrOrStderr()
	if f.quiet {
		remarks = io.Discard
	}
	player.Pauses, player.Log = f.pauses, func(line string) {
		printRemark(cmd.ErrOrStderr(), human.Printable(line))
	}
	player.Tolerant = f.tolerant

	ctx, stop := signal.NotifyContext(cmd.Context(), stopSignals()...)
	defer stop()
	printRemark(remarks, fmt.Sprintf("playing http://%s, which answers from %s; Ctrl-C ends it", listener.Addr(), path))
	printRemark(cmd.ErrOrStderr(), player.Notes()...)
	if player.Rebuilt() {
		printRemark(remarks,
			"no responses in "+path+record.CallsSuffix+
				": they are rebuilt from the text and function calls in the trace")
	}

	server, err := serveUntil(ctx, listener, player)
	err = errors.Join(err, server.Close())
	if err != nil {
		return asRunFailure(err)
	}

	answers, played, missed := player.Counts()
	printRemark(remarks, fmt.Sprintf("%d of %s played", played, human.Plural(answers, "response")))
	if first := player.FirstUnplayed(); first != "" {
		printRemark(cmd.ErrOrStderr(), fmt.Sprintf("%s not played; the first is call %s",
			human.Plural(answers-played, "recorded call"), human.Printable(first)))
	}
	if n := player.Tolerated(); n > 0 {
		printRemark(cmd.ErrOrStderr(), human.Plural(n, "request")+" differed from the recording")
	}
	if missed > 0 {
		return asRunFailure(usererr.New("the recording had no answer for %s", human.Plural(missed, "call")))
	}
	return nil
}
