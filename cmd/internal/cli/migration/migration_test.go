package migration

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
)

// TestMoveOutAndIn writes a log for Apache's controllers, continues that log in a new directory,
// and starts a node on it. At each step, the old directory no longer starts.
func TestMoveOutAndIn(t *testing.T) {
	t.Parallel()
	left := cmdtest.StoppedWithSnapshots(t)
	work := t.TempDir()
	out := &Out{
		Dir: left.Dir, To: filepath.Join(work, "out"), Controllers: "1@node.example:5010,2@other.example:5010",
		ListenerName: "CONTROLLER",
	}
	var printed bytes.Buffer
	if err := cmdtest.Execute(t, out, &printed); err != nil ||
		!strings.Contains(printed.String(), "Nothing has changed") {
		t.Fatal(err, printed.String())
	}
	if _, err := os.Stat(out.To); !os.IsNotExist(err) {
		t.Fatal("without --yes, the command has written files")
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &In{Dir: left.Dir, DataDir: out.To, Yes: true}, io.Discard),
		"belongs to YAKt")
	out.Yes = true
	if err := cmdtest.Execute(t, out, &printed); err != nil {
		t.Fatal(err)
	}
	_, err := datadir.OpenStopped(left.Dir)
	cmdtest.CheckRefused(t, err, "is sealed")
	cmdtest.CheckRefused(t, cmdtest.Execute(t, out, io.Discard), "was migrated to "+out.To)
	undo := &Out{Dir: out.Dir, To: out.To, Undo: true}
	for _, command := range []*Out{undo, out} {
		if err := cmdtest.Execute(t, command, io.Discard); err != nil {
			t.Fatal(err)
		}
	}

	apache := filepath.Join(out.To, "1")
	in := &In{Dir: apache, DataDir: filepath.Join(work, "new"), Yes: true}
	for reason, wrong := range map[string]In{
		"is not a valid directory name": {Dir: apache, DataDir: in.DataDir + "/."},
		"new overlap":                   {Dir: apache, DataDir: filepath.Join(apache, "new")},
		"1 overlap":                     {Dir: apache, Others: []string{apache}, DataDir: in.DataDir},
		"already exists":                {Dir: apache, DataDir: left.Dir},
	} {
		cmdtest.CheckRefused(t, cmdtest.Execute(t, &wrong, io.Discard), reason)
	}
	// A folder in the way stops root too, unlike a missing right.
	if err := os.MkdirAll(filepath.Join(out.To, "2", "migrated.to.part", "x"), 0o755); err != nil {
		t.Fatal(err)
	}
	unwritable := In{Dir: filepath.Join(out.To, "2"), DataDir: in.DataDir,
		Flags: client.Flags{Server: "127.0.0.1:1", Timeout: time.Minute}}
	err = cmdtest.Execute(t, &unwritable, io.Discard)
	cmdtest.CheckRefused(t, err, "cannot seal")
	if strings.Contains(err.Error(), "permission") {
		t.Errorf("the error names another cause: %v", err)
	}
	printed.Reset()
	if err := cmdtest.Execute(t, in, &printed); err != nil {
		t.Fatal(err)
	}
	if want := "yakt server -i 1 -a node.example:5010 -d " + in.DataDir; !strings.Contains(printed.String(), want) {
		t.Errorf("printed %q, want %q", printed.String(), want)
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, in, io.Discard), "was migrated to "+in.DataDir)
	again := *in
	again.DataDir += "2"
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &again, io.Discard), "was migrated to "+in.DataDir)
	mistyped := cmdtest.SettingsIn(again.DataDir)
	mistyped.Properties["log.dirs"] = apache
	cmdtest.CheckRefused(t, mistyped.CheckFirstStart(), in.DataDir+"; correct the data directory")

	s, err := datadir.OpenStopped(in.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if s.EndOffset() != left.Image.EndOffset()+3 || s.Dropped() != 0 { // voters, leader and producer ids
		t.Errorf("the log ends at %d instead of %d", s.EndOffset(), left.Image.EndOffset()+3)
	}
	img, err := datadir.ReplayLog(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	if img.NumTopics() != left.Image.NumTopics() {
		t.Errorf("%d topics instead of %d", img.NumTopics(), left.Image.NumTopics())
	}
	var log []byte // without those three
	for b, err := range s.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		if b.EndOffset() < s.EndOffset()-2 {
			log = append(log, b...)
		}
	}
	if len(log) == 0 || !bytes.HasSuffix(left.Log, log) {
		t.Errorf("%d bytes of batches, which are not the end of the %d before", len(log), len(left.Log))
	}
}

// TestMovedLogLeads starts a node on a copied log, and gives the old side back only before that.
func TestMovedLogLeads(t *testing.T) {
	t.Parallel()
	left := cmdtest.StoppedWithSnapshots(t)
	work := t.TempDir()
	out := &Out{
		Dir: left.Dir, To: filepath.Join(work, "out"), Controllers: "1@node.example:5010",
		ListenerName: "CONTROLLER", Yes: true,
	}
	if err := cmdtest.Execute(t, out, io.Discard); err != nil {
		t.Fatal(err)
	}
	in := &In{Dir: filepath.Join(out.To, "1"), DataDir: filepath.Join(work, "new"), Yes: true}
	undo := &In{Dir: in.Dir, DataDir: in.DataDir, Undo: true}
	for range 2 {
		if err := cmdtest.Execute(t, in, io.Discard); err != nil {
			t.Fatal(err)
		}
		if err := cmdtest.Execute(t, undo, io.Discard); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(in.Dir, "meta.properties.migrated")); err == nil {
			t.Error("the old directory is still sealed")
		}
	}
	if err := cmdtest.Execute(t, in, io.Discard); err != nil {
		t.Fatal(err)
	}
	n := cmdtest.RunFixedNode(t, in.DataDir)
	if _, epoch := n.Controller().Leader(); epoch < 18_000_000 {
		t.Errorf("the node leads in epoch %d; old controllers could reach it", epoch)
	}
	img := n.Controller().Image()
	if img.NumTopics() != left.Image.NumTopics() || img.EndOffset() <= left.Image.EndOffset() {
		t.Errorf("%d topics up to offset %d, and %d up to %d before",
			img.NumTopics(), img.EndOffset(), left.Image.NumTopics(), left.Image.EndOffset())
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Seal{Dirs: []string{in.DataDir}}, io.Discard), "stop the node first")
	cmdtest.MakeChanges(t, n.Controller(), 1, 0)
	cmdtest.StopNode(t, n)
	cmdtest.CheckRefused(t, cmdtest.Execute(t, undo, io.Discard), "yakt migrate out")
}
