package quorum

import (
	"errors"
	"fmt"
	"os"

	"yakt/records"
)

// Request is a request about the quorum from one controller to another. docs/formats.md has
// the bytes.
type Request struct {
	Kind    RequestKind
	Address string   // host:port of the caller; for Transfer the id of the next leader, or empty
	Voters  []string // the caller's list, as ID@HOST:PORT in the order of ids; for Bootstrap only
}

// RequestKind is the kind of a Request.
type RequestKind byte

// Kinds of requests. The numbers are sent between nodes.
const (
	MayJoin   RequestKind = 1 // would you admit me? It changes nothing
	Join      RequestKind = 2 // make me a non-voter; my log is empty
	Rejoin    RequestKind = 3 // the same from a node that has some of the log
	Bootstrap RequestKind = 4 // may I start a new quorum? Only for a node with an empty directory
	Moved     RequestKind = 5 // I am a member and run at this address now
	Transfer  RequestKind = 6 // let another voter lead; from a tool
	AmIMember RequestKind = 7 // from a node that has not heard a leader for long
	Readmit   RequestKind = 8 // end your verdict that you are a copy; from a tool, and answered by the log
)

// Reply answers a Request.
type Reply struct {
	Outcome Outcome
	Why     string
	Leader  records.ReplicaKey // for AskLeader, and after a transfer
	Address string             // of the leader
	Cluster string             // for Waiting: the cluster id that the node was given, or empty
}

// Outcome is the result of a Request.
type Outcome byte

// Outcomes. The numbers are sent between nodes.
const (
	Done      Outcome = 0
	AskLeader Outcome = 1 // the caller must ask the leader
	NotNow    Outcome = 2 // the caller may ask again
	Refused   Outcome = 3 // a retry cannot succeed
	Waiting   Outcome = 4 // the node has an empty directory and waits for the same quorum
)

func refuse(format string, args ...any) Reply {
	return Reply{Outcome: Refused, Why: fmt.Sprintf(format, args...)}
}

func notNow(format string, args ...any) Reply {
	return Reply{Outcome: NotNow, Why: fmt.Sprintf(format, args...)}
}

// refusedError is a refusal of this node or another one. It is os.ErrInvalid.
type refusedError struct{ why string }

func (e refusedError) Error() string { return e.why }

// Is makes a refusal an os.ErrInvalid.
func (refusedError) Is(target error) bool { return target == os.ErrInvalid }

// retryableError is the reply of a node that may be asked again.
type retryableError struct{ why string }

func (e retryableError) Error() string { return e.why }

// consentError is the reply of a node that agrees to a new quorum.
type consentError struct {
	peer    Peer
	cluster string // the id that it was given
}

func (e consentError) Error() string {
	return fmt.Sprintf("node %v: its directory is empty, too", e.peer)
}

// errNotLeading means that the request must go to another node.
var errNotLeading = errors.New("raftlog: this node is not the leader")
