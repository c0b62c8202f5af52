package harness

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTimeOf is Process.CPUTime for the process with an id. It reads the process's clock, because /proc counts in steps of 10 ms.
func CPUTimeOf(pid int) (time.Duration, error) {
	const schedulerClock = 2
	clock := int32(^pid<<3 | schedulerClock) // as in clock_getcpuclockid(3)
	var used unix.Timespec
	if err := unix.ClockGettime(clock, &used); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}
