package data

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/migration"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// TestRestoreAfterLossOfTheQuorum saves a quorum of three nodes while clients change the metadata.
// Then all nodes are gone, and a new one starts from the backup.
func TestRestoreAfterLossOfTheQuorum(t *testing.T) {
	tier.Gate(t)
	first := cmdtest.SettingsIn(t.TempDir())
	nodes, addr := cmdtest.RunQuorum(t, first)
	n := nodes[0]
	cmdtest.MakeChanges(t, n.Controller(), 0, 0)
	changed := make(chan struct{})
	go func() {
		defer close(changed)
		cmdtest.MakeChanges(t, n.Controller(), 1, 0)
	}()
	work := t.TempDir()
	file := filepath.Join(work, "metadata.backup")
	var printed bytes.Buffer
	backup := &Backup{File: file, Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	if err := cmdtest.Execute(t, backup, &printed); err != nil {
		t.Fatal(err)
	}
	<-changed
	for _, n := range nodes {
		cmdtest.StopNode(t, n)
	}
	if names, err := os.ReadDir(work); err != nil || len(names) != 1 {
		t.Error(names, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Error(info.Mode(), err)
	}

	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Dump{Files: []string{file}}, io.Discard), "is a backup")

	restore := &Restore{Sources: []string{file}, DataDir: filepath.Join(work, "new")}
	printed.Reset()
	if err := cmdtest.Execute(t, restore, &printed); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"chosen", "Nothing has changed", "-stray"} {
		if !strings.Contains(printed.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, printed.String())
		}
	}
	if names, err := os.ReadDir(work); err != nil || len(names) != 1 {
		t.Error("without --yes, the command has written files:", names, err)
	}
	restore.Yes, restore.Advertise = true, "node.example:5010"
	if err := cmdtest.Execute(t, restore, &printed); err != nil {
		t.Fatal(err)
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, restore, &printed), "already exists")
	checkRestored(t, restore.DataDir, first.DataDir)
}

// TestLossWithoutABackup continues the copy of a broker, and then the log of the last node. Both
// may lack records too. So the new epoch must begin as after a restore.
func TestLossWithoutABackup(t *testing.T) {
	tier.Gate(t)
	first := cmdtest.SettingsIn(t.TempDir())
	nodes, addr := cmdtest.RunQuorum(t, first)
	cmdtest.MakeChanges(t, nodes[0].Controller(), 0, 0)
	work := t.TempDir()
	in := &migration.In{
		Dir: filepath.Join(work, "broker"), DataDir: filepath.Join(work, "new"),
		Advertise: "node.example:5010", Yes: true,
	}
	running := &client.Client{Servers: []string{addr}, Timeout: time.Minute}
	if err := logcopy.Fetch(t.Context(), running, in.Dir, io.Discard); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		cmdtest.StopNode(t, n)
	}

	cmdtest.CheckRefused(t, cmdtest.Execute(t, in, io.Discard), "holds a broker's metadata log")
	in.NodeID = &first.NodeID
	var printed bytes.Buffer
	if err := cmdtest.Execute(t, in, &printed); err != nil ||
		!strings.Contains(printed.String(), "may be missing the latest changes") {
		t.Fatal(err, printed.String())
	}
	if strings.Contains(printed.String(), "OLD-DIR") {
		t.Error("the recovery prints the steps of a migration from Apache's controllers:", printed.String())
	}
	undo := &migration.In{Dir: in.Dir, DataDir: in.DataDir, Undo: true}
	for _, command := range []*migration.In{undo, in} {
		if err := cmdtest.Execute(t, command, io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	checkRestored(t, in.DataDir, first.DataDir)
	cmdtest.CheckRefused(t, cmdtest.Execute(t, undo, io.Discard), "yakt migrate out")

	dryRun := &Recover{Dir: first.DataDir, Yes: true, DryRunFlag: cli.DryRunFlag{DryRun: true}}
	if result, err := dryRun.Run(t.Context(), io.Discard); err != nil || result.(*recovery).Done {
		t.Fatalf("the dry run has returned %+v, %v", result, err)
	}
	if err := cmdtest.Execute(t, &Recover{Dir: first.DataDir, Yes: true}, io.Discard); err != nil {
		t.Fatal(err)
	}
	checkRestored(t, first.DataDir, first.DataDir)
}

// TestBackupAndRestoreLeaveOtherFiles has files whose names are near those of the results. It also
// has the rest of a killed backup, with records that the restored cluster lacks.
func TestBackupAndRestoreLeaveOtherFiles(t *testing.T) {
	tier.Gate(t)
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	cmdtest.MakeChanges(t, n.Controller(), 0, 0)
	dir := filepath.Join(t.TempDir(), "yakt")
	backup := &Backup{File: dir + ".backup", Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	if err := os.WriteFile(backup.File+".copy", []byte("node.id=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, taken := range []string{backup.File + ".copy", filepath.Dir(dir)} {
		mistyped := &Backup{File: taken, Flags: client.Flags{Server: addr, Timeout: time.Minute}}
		cmdtest.CheckRefused(t, cmdtest.Execute(t, mistyped, io.Discard), "is not a backup")
	}
	if err := cmdtest.Execute(t, backup, io.Discard); err != nil {
		t.Fatal(err)
	}
	cmdtest.MakeChanges(t, n.Controller(), 1, 0)
	if err := logcopy.Fetch(t.Context(), &client.Client{Servers: []string{addr}, Timeout: time.Minute},
		migrate.CopyBeside(backup.File), io.Discard); err != nil {
		t.Fatal(err)
	}
	cmdtest.StopNode(t, n)
	if err := cmdtest.Execute(t, &Restore{Sources: []string{backup.File}, DataDir: dir, Yes: true}, io.Discard); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{backup.File, backup.File + ".copy"} {
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
	n, backup.Server = cmdtest.RunNode(t, cmdtest.SettingsIn(dir))
	defer cmdtest.StopNode(t, n)
	if err := cmdtest.Execute(t, backup, io.Discard); err != nil {
		t.Error(err)
	}
}

// checkRestored compares a restored directory with that of a lost node, and starts a node on it.
func checkRestored(t *testing.T, dir, lost string) {
	t.Helper()
	s, err := datadir.OpenStopped(dir)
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
	before := cmdtest.ImageAt(t, lost, restored)
	if diff := harness.DiffImages(cmdtest.ImageAt(t, dir, restored), before); diff != "" {
		t.Error(diff)
	}

	n := cmdtest.RunFixedNode(t, dir)
	defer cmdtest.StopNode(t, n)
	img := n.Controller().Image()
	if _, epoch := n.Controller().Leader(); epoch < records.RestoredGap {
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
	cmdtest.MakeChanges(t, n.Controller(), 2, 0)
}

func TestBackupCountsOneThingInTheSingular(t *testing.T) {
	text := backupSummary{Topics: 0, Partitions: 2, Brokers: 1}.String()
	if !strings.HasSuffix(text, "\n0 topics, 2 partitions, 1 broker") {
		t.Error(text)
	}
}

func TestRestoreOffersARehearsalWithoutSecurityOnlyOnLoopback(t *testing.T) {
	for addr, want := range map[string]bool{"127.0.0.1:5050": true, "localhost:5050": true, "10.0.0.1:9093": false} {
		var printed strings.Builder
		restored{DataDir: "rehearsal", NodeID: 1, Addr: addr}.printNextSteps(&printed)

		command := "yakt server -i 1 -a " + addr + " -d rehearsal --allow-less-security\n"
		if strings.Contains(printed.String(), command) != want {
			t.Errorf("for %s, expected a rehearsal: %v, and got:\n%s", addr, want, &printed)
		}
	}
}

func TestRestorePointsToTheRunbook(t *testing.T) {
	var printed strings.Builder
	restored{DataDir: "rehearsal", NodeID: 1, Addr: "127.0.0.1:5050"}.printNextSteps(&printed)
	text := printed.String()
	checkHas(t, text, "yakt status", restoreGuide)

	// A rehearsal that used the real properties file would connect to the real controllers.
	if strings.Contains(text, "--config") || strings.Contains(text, "%!") {
		t.Errorf("the output has --config or a formatting error:\n%s", text)
	}
	beforeSteps, afterSteps, _ := strings.Cut(text, "1. Stop the other controllers")
	checkHas(t, beforeSteps, "not for a rehearsal")
	checkHas(t, afterSteps, "--allow-less-security")
}
