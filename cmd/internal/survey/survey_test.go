package survey

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"yakt/cmd/internal/client"
)

func TestNewestLeaderSaysWhoTheVotersAre(t *testing.T) {
	quorums := map[string]*client.Quorum{
		"one:1": {Leader: 1, Epoch: 2, Members: []client.Member{
			{ID: 1, Votes: true, Leads: true, Endpoints: []string{"INNER://down:1", "OUTER://one:1"}},
			{ID: 2, Votes: true, Endpoints: []string{"INNER://down:1"}},
			{ID: 4, Votes: true, Endpoints: []string{"INNER://new:1"}},
		}},
		"removed:1": {Leader: 3, Epoch: 1},
	}
	s := Take(t.Context(), map[int32]string{1: "one:1", 2: "former:1", 3: "removed:1"}, func(_ context.Context, r *Reply) error {
		r.Quorum = quorums[r.Member.Address]
		r.Member.Reachable = r.Member.Address != "down:1"
		return nil
	})

	var got []string
	for _, m := range s.Facts().Members {
		got = append(got, fmt.Sprintf("%d %s %s %t", m.ID, m.Role, m.Address, m.Reachable))
	}
	if want := []string{"1 leader one:1 true", "2 voter down:1 false", "4 voter new:1 true"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if serving := slices.Sorted(maps.Keys(s.Fetches())); !slices.Equal(serving, []int32{1, 4}) {
		t.Errorf("the fetches of %v count; want those of the nodes that have answered", serving)
	}
}
