package link

import (
	"io"
	"testing"

	"github.com/hashicorp/raft"
)

func TestSkippedSnapshotConfirmsOnlyThePresentLeader(t *testing.T) {
	for term, confirms := range map[uint64]bool{testTerm: true, testTerm + 1: false} {
		inNetwork(t, 2, func(t *testing.T, n *network) {
			leader, follower := n.members[1], n.members[2]
			answer := func(any) any { return &raft.AppendEntriesResponse{Term: term, Success: confirms} }
			follower.change(func(s *state) { s.answer = answer })

			resp, err := leader.sendSnapshot(follower, 5)
			if err != nil || resp.Term != term || resp.Success != confirms || received[raft.InstallSnapshotRequest](follower) != nil {
				t.Errorf("a follower in term %d answers %+v with %v, and its raft gets %+v", term, resp, err, follower.now().requests)
			}
		})
	}
}

func TestSkippedSnapshotThatStallsDelaysNeitherEntriesNorClose(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, follower := n.members[1], n.members[2]
		stream, disk := io.Pipe()
		defer disk.Close()
		req := &raft.InstallSnapshotRequest{RPCHeader: leader.rpcHeader(), Term: testTerm, LastLogIndex: 5, Size: 2 << 20}
		go leader.InstallSnapshot("2", "", req, new(raft.InstallSnapshotResponse), stream)
		disk.Write(make([]byte, 1<<20))

		if err := leader.send(follower, entriesUpTo(11)); err != nil {
			t.Error(err)
		}
		follower.Close()
	})
}
