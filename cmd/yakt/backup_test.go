package main

import (
	"bytes"
	"context"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// imageAt returns the image at an offset of a stopped node's log.
func imageAt(t *testing.T, dir string, offset int64) *image.Image {
	t.Helper()
	s, err := openStopped(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var until iter.Seq2[records.Batch, error] = func(yield func(records.Batch, error) bool) {
		for b, err := range s.Batches() {
			if err == nil && b.EndOffset() > offset || !yield(b, err) {
				return
			}
		}
	}
	img, err := replay(new(image.Image), until)
	if err != nil {
		t.Fatal(err)
	}
	if img.EndOffset() != offset {
		t.Fatalf("the log of %s has offset %d instead of %d", dir, img.EndOffset(), offset)
	}
	return img
}

// TestRestoreAfterLossOfTheQuorum saves a quorum of three nodes while clients change the metadata.
// Then all nodes are gone, and a new one starts from the backup.
func TestRestoreAfterLossOfTheQuorum(t *testing.T) {
	first := settingsIn(t.TempDir())
	nodes, addr := runQuorum(t, first)
	n := nodes[0]
	makeChanges(t, n.controller, 0, 0)
	changed := make(chan struct{})
	go func() {
		defer close(changed)
		makeChanges(t, n.controller, 1, 0)
	}()
	work := t.TempDir()
	file := filepath.Join(work, "metadata.backup")
	var printed bytes.Buffer
	backup := &backupCmd{File: file, Server: addr, Timeout: time.Minute}
	if err := backup.run(t.Context(), &printed); err != nil {
		t.Fatal(err)
	}
	<-changed
	for _, n := range nodes {
		stopNode(t, n)
	}
	if names, err := os.ReadDir(work); err != nil || len(names) != 1 {
		t.Error(names, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Error(info.Mode(), err)
	}

	restore := &restoreCmd{File: file, DataDir: filepath.Join(work, "new")}
	printed.Reset()
	if err := restore.run(&printed); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"yakt migrate in FOLDER", "Nothing has changed", "-stray"} {
		if !strings.Contains(printed.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, printed.String())
		}
	}
	if names, err := os.ReadDir(work); err != nil || len(names) != 1 {
		t.Error("without --yes, the command has written files:", names, err)
	}
	restore.Yes, restore.Advertise = true, "node.example:5010"
	if err := restore.run(&printed); err != nil {
		t.Fatal(err)
	}
	checkRefused(t, restore.run(&printed), "already exists")
	checkRestored(t, restore.DataDir, first.DataDir)
}

// TestLossWithoutABackup continues the copy of a broker, and then the log of the last node. Both
// may lack records too. So the new epoch must begin as after a restore.
func TestLossWithoutABackup(t *testing.T) {
	first := settingsIn(t.TempDir())
	nodes, addr := runQuorum(t, first)
	makeChanges(t, nodes[0].controller, 0, 0)
	work := t.TempDir()
	in := &migrateInCmd{
		Dir: filepath.Join(work, "broker"), DataDir: filepath.Join(work, "new"),
		Advertise: "node.example:5010", Yes: true,
	}
	if err := copyRunning(t.Context(), followFlags{From: addr, Timeout: time.Minute}, in.Dir, io.Discard); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		stopNode(t, n)
	}

	checkRefused(t, in.run(io.Discard), "is the copy of a broker")
	in.NodeID = &first.NodeID
	var printed bytes.Buffer
	if err := in.run(&printed); err != nil || !strings.Contains(printed.String(), "may lack the last changes") {
		t.Fatal(err, printed.String())
	}
	undo := &migrateInCmd{Dir: in.Dir, DataDir: in.DataDir, Undo: true}
	for _, command := range []*migrateInCmd{undo, in} {
		if err := command.run(io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	checkRestored(t, in.DataDir, first.DataDir)
	checkRefused(t, undo.run(io.Discard), "yakt migrate out")

	if err := (&recoverCmd{Dir: first.DataDir, Yes: true}).run(io.Discard); err != nil {
		t.Fatal(err)
	}
	checkRestored(t, first.DataDir, first.DataDir)
}

// TestBackupAndRestoreLeaveOtherFiles has files whose names are near those of the results. It also
// has the rest of a killed backup, with records that the restored cluster lacks.
func TestBackupAndRestoreLeaveOtherFiles(t *testing.T) {
	n, addr := runNode(t, settingsIn(t.TempDir()))
	makeChanges(t, n.controller, 0, 0)
	dir := filepath.Join(t.TempDir(), "yakt")
	backup := &backupCmd{File: dir + ".backup", Server: addr, Timeout: time.Minute}
	if err := os.WriteFile(backup.File+".copy", []byte("node.id=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, taken := range []string{backup.File + ".copy", filepath.Dir(dir)} {
		mistyped := &backupCmd{File: taken, Server: addr, Timeout: time.Minute}
		checkRefused(t, mistyped.run(t.Context(), io.Discard), "is no backup")
	}
	if err := backup.run(t.Context(), io.Discard); err != nil {
		t.Fatal(err)
	}
	makeChanges(t, n.controller, 1, 0)
	if err := copyRunning(t.Context(), fromNode(addr), migrate.CopyBeside(backup.File), io.Discard); err != nil {
		t.Fatal(err)
	}
	stopNode(t, n)
	if err := (&restoreCmd{File: backup.File, DataDir: dir, Yes: true}).run(io.Discard); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{backup.File, backup.File + ".copy"} {
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
	n, backup.Server = runNode(t, settingsIn(dir))
	defer stopNode(t, n)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := backup.run(ctx, io.Discard); err != nil {
		t.Error(err)
	}
}

// checkRestored compares a restored directory with that of a lost node, and starts a node on it.
func checkRestored(t *testing.T, dir, lost string) {
	t.Helper()
	s, err := openStopped(dir)
	if err != nil {
		t.Fatal(err)
	}
	restored := s.EndOffset()
	for b, err := range s.Batches() { // the new epoch begins behind the backup
		if err != nil {
			t.Fatal(err)
		}
		if b.LeaderEpoch() > records.RestoredGap {
			restored = b.BaseOffset()
			break
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	before := imageAt(t, lost, restored)
	if diff := harness.DiffImages(imageAt(t, dir, restored), before); diff != "" {
		t.Error(diff)
	}

	n := runFixedNode(t, dir)
	defer stopNode(t, n)
	img := n.controller.Image()
	if _, epoch := n.controller.Leader(); epoch < records.RestoredGap {
		t.Errorf("the node leads in epoch %d; brokers may know it", epoch)
	}
	if img.NumTopics() != before.NumTopics() || img.NumPartitions() != before.NumPartitions() {
		t.Errorf("%d topics and %d partitions", img.NumTopics(), img.NumPartitions())
	}
	if img.NextProducerID() < before.NextProducerID()+1e6 {
		t.Errorf("producer ids continue at %d", img.NextProducerID())
	}
	for topic := range img.Topics() {
		old, _ := before.Topic(topic.ID)
		for id, p := range topic.Partitions() {
			was, _ := old.Partition(id)
			if p.LeaderEpoch < was.LeaderEpoch+1e6 || p.PartitionEpoch < was.PartitionEpoch+1e6 {
				t.Errorf("%s-%d continues in epoch %d", topic.Name, id, p.LeaderEpoch)
			}
		}
	}
	makeChanges(t, n.controller, 2, 0)
}
