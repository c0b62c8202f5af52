package node_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/observe/history"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

func TestUnwritableHistoryIsReportedUntilItIsRepaired(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dir := t.TempDir()
	n, _ := cmdtest.RunNode(t, cmdtest.SettingsIn(dir))
	cmdtest.StopNode(t, n)

	// Unlike missing permissions, a file in the place of the folder stops root too.
	folder := filepath.Join(dir, history.Folder)
	if err := errors.Join(os.RemoveAll(folder), os.WriteFile(folder, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	n, _ = cmdtest.RunNode(t, cmdtest.SettingsIn(dir))
	awaitFailingTasks := func(want int) {
		harness.Eventually(t, time.Minute, fmt.Sprint(want, " tasks are failing"), func() error {
			if failing := n.OwnFacts().FailingTasks; len(failing) != want {
				return fmt.Errorf("the failing tasks are %v", failing)
			}
			return nil
		})
	}
	awaitFailingTasks(1)

	if err := os.Remove(folder); err != nil {
		t.Fatal(err)
	}
	awaitFailingTasks(0)
}

func TestLeaderWhoseWritesFailIsStuckUntilOneSucceeds(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	n, _ := cmdtest.RunNode(t, cmdtest.Settings(t, "metadata.max.idle.interval.ms=0", "-d", t.TempDir()))
	misplaced := records.NewBatchBuilder(0, 0, 1)
	if err := misplaced.Add(&records.NoOp{}, 0); err != nil {
		t.Fatal(err)
	}
	batch := misplaced.Batch()

	harness.Eventually(t, time.Minute, "the node is stuck", func() error {
		if n.OwnFacts().Stuck != "" {
			return nil
		}
		n.Log().Append(batch, nil, func(error) {})
		return errors.New("it reports nothing")
	})

	cmdtest.NewCluster(t, 1, n)
	harness.Eventually(t, time.Minute, "the node is ready", n.Ready)
}
