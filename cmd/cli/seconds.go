package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// longDurations are the flags for which a bare number can only mean seconds. For the
// others, such as --retry-delay 500, it could be another unit.
var longDurations = map[string]bool{"max-time": true, "timeout": true, "stall": true, "ramp": true, "for": true, "window": true, "measure": true}

// bareDuration is a duration flag that handles a number without a unit.
type bareDuration struct {
	pflag.Value
	seconds bool
}

func (d bareDuration) Set(text string) error {
	if n, err := strconv.ParseFloat(text, 64); err == nil && n != 0 {
		if !d.seconds {
			return fmt.Errorf("want a unit, such as %sms or %[1]ss", text)
		}
		text += "s"
	}
	return d.Value.Set(text)
}

// acceptSeconds wraps the duration flags of cmd and its subcommands.
func acceptSeconds(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Value.Type() != "duration" {
			return
		}
		flag.Value = bareDuration{flag.Value, longDurations[flag.Name]}
		if flag.DefValue == time.Duration(0).String() {
			flag.DefValue = "0" // keeps it out of the help
		}
	})
	for _, sub := range cmd.Commands() {
		acceptSeconds(sub)
	}
}
