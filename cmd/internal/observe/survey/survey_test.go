package survey

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"yakt/cmd/internal/connect/client"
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

func TestHungVoterIsAwaitedOnlyIfNeededOrWithoutAMajority(t *testing.T) {
	addrs := map[int32]string{}
	quorum := &client.Quorum{Leader: 1}
	for id := int32(1); id <= 3; id++ {
		addrs[id] = fmt.Sprintf("node:%d", id)
		quorum.Members = append(quorum.Members, client.Member{ID: id, Votes: true, Endpoints: []string{"C://" + addrs[id]}})
	}

	for _, tc := range []struct {
		name         string
		leaderOfTwo  int32
		needed, want bool
	}{
		{name: "a majority follows", leaderOfTwo: 1},
		{name: "it is needed", leaderOfTwo: 1, needed: true, want: true},
		{name: "it may be the new leader", leaderOfTwo: 3, want: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ask := func(ctx context.Context, r *Reply) error {
				switch r.Member.ID {
				case 1:
					r.Leader, r.Quorum = 1, quorum
				case 2:
					r.Leader = tc.leaderOfTwo
				case 3:
					<-ctx.Done()
					return ctx.Err()
				}
				r.Member.Reachable = true
				return nil
			}
			s := TakeFrom(t.Context(), addrs, ask, func(client.Member) bool { return tc.needed })
			if awaited := time.Since(s.Began) >= Timeout; awaited != tc.want || s.Replies[3].Member.Reachable {
				t.Errorf("%s: awaited is %t, and the reply is %+v", tc.name, awaited, s.Replies[3])
			}
		})
	}
}
