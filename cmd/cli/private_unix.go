//go:build unix

package cli

import (
	"io/fs"
	"sync"
	"syscall"
)

// initialUmask returns the umask with which the process began.
var initialUmask = sync.OnceValue(func() int {
	mask := syscall.Umask(0o077)
	syscall.Umask(mask)
	return mask
})

func tightenUmask(denied fs.FileMode) {
	mask := initialUmask() | int(denied)
	syscall.Umask(syscall.Umask(0o077) | mask)
}

// withInitialUmask starts a user's program, whose files get the permissions that they would have without Reprise.
func withInitialUmask(start func() error) error {
	tightened := syscall.Umask(initialUmask())
	defer syscall.Umask(tightened)
	return start()
}
