package combined

// This file keeps the former voters with YAKt's leader after a take-over. A combined node that loses its leader
// asks only the addresses in its own file. Those are the other combined nodes, none of which would know the new one.
// A combined node is a process of Apache Kafka that is broker and controller in one. The take-over has retired it: its
// log says that it is no voter any more.

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/controller"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire"
)

// Announce tells the combined nodes at some addresses who leads, until ctx ends. node is this node's controller, and
// voters returns the voters of YAKt's quorum.
//
// The addresses must come from this node's own file, so that a copy of a cluster cannot reach its
// original. Every node announces, because the leader's file may no longer have them.
func (c Caller) Announce(
	ctx context.Context, addrs []string, node *controller.Controller, voters func() []records.Voter, logger *slog.Logger,
) {
	var announcing sync.WaitGroup
	for _, addr := range addrs {
		a := announcer{caller: c, node: node, voters: voters, logger: logger.With("address", addr)}
		announcing.Go(func() { c.repeat(ctx, addr, fastPollInterval, a.announce) })
	}
	announcing.Wait()
}

// announcer keeps one combined node with YAKt's leader.
type announcer struct {
	caller Caller
	// node is the controller of this node, which knows the leader.
	node *controller.Controller
	// voters returns the voters of YAKt's quorum, with their addresses.
	voters func() []records.Voter
	logger *slog.Logger

	// checkedEpoch is the epoch of YAKt's leader when the combined node was last asked whom it follows.
	checkedEpoch int32
	// checkedAt is when that was.
	checkedAt time.Time
	// warned says that the log has a warning of the combined node's own leader, and that it has had one ever since.
	warned bool
}

// announce tells the combined node the leader if it does not know it. It asks at once after an election, and
// otherwise once in a pollInterval.
func (a *announcer) announce(ctx context.Context, conn net.Conn) error {
	leaderID, epoch := a.node.Leader()
	voters := a.voters()
	img := a.node.Image()

	// An epoch is announced only once it has a committed record, and its leader a known address.
	leader := slices.IndexFunc(voters, func(v records.Voter) bool { return v.ID == leaderID })
	if leader < 0 || img.Epoch() != epoch {
		return nil
	}
	if epoch == a.checkedEpoch && time.Since(a.checkedAt) < pollInterval {
		return nil
	}
	a.checkedEpoch = epoch
	a.checkedAt = time.Now()

	itsLeader, itsEpoch, err := wire.AskLeader(ctx, conn)
	if err != nil {
		return err
	}
	_, apacheLeads := img.Broker(itsLeader)
	if apacheLeads && !a.warned {
		a.logger.Warn("a combined node follows one of Apache's controllers, and not YAKt", "leader", itsLeader,
			"advice", "the combined node may have lost its metadata log directory; `yakt migrate status` has the next step")
	}
	a.warned = apacheLeads

	lacksLeader := itsEpoch < epoch || (itsEpoch == epoch && itsLeader < 0)
	if !lacksLeader || !sharesHistory(img, itsLeader, itsEpoch) {
		return nil
	}
	_, err = a.caller.beginEpoch(ctx, conn, voters[leader], epoch)
	return err
}

// sharesHistory reports whether a combined node with this leader and epoch has been retired for the log of an image.
// Only such a node may be told the leader.
func sharesHistory(img *image.Image, leader, epoch int32) bool {
	// A quorum that was restored from a backup must not depose a leader of Apache.
	if _, apacheLeads := img.Broker(leader); apacheLeads {
		return false
	}

	// A node below the epoch of the retirement may have been formatted again, and would halt on this log. One that has
	// only missed the take-over learns of it from the others.
	var retirementEpoch int32
	if continuation := datadir.LastContinuation(img); continuation != nil {
		retirementEpoch = continuation.LastEpoch
	}
	return epoch >= retirementEpoch
}
