package harness

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// ResidentBytes returns the resident memory of the process, with mapped files (VmRSS). It needs
// Linux.
func (p *Process) ResidentBytes() (int64, error) { return p.status("VmRSS:") }

// PeakResidentBytes returns the largest value that ResidentBytes has had (VmHWM).
func (p *Process) PeakResidentBytes() (int64, error) { return p.status("VmHWM:") }

// status returns a size from the status file of the process.
func (p *Process) status(name string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := bytes.Cut(status, []byte(name))
	fields := bytes.Fields(rest)
	if len(fields) == 0 {
		return 0, fmt.Errorf("no %s in %q", name, status)
	}
	kib, err := strconv.ParseInt(string(fields[0]), 10, 64)
	return kib << 10, err
}

// CPUTime returns the processor time that the process has used so far. It needs Linux.
func (p *Process) CPUTime() (time.Duration, error) { return CPUTimeOf(p.cmd.Process.Pid) }
