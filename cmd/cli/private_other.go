//go:build !unix

package cli

import "io/fs"

// tightenUmask does nothing: files inherit their access rights from their folder.
func tightenUmask(fs.FileMode) {}

func withInitialUmask(start func() error) error { return start() }
