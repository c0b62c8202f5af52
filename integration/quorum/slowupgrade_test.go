package quorum

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	// Three large topics cause a snapshot. The load writes too little for a further one.
	largePartitions = 9000
	snapshotEvery   = "metadata.log.max.record.bytes.between.snapshots=1800000"
	// slowBitsPerSecond lets the snapshot of six large topics, with 4 MB, take 14 s.
	slowBitsPerSecond = 2_400_000
)

// TestUpgradeCompletesDuringASnapshot upgrades a quorum with TLS in which one node lags, behind a slow link.
// Each node is restarted while the lagging one receives a snapshot, or after it has caught up.
func TestUpgradeCompletesDuringASnapshot(t *testing.T) {
	tier.Soak(t, "releases")
	before, after := harness.BinaryOf(t, harness.PreviousRelease()), harness.Binary(t)

	t.Run("lagging node first", func(t *testing.T) {
		u := startLaggingQuorum(t, before)
		u.awaitTransfer()
		u.step("the lagging node is upgraded, and an old leader sends the snapshot", func() { u.restart(u.lagging, after) })
		u.checkRestored()
		u.step("the other nodes are upgraded", func() {
			for _, node := range u.others {
				u.restart(node, after)
			}
		})
	})

	t.Run("lagging node last", func(t *testing.T) {
		u := startLaggingQuorum(t, before)
		u.step("all nodes are upgraded, and a new leader sends the snapshot", func() {
			for _, node := range append(u.others, u.lagging) {
				u.awaitTransfer()
				u.restart(node, after)
			}
		})
		u.checkRestored()
	})
}

// laggingQuorum has one node that needs a snapshot.
type laggingQuorum struct {
	*upgrade
	sites   *harness.Sites
	lagging int
	others  []int // a follower, and then the leader when the node returns
}

// startLaggingQuorum starts three nodes of a program. One of them has missed entries that the others have compacted.
func startLaggingQuorum(t *testing.T, program string) *laggingQuorum {
	sites := harness.Zones.Start(t, 3)
	sites.Program = program
	q := sites.StartQuorum(t, 3, snapshotEvery)
	leader := q.Leader(t)
	register(t, q, leader, 101)
	u := &laggingQuorum{
		upgrade: &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q), topics: map[string]bool{}}},
		sites:   sites, lagging: (leader + 1) % 3, others: []int{(leader + 2) % 3, leader},
	}

	q.Nodes[u.lagging].Stop(t)
	u.growUntilSnapshot(1)
	u.growUntilSnapshot(2) // the log now begins at the first one
	u.discardPendingRequest()

	slow := harness.Regions.Link
	slow.BitsPerSecond = slowBitsPerSecond
	for _, node := range u.others {
		if err := sites.SetLink(node, u.lagging, slow); err != nil {
			t.Fatal(err)
		}
	}
	q.Nodes[u.lagging].Launch()
	return u
}

// growUntilSnapshot creates three large topics, and waits until the running nodes have taken a number of snapshots.
func (u *laggingQuorum) growUntilSnapshot(snapshots int) {
	u.t.Helper()
	for i := range 3 {
		if err := u.load.createWith(fmt.Sprintf("large-%d-%d", snapshots, i), largePartitions); err != nil {
			u.t.Fatal(err)
		}
	}
	for _, node := range u.others {
		// For a minute, the leader keeps its log for the node that has stopped.
		harness.Eventually(u.t, time.Minute+stepTimeout, "a snapshot", func() error {
			if taken := strings.Count(u.Nodes[node].Process().Output().String(), "took a snapshot"); taken < snapshots {
				return fmt.Errorf("node %d has taken %d of %d", node+1, taken, snapshots)
			}
			return nil
		})
	}
}

// discardPendingRequest restarts the leader. raft keeps one request ready for a follower that is down. If that had
// the compacted entries, the lagging node could catch up without a snapshot.
func (u *laggingQuorum) discardPendingRequest() {
	u.t.Helper()
	former := u.Leader(u.t)
	u.restart(former, u.Nodes[former].Program)
	if u.Leader(u.t) == u.others[0] {
		slices.Reverse(u.others)
	}
}

// awaitTransfer waits until the lagging node has received more bytes than handshakes and heartbeats explain.
func (u *laggingQuorum) awaitTransfer() {
	u.t.Helper()
	received := func() int64 {
		return u.sites.Delivered(u.others[0], u.lagging) + u.sites.Delivered(u.others[1], u.lagging)
	}
	enough := received() + 200_000
	harness.Eventually(u.t, stepTimeout, "a transfer", func() error {
		if missing := enough - received(); missing > 0 {
			return fmt.Errorf("%d bytes are missing", missing)
		}
		return nil
	})
}

// checkRestored fails the test unless the lagging node's present process has caught up through a snapshot.
func (u *laggingQuorum) checkRestored() {
	u.t.Helper()
	if log := u.Nodes[u.lagging].Process().Output().String(); !strings.Contains(log, "restored a snapshot") {
		u.t.Fatalf("the lagging node has needed no snapshot:\n%s", log)
	}
}
