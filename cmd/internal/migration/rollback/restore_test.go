package rollback

import (
	"testing"

	"yakt/controller/image"
)

func TestRollbackWaitsUntilARestoreIsSettled(t *testing.T) {
	settled := new(image.Image)
	edit := settled.Edit()
	edit.Replay((&image.Restore{Epoch: 1}).Record(), 0)
	if before, during := checkRestore(settled), checkRestore(edit.Image()); len(before) != 0 || len(during) != 1 {
		t.Errorf("the problems are %q without a restore, and %q with one", before, during)
	}
}
