package combined

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/peers"
	"yakt/controller"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire"
)

// Announce tells the combined nodes at some addresses who leads, until ctx ends. They look for a new leader
// only at each other's addresses, where nobody would know it.
//
// The addresses must come from this node's own file, so that a copy of a cluster cannot reach its
// original. Every node announces, because the leader's file may no longer have them.
func (c Caller) Announce(ctx context.Context, addrs []string, node *controller.Controller, voters func() []records.Voter) {
	peers.All(addrs, func(addr string) bool {
		var told int32
		var asked time.Time
		c.repeat(ctx, addr, pollInterval/10, func(ctx context.Context, conn net.Conn) error {
			id, epoch := node.Leader()
			all, img := voters(), node.Image()
			i := slices.IndexFunc(all, func(v records.Voter) bool { return v.ID == id })
			if i < 0 || img.Epoch() != epoch || epoch == told && time.Since(asked) < pollInterval {
				return nil
			}
			told, asked = epoch, time.Now()
			knows, in, err := wire.AskLeader(ctx, conn)
			if err == nil && sharesHistory(img, knows, in) && (in < epoch || in == epoch && knows < 0) {
				_, err = c.beginEpoch(ctx, conn, all[i], epoch)
			}
			return err
		})
		return true
	})
}

// sharesHistory reports whether a node with this leader and epoch has been retired for the log of an image. One
// that was formatted again would halt on that log, and a cluster that Apache leads must not be deposed by a
// restore. A node that has only missed the take-over learns of it from the others.
func sharesHistory(img *image.Image, leader, epoch int32) bool {
	retired := cmp.Or(datadir.LastContinuation(img), new(records.Continuation)).LastEpoch
	_, apacheLeads := img.Broker(leader)
	return epoch >= retired && !apacheLeads
}
