package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestMoveOutAndIn writes a log for Apache's controllers, continues that log in a new directory,
// and starts a node on it. At each step, the old directory no longer starts.
func TestMoveOutAndIn(t *testing.T) {
	left := stoppedWithSnapshots(t)
	work := t.TempDir()
	out := &migrateOutCmd{
		Dir: left.dir, To: filepath.Join(work, "out"), Controllers: "1@node.example:5010,2@other.example:5010",
		ListenerName: "CONTROLLER",
	}
	var printed bytes.Buffer
	if err := out.run(&printed); err != nil || !strings.Contains(printed.String(), "Nothing has changed") {
		t.Fatal(err, printed.String())
	}
	if _, err := os.Stat(out.To); !os.IsNotExist(err) {
		t.Fatal("without --yes, the command has written files")
	}
	checkRefused(t, (&migrateInCmd{Dir: left.dir, DataDir: out.To, Yes: true}).run(io.Discard), "belongs to YAKt")
	out.Yes = true
	if err := out.run(&printed); err != nil {
		t.Fatal(err)
	}
	_, err := openStopped(left.dir)
	checkRefused(t, err, "is sealed")
	checkRefused(t, out.run(io.Discard), "was moved to "+out.To)
	undo := &migrateOutCmd{Dir: out.Dir, To: out.To, Undo: true}
	for _, command := range []*migrateOutCmd{undo, out} {
		if err := command.run(io.Discard); err != nil {
			t.Fatal(err)
		}
	}

	apache := filepath.Join(out.To, "1")
	in := &migrateInCmd{Dir: apache, DataDir: filepath.Join(work, "new"), Yes: true}
	for reason, wrong := range map[string]migrateInCmd{
		"is no name":            {Dir: apache, DataDir: in.DataDir + "/."},
		"new overlap":           {Dir: apache, DataDir: filepath.Join(apache, "new")},
		"1 overlap":             {Dir: apache, Others: []string{apache}, DataDir: in.DataDir},
		"or a new folder in it": {Dir: apache, DataDir: left.dir},
	} {
		checkRefused(t, wrong.run(io.Discard), reason)
	}
	// A folder in the way stops root too, unlike a missing right.
	if err := os.MkdirAll(filepath.Join(out.To, "2", "migrated.to.part", "x"), 0o755); err != nil {
		t.Fatal(err)
	}
	unwritable := migrateInCmd{Dir: filepath.Join(out.To, "2"), DataDir: in.DataDir, followFlags: fromNode("none")}
	checkRefused(t, unwritable.run(io.Discard), "cannot seal")
	printed.Reset()
	if err := in.run(&printed); err != nil {
		t.Fatal(err)
	}
	if want := "yakt server -i 1 -a node.example:5010 -d " + in.DataDir; !strings.Contains(printed.String(), want) {
		t.Errorf("printed %q, want %q", printed.String(), want)
	}
	checkRefused(t, in.run(io.Discard), "was moved to "+in.DataDir)
	again := *in
	again.DataDir += "2"
	checkRefused(t, again.run(io.Discard), "was moved to "+in.DataDir)
	mistyped := settingsIn(again.DataDir)
	mistyped.Properties["log.dirs"] = apache
	checkRefused(t, mistyped.checkFirstStart(), in.DataDir+"; correct -d")

	s, err := openStopped(in.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if s.EndOffset() != left.image.EndOffset()+3 || s.Dropped() != 0 { // voters, leader and producer ids
		t.Errorf("the log ends at %d instead of %d", s.EndOffset(), left.image.EndOffset()+3)
	}
	img, err := replayLog(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	if img.NumTopics() != left.image.NumTopics() {
		t.Errorf("%d topics instead of %d", img.NumTopics(), left.image.NumTopics())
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
	if len(log) == 0 || !bytes.HasSuffix(left.log, log) {
		t.Errorf("%d bytes of batches, which are not the end of the %d before", len(log), len(left.log))
	}
}

// TestMovedLogLeads starts a node on a copied log, and gives the old side back only before that.
func TestMovedLogLeads(t *testing.T) {
	left := stoppedWithSnapshots(t)
	work := t.TempDir()
	out := &migrateOutCmd{
		Dir: left.dir, To: filepath.Join(work, "out"), Controllers: "1@node.example:5010",
		ListenerName: "CONTROLLER", Yes: true,
	}
	if err := out.run(io.Discard); err != nil {
		t.Fatal(err)
	}
	in := &migrateInCmd{Dir: filepath.Join(out.To, "1"), DataDir: filepath.Join(work, "new"), Yes: true}
	undo := &migrateInCmd{Dir: in.Dir, DataDir: in.DataDir, Undo: true}
	for range 2 {
		if err := in.run(io.Discard); err != nil {
			t.Fatal(err)
		}
		if err := undo.run(io.Discard); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(in.Dir, "meta.properties.migrated")); err == nil {
			t.Error("the old directory is still sealed")
		}
	}
	if err := in.run(io.Discard); err != nil {
		t.Fatal(err)
	}
	n := runFixedNode(t, in.DataDir)
	if _, epoch := n.controller.Leader(); epoch < 18_000_000 {
		t.Errorf("the node leads in epoch %d; old controllers could reach it", epoch)
	}
	img := n.controller.Image()
	if img.NumTopics() != left.image.NumTopics() || img.EndOffset() <= left.image.EndOffset() {
		t.Errorf("%d topics up to offset %d, and %d up to %d before",
			img.NumTopics(), img.EndOffset(), left.image.NumTopics(), left.image.EndOffset())
	}
	checkRefused(t, (&migrateSealCmd{Dirs: []string{in.DataDir}}).run(io.Discard), "stop the node first")
	makeChanges(t, n.controller, 1, 0)
	stopNode(t, n)
	checkRefused(t, undo.run(io.Discard), "yakt migrate out")
}
