package cli

import "github.com/spf13/cobra"

func newLatency() *cobra.Command {
	return newCommandGroup("latency", "Explain the latency model and check it against measurements", `  reprise latency show --gpu h100-sxm --model llama-3.1-8b --decodes 32@2048
  reprise latency validate --source blis-kv-blocks`, newLatencyShow(), newLatencyValidate())
}
