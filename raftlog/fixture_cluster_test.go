package raftlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

// cluster is a number of nodes in virtual time. It checks that no two nodes publish different
// leaders for one epoch.
type cluster struct {
	t     *testing.T
	net   *network
	disks []*vfs.MemFS
	nodes []*node
	ids   []raft.Server
	// log has the lines of all nodes, in a distantCluster.
	log logBuffer

	mu    sync.Mutex
	pairs map[int32]int32 // epoch → leader
}

func address(i int) string { return fmt.Sprintf("node%d:9093", i+1) }

// emptyCluster returns a cluster with empty disks and no running node.
func emptyCluster(t *testing.T, nodes int) *cluster {
	c := &cluster{
		t: t, net: newNetwork(), pairs: map[int32]int32{},
		disks: make([]*vfs.MemFS, nodes), nodes: make([]*node, nodes),
	}
	for i := range c.disks {
		c.disks[i] = vfs.NewMem()
	}
	return c
}

// newCluster starts three voters.
func newCluster(t *testing.T) *cluster { return newClusterOf(t, 3) }

// newClusterOf starts a number of voters.
func newClusterOf(t *testing.T, nodes int) *cluster {
	c := emptyCluster(t, nodes)
	for i := range c.nodes {
		c.ids = append(c.ids, initialVoter(i))
	}
	for i := range c.nodes {
		c.start(i)
	}
	return c
}

// bootstrap writes the directory of a node whose quorum has just started with these voters.
func bootstrap(t *testing.T, disk vfs.FS, id store.Identity, voters []raft.Server) {
	t.Helper()
	if err := errors.Join(store.MakeDir(disk, "d/raft"), id.Write(disk, "d")); err != nil {
		t.Fatal(err)
	}
	db, err := store.Open(disk, "d/raft", nil, discard, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	_, err = id.Claim(disk, db, "d")
	err = errors.Join(err, db.Bootstrap(raft.Configuration{Servers: voters}), db.Close())
	if err := errors.Join(err, store.MakeDir(disk, "d/"+store.MetadataDir)); err != nil {
		t.Fatal(err)
	}
}

// initialIdentity returns the identity of node i in a cluster that starts with several voters.
func initialIdentity(i int) store.Identity {
	return store.Identity{Cluster: records.UUID{9}.String(), Node: int32(i + 1), Directory: records.UUID{1, byte(i)}}
}

// initialVoter returns node i as raft's configuration has it.
func initialVoter(i int) raft.Server {
	id := initialIdentity(i)
	server := serverID(records.ReplicaKey{ID: id.Node, DirectoryID: id.Directory})
	return raft.Server{ID: server, Address: raft.ServerAddress(address(i))}
}

// at returns an option that runs a node at an address of the cluster's network.
func (c *cluster) at(addr string) func(*Config) {
	return func(config *Config) {
		config.Listener, config.Dial, config.Advertise = c.net.listen(addr), c.net.dialer(addr), addr
	}
}

// start starts node i with the cluster's first voters.
func (c *cluster) start(i int) *node {
	c.t.Helper()
	return c.restart(i, func(*Config) {})
}

// restart is start with a change of the config.
func (c *cluster) restart(i int, change func(*Config)) *node {
	c.t.Helper()
	if _, err := c.disks[i].Stat("d/" + store.MetaFile); err != nil && c.ids != nil {
		bootstrap(c.t, c.disks[i], initialIdentity(i), c.ids)
	}
	n := openNode(c.t, c.disks[i], "d", c.at(address(i)), func(config *Config) {
		config.NodeID, config.ClusterID = int32(i+1), records.UUID{9}.String()
	}, change)
	c.nodes[i] = n
	c.compare(n)
	return n
}

// compare checks each leader that a node publishes against those of the other nodes.
func (c *cluster) compare(n *node) {
	published := func(id, epoch int32) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if was, ok := c.pairs[epoch]; id != -1 && ok && was != id {
			c.t.Errorf("node %d publishes leader %d of epoch %d; another published %d", n.config.NodeID, id, epoch, was)
		}
		if id != -1 {
			c.pairs[epoch] = id
		}
	}
	n.published.mu.Lock()
	published(n.published.id, n.published.epoch)
	n.published.watch = published
	n.published.mu.Unlock()
}

func (c *cluster) stop(i int) {
	if err := c.nodes[i].Close(); err != nil {
		c.t.Error(err)
	}
	c.nodes[i] = nil
}

// leader waits until one of the nodes leads and has taken over.
func (c *cluster) leader(among ...int) *node {
	c.t.Helper()
	n := c.elected(among...)
	n.lead()
	return n
}

// elected waits until one of the nodes leads. It returns within a millisecond after the election.
func (c *cluster) elected(among ...int) *node {
	c.t.Helper()
	for range 30_000 {
		for _, i := range among {
			if n := c.nodes[i]; n == nil {
				continue
			} else if _, ok := n.Leading(); ok {
				return n
			}
		}
		time.Sleep(time.Millisecond) // virtual
	}
	c.t.Fatal("no node leads")
	return nil
}

func (c *cluster) index(n *node) int { return slices.Index(c.nodes, n) }

// others returns the indexes of all nodes except n.
func (c *cluster) others(n *node) (rest []int) {
	for i := range c.nodes {
		if c.nodes[i] != n {
			rest = append(rest, i)
		}
	}
	return rest
}

// converge waits until all running nodes have the same end offset and leader. It then compares
// their states and logs.
func (c *cluster) converge() {
	c.t.Helper()
	var states []string
	for range 1200 {
		states = states[:0]
		for _, n := range c.nodes {
			if n != nil {
				id, epoch := n.Leader()
				states = append(states, fmt.Sprint(n.EndOffset(), id, epoch))
			}
		}
		if len(slices.Compact(slices.Clone(states))) == 1 {
			break
		}
		time.Sleep(50 * time.Millisecond) // virtual
	}
	if len(slices.Compact(slices.Clone(states))) != 1 {
		c.t.Fatalf("the nodes differ: %q", states)
	}
	synctest.Wait() // the state machines are at rest
	var longest []records.Batch
	var state map[string]string
	for _, n := range c.nodes {
		if n == nil {
			continue
		}
		if has := n.machine.copy(); state == nil {
			state = has
		} else if !maps.Equal(state, has) {
			c.t.Fatalf("the nodes' states differ: %v, %v", state, has)
		}
		all := readAll(c.t, n.Log, 1<<20)
		if len(all) > len(longest) {
			longest, all = all, longest
		}
		if !sameBatches(longest[len(longest)-len(all):], all) {
			c.t.Fatal("the nodes' logs differ")
		}
	}
}

// peersOf returns nodes by their index, like the flag -e.
func peersOf(nodes ...int) (all []Peer) {
	for _, i := range nodes {
		all = append(all, Peer{NodeID: int32(i + 1), Addr: address(i)})
	}
	return all
}

// oneNodeCluster starts node 1 as a new cluster. Tests let other nodes join it.
func oneNodeCluster(t *testing.T) *cluster {
	c := emptyCluster(t, 3)
	if _, err := c.tryJoin(0); err != nil {
		t.Fatal(err)
	}
	c.nodes[0].lead()
	return c
}

// tryJoin starts node i with these peers. A node that has data ignores them.
func (c *cluster) tryJoin(i int, peers ...int) (*node, error) {
	return c.tryStart(i, func(config *Config) { config.Peers = peersOf(peers...) })
}

// tryStart starts node i with a changed configuration.
func (c *cluster) tryStart(i int, change func(*Config)) (*node, error) {
	n, err := c.open(i, change)
	if err == nil {
		c.nodes[i] = n
	}
	return n, err
}

// open is like tryStart, but the cluster does not keep the node.
func (c *cluster) open(i int, change func(*Config)) (*node, error) {
	setID := func(config *Config) { config.NodeID = int32(i + 1) }
	return tryOpen(c.t, c.disks[i], "d", c.at(address(i)), setID, change)
}

// join is like tryJoin and fails the test after an error.
func (c *cluster) join(i int, peers ...int) *node {
	c.t.Helper()
	n, err := c.tryJoin(i, peers...)
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

// awaitVoters waits until node n knows exactly these voters.
func (c *cluster) awaitVoters(n *node, want ...int32) {
	c.t.Helper()
	event := fmt.Sprintf("node %d knows the voters %v", n.config.NodeID, want)
	await(c.t, n, event, func() bool { return slices.Equal(memberIDs(n, raft.Voter), want) })
}

// memberIDs returns the sorted ids of the voters or of the non-voters.
func memberIDs(n *node, suffrage raft.ServerSuffrage) (ids []int32) {
	all, _ := n.membership()
	for _, s := range all.Servers {
		if id, err := records.ParseReplicaKey(string(s.ID)); err == nil && s.Suffrage == suffrage {
			ids = append(ids, id.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// removeAndStop removes a node from the quorum and stops it. Node 1 must lead.
func (c *cluster) removeAndStop(i int) {
	c.t.Helper()
	l := c.nodes[0]
	if _, leads := l.Leading(); !leads {
		c.t.Fatal("node 1 does not lead")
	}
	if err := l.wait(l.raft.RemoveServer(serverID(c.nodes[i].self), 0, time.Second)); err != nil {
		c.t.Fatal(err)
	}
	c.stop(i)
}

// threeVoters starts node 1 and lets two nodes join. Node 1 leads, and the log has one value.
func threeVoters(t *testing.T) *cluster {
	c := oneNodeCluster(t)
	c.join(1, 0)
	c.awaitVoters(c.nodes[0], 1, 2)
	c.join(2, 0)
	c.awaitVoters(c.nodes[0], 1, 2, 3)
	c.nodes[0].set("a", "1")
	c.converge()
	return c
}

// three is like threeVoters and also returns the leader.
func three(t *testing.T) (*cluster, *node) {
	c := threeVoters(t)
	return c, c.nodes[0]
}
