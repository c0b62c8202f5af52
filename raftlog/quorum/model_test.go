package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"yakt/records"
)

// world is a quorum in memory. All nodes share one log, which a leader appends to without a
// majority. It runs inside a bubble of testing/synctest.
type world struct {
	t       *testing.T
	mu      sync.Mutex
	members []Member
	version uint64
	leader  *node
	epoch   int32
	nodes   []*node
	running sync.WaitGroup
}

// node is one controller in a world. It implements Log and Network.
type node struct {
	*Quorum
	w       *world
	self    Self
	address string
	flags   map[Flag]bool
	index   uint64                        // of its last entry
	slow    bool                          // gets no entries
	where   map[records.ReplicaKey]string // the addresses that it has learned
	stop    context.CancelFunc
}

// run runs a test in virtual time. The nodes have stopped when it returns.
func run(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t}
		f(t, w)
		for _, n := range w.nodes {
			n.stop()
		}
		w.running.Wait()
	})
}

func key(id int32, directory byte) records.ReplicaKey {
	return records.ReplicaKey{ID: id, DirectoryID: records.UUID{directory}}
}

func at(id int32) string { return fmt.Sprintf("node%d:9093", id) }

// node adds a controller that has not entered a quorum.
func (w *world) node(id int32, change func(*Config)) *node {
	ctx, stop := context.WithCancel(context.Background())
	n := &node{w: w, self: Self{ReplicaKey: key(id, byte(id))}, address: at(id), stop: stop,
		flags: map[Flag]bool{}, where: map[records.ReplicaKey]string{}}
	config := Config{NodeID: id, Dir: "d", Advertise: n.address, Logger: slog.New(slog.DiscardHandler)}
	if change != nil {
		change(&config)
	}
	if err := config.SetVoters(); err != nil {
		w.t.Fatal(err)
	}
	n.address = config.Advertise
	n.Quorum = New(ctx, config, n, n)
	w.mu.Lock()
	w.nodes = append(w.nodes, n)
	w.mu.Unlock()
	return n
}

// directory gives a node another data directory.
func (n *node) directory(id records.UUID) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.self.DirectoryID = id
}

// run starts the goroutines of a node that belongs to a cluster.
func (n *node) run(cluster string) {
	n.w.mu.Lock()
	n.self.Cluster = cluster
	n.w.mu.Unlock()
	n.Become(n.self)
	n.Run(n.w.running.Go)
}

// stops makes a node unreachable.
func (n *node) stops() {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.stop()
	n.w.nodes = slices.DeleteFunc(n.w.nodes, func(m *node) bool { return m == n })
	if n.w.leader == n {
		n.w.leader = nil
	}
}

// leads makes a node the leader.
func (w *world) leads(n *node) {
	w.mu.Lock()
	w.leader = n
	w.epoch++
	w.mu.Unlock()
	w.changed()
}

func (w *world) changed() {
	w.mu.Lock()
	nodes := slices.Clone(w.nodes)
	w.mu.Unlock()
	for _, n := range nodes {
		n.Changed()
	}
}

// quorum starts a cluster of voters. The first one leads.
func (w *world) quorum(ids ...int32) (nodes []*node) {
	for _, id := range ids {
		n := w.node(id, nil)
		n.index = 9
		w.members = append(w.members, Member{ReplicaKey: n.self.ReplicaKey, Configured: n.address, Voter: true})
		nodes = append(nodes, n)
	}
	w.version = 1
	for _, n := range nodes {
		n.run("c")
	}
	w.leads(nodes[0])
	synctest.Wait()
	return nodes
}

// voters returns the ids of the voters.
func (w *world) voters() (ids []int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.members {
		if m.Voter {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// reaches reports whether the leader reaches a member. The caller holds mu.
func (w *world) reaches(server records.ReplicaKey) *node {
	if w.leader == nil {
		return nil
	}
	for _, n := range w.nodes {
		if n.self.ReplicaKey == server && (n == w.leader || w.leader.addressOf(server) == n.address) {
			return n
		}
	}
	return nil
}

// addressOf returns where a node dials a member. The caller holds mu.
func (n *node) addressOf(server records.ReplicaKey) string {
	if address, ok := n.where[server]; ok {
		return address
	}
	for _, m := range n.w.members {
		if m.ReplicaKey == server {
			return m.Configured
		}
	}
	return ""
}

func (n *node) Leading() (int32, bool) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.w.epoch, n.w.leader == n
}

func (n *node) Leader() (id, epoch int32) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.w.leader == nil {
		return -1, n.w.epoch
	}
	return n.w.leader.self.ID, n.w.epoch
}

func (n *node) LastContact() time.Time {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.w.reaches(n.self.ReplicaKey) == n {
		return time.Now()
	}
	return time.Time{}
}

func (n *node) Confirm() error {
	if _, leads := n.Leading(); !leads {
		return errNotLeading
	}
	return nil
}

func (n *node) Members() ([]Member, uint64) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	members := slices.Clone(n.w.members)
	for i, m := range members {
		members[i].Address = n.addressOf(m.ReplicaKey)
	}
	return members, n.w.version
}

func (n *node) Latest() []Member {
	members, _ := n.Members()
	return members
}

func (n *node) Change(c Change, version uint64) (uint64, error) {
	defer n.w.changed()
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.w.leader != n || version != 0 && version != n.w.version {
		return 0, errors.New("another version")
	}
	i := slices.IndexFunc(n.w.members, func(m Member) bool { return m.ReplicaKey == c.Server })
	switch {
	case c.Kind == Remove:
		n.w.members = slices.Delete(n.w.members, i, i+1)
	case i < 0:
		m := Member{ReplicaKey: c.Server, Configured: c.Address, Voter: c.Kind == AddVoter}
		n.w.members = append(n.w.members, m)
	default:
		n.w.members[i].Voter = n.w.members[i].Voter || c.Kind == AddVoter
		n.w.members[i].Configured = c.Address
	}
	n.w.version++
	n.index++
	return n.w.version, nil
}

func (n *node) Progress(server records.ReplicaKey) (Progress, bool) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	m := n.w.reaches(server)
	if m == nil {
		return Progress{}, false
	}
	if !m.slow {
		m.index = n.index
	}
	return Progress{Match: m.index, Answered: time.Now(), Followed: time.Now()}, true
}

func (n *node) LastIndex() uint64 {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.index
}

func (n *node) Transfer(to records.ReplicaKey) error {
	n.w.mu.Lock()
	next := n.w.reaches(to)
	n.w.mu.Unlock()
	if next == nil {
		return errors.New("unreachable")
	}
	n.w.leads(next)
	return nil
}

func (n *node) HasFlag(m Flag) (bool, error) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.flags[m], nil
}

func (n *node) SetFlag(m Flag) error {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.flags[m] = true
	return nil
}

// find returns the node at an address and how it introduces itself.
func (w *world) find(address string) (*node, Self, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		if n.address == address {
			return n, n.self, nil
		}
	}
	return nil, Self{}, fmt.Errorf("no node at %s", address)
}

func (n *node) Ask(ctx context.Context, address string, self Self,
	request func(Self) (Request, error)) (Reply, Self, error) {
	time.Sleep(10 * time.Millisecond) // virtual: requests of several nodes overlap
	to, peer, err := n.w.find(address)
	switch {
	case err != nil:
		return Reply{}, peer, err
	case to == n:
		return Reply{}, peer, errors.New("that is this node itself")
	case peer.Cluster != "" && self.Cluster != "" && peer.Cluster != self.Cluster:
		return Reply{}, peer, fmt.Errorf("%w: another cluster", os.ErrInvalid)
	}
	req, err := request(peer)
	if err != nil {
		return Reply{}, peer, err
	}
	return to.Answer(ctx, self, req), peer, nil
}

func (n *node) Reach(_ context.Context, server records.ReplicaKey, address string) error {
	_, self, err := n.w.find(address)
	if err == nil && self.ReplicaKey != server {
		err = fmt.Errorf("%s answers there", self.ReplicaKey)
	}
	return err
}

func (n *node) Learn(server records.ReplicaKey, address string) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.where[server] = address
}
