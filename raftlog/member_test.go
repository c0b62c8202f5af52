package raftlog

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// TestMalformedMembersAreLeftOut prevents that clients are sent to node 0, or to an address that they cannot dial.
func TestMalformedMembersAreLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		servers := []raft.Server{
			initialVoter(0),
			{ID: "malformed", Address: "node7:9093"},
			{ID: initialVoter(7).ID, Address: "no port"},
		}
		if voters := n.votersAmong(localNode{n.Log}.membersOf(servers)); len(voters) != 1 || voters[0].ID != 1 {
			t.Errorf("the voters are %v", voters)
		}
	})
}

func TestNodeWithoutEntriesNamesOnlyThePeersWhoseIDsItKnows(t *testing.T) {
	voters := peersAsVoters([]Peer{{NodeID: AnyNode, Addr: address(0)}, {NodeID: 2, Addr: address(1)}})
	if len(voters) != 1 || voters[0].ID != 2 || !voters[0].Voter {
		t.Errorf("the voters are %v", voters)
	}
}

// TestLeaderReportsTheProgressOfEachMemberOnce checks what DescribeQuorum shows an operator.
func TestLeaderReportsTheProgressOfEachMemberOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, leader := three(t)
		var ends []int64
		leader.Progress(func(_ int32, _ records.UUID, _ bool, end int64, _, _ time.Time) { ends = append(ends, end) })
		if !slices.Equal(ends, slices.Repeat([]int64{leader.EndOffset()}, 3)) {
			t.Errorf("the members are at %v of %d", ends, leader.EndOffset())
		}
	})
}

// TestNodeIsAddedAtTheAddressThatItAdvertises covers an operator who knows a node under another name.
func TestNodeIsAddedAtTheAddressThatItAdvertises(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		leader := c.nodes[0]
		_, err := c.open(1, func(config *Config) {
			config.ClusterID = leader.ClusterID()
			config.Advertise = "advertised:9093"
		})
		must(err)
		for given, want := range map[string]string{address(1): "advertised:9093", address(2): address(2)} {
			if got := leader.askAdvertisedAddress(t.Context(), given); got != want {
				t.Errorf("the node at %s is added at %s", given, got)
			}
		}
	})
}
