package combined

import (
	"errors"
	"testing"

	"yakt/cmd/internal/connect/client"
)

// TestFailedFetchBeforeTheVoteNamesItsCause has a node whose settings name no server to fetch from.
func TestFailedFetchBeforeTheVoteNamesItsCause(t *testing.T) {
	n, won := elected(t)
	n.update(func(s *sharedState) { s.fetchErr = nil }) // it has followed a leader until now

	err := n.catchUpBeforeVote(t.Context(), &ballot{voters: won.voters})
	if !errors.Is(err, client.ErrNoServer) {
		t.Errorf("the attempt ends with %v", err)
	}
}
