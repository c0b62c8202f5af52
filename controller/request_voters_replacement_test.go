package controller

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// logWithSeat keeps a seat for node 3 until an operator removes a member.
type logWithSeat struct {
	*fakeLog
	ended atomic.Bool
}

func (l *logWithSeat) Seats() []records.Voter {
	if l.ended.Load() {
		return nil
	}
	return []records.Voter{fakeVoter(3, "three.example")}
}

func (l *logWithSeat) RemoveVoter(ctx context.Context, id int32, directory records.UUID) error {
	l.ended.Store(true)
	return l.fakeLog.RemoveVoter(ctx, id, directory)
}

func TestReplacedVoterIsListedOnceUntilItVotesOrIsRemoved(t *testing.T) {
	old := fakeMember{voter: fakeVoter(3, "three.example"), votes: true, answered: time.UnixMilli(9), caught: time.UnixMilli(9)}
	promoted := old
	promoted.voter.DirectoryID = records.UUID{33}
	joining := promoted
	joining.votes = false

	for name, steps := range map[string][][]fakeMember{
		"vacant":   {{old}, nil},
		"joining":  {{old}, nil, {joining}},
		"promoted": {{old}, nil, {joining}, {promoted}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := New(testConfig())
			l := newFakeLog(c)
			c.Start(&logWithSeat{fakeLog: l})
			defer l.close()
			defer c.Close()
			awaitActive(t, c, l)

			removal := removeVoterRequest(3)
			for i, members := range steps {
				l.setOthers(members...)
				time.Sleep(time.Second) // virtual
				reelect(t, c, l, int32(i+2))

				got := handle[*kmsg.DescribeQuorumResponse](t, c, describeQuorumRequest()).Topics[0].Partitions[0]
				if len(got.CurrentVoters) != 2 || len(got.Observers) != 0 {
					t.Fatalf("%s, step %d: %+v", name, i, got)
				}
				listed := got.CurrentVoters[1]
				votes := len(members) > 0 && members[0].votes
				if caughtUp := listed.LastCaughtUpTimestamp >= 0; caughtUp != votes {
					t.Errorf("%s, step %d: it votes: %v, but is listed as %+v", name, i, votes, listed)
				}
				removal.VoterDirectoryID = listed.ReplicaDirectoryID
			}

			if why, err := changeVoters(t, c, removal); err != nil || !slices.Equal(loggedVoters(c), []int32{1}) {
				t.Errorf("%s: after the removal the voters are %v: %v %s", name, loggedVoters(c), err, why)
			}
		})
	}
}

// TestEachNodeOfAnEmptiedQuorumSeesABrokerAhead has a broker that is not registered, and may lack its ACLs.
func TestEachNodeOfAnEmptiedQuorumSeesABrokerAhead(t *testing.T) {
	for _, test := range []struct{ standby, guarded, otherID bool }{
		{}, {standby: true}, {guarded: true}, {standby: true, guarded: true}, {standby: true, otherID: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, l := start(t)
			if test.guarded {
				c, l = startGuarded(t)
			}
			l.setOthers(fakeMember{voter: fakeVoter(2, "other.example"), votes: true})
			if test.standby {
				l.elect(2)
			}

			req := fetchRequest(18, 7, 1000, 7)
			if test.otherID {
				req.ClusterID = new("other")
			}
			for want := range 2 { // One Fetch shows nothing.
				time.Sleep(4 * time.Second) // virtual
				resp, err := c.Handle(t.Context(), kafkaNode, req)
				if err != nil || resp.(*kmsg.FetchResponse).ErrorCode == kerr.ClusterAuthorizationFailed.Code {
					t.Errorf("%+v: the broker halts: %v", test, err)
				}
				if got := c.BrokersAhead(); len(got) != want {
					t.Errorf("%+v: after %d requests, the node has seen %+v", test, want+1, got)
				}
			}

			time.Sleep(time.Minute) // virtual
			if got := c.BrokersAhead(); len(got) > 0 {
				t.Errorf("%+v: a broker that has gone is still seen: %+v", test, got)
			}
		})
	}
}
