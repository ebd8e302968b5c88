//go:build unix

package cli

import (
	"os"

	"golang.org/x/sys/unix"
)

// isInForeground reports whether a terminal sends the signals of its keys to this process group.
func isInForeground() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer terminal.Close()

	foregroundGroup, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && foregroundGroup == unix.Getpgrp()
}
