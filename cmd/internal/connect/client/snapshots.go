package client

// This file has the progress of the snapshots that the leader sends to other controllers, for `yakt quorum status`.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/raftlog"
)

// SnapshotsTag is YAKt's own tagged field of DescribeQuorum. If a request has it, the leader adds to its response the
// snapshots that it is sending, by node id, as JSON.
const SnapshotsTag = 0x59414e

// Snapshot is one that a member is receiving or loading.
type Snapshot raftlog.SnapshotTransfer

// Progress says how far the member is, as the end of a sentence about it.
func (s Snapshot) Progress() string {
	const bytesPerMiB = 1 << 20
	size := float64(s.Size) / bytesPerMiB
	if s.Sent >= s.Size {
		return fmt.Sprintf("is loading a snapshot of %.1f MiB", size)
	}
	return fmt.Sprintf("is receiving a snapshot: %d%% of %.1f MiB", 100*s.Sent/s.Size, size)
}

// DescribeSnapshots says how far each receiver is, in one clause. It returns "" without any.
func DescribeSnapshots(transfers map[int32]raftlog.SnapshotTransfer) string {
	var clauses []string
	for _, id := range slices.Sorted(maps.Keys(transfers)) {
		clauses = append(clauses, fmt.Sprintf("node %d %s", id, Snapshot(transfers[id]).Progress()))
	}
	return strings.Join(clauses, ", and ")
}

// errorOfSnapshotSender takes the response of a controller that is not active. If that is sending snapshots, it has been
// elected, and the error shows their progress. Otherwise the error is nil.
func errorOfSnapshotSender(addr string, resp *kmsg.DescribeQuorumResponse) error {
	transfers := Field[map[int32]raftlog.SnapshotTransfer](View{tags: resp.UnknownTags}, SnapshotsTag)
	if len(transfers) == 0 {
		return nil
	}
	return fmt.Errorf("%w; the controller at %s has won the election, but is not active yet; %s", errNoLeader, addr, DescribeSnapshots(transfers))
}

// fillSnapshots sets Snapshot in each member that gets one.
func (q *Quorum) fillSnapshots(view View) {
	snapshots := Field[map[int32]*Snapshot](view, SnapshotsTag)
	for i := range q.Members {
		q.Members[i].Snapshot = snapshots[q.Members[i].ID]
	}
}
