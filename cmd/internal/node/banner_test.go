package node

import (
	"math"
	"testing"
)

func TestSuggestedBrokerIDIsValid(t *testing.T) {
	for id, want := range map[int32]string{1: "node.id=101", math.MaxInt32: "node.id=2147483547"} {
		if got := (banner{nodeID: id}).brokerProperties(); got[1] != want {
			t.Errorf("%q, want %q", got[1], want)
		}
	}
}

func TestSuggestedBrokerIDIsFree(t *testing.T) {
	if got := (banner{nodeID: 1, controllers: []int32{102, 1, 101}}).brokerProperties(); got[1] != "node.id=103" {
		t.Error(got[1])
	}
}
