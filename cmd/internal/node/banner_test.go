package node

import (
	"math"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
)

func TestSuggestedBrokerIDIsValid(t *testing.T) {
	t.Parallel()
	for id, want := range map[int32]string{1: "node.id=101", math.MaxInt32: "node.id=2147483547"} {
		if got := (banner{settings: config.Settings{NodeID: id}}).brokerProperties(); got[1] != want {
			t.Errorf("%q, want %q", got[1], want)
		}
	}
}

func TestSuggestedBrokerIDIsFree(t *testing.T) {
	t.Parallel()
	b := banner{settings: config.Settings{NodeID: 1}, controllers: []int32{102, 1, 101}}
	if got := b.brokerProperties(); got[1] != "node.id=103" {
		t.Error(got[1])
	}
}

func TestQuorumNamesAllControllersAndKeepsTheReplicasOfOffsets(t *testing.T) {
	t.Parallel()
	s := config.Settings{NodeID: 2, Listener: config.Listener{Advertise: "b:1"}}
	got := banner{settings: s, otherVoters: map[int32]string{1: "a:1", 3: "c:1"}}.brokerProperties()
	if !slices.Contains(got, "controller.quorum.bootstrap.servers=a:1,b:1,c:1") ||
		strings.Contains(strings.Join(got, "\n"), "replication.factor") {
		t.Error(got)
	}
}
