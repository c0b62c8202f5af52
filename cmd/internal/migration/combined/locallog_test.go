package combined

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start returns node 11 as a new process finds its directory.
func start(t *testing.T, dir string) (n *Node, hasData bool) {
	t.Helper()
	s := config.Default()
	s.NodeID, s.Advertise, s.DataDir, s.Beside = 11, "127.0.0.1:9094", dir, new(config.Beside)
	secure, err := security.Load(s)
	must(t, err)
	n = New(s, secure, slog.New(slog.DiscardHandler))
	hasData, err = n.open()
	must(t, err)
	t.Cleanup(func() {
		if n.localLog.Copy != nil {
			_ = n.localLog.Close() // most tests have closed it
		}
	})
	return n, hasData
}

// elected returns a node that has won epoch 101 of a static quorum, and has written its retirement.
func elected(t *testing.T) (*Node, *term) {
	t.Helper()
	n, _ := start(t, filepath.Join(t.TempDir(), "yakt"))
	local := n.localLog
	must(t, local.Begin("MkU3OEVBNTcwNTJENDM2Qg"))
	must(t, local.Leader(wire.Quorum{Voters: map[int32]string{1: "a:9093", 2: "b:9093", 3: "c:9093"}}))
	won := &term{Caller: Caller{Cluster: local.cluster, Self: voterOf(n.settings, records.UUID{1})}, epoch: 101, voters: local.electorate.Voters}
	first, err := controlBatch(0, 1, []records.ControlRecord{&records.LeaderChange{LeaderID: 1, Voters: []int32{1, 2, 3}}})
	must(t, err)
	opening, err := controlBatch(1, won.epoch, local.electorate.RetirementRecords(won.Self, nil))
	must(t, err)
	must(t, local.write(first, opening))
	won.rules, won.batches, won.appended = election.Retire([]int32{1, 2, 3}, local.tail.positions()), slices.Clip(local.tail.batches), make(chan struct{})
	return n, won
}

// restart returns the next process of a node, which must want to finish the retirement among the old voters.
func restart(t *testing.T, n *Node) *Node {
	t.Helper()
	must(t, n.localLog.Close())
	n.localLog.Copy = nil
	n, hasData := start(t, n.settings.DataDir)
	if ids := election.IDs(n.localLog.electorate.Voters); hasData || !n.attemptDue() || !slices.Equal(ids, []int32{1, 2, 3}) {
		t.Fatalf("the node has data: %t, stands: %t, among %v", hasData, n.attemptDue(), ids)
	}
	return n
}

func segmentOf(t *testing.T, local *localLog) string {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(local.dir, "*", "*.log"))
	if len(files) != 1 {
		t.Fatalf("the segments are %q", files)
	}
	return files[0]
}

func TestTornConfirmationLeavesTheRetirement(t *testing.T) {
	n, won := elected(t)
	must(t, n.confirm(won, 4, 4+election.Margin))
	file, err := os.OpenFile(segmentOf(t, n.localLog), os.O_WRONLY, 0)
	must(t, err)
	_, err = file.WriteAt(make([]byte, 4096), 8192)
	must(t, err)
	must(t, file.Close())
	if last := restart(t, n).localLog.tail.last(); last != (election.Position{Epoch: 101, End: 4}) {
		t.Errorf("the log ends at %v", last)
	}
}

func TestHalfNamedDataDirectoryIsWrittenAgain(t *testing.T) {
	n, _ := elected(t)
	dir := n.settings.DataDir
	old, err := n.localLog.Read()
	must(t, err)
	must(t, old.In(dir, 11, n.settings.Advertise, func(int64) {}))
	must(t, os.Rename(migrate.Unfinished(dir), filepath.Join(dir, ".yakt-whole")))
	n = restart(t, n)
	must(t, n.continueLog())
	must(t, n.localLog.Close())

	n, hasData := start(t, dir)
	if s := n.Status(); !hasData || s.Cluster != old.Cluster || s.Epoch < records.RestoredGap {
		t.Errorf("the node has data: %t, and shows its peers %+v", hasData, s)
	}
	if _, err := os.Stat(migrate.CopyInside(dir)); err == nil {
		t.Error("the local log is left")
	}
}

func TestLocalLogRecoversFromAFailedWrite(t *testing.T) {
	n, won := elected(t)
	n = restart(t, n) // its next write begins a file
	inTheWay := filepath.Join(filepath.Dir(segmentOf(t, n.localLog)), "00000000000000000004.log")
	must(t, os.MkdirAll(filepath.Join(inTheWay, "x"), 0o700))
	if n.confirm(won, 4, 4) == nil || n.localLog.checkUsable() == nil {
		t.Fatal("a local log that cannot be written is fit")
	}
	must(t, os.RemoveAll(inTheWay))
	must(t, n.localLog.reopenIfBroken())
	must(t, n.confirm(won, 4, 4))
	if last := restart(t, n).localLog.tail.last(); last.End != 6 {
		t.Errorf("the log ends at %v", last)
	}
}

func TestNodeRefusesKafkasDirectory(t *testing.T) {
	logs := t.TempDir()
	must(t, os.WriteFile(filepath.Join(logs, "meta.properties"), []byte("version=1\nnode.id=1\n"), 0o600))
	for _, dir := range []string{logs, filepath.Join(logs, "yakt")} {
		n := &Node{settings: config.Settings{DataDir: dir}, localLog: new(localLog)}
		if _, err := n.open(); err == nil {
			t.Errorf("%s is accepted", dir)
		}
	}
	if names, _ := os.ReadDir(logs); len(names) != 1 {
		t.Errorf("Kafka's directory has %v", names)
	}
}

// TestNodeThatWasStoppedWhileItJoinedStartsAgain stops a real join, so that it sees what that leaves behind.
func TestNodeThatWasStoppedWhileItJoinedStartsAgain(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "yakt")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	_, err = raftlog.Open(raftlog.Config{
		Context: stopped, Dir: dir, NodeID: 11, Listener: listener, Advertise: listener.Addr().String(),
		Peers:   []raftlog.Peer{{NodeID: 12, Addr: "yakt-12.invalid:9094"}},
		Machine: struct{ raftlog.StateMachine }{}, Logger: slog.New(slog.DiscardHandler),
	})
	if left, _ := os.ReadDir(dir); !errors.Is(err, context.Canceled) || len(left) == 0 {
		t.Fatalf("the join has ended with %v, and has left %v", err, left)
	}

	if _, hasData := start(t, dir); hasData {
		t.Error("the node takes the rest of its join for a log")
	}
}

// TestReleasedNoteOfTheVotersIsRead has the bytes that commit 4171c717 writes. Without that note, a node that is
// upgraded in the middle of a take-over would not know among whom it has to finish it.
func TestReleasedNoteOfTheVotersIsRead(t *testing.T) {
	const released = `{"version":1,"content":{"1":"a:9093","2":"b:9093","3":"c:9093"}}` + "\n"
	n, _ := elected(t)
	must(t, os.WriteFile(filepath.Join(n.localLog.dir, "voters.json"), []byte(released), 0o600))

	if got := restart(t, n).localLog.reportedVoters; got[2] != "b:9093" {
		t.Errorf("the voters are %v", got)
	}
}
