package raftlog

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// filesOf returns the paths of the files in the data directory d.
func filesOf(fs vfs.FS) []string {
	paths := []string{"d/" + store.MetaFile}
	for _, folder := range []string{"d/" + store.DatabaseDir, "d/" + store.MetadataDir} {
		names, err := fs.List(folder)
		must(err)
		for _, name := range names {
			paths = append(paths, folder+"/"+name)
		}
	}
	return paths
}

// removeFiles deletes the files whose path contains a text.
func removeFiles(fs vfs.FS, text string) {
	for _, path := range filesOf(fs) {
		if strings.Contains(path, text) {
			_ = fs.Remove(path) // The node may have been quicker.
		}
	}
}

// checkStaysWithoutAcknowledging checks a node that has lost a file.
func checkStaysWithoutAcknowledging(t *testing.T, n *node) {
	t.Helper()
	if _, leads := n.Leading(); leads || n.QuarantineReason() == "" {
		t.Errorf("the node leads (%v), or lacks a quarantine (%q)", leads, n.QuarantineReason())
	}
	if n.append(n.batch("a", "lost")) == nil {
		t.Error("the node acknowledges a change")
	}
	if len(n.fatal) > 0 {
		t.Errorf("the process ends: %v", <-n.fatal)
	}
}

func TestRunningNodeStopsOnlyForFilesThatItNeeds(t *testing.T) {
	for name, needed := range map[string]bool{
		".log": true, ".sst": true, "/MANIFEST": true, "marker.manifest": true, "marker.format": true, store.MetaFile: true,
		"d/": true, "OPTIONS": false, "USED-WALS": false, ".checkpoint": false,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := stoppedAfterSnapshots(t, 3)
				n := openNode(t, fs, "d")
				n.lead()
				n.snapshot()
				synctest.Wait()
				removeFiles(fs, name)
				time.Sleep(time.Minute) // virtual

				if !needed {
					n.set("b", "2")
					n.Close()
					checkOpensWhole(t, fs)
					return
				}
				if !strings.Contains(n.LostFile(), name) {
					t.Errorf("the node reports %q", n.LostFile())
				}
				checkStaysWithoutAcknowledging(t, n)
			})
		})
	}
}

// TestBusyNodeOutlivesItsDirectory lets the database run into the loss before the regular check does.
func TestBusyNodeOutlivesItsDirectory(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d", func(c *Config) { c.DiskInterval = time.Hour })
	n.lead()
	value := strings.Repeat("x", 30_000)
	for range 200 { // Afterwards Pebble has old logs to reuse.
		n.set("a", value)
	}

	must(fs.Rename("d", "elsewhere"))
	for written := 0; n.append(n.batch("a", value)) == nil; written++ {
		if written > 1000 {
			t.Fatal("the node goes on without its directory")
		}
	}
	await(t, n, "the node knows of the loss", func() bool { return n.QuarantineReason() != "" })
	checkStaysWithoutAcknowledging(t, n)
	acknowledged := n.EndOffset()
	n.Close()

	must(fs.Rename("elsewhere", "d"))
	n = openNode(t, fs, "d")
	n.lead()
	if n.EndOffset() <= acknowledged {
		t.Errorf("with its directory back, the log ends at %d; %d was acknowledged", n.EndOffset(), acknowledged)
	}
}

func TestVoterWithoutItsFilesDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, first := three(t)
		removeFiles(c.disks[0], ".log")
		time.Sleep(time.Minute) // virtual
		checkStaysWithoutAcknowledging(t, first)

		next := c.leader(1, 2)
		next.set("a", "2")
		c.stop(3 - c.index(next))
		if next.append(next.batch("a", "3")) == nil {
			t.Error("a change is committed with the help of the node that has lost its files")
		}
	})
}

// TestLostSnapshotsCountOnlyIfNoneCanBeTaken deletes their folder while an open transaction prevents a new one.
func TestLostSnapshotsCountOnlyIfNoneCanBeTaken(t *testing.T) {
	for _, transactionEnds := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			fs := stoppedAfterSnapshots(t, 3)
			n := openNode(t, fs, "d")
			n.lead()
			n.mustAppend(n.part("b", true, false))
			must(fs.RemoveAll("d/" + store.MetadataDir))
			time.Sleep(15 * time.Second) // virtual
			n.mustAppend(n.part("b", false, transactionEnds))
			time.Sleep(45 * time.Second) // virtual

			if !transactionEnds {
				checkStaysWithoutAcknowledging(t, n)
				return
			}
			n.set("b", "2")
			n.Close()
			checkOpensWhole(t, fs)
		})
	}
}

func TestIdleLogTakesNoSecondSnapshotButReplacesAnEmptiedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		var attempts atomic.Int32
		n := openNode(t, fs, "d", func(c *Config) {
			c.SnapshotInterval = time.Minute
			c.OnTask = func(task string, _ error) {
				if task == "take a snapshot" {
					attempts.Add(1)
				}
			}
		})
		n.lead()
		n.set("a", "1")
		time.Sleep(3*time.Minute + time.Second) // The next steps must not race with a check of the files.
		id, found := n.LatestSnapshot()
		if !found || attempts.Load() != 1 {
			t.Fatalf("%d attempts to take a snapshot", attempts.Load())
		}

		if err := store.ReplaceFile(fs, fs.PathJoin("d", store.MetadataDir, id.FileName()), ""); err != nil {
			t.Fatal(err)
		}
		n.set("a", "2")
		time.Sleep(defaultDiskInterval + time.Second)
		if next, _ := n.LatestSnapshot(); next == id || n.LostFile() != "" {
			t.Errorf("the snapshot is still %v, and the lost file %q", next, n.LostFile())
		}
	})
}

// TestOnlyALostSnapshotIsReplaced runs the check alone, so that no snapshot by age can stand in for it.
func TestOnlyALostSnapshotIsReplaced(t *testing.T) {
	for name, test := range map[string]struct {
		damage   func(fs vfs.FS, path string) error
		replaced bool
	}{
		"it is whole":   {func(vfs.FS, string) error { return nil }, false},
		"it is emptied": {func(fs vfs.FS, path string) error { return store.ReplaceFile(fs, path, "") }, true},
		"it is deleted": {vfs.FS.Remove, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewMem()
			n := openNode(t, fs, "d")
			n.lead()
			id := n.snapshot()
			n.set("a", "1")
			must(test.damage(fs, fs.PathJoin("d", store.MetadataDir, id.FileName())))

			err := n.replaceLostSnapshot()
			if latest, _ := n.LatestSnapshot(); err != nil || (latest != id) != test.replaced {
				t.Errorf("%s: snapshot %v is followed by %v, with %v", name, id, latest, err)
			}
		})
	}
}
