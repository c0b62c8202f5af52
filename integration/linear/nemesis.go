package linear

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// nemesis causes one fault at a time and ends it again. Only the test's goroutine uses it.
type nemesis struct {
	*cluster
	t       testing.TB
	rand    *rand.Rand
	network *harness.Network // nil without network namespaces
	canSlow bool             // the kernel can slow down a network
	only    string           // the nemesis uses only faults whose names contain it
	outputs [3][]string      // logs of ended processes
	counts  map[string]int   // faults by name
}

const (
	maxFault    = 15 * time.Second // the longest wait for writes during a fault
	maxRecovery = 45 * time.Second // after a fault, everything has to work again within this time
)

// fault is a kind of fault. start begins it and returns a function that ends it. leader is the
// index of the leader.
type fault struct {
	name      string
	network   bool // the fault needs network namespaces
	tolerated bool // two nodes are connected, so writes continue during the fault
	start     func(n *nemesis, leader int) (end func() error, err error)
}

var faults = []fault{
	{name: "kill the leader", tolerated: true, start: func(n *nemesis, leader int) (func() error, error) {
		n.kill(leader)
		return n.launcher(leader), nil
	}},
	{name: "kill a follower", tolerated: true, start: func(n *nemesis, leader int) (func() error, error) {
		i := n.follower(leader)
		n.kill(i)
		return n.launcher(i), nil
	}},
	{name: "erase a follower", tolerated: true, start: func(n *nemesis, leader int) (func() error, error) {
		i := 1 + n.rand.IntN(2) // node 1 would start a new cluster
		if i == leader {
			i = 3 - i
		}
		n.kill(i)
		return n.launcher(i), os.RemoveAll(n.quorum.Nodes[i].Dir)
	}},
	{name: "kill all nodes", start: func(n *nemesis, _ int) (func() error, error) {
		for _, i := range n.rand.Perm(3) {
			n.kill(i)
		}
		return n.launcher(0, 1, 2), nil
	}},
	{name: "shut the leader down", tolerated: true, start: func(n *nemesis, leader int) (func() error, error) {
		err := n.quorum.Nodes[leader].Process().Stop(time.Minute)
		n.recordExit(leader)
		return n.launcher(leader), err
	}},
	{name: "freeze the leader", tolerated: true, start: func(n *nemesis, leader int) (func() error, error) {
		return n.quorum.Nodes[leader].Process().Freeze()
	}},
	{name: "freeze a follower", tolerated: true, start: func(n *nemesis, leader int) (func() error, error) {
		return n.quorum.Nodes[n.follower(leader)].Process().Freeze()
	}},
	{name: "freeze the leader and a follower", start: func(n *nemesis, leader int) (func() error, error) {
		first, err := n.quorum.Nodes[leader].Process().Freeze()
		second, err2 := n.quorum.Nodes[n.follower(leader)].Process().Freeze()
		return func() error { return errors.Join(first(), second()) }, errors.Join(err, err2)
	}},
	networkFault(isolateLeader, true, func(n *nemesis, leader int) error {
		return n.network.Cut(leader, true, true)
	}),
	networkFault("isolate a follower", true, func(n *nemesis, leader int) error {
		return n.network.Cut(n.follower(leader), true, true)
	}),
	networkFault("unplug the leader", true, func(n *nemesis, leader int) error {
		return n.network.Unplug(leader)
	}),
	networkFault("drop messages from the leader", true, func(n *nemesis, leader int) error {
		return n.network.Cut(leader, true, false)
	}),
	networkFault("drop messages to the leader", true, func(n *nemesis, leader int) error {
		return n.network.Cut(leader, false, true)
	}),
	networkFault("cut the link from the leader to a follower", true, func(n *nemesis, leader int) error {
		f := n.follower(leader)
		return errors.Join(n.network.Drop(leader, f), n.network.Drop(f, leader))
	}),
	networkFault("drop messages from a follower to the leader", true, func(n *nemesis, leader int) error {
		return n.network.Drop(n.follower(leader), leader)
	}),
	networkFault("cut all links", false, func(n *nemesis, leader int) error {
		return errors.Join(n.network.Cut(leader, true, true), n.network.Cut(n.follower(leader), true, true))
	}),
	networkFault(slowLeader, false, func(n *nemesis, leader int) error {
		return n.network.Slow(leader, 300)
	}),
}

const (
	isolateLeader = "isolate the leader"
	slowLeader    = "slow down the leader's network"
)

// networkFault returns a fault that ends when the network is healed.
func networkFault(name string, tolerated bool, start func(n *nemesis, leader int) error) fault {
	f := fault{name: name, network: true, tolerated: tolerated}
	f.start = func(n *nemesis, leader int) (func() error, error) { return n.network.Heal, start(n, leader) }
	return f
}

// run causes one fault after another. It uses each kind once, in random order, before it starts
// again.
func (n *nemesis) run(until time.Duration) {
	var next []fault
	for n.now() < until {
		if len(next) == 0 {
			next = slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !n.possible(f) })
			if len(next) == 0 {
				n.t.Fatalf("-faults %q matches no fault that is possible on this machine", n.only)
			}
			n.rand.Shuffle(len(next), func(i, j int) { next[i], next[j] = next[j], next[i] })
		}
		f := next[0]
		next = next[1:]
		harness.Pause(n.t.Context(), n.between(300*time.Millisecond, 1500*time.Millisecond))
		n.cause(f, n.quorum.Leader(n.t))
		n.counts[f.name]++
	}
}

func (n *nemesis) possible(f fault) bool {
	if f.network && n.network == nil || f.name == slowLeader && !n.canSlow {
		return false
	}
	return strings.Contains(f.name, n.only)
}

// cause causes a fault, ends it after some time, and waits until everything works again. During a
// tolerated fault it first waits for writes.
func (n *nemesis) cause(f fault, leader int) {
	before, _ := n.acknowledged()
	e := event{Fault: f.name, Leader: leader + 1, From: n.now()}
	end, err := f.start(n, leader)
	if err != nil {
		n.t.Fatalf("fault %q: %v", f.name, err)
	}
	if f.tolerated {
		n.waitWrites(before+20+n.rand.IntN(60), maxFault)
	}
	harness.Pause(n.t.Context(), n.between(200*time.Millisecond, 2500*time.Millisecond))
	e.Healed = n.now()
	if err := end(); err != nil {
		n.t.Fatalf("end of fault %q: %v", f.name, err)
	}
	for _, y := range n.quorum.Nodes {
		harness.Eventually(n.t, maxRecovery, "all nodes are ready after the fault "+f.name, y.Ready)
	}
	after, _ := n.acknowledged()
	if !n.waitWrites(after+10, maxRecovery) {
		n.t.Fatalf("fewer than 10 writes in %v after the end of fault %q", maxRecovery, f.name)
	}
	e.Recovered = n.now()
	n.events = append(n.events, e)
}

// waitWrites waits until a number of writes is acknowledged. It returns false after the timeout.
func (n *nemesis) waitWrites(count int, timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		writes, next := n.acknowledged()
		if writes >= count {
			return true
		}
		select {
		case <-next:
		case <-timer.C:
			return false
		}
	}
}

func (n *nemesis) between(least, most time.Duration) time.Duration {
	return least + time.Duration(n.rand.Int64N(int64(most-least)))
}

// follower draws a node other than the leader.
func (n *nemesis) follower(leader int) int { return (leader + 1 + n.rand.IntN(2)) % 3 }

func (n *nemesis) kill(i int) {
	n.quorum.Nodes[i].Kill()
	n.recordExit(i)
}

// recordExit records the end of a process and keeps its log.
func (n *nemesis) recordExit(i int) {
	n.nodeRestarts[i].Add(1)
	n.outputs[i] = append(n.outputs[i], n.quorum.Nodes[i].Process().Output().String())
}

// launcher returns a function that starts nodes at the same time.
func (n *nemesis) launcher(nodes ...int) func() error {
	return func() error {
		for _, i := range nodes {
			n.quorum.Nodes[i].Launch()
		}
		for _, i := range nodes {
			n.quorum.Nodes[i].WaitReady(n.t)
		}
		return nil
	}
}

// output returns the logs of all processes of a node.
func (n *nemesis) output(i int) string {
	return strings.Join(n.outputs[i], "") + n.quorum.Nodes[i].Process().Output().String()
}

// waitApplied waits until every node has applied all acknowledged changes.
func (n *nemesis) waitApplied(ctx context.Context) {
	n.quorum.WaitVoters(n.t, 3)
	p, err := n.quorum.Describe(ctx)
	if err != nil {
		n.t.Fatal(err)
	}
	for i, y := range n.quorum.Nodes {
		goal := fmt.Sprintf("node %d is at offset %d", i+1, p.HighWatermark)
		harness.Eventually(n.t, maxRecovery, goal, func() error {
			offset, _, _, err := y.ImageText()
			if err == nil && offset < p.HighWatermark {
				err = fmt.Errorf("it is at offset %d", offset)
			}
			return err
		})
	}
}
