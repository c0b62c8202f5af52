//go:build !unix

package node

// openFileLimit returns 0: the limit is unknown on this platform.
func openFileLimit() uint64 { return 0 }
