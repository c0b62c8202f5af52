package node

import (
	"math"
	"slices"
	"strings"
	"testing"
)

func TestSuggestedBrokerIDIsValid(t *testing.T) {
	t.Parallel()
	for id, want := range map[int32]string{1: "node.id=101", math.MaxInt32: "node.id=2147483547"} {
		if got := (banner{nodeID: id}).brokerProperties(); got[1] != want {
			t.Errorf("%q, want %q", got[1], want)
		}
	}
}

func TestSuggestedBrokerIDIsFree(t *testing.T) {
	t.Parallel()
	if got := (banner{nodeID: 1, controllers: []int32{102, 1, 101}}).brokerProperties(); got[1] != "node.id=103" {
		t.Error(got[1])
	}
}

func TestQuorumNamesAllControllersAndKeepsTheReplicasOfOffsets(t *testing.T) {
	t.Parallel()
	got := banner{nodeID: 2, advertise: "b:1", voters: map[int32]string{1: "a:1", 3: "c:1"}}.brokerProperties()
	if !slices.Contains(got, "controller.quorum.bootstrap.servers=a:1,b:1,c:1") ||
		strings.Contains(strings.Join(got, "\n"), "replication.factor") {
		t.Error(got)
	}
}
