package takeover

import (
	"context"
	"errors"

	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/raftlog"
)

// Question asks a node for its Status. It is true if that of the caller has changed.
const Question peers.RPC[bool, Status] = 200

// A Role says what runs at the address of a controller.
type Role = agreement.Role

// The roles.
const (
	Apache  = agreement.Apache
	Waiting = agreement.Waiting
	Running = agreement.Running
)

// Status is the place of one controller in a migration. Of Apache's, only the Role is known.
type Status struct {
	Role    Role   `json:"role"`
	NodeID  int32  `json:"nodeId"`
	Cluster string `json:"clusterId"`
	Epoch   int32  `json:"epoch"` // of YAKt's quorum
	// Voters are those of Apache's quorum, if this node has replaced one of them.
	Voters []agreement.Voter `json:"voters"`
	// Places are those at which the log of YAKt's quorum was continued. Older releases show none.
	Places []agreement.Place `json:"continued,omitempty"`
	// Replaying means that the node does not know them yet, so it is no guide to its quorum.
	Replaying bool `json:"replaying,omitempty"`

	Combined *Combined `json:"combined,omitempty"` // nil unless the node runs beside combined nodes

	// Only a waiting node has these.
	State     agreement.State  `json:"state,omitzero"`
	Rehearsed bool             `json:"rehearsed"`
	WhyNot    string           `json:"whyNot"` // empty: the next controller may be replaced
	Reason    agreement.Reason `json:"reason,omitempty"`
}

// Combined is the part of a Status about a take-over from combined nodes.
type Combined struct {
	Nodes []agreement.Voter `json:"nodes"`
	Peers []agreement.Voter `json:"peers"` // YAKt's nodes, beginning with this one
	// Listeners has the lines of a node's file without its controller, by the node's id.
	Listeners map[int32][]string `json:"listeners"`

	Step    string `json:"step,omitempty"`    // of the attempt that is running
	Failure string `json:"failure,omitempty"` // of the last attempt
	Retired bool   `json:"retired,omitempty"` // its copy of the log ends with a retirement
}

// Answer returns the answerer of Question. It calls changed if the caller has news.
func Answer(status func() Status, changed func()) raftlog.Answerer {
	return Question.Handler(func(_ context.Context, news bool, from raftlog.Sender) *Status {
		if from.Unknown {
			return nil
		}
		if news {
			changed()
		}
		return new(status())
	})
}

// Ask returns the status of the controller at an address, which may be one of Apache's.
func Ask(ctx context.Context, from peers.Caller, addr string, news bool) (Status, error) {
	if isApache, err := security.ProbeApache(ctx, addr, from.TLS); isApache || err != nil {
		return Status{Role: Apache, NodeID: -1}, err
	}
	s, err := Question.Call(ctx, from, addr, news)
	if errors.Is(err, peers.ErrUnknownRPC) {
		err = errors.New("it runs a release of YAKt without --take-over, has handed back, or is stopping")
	}
	return s, err
}
