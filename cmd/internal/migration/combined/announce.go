package combined

import (
	"context"
	"net"
	"slices"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/controller"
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
		c.repeat(ctx, addr, pace/10, func(ctx context.Context, conn net.Conn) error {
			id, epoch := node.Leader()
			all := voters()
			i := slices.IndexFunc(all, func(v records.Voter) bool { return v.ID == id })
			if i < 0 || epoch == told && time.Since(asked) < pace {
				return nil
			}
			told, asked = epoch, time.Now()
			knows, in, err := wire.AskLeader(ctx, conn)
			_, apacheLeads := node.Image().Broker(knows) // then this quorum may be a restore by mistake
			if err == nil && !apacheLeads && (in < epoch || in == epoch && knows < 0) {
				_, err = c.begin(ctx, conn, all[i], epoch)
			}
			return err
		})
		return true
	})
}
