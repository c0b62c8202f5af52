package takeover

// This file has the one RPC of a take-over, by which nodes and commands ask a controller how far it is. It is part of
// YAKt's own protocol between controllers. Both ends may run different releases, so its number and its JSON names
// must stay.

import (
	"context"
	"errors"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/agreement"
	"yakt/raftlog"
)

// StatusRPC asks a node for its Status. The request is true if the caller's own status has changed.
const StatusRPC peers.RPC[bool, Status] = peers.KindTakeOver

// A Role says what runs at the address of a controller.
type Role = agreement.Role

// The roles that a Status can have. Package agreement explains them.
const (
	Apache   = agreement.Apache
	Waiting  = agreement.Waiting
	RoleYAKt = agreement.RoleYAKt
)

// Status is how far one controller has come in a migration. Of Apache's controllers, only the Role is known.
type Status struct {
	Role    Role   `json:"role"`
	NodeID  int32  `json:"nodeId"`
	Cluster string `json:"clusterId"`
	// Epoch is the leader epoch of YAKt's quorum.
	Epoch int32 `json:"epoch"`
	// Voters are those of Apache's quorum, if this node has replaced one of them.
	Voters []agreement.Voter `json:"voters"`
	// Places are the points at which other controllers have continued the log of YAKt's quorum.
	Places []agreement.Place `json:"continued,omitempty"`
	// Replaying means that the node does not know the Places yet, so nobody can judge its quorum by this answer.
	Replaying bool `json:"replaying,omitempty"`

	// Combined is nil unless the node runs beside combined nodes.
	Combined *Combined `json:"combined,omitempty"`

	// State has the node's log and its vote. Only a waiting node has it, and the fields below.
	State agreement.State `json:"state,omitzero"`
	// Rehearsed says that the node has passed a rehearsal with Apache's quorum.
	Rehearsed bool `json:"rehearsed"`
	// WhyNot tells the operator why not to go on. If it is empty, the next controller may be replaced.
	WhyNot string `json:"whyNot"`
	// Reason says for programs what keeps the node from winning or joining.
	Reason agreement.Reason `json:"reason,omitempty"`
}

// Combined is the part of a Status about a take-over from combined nodes, which are both broker and controller.
type Combined struct {
	// Nodes are the combined nodes.
	Nodes []agreement.Voter `json:"nodes"`
	// Servers are the controllers' addresses in the node's file. Nodes is empty until the node has read its log, and
	// these then stand for it.
	Servers []string `json:"servers,omitempty"`
	// Peers are YAKt's nodes, beginning with the one that answers.
	Peers []agreement.Voter `json:"peers"`
	// Listeners has, by the id of a combined node, the lines about listeners that its file needs as a plain broker.
	Listeners map[int32][]string `json:"listeners"`

	// Step says how far the running attempt to take over is. It is empty if none is running.
	Step string `json:"step,omitempty"`
	// Failure says why the last attempt has failed.
	Failure string `json:"failure,omitempty"`
	// Retired says that the node's copy of the log ends with the records that retire the old voters.
	Retired bool `json:"retired,omitempty"`
}

// Addresses returns the addresses of the combined nodes, as far as the node knows them.
func (c *Combined) Addresses() []string {
	if len(c.Nodes) == 0 {
		return c.Servers
	}

	var addrs []string
	for _, node := range c.Nodes {
		addrs = append(addrs, node.Address)
	}
	return addrs
}

// Answer returns the handler of StatusRPC. It calls changed if the caller has news. An unauthenticated caller gets
// no answer.
func Answer(status func() Status, changed func()) raftlog.Answerer {
	return StatusRPC.Handler(func(_ context.Context, hasNews bool, from raftlog.Sender) *Status {
		if from.Unknown {
			return nil
		}
		if hasNews {
			changed()
		}
		return new(status())
	})
}

// Ask returns the status of the controller at an address, which may be one of Apache's. hasNews tells a node that the
// caller's own status has changed.
func Ask(ctx context.Context, from peers.Caller, addr string, hasNews bool) (Status, error) {
	// Apache's controllers do not speak YAKt's protocol, so a request of Kafka's finds out first who is there.
	isApache, err := security.ProbeApacheWith(ctx, from.Open, addr)
	if isApache || err != nil {
		return Status{Role: Apache, NodeID: -1}, err
	}

	status, err := StatusRPC.Call(ctx, from, addr, hasNews)
	if errors.Is(err, peers.ErrUnknownRPC) {
		err = errors.New("it has rolled back, or is stopping")
	}
	return status, err
}
