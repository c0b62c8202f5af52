//go:build !unix

package store

import (
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func lockOnDisk(path string) (io.Closer, error) { return vfs.Default.Lock(path) }
