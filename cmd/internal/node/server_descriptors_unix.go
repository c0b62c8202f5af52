//go:build unix

package node

import "syscall"

// openFileLimit returns how many files the process may open, or 0 if that is unknown. The Go
// runtime has already raised the soft limit to the hard limit.
func openFileLimit() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return uint64(limit.Cur)
}
