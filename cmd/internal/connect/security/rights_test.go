package security

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire/sasl"
)

// nodeWithAlice is a controller and its log. Its image has the user alice, and its log an uncommitted deletion of her.
type nodeWithAlice struct {
	image    atomic.Pointer[image.Image]
	leader   int32
	replayed bool
	readErr  error
	reads    int
}

func newNodeWithAlice() (*nodeWithAlice, *Users) {
	n := &nodeWithAlice{leader: -1}
	n.image.Store(new(image.Image))
	n.apply(&records.UserScramCredential{Name: "alice", Mechanism: image.ScramSHA512})
	return n, &Users{controller: n}
}

func (n *nodeWithAlice) apply(r records.Record) {
	edit := n.Image().Edit()
	edit.Replay(r, 0)
	n.image.Store(edit.Image())
}

func (n *nodeWithAlice) Image() *image.Image                  { return n.image.Load() }
func (n *nodeWithAlice) Leader() (id, epoch int32)            { return n.leader, 1 }
func (n *nodeWithAlice) Replayed() bool                       { return n.replayed }
func (n *nodeWithAlice) Member() bool                         { return true }
func (n *nodeWithAlice) Voters() []records.Voter              { return nil }
func (n *nodeWithAlice) StoredVersion() raftlog.StoredVersion { return raftlog.StoredVersion{} }

func (n *nodeWithAlice) ReadStored(_ records.SnapshotID, visit func(records.Batch, bool) error) error {
	n.reads++
	b := records.NewBatchBuilder(1, 1, 0)
	err := b.Add(&records.RemoveUserScramCredential{Name: "alice", Mechanism: image.ScramSHA512}, 0)
	return errors.Join(err, n.readErr, visit(b.Batch(), false))
}

func knowsAlice(t *testing.T, u *Users) bool {
	_, known, _ := u.User(t.Context(), sasl.ScramSHA512, "alice")
	return known
}

func TestUncommittedDeletionCountsOnlyWithoutACurrentImage(t *testing.T) {
	unreadable := errors.New("the disk has failed")
	for name, c := range map[string]struct {
		leader   int32
		replayed bool
		readErr  error
		want     bool
	}{
		"in a quorum":                  {2, true, nil, true},
		"after the loss of its leader": {-1, true, nil, false},
		"after a start":                {-1, false, nil, false},
		"while it catches up":          {2, false, nil, false},
		"unreadable after a start":     {-1, false, unreadable, false},
		"unreadable after its replay":  {-1, true, unreadable, true},
	} {
		n, u := newNodeWithAlice()
		n.leader, n.replayed, n.readErr = c.leader, c.replayed, c.readErr
		u.SetStoredLog(n)
		u.SetLog(n)
		if got := knowsAlice(t, u); got != c.want {
			t.Errorf("%s: alice is known: %v", name, got)
		}
		if isCurrent := c.leader >= 0 && c.replayed; (u.ProvisionalRights() == nil) != isCurrent {
			t.Errorf("%s: the rights of a caller are %v", name, u.ProvisionalRights())
		}
	}
}

func TestSnapshotGrantsNothingBeforeTheLogIsRead(t *testing.T) {
	_, u := newNodeWithAlice()
	open, _ := access.New("", "true")
	if knowsAlice(t, u) || open.Allowed(u.Rights(), access.Caller{Principal: access.Anonymous}, access.Alter, access.Cluster) {
		t.Error("the node has trusted its snapshot")
	}
}

func TestLogIsReadAgainOnlyAfterAChange(t *testing.T) {
	n, u := newNodeWithAlice()
	u.SetStoredLog(n)
	u.Rights()
	u.Rights()
	n.apply(&records.UserScramCredential{Name: "bob", Mechanism: image.ScramSHA512})
	if _, found := u.Rights().ScramCredential("bob", image.ScramSHA512); !found || n.reads != 2 {
		t.Errorf("%d reads, and bob is known: %v", n.reads, found)
	}
}

func TestCommitIsSyncedAfterEachChangeOfRightsAndNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, u := newNodeWithAlice()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var syncs atomic.Int32
		go u.SyncRights(ctx, func() error { syncs.Add(1); return nil })
		time.Sleep(time.Minute)

		for record, want := range map[records.Record]int32{
			&records.NoOp{}:                         0,
			&records.UserScramCredential{Name: "u"}: 1,
			&records.DelegationToken{TokenID: "t"}:  1,
			&records.AccessControlEntry{Host: "*"}:  1,
		} {
			syncs.Store(0)
			n.apply(record)
			time.Sleep(time.Minute)
			if got := syncs.Load(); got != want {
				t.Errorf("%d syncs after %T, want %d", got, record, want)
			}
		}
	})
}
