package harness

// This file limits the processor time of a process, as the CPU limit of a container does.

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

const (
	// throttlePeriod is the time for which the kernel grants a quota, by default and in Kubernetes.
	throttlePeriod = 100 * time.Millisecond
	// cgroupRoot is the root of cgroups v2. In v1 it has a folder for each resource.
	cgroupRoot = "/sys/fs/cgroup"
)

// Throttle limits a process to a number of cores, such as 0.1, in a new cgroup. At the end of the test it kills the
// process, because only an empty cgroup can be removed. It skips the test unless it runs as root on Linux.
func (p *Process) Throttle(t testing.TB, cores float64) {
	t.Helper()
	quota := strconv.Itoa(int(cores * float64(throttlePeriod.Microseconds())))
	parent, quotaFile := filepath.Join(cgroupRoot, "cpu"), "cpu.cfs_quota_us"
	if _, err := os.Stat(filepath.Join(parent, quotaFile)); err != nil {
		parent, quotaFile = cgroupRoot, "cpu.max"
	}

	group, err := os.MkdirTemp(parent, "yakt-test-")
	if err != nil {
		tier.Lacks(t, tier.Feature, "root and cgroups, for a CPU limit: %v", err)
	}
	t.Cleanup(func() {
		p.Kill()
		if err := os.Remove(group); err != nil {
			t.Error(err)
		}
	})

	write := func(file, value string) {
		if err := os.WriteFile(filepath.Join(group, file), []byte(value), 0o644); err != nil {
			t.Fatalf("limit the CPU: %v", err)
		}
	}
	write(quotaFile, quota)
	write("cgroup.procs", strconv.Itoa(p.cmd.Process.Pid))
}
