package quorum

// This file has the requests that controllers and tools send about the members of a quorum, their replies, and the
// errors that a caller makes of those replies. raftlog/rpc_protocol.go has the bytes.

import (
	"errors"
	"fmt"
	"os"

	"yakt/raftlog/internal/protocol/rpckind"
	"yakt/records"
)

// Request is a request about the quorum from one controller to another.
type Request struct {
	Kind RequestKind
	// Address is the host:port of the caller. For Transfer it is the node id of the next leader instead, or empty to
	// leave the choice to the leader.
	Address string
	// Voters is the caller's list of voters, as ID@HOST:PORT in the order of their ids. Only Bootstrap has it.
	Voters []string

	// FetchDenied says why the caller may not begin to get the log, and AddDenied why it may not add a node id to the
	// quorum. They are nil if it may. The receiver decides that; they are not sent.
	FetchDenied, AddDenied error
}

// RequestKind is the kind of a Request.
type RequestKind byte

// Kinds of requests. The numbers are sent between nodes, and docs/design/formats.md lists them.
const (
	// MayJoin asks whether the quorum would admit the caller. It changes nothing.
	MayJoin RequestKind = rpckind.MayJoin
	// Join asks to make the caller a non-voter. The caller's log is empty.
	Join RequestKind = rpckind.Join
	// Rejoin asks to make the caller a non-voter, unless it votes already. The caller has some of the log.
	Rejoin RequestKind = rpckind.Rejoin
	// Bootstrap asks a node with an empty directory whether the caller may start a new quorum.
	Bootstrap RequestKind = rpckind.Bootstrap
	// Moved says that the caller is a member, and runs at the request's address now.
	Moved RequestKind = rpckind.Moved
	// Transfer asks the leader to let another voter lead. It comes from a tool.
	Transfer RequestKind = rpckind.Transfer
	// AmIMember asks whether the caller is still a member. It comes from a node that has not heard a leader for long.
	AmIMember RequestKind = rpckind.AmIMember
	// Readmit asks a node that has quarantined itself as a copy to take part again. It comes from a tool, and package
	// raftlog answers it.
	Readmit RequestKind = rpckind.Readmit
)

// Reply answers a Request.
type Reply struct {
	Outcome Outcome
	// Why is the reason for the outcomes NotNow and Refused.
	Why string
	// Leader is set for the outcome AskLeader, and after a transfer.
	Leader records.ReplicaKey
	// Address is the host:port of that leader.
	Address string
	// Cluster belongs to the outcome Waiting. It is the cluster id that the node was given, or empty.
	Cluster string
}

// Outcome is the result of a Request.
type Outcome byte

// Outcomes. The numbers are sent between nodes.
const (
	// Done means that the request has succeeded, or that the answer to it is yes.
	Done Outcome = 0
	// AskLeader means that the caller must ask the leader that the reply names.
	AskLeader Outcome = 1
	// NotNow means that the caller may ask again.
	NotNow Outcome = 2
	// Refused means that a retry cannot succeed.
	Refused Outcome = 3
	// Waiting consents to a Bootstrap: the node has an empty directory, and waits for the same quorum.
	Waiting Outcome = 4
)

// refuse returns a reply after which the caller gives up.
func refuse(format string, args ...any) Reply {
	return Reply{Outcome: Refused, Why: fmt.Sprintf(format, args...)}
}

// notNow returns a reply after which the caller may ask again.
func notNow(format string, args ...any) Reply {
	return Reply{Outcome: NotNow, Why: fmt.Sprintf(format, args...)}
}

// refusedError is a refusal, by this node or another one, that a retry cannot fix.
type refusedError struct{ why string }

func (e refusedError) Error() string { return e.why }

// Is makes a refusal an os.ErrInvalid.
func (refusedError) Is(target error) bool { return target == os.ErrInvalid }

// retryableError is the reply of a node that may be asked again.
type retryableError struct{ why string }

func (e retryableError) Error() string { return e.why }

// consentError is the reply of a node that consents to a new quorum. It is an error because that node has no quorum
// which the caller could join.
type consentError struct {
	peer Peer
	// cluster is the cluster id that the peer was given, or empty.
	cluster string
}

func (e consentError) Error() string {
	return fmt.Sprintf("node %v: its directory is empty, too, and it agrees to start a new quorum", e.peer)
}

// errNotLeading means that the request must go to another node.
var errNotLeading = errors.New("raftlog: this node is not the leader")
