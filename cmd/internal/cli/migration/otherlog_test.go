package migration

// These tests give `migrate in` two logs with the same cluster id, as after a second format.

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/raftlog/migrate"
	"yakt/records"
)

const reusedClusterID = "MkU3OEVBNTcwNTJENDM2Qg"

// noOpLog returns a log of one epoch. Only the timestamps tell two such logs apart.
func noOpLog(t *testing.T, length int64, epoch int32, timestamp int64) (log []records.Batch) {
	t.Helper()
	for offset := range length {
		builder := records.NewBatchBuilder(offset, epoch, timestamp)
		if err := builder.Add(&records.NoOp{}, 0); err != nil {
			t.Fatal(err)
		}
		log = append(log, builder.Batch())
	}
	return log
}

// controllerDir returns the directory of controller 1 with a log.
func controllerDir(t *testing.T, log []records.Batch) string {
	t.Helper()
	var segment []byte
	for _, batch := range log {
		segment = append(segment, batch...)
	}

	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, datadir.MetadataDir), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{
		"meta.properties": []byte("version=1\nnode.id=1\ndirectory.id=JEXY6aqzQY-32P5TStzaFg\ncluster.id=" + reusedClusterID + "\n"),
		filepath.Join(datadir.MetadataDir, "00000000000000000000.log"): segment,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// afterDryRun returns the controller of a log, and a command that has left a copy of that log.
func afterDryRun(t *testing.T, log []records.Batch) (*harness.FakeCombined, In) {
	t.Helper()
	kafka := harness.StartFakeCombined(t, 1, harness.CombinedState{Cluster: reusedClusterID, Epoch: 3, Leads: true, Log: log})
	in := In{DataDir: filepath.Join(t.TempDir(), "new"), Flags: client.Flags{Server: kafka.Addr, Timeout: time.Minute}}
	dryRun := in
	if err := cmdtest.Execute(t, &dryRun, io.Discard); err != nil {
		t.Fatal(err)
	}
	return kafka, in
}

func TestCopyOfAnotherLogIsNeitherResumedNorErased(t *testing.T) {
	for name, later := range map[string][]records.Batch{
		"shorter":             noOpLog(t, 2, 2, 2000),
		"one batch shorter":   noOpLog(t, 3, 2, 2000),
		"longer":              noOpLog(t, 6, 2, 2000),
		"of an earlier epoch": noOpLog(t, 6, 1, 2000),
		"of a later epoch":    noOpLog(t, 6, 3, 2000),
	} {
		t.Run(name, func(t *testing.T) {
			kafka, in := afterDryRun(t, noOpLog(t, 4, 2, 1000))
			kafka.Restart(harness.CombinedState{Cluster: reusedClusterID, Epoch: 3, Leads: true, Log: later})

			copyDir := migrate.CopyBeside(in.DataDir)
			repeated := in
			cmdtest.CheckRefused(t, cmdtest.Execute(t, &repeated, io.Discard), "a different log", copyDir)
			kept, err := migrate.OpenApache(copyDir)
			if err != nil {
				t.Fatal(err)
			}
			if err := kept.Close(); err != nil || kept.End != 4 || kept.LastEpoch != 2 {
				t.Errorf("the copy ends at %d in epoch %d: %v", kept.End, kept.LastEpoch, err)
			}

			if err := os.Rename(copyDir, filepath.Join(t.TempDir(), "outdated")); err != nil {
				t.Fatal(err)
			}
			if err := cmdtest.Execute(t, &in, io.Discard); err != nil {
				t.Errorf("after the remedy: %v", err)
			}
		})
	}
}

// TestStoppedControllerOfAnotherLogIsNotSealed has no leader left that could be compared with the copy.
func TestStoppedControllerOfAnotherLogIsNotSealed(t *testing.T) {
	for _, length := range []int64{2, 6} {
		var in In
		dataDir := filepath.Join(t.TempDir(), "new")
		t.Run("dry run", func(t *testing.T) { // The controller stops with this subtest.
			_, in = afterDryRun(t, noOpLog(t, 4, 2, 1000))
			if err := os.Rename(migrate.CopyBeside(in.DataDir), migrate.CopyBeside(dataDir)); err != nil {
				t.Fatal(err)
			}
		})

		in.DataDir = dataDir
		in.Dir = controllerDir(t, noOpLog(t, length, 2, 2000))
		in.Yes = true
		in.AcceptLoss = true
		cmdtest.CheckRefused(t, cmdtest.Execute(t, &in, io.Discard), "a different log", in.Dir)
		if _, sealed, err := migrate.ReadIdentity(in.Dir); sealed || err != nil {
			t.Errorf("sealed: %t, %v", sealed, err)
		}
	}
}

// TestCopyThatCannotBeComparedWinsNoMigration has a copy that begins after the end of the controller's log.
func TestCopyThatCannotBeComparedWinsNoMigration(t *testing.T) {
	var in In
	dataDir := filepath.Join(t.TempDir(), "new")
	t.Run("dry run", func(t *testing.T) { // The controller stops with this subtest.
		_, in = afterDryRun(t, noOpLog(t, 4, 2, 1000))
		if err := os.Rename(migrate.CopyBeside(in.DataDir), migrate.CopyBeside(dataDir)); err != nil {
			t.Fatal(err)
		}
	})

	var checkpoint bytes.Buffer
	if err := new(image.Image).WriteCheckpoint(&checkpoint, 1000); err != nil {
		t.Fatal(err)
	}
	copied, err := migrate.OpenCopy(migrate.CopyBeside(dataDir), reusedClusterID)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(copied.Replace(7000, 2, int64(checkpoint.Len()), &checkpoint), copied.Close()); err != nil {
		t.Fatal(err)
	}

	in.DataDir = dataDir
	in.Dir = controllerDir(t, noOpLog(t, 2, 2, 2000))
	in.Yes = true
	in.AcceptLoss = true
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &in, io.Discard), "no offset in common", in.Dir)
	if _, sealed, err := migrate.ReadIdentity(in.Dir); sealed || err != nil {
		t.Errorf("sealed: %t, %v", sealed, err)
	}
}

func TestDirectoriesOfTwoLogsAreRefused(t *testing.T) {
	in := &In{
		Dir:     controllerDir(t, noOpLog(t, 2, 1, 2000)),
		Others:  []string{controllerDir(t, noOpLog(t, 6, 1, 1000))},
		DataDir: filepath.Join(t.TempDir(), "new"), Advertise: "host:1", Yes: true,
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, in, io.Discard), "have diverged", in.Dir, in.Others[0])
}
