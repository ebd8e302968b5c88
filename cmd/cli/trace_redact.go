package cli

import (
	"cmp"
	"crypto/rand"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/workload/transform"
)

func newTraceRedact() *cobra.Command {
	var f transformFlags
	replacesIDs, salt := true, ""
	cmd := &cobra.Command{
		Use:   "redact FILE...",
		Short: "Remove the text from a trace",
		Long: `Remove messages, tool arguments, tool results and stop strings. Token ids and block ids are
replaced by hashes that no tokenizer can decode, and expert ids are dropped. Names, lengths,
times and shared prefixes stay, so a simulation has the same cache hits. A replay sends
made-up prompts.

Copies that are made separately share prefixes only if they have the same --salt. Whoever
knows or guesses the salt can recover the text.

--ids=false keeps all ids, for a replay token for token. Anyone with the tokenizer can read
such a copy.`,
		Example: `  reprise trace redact examples/agents.jsonl --out redacted.jsonl`,
		Args:    requireFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case !replacesIDs && salt != "":
				return usererr.Conflict("--salt", "--ids=false").
					Because("the salt only serves to replace the ids").
					Remedy("Remove one of them.")
			case !replacesIDs:
				return f.redact(cmd, args, transform.Redaction{})
			}
			return f.redact(cmd, args, redactionWith(salt))
		},
	}

	cmd.Flags().BoolVar(&replacesIDs, "ids", true, "replace token and block ids; --ids=false keeps them readable")
	cmd.Flags().StringVar(&salt, "salt", "", "secret `text` that gives the same ids each time (default: random)")
	f.add(cmd)
	return cmd
}

// redactionWith returns a redaction that replaces all ids. Without a salt, it draws a random one.
func redactionWith(salt string) transform.Redaction {
	return transform.Redaction{Salt: cmp.Or(salt, rand.Text())}
}

// redact reads a trace and writes its redacted copy.
func (f *transformFlags) redact(cmd *cobra.Command, files []string, redaction transform.Redaction) error {
	beginWriting, stop := abortUntilWriting(cmd.Context())
	defer stop()

	original, err := f.in.open(cmd, files)
	if err != nil {
		return err
	}
	redacted, err := transform.Redact(original, redaction)
	if err != nil {
		return err
	}

	if redacted.HasDecodableIDs {
		printRemark(cmd.ErrOrStderr(), "token ids stay and can be decoded to text: --ids replaces them")
	}
	printRemark(cmd.ErrOrStderr(), original.Report().Remarks()...)

	source, err := redacted.Tasks()
	if err != nil {
		return asRunFailure(err)
	}
	f.out.dropsText = true
	f.out.dropsExperts = redacted.DropsExperts
	return f.out.writeTrace(beginWriting(), cmd, redacted, source)
}
