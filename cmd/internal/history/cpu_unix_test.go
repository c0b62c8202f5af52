//go:build unix

package history

import (
	"syscall"
	"time"
)

// CPUTime returns what the process has used. Unlike the clock, it ignores other load.
func CPUTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail for this process
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
