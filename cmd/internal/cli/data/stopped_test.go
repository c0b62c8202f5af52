package data

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/datadir"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog/migrate"
	"yakt/records"
)

func TestDumpAndExportMatchTheServedLog(t *testing.T) {
	left := cmdtest.StoppedWithSnapshots(t)
	var printed, notes bytes.Buffer
	if err := (&Dump{Strict: true, Files: []string{left.Dir}}).run(nil, &printed, &notes); err != nil {
		t.Fatal(err)
	}
	segment := filepath.Join(t.TempDir(), "served.log")
	if err := os.WriteFile(segment, left.Log, 0o600); err != nil {
		t.Fatal(err)
	}
	want, err := dump(Dump{Files: []string{segment}}, "")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Split(strings.TrimSuffix(printed.String(), "\n"), "\n"); !slices.Equal(got, want) {
		t.Fatalf("%d lines, but the node served %d batches", len(got), len(want))
	}
	for _, want := range []string{"all records are committed", ".checkpoint", "node 1, cluster "} {
		if !strings.Contains(notes.String(), want) {
			t.Errorf("the notes lack %q: %s", want, notes.String())
		}
	}

	for _, segmentBytes := range []int64{migrate.SegmentBytes, 5000} {
		out := filepath.Join(t.TempDir(), "out")
		export := &Export{Dir: left.Dir, To: out, segmentBytes: segmentBytes}
		if err := cmdtest.Execute(t, export, io.Discard); err != nil {
			t.Fatal(err)
		}
		checkExport(t, filepath.Join(out, datadir.MetadataDir), left, segmentBytes)
		cmdtest.CheckRefused(t, cmdtest.Execute(t, export, io.Discard), "already exists")
		if names, err := os.ReadDir(out); err != nil || len(names) != 1 {
			t.Error(names, err)
		}
	}

	s, err := datadir.OpenStopped(left.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	img, err := datadir.ReplayLog(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	if diff := harness.DiffImages(img, left.Image); diff != "" {
		t.Error(diff)
	}
}

func checkExport(t *testing.T, dir string, left cmdtest.StoppedNode, segmentBytes int64) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	fitsOneSegment := int64(len(left.Log)) <= segmentBytes
	if err != nil || len(segments) == 0 || (len(segments) == 1) != fitsOneSegment {
		t.Fatal(segments, err)
	}
	var all []byte
	at := left.Start
	for _, path := range segments {
		text, err := os.ReadFile(path)
		if err != nil || int64(len(text)) > segmentBytes {
			t.Fatal(len(text), err)
		}
		b, _, err := records.ParseBatch(text)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(path)
		if b.BaseOffset() < at || name != fmt.Sprintf("%020d.log", b.BaseOffset()) {
			t.Fatalf("%s starts at offset %d", name, b.BaseOffset())
		}
		at = b.EndOffset()
		all = append(all, text...)
	}
	if !bytes.Equal(all, left.Log) {
		t.Error("the segments differ from the log that the node served")
	}
	checkpoints, err := filepath.Glob(filepath.Join(dir, "*.checkpoint"))
	if err != nil || len(checkpoints) != 2 || filepath.Base(checkpoints[1]) != left.Newest.FileName() {
		t.Fatal(checkpoints, err)
	}
	for _, path := range checkpoints {
		got, err1 := os.ReadFile(path)
		want, err2 := os.ReadFile(filepath.Join(left.Dir, datadir.MetadataDir, filepath.Base(path)))
		if err := errors.Join(err1, err2); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s differs from the node's file: %v", path, err)
		}
	}
}

func TestRecoverDoesNotChangeAnOnlyVoter(t *testing.T) {
	dir := t.TempDir()
	n := cmdtest.RunFixedNode(t, dir)
	id := n.Log().DirectoryID()
	cmdtest.StopNode(t, n)
	var out bytes.Buffer
	err := cmdtest.Execute(t, &Recover{Dir: dir, Yes: true}, &out)
	if err != nil || !strings.Contains(out.String(), "nothing to recover") {
		t.Fatal(err, out.String())
	}
	n = cmdtest.RunFixedNode(t, dir)
	if n.Log().DirectoryID() != id {
		t.Error("the directory id has changed")
	}
}

func TestRecoverRefusesAFeatureOfALaterRelease(t *testing.T) {
	tier.Gate(t)
	dir := t.TempDir()
	first := cmdtest.SettingsIn(dir)
	first.MaxIdleInterval = 0
	nodes, _ := cmdtest.RunQuorum(t, first)
	log := nodes[0].Log()
	nodes[0].Controller().Close() // so that the test alone writes
	settled := make(chan error)
	log.Barrier(func(err error) { settled <- err })
	<-settled
	_, epoch := log.Leader()
	b := records.NewBatchBuilder(log.EndOffset(), epoch, time.Now().UnixMilli())
	if err := b.Add(&records.FeatureLevel{Name: "new.version", Level: 1}, 0); err != nil {
		t.Fatal(err)
	}
	appended := make(chan error)
	log.Append(b.Batch(), nil, func(err error) { appended <- err })
	if err := <-appended; err != nil {
		t.Fatal(err)
	}
	for _, n := range slices.Backward(nodes) {
		cmdtest.StopNode(t, n)
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Recover{Dir: dir, Yes: true}, io.Discard), "not support new.version=1")
	s, err := datadir.OpenStopped(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if s.Alone() {
		t.Error("the directory has changed")
	}
}

func TestExportSaysWhyItCannotUseTheTarget(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	export := &Export{Dir: cmdtest.StoppedWithSnapshots(t).Dir, To: file}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, export, io.Discard), "not a directory")
}
