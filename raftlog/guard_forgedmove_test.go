package raftlog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

// forgeMove tells a node, in the name of a server, that the server runs at another address.
func (c *cluster) forgeMove(to *node, as raft.ServerID, address string) quorum.Reply {
	c.t.Helper()
	conn, err := c.net.dialer("stranger")(c.t.Context(), to.config.Advertise)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	if _, err := link.Greet(conn, link.Hello{Cluster: to.ClusterID(), From: as}); err != nil {
		c.t.Fatal(err)
	}
	reply, err := exchange(conn, quorum.Request{Kind: quorum.Moved, Address: address})
	if err != nil {
		c.t.Fatal(err)
	}
	return reply
}

// TestForgedMoveOfTheLeaderIsIgnored also checks that the forged address deposes no leader. A port
// that refuses connections there would otherwise look like the leader's end.
func TestForgedMoveOfTheLeaderIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		term, _ := l.Leading()
		c.net.listen("closed:1").Close()
		others := c.others(l)
		for _, i := range others {
			c.forgeMove(c.nodes[i], serverID(l.self), "closed:1")
			if got := c.nodes[i].voterAddresses(); !sameSet(got, []string{address(0), address(1), address(2)}) {
				t.Errorf("node %d finds the voters at %v", i+1, got)
			}
		}
		if c.forge(c.nodes[others[0]], c.ids[others[1]].ID, uint64(term)+1) {
			t.Error("a forged vote is granted")
		}
		if now, leads := l.Leading(); !leads || now != term {
			t.Error("the leader has changed")
		}
	})
}

// TestForgedMovesPreventNoElection sends them all the time while no node leads.
func TestForgedMovesPreventNoElection(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for i := range c.nodes {
			c.stop(i)
		}
		c.moveTo(1, address(1))
		c.moveTo(2, address(2))
		start := time.Now()
		for i := 0; time.Since(start) < 10*time.Second; i++ {
			forged := fmt.Sprintf("forged%d:1", i)
			c.forgeMove(c.nodes[1], serverID(c.nodes[2].self), forged)
			c.forgeMove(c.nodes[2], serverID(c.nodes[1].self), forged)
			time.Sleep(time.Millisecond) // virtual
		}
		_, leads1 := c.nodes[1].Leading()
		if _, leads2 := c.nodes[2].Leading(); !leads1 && !leads2 {
			t.Error("no node leads during the attack")
		}
	})
}
