package harness

import (
	"os/exec"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

func TestDiskHoldsAndFailsSyncs(t *testing.T) {
	d, err := NewDisk()
	if err != nil {
		tier.Lacks(t, tier.Feature, "%v", err)
	}
	sync := func() *Process { return d.StartProcess(t, "sync", exec.Command("sync", t.TempDir())) }

	repair := d.Break(DiskFault{Error: syscall.EROFS})
	if p := sync(); p.Wait(startTimeout) == nil {
		t.Errorf("a sync succeeds on a read-only disk: %s", p.Output())
	}
	repair()

	repair = d.Break(DiskFault{Delay: time.Hour})
	held, killed := sync(), sync()
	select {
	case <-held.Exited():
		t.Error("a sync ends on a disk that hangs")
	case <-time.After(100 * time.Millisecond):
	}
	killed.Kill()
	repair()
	if err := held.Wait(startTimeout); err != nil {
		t.Errorf("a sync fails after the repair: %v", err)
	}
}
