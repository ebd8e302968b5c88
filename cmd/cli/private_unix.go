//go:build unix

package cli

import (
	"io/fs"
	"syscall"
)

func tightenUmask(denied fs.FileMode) { syscall.Umask(syscall.Umask(0o077) | int(denied)) }
