package peers

// This file has the RPC KindIdentify, with which `yakt quorum add` learns the ids of a node that it cannot dial itself. The
// relay does not serve for that, because it only leads to voters.

import (
	"context"
	"net"

	"yakt/raftlog"
	"yakt/raftlog/link"
)

// Identify asks a controller which node runs at an address.
const Identify = RPC[string, Identified](KindIdentify)

// Identified is the response to Identify.
type Identified struct {
	Node raftlog.Identity `json:"node"`
	// Failure says why Node is not set.
	Failure string `json:"failure,omitempty"`
}

// IdentifyAnswerer returns the serving end of Identify. dial is how the node connects to other controllers.
func IdentifyAnswerer(dial link.Dialer) raftlog.Answerer {
	return Identify.Handler(func(ctx context.Context, addr string, from raftlog.Sender) *Identified {
		// With this permission, AddRaftVoter makes a controller send the same handshake to any address.
		if !from.Operator {
			return &Identified{Failure: "this requires the ALTER permission on the cluster"}
		}

		ctx, cancel := context.WithTimeout(ctx, Timeout)
		defer cancel()
		var response Identified
		err := Dialing(dial)(ctx, addr, func(conn net.Conn) (err error) {
			response.Node, err = raftlog.Identify(conn)
			return err
		})
		if err != nil {
			return &Identified{Failure: err.Error()}
		}
		return &response
	})
}
