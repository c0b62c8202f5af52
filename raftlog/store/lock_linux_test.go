package store

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"yakt/integration/harness/tier"
)

// setOpenFileLock is F_OFD_SETLK. Such a lock belongs to one open file, so it keeps this process out as another one would.
const setOpenFileLock = 37

// TestLockOfAnotherProcessMeansInUse prevents two nodes in one directory, and a report of a system failure in that case.
func TestLockOfAnotherProcessMeansInUse(t *testing.T) {
	path := t.TempDir() + "/lock"
	other, err := os.Create(path)
	must(err)
	defer other.Close()
	if err := syscall.FcntlFlock(other.Fd(), setOpenFileLock, &syscall.Flock_t{Type: syscall.F_RDLCK}); err != nil {
		tier.Lacks(t, tier.Feature, "locks of open files: %v", err)
	}

	_, err = lockOnDisk(path)
	if !errors.Is(err, syscall.EAGAIN) || errors.As(err, new(*os.PathError)) {
		t.Errorf("the error is %v, want a lock that is taken", err)
	}
}
