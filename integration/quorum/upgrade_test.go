package quorum

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// upgrade is a quorum under load that runs two builds.
type upgrade struct {
	*harness.Quorum
	t    *testing.T
	load *load
}

// step changes the quorum under load. Afterwards all nodes must vote and have exactly the
// acknowledged topics.
func (u *upgrade) step(name string, f func()) {
	u.t.Helper()
	changes, slowest := u.load.during(u.t, f)
	u.t.Logf("%s: %d changes, the slowest took %v", name, changes, slowest.Round(time.Millisecond))
	u.WaitVoters(u.t, len(u.Nodes))
	u.load.check(u.t, u.Quorum)
}

// restart starts a node again with another program.
func (u *upgrade) restart(node int, program string) {
	u.t.Helper()
	u.Nodes[node].Stop(u.t)
	u.Nodes[node].Program = program
	u.Nodes[node].Start(u.t)
}

// relocate gives a stopped node another address, and lists the present ones of all nodes for it. The
// settings of the others stay as they are.
func relocate(q *harness.Quorum, node int, addr string) {
	y := q.Nodes[node]
	y.Addr = addr
	var list []string
	for i, member := range q.Nodes {
		list = append(list, fmt.Sprintf("%d/%s", i+1, member.Addr))
	}
	if i := slices.Index(y.Args, "-e"); i >= 0 {
		y.Args = slices.Delete(y.Args, i, i+2)
	}
	y.Args = append(y.Args, "-e", strings.Join(list, ","))
}

// move restarts a node at another address and waits until the leader reports it.
func (u *upgrade) move(node int, addr string) {
	u.t.Helper()
	y := u.Nodes[node]
	y.Stop(u.t)
	relocate(u.Quorum, node, addr)
	y.Start(u.t)
	harness.Eventually(u.t, stepTimeout, "the new address of node "+strconv.Itoa(node+1), func() error {
		voters, err := u.Voters(u.t.Context())
		if err == nil && voters[int32(node+1)] != addr {
			err = fmt.Errorf("want %s, voters %v", addr, voters)
		}
		return err
	})
}

// lead makes a node the leader. It may be the leader already, because the old build transfers
// leadership to a node that has moved.
func (u *upgrade) lead(node int) {
	u.t.Helper()
	if u.Leader(u.t) == node {
		return
	}
	if _, err := quorumCommand(u.t, u.Nodes[node], "transfer", strconv.Itoa(node+1)); err != nil {
		u.t.Fatal(err)
	}
}

// TestRollingUpgradeLosesNothing upgrades three nodes of the previous release one at a time. In
// between, old and new nodes lead each other and move to other addresses, and one node returns to
// the old build.
func TestRollingUpgradeLosesNothing(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	before, after := harness.BinaryOf(t, harness.PreviousRelease()), harness.Binary(t)
	q := harness.ListedQuorum(t)
	for _, y := range q.Nodes {
		y.Program = before
	}
	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t)}
	u := &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q, addrs...), topics: map[string]bool{}}}

	last := q.Leader(t)
	first, second := (last+1)%3, (last+2)%3
	u.step("first node upgraded, an old node leads", func() { u.restart(first, after) })
	u.step("the new node leads", func() { u.lead(first) })
	u.step("the new node is killed", func() {
		q.Nodes[first].Kill()
		q.Leader(t) // before the port is open again
		q.Nodes[first].Start(t)
	})
	u.step("the new node moves, an old node leads", func() { u.move(first, addrs[0]) })
	u.step("the new node leads again", func() { u.lead(first) })
	u.step("an old node moves, the new node leads", func() { u.move(second, addrs[1]) })
	u.step("second node upgraded", func() { u.restart(second, after) })
	u.step("first node back on the old build", func() { u.restart(first, before) })
	u.step("the old build leads again", func() { u.lead(first) })
	u.step("first node upgraded again", func() { u.restart(first, after) })
	u.step("it leads once more", func() { u.lead(first) })
	u.step("last node upgraded", func() { u.restart(last, after) })
	u.step("the last node moves", func() { u.move(last, addrs[2]) })
	u.step("the leader moves", func() { u.move(q.Leader(t), addrs[3]) })
	for _, y := range q.Nodes {
		y.Kill()
	}
	q.StartAll(t)
	u.step("all nodes restarted", func() {})
}
