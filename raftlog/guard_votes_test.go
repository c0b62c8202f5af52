package raftlog

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/link"
	"yakt/raftlog/store"
	"yakt/records"
)

// fakePeer sends raft requests to one node under the id of any server.
type fakePeer struct {
	*link.Connections
	to      raft.ServerID
	address string
}

// Dial implements raft.StreamLayer.
func (s fakePeer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return s.Connect(context.Background(), s.to, s.address)
}

// impersonate returns a raft transport to a node. The node believes that the server with this id
// uses it.
func (c *cluster) impersonate(to *node, as raft.ServerID) *raft.NetworkTransport {
	c.t.Helper()
	hi := link.Hello{Cluster: to.ClusterID(), From: as, Address: to.transport.Address(as), Process: "forged"}
	for _, n := range c.nodes { // any client can ask for these
		if n != nil && serverID(n.self) == as {
			hi = n.hello()
		}
	}
	conns := link.Listen(nil, c.net.dialer("client"), hi, nil, link.Anyone, discard)
	t := raft.NewNetworkTransport(fakePeer{conns, serverID(to.self), to.config.Advertise}, 1, time.Second, io.Discard)
	c.t.Cleanup(func() { t.Close() })
	return t
}

// header returns the header of raft's requests from a server at an address.
func header(id raft.ServerID, address string) raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(string(id) + "@" + address),
	}
}

// forge requests a vote under the id of a voter and claims a transfer of leadership.
func (c *cluster) forge(to *node, as raft.ServerID, term uint64) (granted bool) {
	c.t.Helper()
	t := c.impersonate(to, as)
	defer t.Close()
	return claim(t, to, as, term)
}

// claim is forge on an open transport.
func claim(t *raft.NetworkTransport, to *node, as raft.ServerID, term uint64) (granted bool) {
	req := &raft.RequestVoteRequest{
		RPCHeader: header(as, "client:1"), Term: term, LastLogIndex: 1 << 40, LastLogTerm: term,
		LeadershipTransfer: true,
	}
	var resp raft.RequestVoteResponse
	err := t.RequestVote(serverID(to.self), "", req, &resp)
	return err == nil && resp.Granted
}

func TestForgedTransferDeposesNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		term, _ := l.Leading()
		voter := c.ids[c.others(l)[0]].ID
		for _, n := range c.nodes {
			next := uint64(term) + 1
			for _, forged := range []uint64{next, next + 1000, math.MaxInt32, 1 << 32, math.MaxUint64} {
				if c.forge(n, voter, forged) {
					t.Errorf("node %d grants a vote for term %d", n.config.NodeID, forged)
				}
			}
			if now := n.raft.CurrentTerm(); now != uint64(term) {
				t.Errorf("node %d went from term %d to %d", n.config.NodeID, term, now)
			}
		}
		l.set("a", "2")
		if now, leads := l.Leading(); !leads || now != term {
			t.Error("the leader has changed")
		}
	})
}

// TestForgedVotesRaiseTheTermSlowly uses a quorum without a leader. The transfer flag has no effect
// there.
func TestForgedVotesRaiseTheTermSlowly(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		others := c.others(l)
		n, voter := c.nodes[others[0]], c.ids[others[1]].ID
		c.stop(c.index(l))
		c.stop(others[1])
		time.Sleep(10 * time.Second) // virtual: the node forgets its leader
		for range 100 {
			c.forge(n, voter, store.MaxTerm(time.Now())+1)
			c.forge(n, voter, n.raft.CurrentTerm()+10_000)
		}
		client := c.impersonate(n, voter)
		for range 10_000 {
			claim(client, n, voter, n.raft.CurrentTerm()+1)
		}
		if now := n.raft.CurrentTerm(); now > store.MaxTerm(time.Now()) {
			t.Errorf("10,200 requests have raised the term to %d", now)
		}
		c.start(others[1])
		c.leader(others...).set("a", "after the attack")
	})
}

// TestVoteBelongsToANodeNotAnAddress sends two candidates from one address. raft stores a vote
// under the candidate's address, which may belong to another node by now.
func TestVoteBelongsToANodeNotAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for _, i := range []int{0, 1} {
			c.stop(i)
		}
		n := c.nodes[2]
		members, _ := n.membership()
		last, term := n.raft.LastIndex(), n.raft.CurrentTerm()
		time.Sleep(10 * time.Second) // virtual: the node forgets its leader
		vote := func(s raft.Server) bool {
			var resp raft.RequestVoteResponse
			err := c.impersonate(n, s.ID).RequestVote(serverID(n.self), "", &raft.RequestVoteRequest{
				RPCHeader: header(s.ID, "shared:9093"), Term: term + 5, LastLogIndex: last, LastLogTerm: term}, &resp)
			if err != nil {
				t.Error(err)
			}
			return resp.Granted
		}
		for range 2 { // a repeated request gets the same answer
			if !vote(members.Servers[0]) {
				t.Fatal("the first candidate gets no vote")
			}
		}
		if vote(members.Servers[1]) {
			t.Fatal("the node votes twice in one term")
		}
	})
}

// TestLaggingVoterElectsAKnownNonVoter isolates node 2 while node 3 becomes a voter. Then node 1 is
// lost. Nodes 2 and 3 are the majority, and only node 3 has all entries. It needs the vote of node
// 2, which still knows it as a non-voter.
func TestLaggingVoterElectsAKnownNonVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l, lags := c.nodes[0], c.join(1, 0)
		c.awaitVoters(lags, 1, 2)
		next := c.startWaiting(2, 0)
		resume := c.net.pause(address(2)) // node 3 cannot catch up yet
		if err := l.wait(l.raft.AddNonvoter(serverID(next.self), raft.ServerAddress(address(2)), 0, 0)); err != nil {
			t.Fatal(err)
		}
		if len(memberIDs(l, raft.Nonvoter)) != 1 {
			t.Fatal("node 3 votes already")
		}
		await(t, lags, "node 2 knows a non-voter", func() bool { return len(memberIDs(lags, raft.Nonvoter)) == 1 })
		c.net.isolate(address(1), true)
		resume()
		c.awaitVoters(l, 1, 2, 3)
		l.set("a", "1")
		await(t, next, "node 3 has caught up", func() bool { return next.machine.get("a") == "1" })
		c.net.isolate(address(0), true)
		c.net.unblock(address(1), address(2))
		c.net.unblock(address(2), address(1))
		next = c.leader(2)
		next.set("a", "2")
		await(t, lags, "node 2 follows", func() bool { return lags.machine.get("a") == "2" })
	})
}

// TestVoterElectsAMemberThatJoinedInItsAbsence replaces node 3 by node 4 while node 2 is down. Then node 1
// is lost, and nobody can tell node 2 of node 4.
func TestVoterElectsAMemberThatJoinedInItsAbsence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.nodes, c.disks = append(c.nodes, nil), append(c.disks, vfs.NewMem())
		c.stop(1)
		c.join(3, 0)
		c.awaitVoters(c.nodes[0], 1, 2, 3, 4)
		c.removeAndStop(2)
		c.nodes[0].set("a", "2")
		c.converge()
		c.net.endProcess(address(0))
		c.stop(0)
		c.join(1)
		c.leader(3).set("a", "3")
		c.converge()
	})
}

// TestUnknownCandidateNeedsALongEnoughLog requests votes for a node outside the voter's
// configuration. The voter grants them if the candidate's log is at least as long as its own. It
// refuses all others before they can raise its term. While it has a leader, it refuses every
// candidate.
func TestUnknownCandidateNeedsALongEnoughLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		n := c.nodes[2]
		last, term := n.raft.LastIndex(), n.raft.CurrentTerm()
		unknown := serverID(records.ReplicaKey{ID: 7, DirectoryID: records.UUID{7}})
		n.transport.Learn(unknown, "node7:9093")
		candidate := c.impersonate(n, unknown)
		granted := func(index, of uint64) (preVote, vote bool) {
			t.Helper()
			h, before := header(unknown, "node7:9093"), n.raft.CurrentTerm()
			preVoteRequest := &raft.RequestPreVoteRequest{
				RPCHeader: h, Term: before + 1, LastLogIndex: index, LastLogTerm: of,
			}
			voteRequest := &raft.RequestVoteRequest{
				RPCHeader: h, Term: before + 1, LastLogIndex: index, LastLogTerm: of,
			}
			var preVoted raft.RequestPreVoteResponse
			var voted raft.RequestVoteResponse
			err := errors.Join(
				candidate.RequestPreVote(serverID(n.self), "", preVoteRequest, &preVoted),
				candidate.RequestVote(serverID(n.self), "", voteRequest, &voted))
			if err != nil {
				t.Error(err)
			}
			if now := n.raft.CurrentTerm(); !voted.Granted && now != before {
				t.Errorf("a refused vote has raised term %d to %d", before, now)
			}
			return preVoted.Granted, voted.Granted
		}
		if pre, vote := granted(last+1, term); pre || vote {
			t.Errorf("the node has a leader and grants a pre-vote: %v, a vote: %v", pre, vote)
		}
		for _, i := range []int{0, 1} {
			c.stop(i)
		}
		last, term = n.raft.LastIndex(), n.raft.CurrentTerm()
		if i, of := (localNode{n.Log}).LastEntry(); i != last || of > term {
			t.Errorf("the last entry is %d of term %d, not %d of %d", i, of, last, term)
		}
		_, of := localNode{n.Log}.LastEntry()
		time.Sleep(10 * time.Second) // virtual: the node forgets its leader
		for _, test := range []struct {
			index, of uint64
			want      bool
		}{{last - 1, of, false}, {last + 9, of - 1, false}, {last, of, true}, {last + 1, of, true}, {1, of + 1, true}} {
			if pre, vote := granted(test.index, test.of); pre != test.want || vote != test.want {
				t.Errorf("the node has entry %d of term %d, the candidate has %d of %d: pre-vote %v, vote %v",
					last, of, test.index, test.of, pre, vote)
			}
		}
	})
}
