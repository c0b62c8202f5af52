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
