package raftlog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// TestRecoveryLowersAForgedTerm starts from a directory with the highest possible term. Older
// versions accepted such a term from any client.
func TestRecoveryLowersAForgedTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		for i := range c.nodes {
			c.stop(i)
		}
		s := openOffline(t, c.disks[2], "d")
		led := s.Term()
		s.Close()
		db, err := store.Open(c.disks[2], "d/raft", nil, discard, func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(db.SetUint64([]byte("CurrentTerm"), math.MaxInt32), db.Close()); err != nil {
			t.Fatal(err)
		}

		_, err = tryOpen(t, c.disks[2], "d", func(config *Config) { config.NodeID, config.Advertise = 3, address(2) })
		if !mentions(err, "quorum recover") {
			t.Fatal(err)
		}
		recoverDir(t, c.disks[2])
		n := c.start(2)
		if term := n.lead(); term <= led || store.CheckTerm(uint64(term), time.Now()) != nil {
			t.Errorf("the recovered node leads term %d; the last term was %d", term, led)
		}
		if got := fmt.Sprint(n.machine.get("a")); got != "1" {
			t.Error(got)
		}
	})
}

// survivingDisk stops a quorum that has snapshots and later entries. It returns the disk of node 3
// with its batches and state.
func survivingDisk(t *testing.T, c *cluster) (disk *vfs.MemFS, had []records.Batch, state string) {
	t.Helper()
	l := c.leader(0, 1, 2)
	for i := range 3 {
		l.set("a", fmt.Sprint(i))
		c.converge()
		for _, n := range c.nodes {
			n.snapshot()
		}
	}
	l.set("a", "last")
	c.converge()
	had, state = readAll(t, c.nodes[2].Log, 1<<20), fmt.Sprint(c.nodes[2].machine.copy())
	for i := range c.nodes {
		c.stop(i)
	}
	return c.disks[2], had, state
}

func recoverDir(t *testing.T, fs vfs.FS) {
	t.Helper()
	s := openOffline(t, fs, "d")
	defer s.Close()
	if err := s.Recover(records.Restoration{Time: time.Now()}); err != nil {
		t.Fatal(err)
	}
}

// TestRecoveredNodeLeadsAlone checks that a recovered node keeps its log and leads far above every
// earlier term. New nodes join under the ids of the lost ones.
func TestRecoveredNodeLeadsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		disk, had, state := survivingDisk(t, c)
		before := openOffline(t, disk, "d")
		if before.Alone() || len(before.Members()) != 3 {
			t.Fatal(before.Members())
		}
		if committed := before.Committed(); committed == 0 || committed >= before.EndOffset() {
			t.Fatal(committed, before.EndOffset())
		}
		term, was := before.Term(), before.Self()
		before.Close()
		id, err := store.ReadIdentity(disk, "d")
		if err != nil {
			t.Fatal(err)
		}
		id.Listed = "1,2,3" // as after a bootstrap that had not stored its majority yet
		if err := id.Write(disk, "d"); err != nil {
			t.Fatal(err)
		}
		recoverDir(t, disk)
		if id, err = store.ReadIdentity(disk, "d"); err != nil || id.Listed != "" {
			t.Fatalf("the recovered node would wait for %q: %v", id.Listed, err)
		}

		after := openOffline(t, disk, "d")
		now := was
		now.DirectoryID = after.Self().DirectoryID
		if !after.Alone() || !slices.Equal(after.Members(), []offline.Member{now}) || now == was {
			t.Fatal(after.Members())
		}
		if after.Term() <= term+records.RestoredGap {
			t.Fatal(after.Term())
		}
		if got := batchesOf(t, after); !sameBatches(got[:len(got)-1], had) || after.Committed() != after.EndOffset() {
			t.Fatal("the log has changed")
		}
		if err := after.Recover(records.Restoration{}); !mentions(err, "the only voter already") {
			t.Fatal(err)
		}
		after.Close()

		n := c.start(2)
		if led := n.lead(); led <= term+records.RestoredGap {
			t.Fatalf("term %d after %d", led, term)
		}
		if got := fmt.Sprint(n.machine.copy()); got != state {
			t.Fatalf("state %s, was %s", got, state)
		}
		if v := n.Voters(); len(v) != 1 || v[0].DirectoryID != now.DirectoryID {
			t.Fatal(v)
		}
		n.set("b", "one node")
		for _, i := range []int{0, 1} {
			c.disks[i] = vfs.NewMem()
			c.join(i, 2)
		}
		await(t, n, "three voters", func() bool { return len(n.Voters()) == 3 })
		c.converge()
		c.stop(2)
		c.leader(0, 1).set("b", "three nodes")
	})
}

// TestOldMembersCannotOverruleARecoveredNode starts the two nodes that seemed lost. One of them
// cannot lead alone. Both together lead a quorum of their own, at lower epochs. The recovered node
// keeps its writes and its epoch.
func TestOldMembersCannotOverruleARecoveredNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		disk, _, _ := survivingDisk(t, c)
		recoverDir(t, disk)
		n := c.start(2)
		term := n.lead()
		n.set("b", "since")
		one := c.start(0)
		time.Sleep(30 * time.Second) // virtual
		if _, leads := one.Leading(); leads {
			t.Fatal("one of three leads")
		}
		c.start(1)
		old := c.leader(0, 1)
		old.set("b", "another history")
		time.Sleep(30 * time.Second) // virtual
		if now, leads := n.Leading(); !leads || now != term || n.machine.get("b") != "since" {
			t.Fatal("the recovered node has lost its epoch or its writes:", now, leads, n.machine.get("b"))
		}
		if theirs, _ := old.Leading(); theirs >= term {
			t.Fatalf("the old members lead epoch %d, the recovered node leads %d", theirs, term)
		}
	})
}

// TestInterruptedRecoveryCanBeRepeated ends a recovery before each file operation. The directory
// then belongs to one of three members or to the only voter, always with the same log. A repeated
// recovery yields a node that leads alone.
func TestInterruptedRecoveryCanBeRepeated(t *testing.T) {
	tier.Gate(t)
	type image struct {
		disk *vfs.MemFS
		at   string
	}
	var crashes []image
	var had []records.Batch
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		_, had, _ = survivingDisk(t, c)
		disk := vfs.NewCrashableMem()
		if _, err := vfs.Clone(c.disks[2], disk, "d", "d", vfs.CloneSync); err != nil {
			t.Fatal(err)
		}
		if err := store.SyncDir(disk, ""); err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex
		recoverDir(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				mu.Lock()
				defer mu.Unlock()
				at := fmt.Sprintf("before %v %s", op.Kind, op.Path)
				crashes = append(crashes, image{disk.CrashClone(vfs.CrashCloneCfg{}), at})
			}
			return nil
		})))
		crashes = append(crashes, image{disk.CrashClone(vfs.CrashCloneCfg{}), "after the recovery"})
	})
	seen := map[int]int{}
	for _, c := range crashes {
		s := openOffline(t, c.disk, "d")
		alone, voters := s.Alone(), len(s.Members())
		got := batchesOf(t, s)
		added := len(got) - len(had) // the LeaderChange of the recovery
		if !sameBatches(got[:len(had)], had) || s.Self().Addr == "" || alone != (voters == 1) || alone != (added == 1) {
			t.Fatalf("%s: %+v", c.at, s.Members())
		}
		seen[voters]++
		if !alone {
			if err := s.Recover(records.Restoration{Time: time.Now()}); err != nil {
				t.Fatalf("%s: %v", c.at, err)
			}
		}
		s.Close()
		n := openNode(t, c.disk, "d", func(config *Config) { config.NodeID, config.Advertise = 3, address(2) })
		n.lead()
		n.set("b", "since")
		if got := readAll(t, n.Log, 1<<20); !sameBatches(got[:len(had)], had) {
			t.Fatalf("%s: the log has changed", c.at)
		}
		n.Close()
		// meta.properties has the directory id of the recovered node.
		id, err := store.ReadIdentity(c.disk, "d")
		if err != nil || id.Directory != n.DirectoryID() {
			t.Fatalf("%s: %v %v", c.at, id, err)
		}
	}
	t.Logf("%d images, by the number of members: %v", len(crashes), seen)
	if len(seen) != 2 || seen[1] == 0 || seen[3] == 0 {
		t.Fatalf("states seen, by the number of members: %v", seen)
	}
}

// TestRecoveryNeedsAMember checks that a node outside its own configuration cannot become a quorum.
func TestRecoveryNeedsAMember(t *testing.T) {
	disk := vfs.NewMem()
	id := store.Identity{Cluster: "c", Node: 1, Directory: records.UUID{1}}
	bootstrap(t, disk, id, []raft.Server{initialVoter(1)})
	n := openNode(t, disk, "d")
	n.Close()
	s := openOffline(t, disk, "d")
	if err := s.Recover(records.Restoration{Time: time.Now()}); !mentions(err, "not a member of the quorum") {
		t.Fatal(err)
	}
}
