package dev

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// startWithoutOrphans starts a command that cannot outlive this process. Call release when the command has ended.
func startWithoutOrphans(cmd *exec.Cmd) (release func(), err error) {
	if err := joinJob(); err != nil {
		return nil, fmt.Errorf("its job object: %w", err)
	}
	// A group of its own keeps Ctrl-C from the child, whose exit would be reported as a failure.
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
	return func() {}, cmd.Start()
}

// joinJob puts this process into a job object, to which its children then belong from their first instruction. Windows kills
// all processes of the job when its only handle closes, which happens when this process ends.
var joinJob = sync.OnceValue(func() error {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return err
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err != nil {
		return err
	}
	return windows.AssignProcessToJobObject(job, windows.CurrentProcess())
})

var errNoSignals = fmt.Errorf("%w: Windows has no signals to stop, freeze or thaw a process", errors.ErrUnsupported)

func terminate(*os.Process) error { return errNoSignals }

func freeze(*os.Process) error { return errNoSignals }

func thaw(*os.Process) error { return errNoSignals }
