package raftlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// rpcHeader returns the header of the node's raft requests.
func (n *node) rpcHeader() raft.RPCHeader {
	id := serverID(n.self)
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: n.transport.EncodePeer(id, n.transport.LocalAddr())}
}

// entriesAfter returns the leader's request with all its entries after an index.
func (n *node) entriesAfter(index uint64) *raft.AppendEntriesRequest {
	previous, _ := n.idAt(index)
	req := &raft.AppendEntriesRequest{RPCHeader: n.rpcHeader(), Term: n.raft.CurrentTerm(), PrevLogEntry: index, PrevLogTerm: previous.Term}
	for next := index + 1; next <= n.raft.LastIndex(); next++ {
		entry := new(raft.Log)
		must(n.store.Entry(next, entry))
		req.Entries = append(req.Entries, entry)
	}
	return req
}

func TestCompactedEntriesAreAcknowledgedOnlyWithOneThatCanBeCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		lagging := c.others(l)[0]
		c.stop(lagging)
		l.set("a", "0")
		time.Sleep(time.Second) // The request that waits for the follower lacks the next entries.
		l.set("a", "1")
		l.set("a", "1")
		l.snapshot()
		succeeds := map[*raft.AppendEntriesRequest]bool{l.entriesAfter(0): false, l.entriesAfter(2): false}
		l.set("b", "1")
		succeeds[l.entriesAfter(0)] = true
		succeeds[l.entriesAfter(2)] = true
		l.snapshot()
		n := c.start(lagging)
		n.mustCatchUpWith(l, time.Minute)

		for req, want := range succeeds {
			var resp raft.AppendEntriesResponse
			if err := l.transport.AppendEntries(serverID(n.self), "", req, &resp); resp.Success != want {
				t.Errorf("%d entries after %d get %+v and %v, expected success: %v", len(req.Entries), req.PrevLogEntry, resp, err, want)
			}
		}
		l.set("a", "2")
		c.converge()
	})
}
