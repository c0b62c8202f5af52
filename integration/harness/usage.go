package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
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

// CPUTime returns the processor time that the process has used so far, in steps of 10 ms. It needs
// Linux.
func (p *Process) CPUTime() (time.Duration, error) { return CPUTimeOf(p.cmd.Process.Pid) }

// CPUTimeOf is Process.CPUTime for the process with an id.
func CPUTimeOf(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The program's name, in parentheses, may contain spaces. Of the fields after it, the twelfth
	// and thirteenth are the times in user and in kernel mode.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 13 {
		return 0, fmt.Errorf("too few fields in %q", stat)
	}
	user, err := strconv.ParseInt(fields[11], 10, 64)
	kernel, err2 := strconv.ParseInt(fields[12], 10, 64)
	return time.Duration(user+kernel) * 10 * time.Millisecond, errors.Join(err, err2)
}
