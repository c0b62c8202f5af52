package migration

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/raftlog/migrate"
)

// TestOldControllerBecomesABroker moves the log of a node with topic data in the same directory.
// The directory then has the new quorum's log, in which the node does not vote.
func TestOldControllerBecomesABroker(t *testing.T) {
	t.Parallel()
	left := cmdtest.StoppedWithSnapshots(t)
	work := t.TempDir()
	out := &Out{
		Dir: left.Dir, To: filepath.Join(work, "out"),
		Controllers: "7@node.example:5010", ListenerName: "CONTROLLER", Yes: true,
	}
	if err := cmdtest.Execute(t, out, io.Discard); err != nil {
		t.Fatal(err)
	}
	old := filepath.Join(out.To, "7")
	topic := filepath.Join(old, "topic-0")
	if err := os.Mkdir(topic, 0o755); err != nil {
		t.Fatal(err)
	}
	id := int32(1)
	in := &In{
		Dir: old, DataDir: filepath.Join(work, "new"), NodeID: &id, Advertise: "node.example:5010", Yes: true,
	}
	if err := cmdtest.Execute(t, in, io.Discard); err != nil {
		t.Fatal(err)
	}
	s := cmdtest.SettingsIn(in.DataDir)
	n, addr := cmdtest.RunNode(t, s)
	toBroker := &Broker{Dir: old, Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	asRoot := os.Geteuid() == 0 && exec.Command("chown", "-R", "12345", old).Run() == nil
	for range 2 { // a repetition changes nothing
		if err := cmdtest.Execute(t, toBroker, io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	if foreign, _ := exec.Command("find", old, "!", "-user", "12345").Output(); asRoot && len(foreign) > 0 {
		t.Errorf("Kafka's user does not own:\n%s", foreign)
	}
	cmdtest.CheckCopy(t, old, n, left.Image.EndOffset()+1)
	a, err := migrate.OpenApache(old)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if _, votes := a.Voters.Address(7); votes || a.Sealed || a.Node != 7 || a.Voters == nil {
		t.Errorf("node %d, sealed: %v, voters %+v", a.Node, a.Sealed, a.Voters)
	}
	if _, err := os.Stat(topic); err != nil {
		t.Error(err)
	}
	names, err := os.ReadDir(old)
	if err != nil || len(names) > 4 { // log, topic, meta.properties, .lock
		t.Errorf("%v, %v", names, err)
	}
}

// TestControllerStaysSealed refuses to prepare a node that leads the quorum itself.
func TestControllerStaysSealed(t *testing.T) {
	t.Parallel()
	left := cmdtest.StoppedWithSnapshots(t)
	work := t.TempDir()
	out := &Out{
		Dir: left.Dir, To: filepath.Join(work, "out"),
		Controllers: "1@node.example:5010", ListenerName: "CONTROLLER", Yes: true,
	}
	if err := cmdtest.Execute(t, out, io.Discard); err != nil {
		t.Fatal(err)
	}
	in := &In{Dir: filepath.Join(out.To, "1"), DataDir: filepath.Join(work, "new"), Yes: true}
	if err := cmdtest.Execute(t, in, io.Discard); err != nil {
		t.Fatal(err)
	}
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(in.DataDir))
	toBroker := &Broker{Dir: in.Dir, Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, toBroker, io.Discard), "node 1 ", "--server")
	if _, sealed, _ := migrate.ReadIdentity(in.Dir); !sealed {
		t.Error("the old controller can start again")
	}
}
