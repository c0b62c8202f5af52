//go:build !unix

package store

// This file stands in for lock_unix.go on systems without POSIX locks.

import (
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// lockOnDisk locks a file with Pebble's own function, and creates it if necessary.
func lockOnDisk(path string) (io.Closer, error) { return vfs.Default.Lock(path) }
