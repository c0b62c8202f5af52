//go:build unix

package raftlog

import (
	"os/exec"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

// TestStallOfAllNodesIsNoSilence stops this process, with its three nodes, for three times as long
// as a leader may be silent. It runs in real time.
func TestStallOfAllNodesIsNoSilence(t *testing.T) {
	tier.Gate(t)
	c := emptyCluster(t, 3)
	for i := range c.nodes {
		_, err := c.tryStart(i, func(config *Config) {
			config.silenceTimeout, config.LeaderTimeout = time.Second, time.Minute // raft's lease does not end meanwhile
			config.Peers = peersOf([]int{0}[:min(i, 1)]...)
		})
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			c.nodes[0].lead()
		}
		c.awaitVoters(c.nodes[0], []int32{1, 2, 3}[:i+1]...)
	}
	l := c.nodes[0]
	term, _ := l.Leading()
	if out, err := exec.Command("sh", "-c", "kill -STOP $PPID; sleep 3; kill -CONT $PPID").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, value := range []string{"1", "2"} {
		l.set("a", value)
		for _, n := range c.nodes {
			n.awaitEndOf(l)
		}
	}
	c.mustStillLead(l, term)
	for i := range c.nodes[:2] {
		if err := l.wait(l.raft.RemoveServer(serverID(c.nodes[2-i].self), 0, 0)); err != nil {
			t.Fatal(err) // a leader without its majority would be slow to stop
		}
	}
}
