package raftlog

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// holdSnapshot takes a snapshot of a leader, and returns a function that delivers it later.
func (n *node) holdSnapshot() (deliver func(to *node) (acknowledged bool)) {
	meta, stream, err := n.snapshots.Open(n.snapshot().FileName())
	must(err)
	defer stream.Close()
	data, err := io.ReadAll(stream)
	must(err)
	req := &raft.InstallSnapshotRequest{
		RPCHeader: n.rpcHeader(), SnapshotVersion: meta.Version, Term: n.raft.CurrentTerm(),
		LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}

	return func(to *node) bool {
		var resp raft.InstallSnapshotResponse
		err := n.transport.InstallSnapshot(serverID(to.self), "", req, &resp, bytes.NewReader(data))
		return err == nil && resp.Success
	}
}

func TestLateSnapshotChangesNothing(t *testing.T) {
	for name, compacts := range map[string]bool{"its last entry is in the log": false, "that entry is compacted": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := oneNodeCluster(t)
				l := c.nodes[0]
				c.join(1, 0)
				c.awaitVoters(l, 1, 2)
				deliver := l.holdSnapshot()
				if compacts {
					l.compact()
				}
				n := c.join(2, 0)
				c.awaitVoters(n, 1, 2, 3)
				l.set("a", "new")
				c.converge()

				if acknowledged := deliver(n); acknowledged == compacts {
					t.Errorf("the snapshot is acknowledged: %v", acknowledged)
				}
				if n.EndOffset() != l.EndOffset() {
					t.Errorf("the follower is at offset %d, expected %d", n.EndOffset(), l.EndOffset())
				}

				// Only this follower has the next change, so only it can succeed the leader.
				c.stop(1)
				l.set("b", "1")
				c.net.endProcess(address(0))
				c.join(1, 0)
				c.leader(2).set("b", "2")
			})
		})
	}
}
