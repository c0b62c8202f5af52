//go:build !linux

package harness

import (
	"errors"
	"time"
)

// CPUTimeOf fails, because it needs Linux.
func CPUTimeOf(int) (time.Duration, error) { return 0, errors.ErrUnsupported }
