package node

// This file connects a standby's controller to the active one, for the clients of dummy brokers.

import (
	"context"
	"fmt"

	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/peers"
	"yakt/records"
)

// callController is controller.Config.CallController.
func (n *Node) callController(ctx context.Context, id int32, request []byte) ([]byte, error) {
	// The address comes from the log, because the image of a copied cluster may still have that of its original.
	voters := records.KRaftVoters{Voters: n.log.Voters()}
	addr, found := voters.Address(id)
	if !found {
		return nil, fmt.Errorf("the address of controller %d is not known yet", id)
	}
	hello := peers.Hello(n.log.ClusterID(), n.settings.NodeID, n.log.DirectoryID().String())
	return n.standbyClient.Call(ctx, hello, addr, request)
}

// catchUpForLogin lets the login of a client of dummy brokers see each acknowledged change of a user. Commands and other
// nodes never wait, because they must get in while the active controller hangs.
func (n *Node) catchUpForLogin(ctx context.Context, clientID string) {
	if clientID == dialer.ClientID || clientID == peers.ClientID || n.whyNoLog() != nil {
		return
	}
	n.controller.CatchUpForLogin(ctx)
}

// answersStandbys reports whether this node serves such calls. It gets RPCs even before it has a log.
func (n *Node) answersStandbys() bool { return n.whyNoLog() == nil && n.controller.HostsDummyBrokers() }
