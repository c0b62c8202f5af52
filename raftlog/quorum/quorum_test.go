package quorum

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"yakt/records"
)

// enter brings a node with an empty directory into a quorum, as raftlog does at a first start. ctx
// bounds the time until the node's cluster is decided.
func (n *node) enter(ctx context.Context) (bootstrap bool, err error) {
	n.SetEmpty(true, func() {})
	cluster, bootstrap, err := n.Enter(ctx, n.self, func() string { return "new" })
	if err != nil {
		return false, err
	}
	n.SetEmpty(false, func() {
		n.w.mu.Lock()
		n.self.Cluster = cluster
		n.w.mu.Unlock()
	})
	if bootstrap {
		n.w.mu.Lock()
		n.w.members = []Member{{ReplicaKey: n.self.ReplicaKey, Configured: n.address, Voter: true}}
		n.w.version++
		n.index = 1
		n.w.mu.Unlock()
	}
	n.run(cluster)
	if bootstrap {
		n.w.leads(n)
		return true, n.AwaitVoters(context.Background(), []int32{1, 2, 3})
	}
	_, err = n.Join(context.Background())
	return false, err
}

func peers(ids ...int32) func(*Config) {
	return func(c *Config) {
		for _, id := range ids {
			c.Peers = append(c.Peers, Peer{id, at(id)})
		}
	}
}

func TestJoiningNodeVotesAfterCatchingUp(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		w.quorum(1, 2)
		n := w.node(3, peers(2)) // a follower, which names the leader
		n.slow = true
		if _, err := n.enter(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // virtual
		if got := w.voters(); !slices.Equal(got, []int32{1, 2}) {
			t.Fatalf("a member without the log votes: %v", got)
		}
		w.mu.Lock()
		n.slow = false
		w.mu.Unlock()
		time.Sleep(time.Second) // virtual
		if got := w.voters(); !slices.Equal(got, []int32{1, 2, 3}) {
			t.Errorf("the voters are %v", got)
		}
		if again, err := n.Join(t.Context()); again || err != nil {
			t.Errorf("an admitted node asks again: %v", err)
		}
	})
}

// earlyHandshake shows its first peer as it was before it started the quorum.
type earlyHandshake struct {
	*node
	over bool
}

func (e *earlyHandshake) Ask(ctx context.Context, address string, self Self,
	request func(Self) (Request, error)) (Reply, Self, error) {
	if e.over {
		return e.node.Ask(ctx, address, self, request)
	}
	e.over = true
	reply, peer, err := e.node.Ask(ctx, address, self, func(peer Self) (Request, error) {
		return request(Self{ReplicaKey: peer.ReplicaKey})
	})
	return reply, Self{ReplicaKey: peer.ReplicaKey}, err
}

func TestNodeLearnsTheClusterOfAPeerThatStartsItDuringTheRequest(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		leader := w.quorum(1)[0]
		n := w.node(2, peers(1))
		n.network = &earlyHandshake{node: n}
		if _, err := n.enter(t.Context()); err != nil || n.self.Cluster != leader.self.Cluster {
			t.Errorf("the node is in cluster %q, not %q: %v", n.self.Cluster, leader.self.Cluster, err)
		}
	})
}

func TestAdmissionIsRefusedWithTheReason(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		l := w.quorum(1, 2, 3)[0]
		l.config.InUse = func(id int32) bool { return id == 101 }
		for _, c := range []struct {
			server  records.ReplicaKey
			address string
			want    string
		}{
			{key(1, 9), "new:1", "node id 1 is already used by this node"},
			{key(2, 9), "new:1", "is up: give the new node another id"},
			{key(4, 4), at(2), "the address node2:9093 belongs to node 2"},
			{key(4, 4), "new", "is not HOST:PORT"},
			{key(101, 4), "new:1", "in use by a broker"},
			{key(2, 2), at(2), "belongs to a voter, but its log is gone"},
			{records.ReplicaKey{ID: -1}, "new:1", "no node id"},
		} {
			reply := l.Answer(t.Context(), Self{"c", c.server}, Request{Kind: Join, Address: c.address})
			if reply.Outcome != Refused || !strings.Contains(reply.Why, c.want) {
				t.Errorf("%v at %s: %+v, want %q", c.server, c.address, reply, c.want)
			}
		}
	})
}

// lateResponse is a leader that gets one more response to an old request from each member that has ended.
type lateResponse struct {
	*node
	arrival time.Time
}

func (l lateResponse) Progress(server records.ReplicaKey) (Progress, bool) {
	progress, answers := l.node.Progress(server)
	if !answers && time.Now().After(l.arrival) {
		return Progress{Answered: l.arrival}, true
	}
	return progress, answers
}

func TestLateResponseOfAnErasedNodeOnlyDelaysItsSuccessor(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		nodes[1].stops()
		log := lateResponse{node: nodes[0], arrival: time.Now().Add(time.Second)}
		leader := New(t.Context(), nodes[0].config, log, nodes[0])
		leader.Become(nodes[0].self)
		leader.Run(func(func()) {}) // It only answers.

		for _, want := range []Outcome{NotNow, Done} {
			reply := leader.Answer(t.Context(), Self{"c", key(2, 9)}, Request{Kind: MayJoin, Address: at(2)})
			if reply.Outcome != want {
				t.Fatalf("the reply is %+v, want the outcome %v", reply, want)
			}
		}
	})
}

func TestErasedNodeReplacesItsOldMember(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		nodes[2].stops()
		n := w.node(3, peers(1))
		n.directory(records.UUID{33})
		if _, err := n.enter(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // virtual
		if w.IsVoter(key(3, 3)) || !w.IsVoter(key(3, 33)) || len(w.voters()) != 3 {
			t.Errorf("the members are %+v", w.members)
		}
	})
}

// IsVoter reports whether a server votes.
func (w *world) IsVoter(server records.ReplicaKey) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.members, func(m Member) bool { return m.ReplicaKey == server && m.Voter })
}

// TestOneHistoryStartsFromAList starts three nodes with one list in random order and restarts some
// of them meanwhile.
func TestOneHistoryStartsFromAList(t *testing.T) {
	for seed := range uint64(200) {
		run(t, func(t *testing.T, w *world) {
			rng := rand.New(rand.NewPCG(seed, 1))
			list := func(c *Config) { c.Voters = []Peer{{3, at(3)}, {1, at(1)}, {2, at(2)}} }
			var mu sync.Mutex
			started := 0
			var up sync.WaitGroup
			for _, id := range rng.Perm(3) {
				time.Sleep(time.Duration(rng.IntN(5000)) * time.Millisecond) // virtual
				restarts := rng.IntN(3)
				up.Go(func() {
					for try := 0; ; try++ {
						ctx, cancel := context.WithCancel(t.Context())
						if try < restarts {
							ctx, cancel = context.WithTimeout(t.Context(), time.Duration(1+try)*100*time.Millisecond)
						}
						n := w.node(int32(id+1), list)
						n.directory(records.UUID{byte(id + 1), byte(try)})
						bootstrap, err := n.enter(ctx)
						cancel()
						mu.Lock()
						if bootstrap {
							started++
						}
						mu.Unlock()
						if err == nil {
							return
						}
						if !errors.Is(err, context.DeadlineExceeded) {
							t.Errorf("seed %d: node %d: %v", seed, id+1, err)
							return
						}
						n.stops()
					}
				})
			}
			up.Wait()
			time.Sleep(5 * time.Second) // virtual
			if got := w.voters(); started != 1 || !slices.Equal(got, []int32{1, 2, 3}) {
				t.Errorf("seed %d: %d histories started, and the voters are %v", seed, started, got)
			}
		})
	}
}

func TestDifferentListsStartNothing(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var ended sync.WaitGroup
		for id, voters := range map[int32][]Peer{1: {{1, at(1)}, {2, at(2)}}, 2: {{1, at(1)}, {2, "other:1"}}} {
			n := w.node(id, func(c *Config) { c.Voters = voters })
			ended.Go(func() {
				if _, err := n.enter(ctx); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("node %d: %v", id, err)
				}
			})
		}
		ended.Wait()
	})
}

func TestMovedMemberIsFoundWithoutAnElection(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		_, epoch := nodes[0].Leader()
		for _, trade := range [][2]int{{1, 2}, {2, 1}} { // two followers trade addresses
			nodes[trade[0]].stops()
			n := w.node(int32(trade[0]+1), func(c *Config) { c.Advertise = at(int32(trade[1] + 1)) })
			n.run("c")
			nodes[trade[0]] = n
		}
		time.Sleep(5 * time.Second) // virtual
		for _, n := range nodes[1:] {
			if n.LastContact().IsZero() {
				t.Errorf("the leader does not reach node %d at %s", n.self.ID, n.address)
			}
		}
		if leader, now := nodes[0].Leader(); leader != 1 || now != epoch {
			t.Errorf("node %d leads epoch %d", leader, now)
		}
	})
}

func TestConfiguredAddressesStayUnique(t *testing.T) {
	members := []Member{{ReplicaKey: key(1, 1), Configured: "h:01"}, {ReplicaKey: key(2, 2), Configured: "h:1"}}
	if got := UniqueAddress(members, key(3, 3), "h:1"); got != "h:001" || withoutPortPadding(got) != "h:1" {
		t.Error(got)
	}
	if got := UniqueAddress(members, key(2, 2), "h:1"); got != "h:1" {
		t.Error("a member's own address:", got)
	}
}

func TestRemovalKeepsAWorkingQuorum(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		l := nodes[0]
		if err := l.Remove(t.Context(), key(9, 9)); !errors.Is(err, os.ErrInvalid) {
			t.Error("a stranger:", err)
		}
		nodes[2].stops()
		if err := l.Remove(t.Context(), key(2, 2)); err == nil || !strings.Contains(err.Error(), "only 1 of the 2") {
			t.Error("a voter that the quorum needs:", err)
		}
		if err := l.Remove(t.Context(), key(3, 3)); err != nil {
			t.Error("a voter that is down:", err)
		}
		if err := l.Remove(t.Context(), key(1, 1)); !errors.Is(err, errNotLeading) {
			t.Error("the leader removes itself:", err)
		}
		if leader, _ := l.Leader(); leader != 2 {
			t.Errorf("node %d leads", leader)
		}
	})
}

func TestRemovedNodeFindsOut(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		n := nodes[2]
		w.mu.Lock()
		w.members = slices.DeleteFunc(w.members, func(m Member) bool { return m.ID == 3 })
		w.mu.Unlock()
		time.Sleep(2 * leaderlessTimeout) // virtual
		synctest.Wait()
		if n.IsMember(n.self.ReplicaKey) || w.IsVoter(n.self.ReplicaKey) {
			t.Error("it is still a member")
		}
		if err := nodes[0].Add(t.Context(), n.self.ReplicaKey, n.address); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // virtual
		if !w.IsVoter(n.self.ReplicaKey) {
			t.Error("it was added again and does not vote")
		}
	})
}

func TestTransferChoosesAVoterThatAnswers(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		nodes[1].stops()
		tool := Self{ReplicaKey: records.ReplicaKey{ID: -1}}
		for to, want := range map[string]string{"1": "is already the leader", "2": "does not answer", "9": "not a voter"} {
			reply := nodes[0].Answer(t.Context(), tool, Request{Kind: Transfer, Address: to})
			if reply.Outcome == Done || !strings.Contains(reply.Why, want) {
				t.Errorf("to %s: %+v", to, reply)
			}
		}
		reply := nodes[0].Answer(t.Context(), tool, Request{Kind: Transfer})
		if reply.Outcome != Done || reply.Leader != key(3, 3) || reply.Address != at(3) {
			t.Errorf("%+v", reply)
		}
		nodes[2].Resign() // no other voter answers but node 1
		if leader, _ := nodes[0].Leader(); leader != 1 {
			t.Errorf("node %d leads", leader)
		}
	})
}

// TestLeaderCorrectsItsAddressOnce uses a port with a zero, which UniqueAddress adds for others.
func TestLeaderCorrectsItsAddressOnce(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		n := w.node(1, func(c *Config) { c.Advertise = "node1:09093" })
		w.members = []Member{{ReplicaKey: n.self.ReplicaKey, Configured: "old:9093", Voter: true}}
		w.version = 1
		n.run("c")
		w.leads(n)
		time.Sleep(time.Minute) // virtual
		if _, version := n.Members(); version != 2 {
			t.Errorf("%d changes of the members instead of 1", version-1)
		}
	})
}

// TestRejoinKeepsTheConfiguredAddress covers a non-voter that has moved before it caught up. raft
// reads the configured address without a lock.
func TestRejoinKeepsTheConfiguredAddress(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		l := w.quorum(1, 2)[0]
		n := w.node(3, func(c *Config) { c.Advertise = "moved:9093" })
		w.mu.Lock()
		w.members = append(w.members, Member{ReplicaKey: n.self.ReplicaKey, Configured: at(3)})
		w.mu.Unlock()
		reply := l.Answer(t.Context(), Self{"c", n.self.ReplicaKey}, Request{Kind: Join, Address: "moved:9093"})
		if reply.Outcome != Done {
			t.Fatalf("%+v", reply)
		}
		for _, m := range l.log.Latest() {
			if m.ID == 3 && (m.Address != "moved:9093" || m.Configured != at(3)) {
				t.Errorf("%+v", m)
			}
		}
	})
}
