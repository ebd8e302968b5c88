//go:build !unix

package cli

// isInForeground is always true, because a Windows console sends Ctrl-C to all its processes.
func isInForeground() bool { return true }
