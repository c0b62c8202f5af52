package raftlog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"yakt/records"
)

// These tests have logs without a common range of offsets, so no checksum can compare them.

// forkWithinATerm lets the snapshots of the volumes elect a leader for a term that the survivor has seen
// too. Both sides then have equal terms at equal indexes, and raft cannot tell their entries apart.
// before writes the changes that only the survivor keeps.
func forkWithinATerm(t *testing.T, before func(c rewinding, leader *node)) (rewinding, *node) {
	c := newRewinding(t)
	before(c, c.letLead(1, 0, 1, 2))
	c.converge()
	term := c.nodes[survivor].raft.CurrentTerm()

	leader := c.rewind()
	if other := leader.raft.CurrentTerm(); other != term {
		t.Fatalf("the survivor is in term %d, but the other side in term %d", term, other)
	}
	return c, leader
}

func (c rewinding) mustHaveNoCommonRange(leader *node) {
	c.t.Helper()
	start := c.nodes[survivor].StartOffset()
	if start < leader.EndOffset() {
		c.t.Fatalf("the survivor's log starts at %d, and the leader's ends at %d", start, leader.EndOffset())
	}
}

func TestNodeThatHasCompactedAllOfItsLeadersLogIsQuarantined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := forkWithinATerm(t, func(c rewinding, leader *node) {
			c.acknowledge(50)
			c.compact(leader, survivor)
		})
		c.mustHaveNoCommonRange(leader)

		c.mustQuarantineSurvivor(readAll(t, c.nodes[survivor].Log, 1<<20))
		c.mustHealFrom(survivor, "late")
	})
}

// forkAtOtherOffsets gives the survivor few large batches, and the other side more entries with fewer records.
// The leader still sends from the start of its term, which the survivor has compacted, so no request shows that.
func forkAtOtherOffsets(t *testing.T) (rewinding, *node) {
	c, leader := forkWithinATerm(t, func(c rewinding, leader *node) {
		var many []records.Record
		for i := range 500 {
			many = append(many, config("filler", fmt.Sprint(i)))
		}
		leader.mustAppend(leader.batch("late", "acknowledged", many...))
		c.compact(leader, survivor)
	})
	for i := range 30 {
		leader.set("after", fmt.Sprint(i))
	}
	c.mustHaveNoCommonRange(leader)
	return c, leader
}

func TestLogAtOtherOffsetsThanAMajorityIsQuarantined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := forkAtOtherOffsets(t)
		c.mustQuarantineSurvivor(readAll(t, c.nodes[survivor].Log, 1<<20))
		c.mustHealFrom(survivor, "late")
	})
}

// TestLogAtOtherOffsetsIsReportedUntilAMajorityDecides follows the remedy of LOGS_DIFFER.
func TestLogAtOtherOffsetsIsReportedUntilAMajorityDecides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := forkAtOtherOffsets(t)
		n := c.nodes[survivor]
		follower := c.others(leader)[0]
		c.net.unblock(address(survivor), leader.config.Advertise)
		c.net.unblock(leader.config.Advertise, address(survivor))
		await(t, n, "a difference", func() bool { return n.Standing().Differing[leader.config.NodeID] != "" })
		time.Sleep(15 * time.Second) // virtual
		c.mustNotBeQuarantined(0, 1, 2)

		c.net.unblock(address(survivor), address(follower))
		c.net.unblock(address(follower), address(survivor))
		await(t, n, "a quarantine", func() bool { return n.QuarantineReason() != "" })
		c.mustNotBeQuarantined(0, 1)
	})
}

// TestFollowerThatIsFarBehindIsNotJudged keeps raft's requests from a follower, whose own calls still work.
func TestFollowerThatIsFarBehindIsNotJudged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRewinding(t)
		leader := c.nodes[0]
		behind := c.nodes[survivor]
		for i := range 2 {
			c.net.block(address(i), address(survivor))
		}
		for range 3 {
			c.compact(leader, 0, 1)
		}
		if behind.EndOffset() >= leader.StartOffset() {
			t.Fatalf("the follower is at %d, and the leader's log starts at %d", behind.EndOffset(), leader.StartOffset())
		}

		for range 30 {
			time.Sleep(time.Second) // virtual
			for _, n := range c.nodes {
				if differing := n.Standing().Differing; len(differing) > 0 {
					t.Fatalf("node %d reports %v", n.config.NodeID, differing)
				}
			}
		}

		c.net.isolate(address(survivor), false)
		c.converge()
		c.mustNotBeQuarantined(0, 1, 2)
	})
}
