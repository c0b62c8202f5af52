package handback

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/cmd/internal/peers"
	"yakt/records"
)

// Kind is the kind of all questions about a hand-back.
const Kind peers.RPC[Question, Answer] = 160

// A Question is what the caller wants.
type Question string

// The questions. A node that knows of the last entry answers each one like State.
const (
	State           Question = "state"    // from any authenticated caller
	checkNode       Question = "check"    // from the leader: could this node hand back?
	checkNodeBeside Question = "beside"   // the same, for combined nodes
	Rehearse        Question = "rehearse" // from an operator: could all nodes?
	Commit          Question = "commit"   // the same, and if so, do it
)

// Answer answers a Question.
type Answer struct {
	Self  Node   `json:"self"`
	Entry []byte `json:"entry,omitempty"` // the last entry, once it is committed
	Plan  *Plan  `json:"plan,omitempty"`  // from the leader

	Refusal string `json:"refusal,omitempty"`
	Retry   bool   `json:"retry,omitempty"`  // the refusal may pass
	Leader  string `json:"leader,omitempty"` // the address to retry at
}

// Plan is the result of a rehearsal.
type Plan struct {
	Cluster  string   `json:"clusterId"`
	Kafka    string   `json:"oldestKafka"` // the oldest release that can read the log
	Nodes    []Node   `json:"nodes"`
	Combined []Node   `json:"combinedNodes,omitempty"` // if they take the log instead
	Problems []string `json:"problems,omitempty"`      // of the whole cluster
	Notes    []string `json:"notes,omitempty"`
}

// Ready reports whether nothing prevents the hand-back.
func (p *Plan) Ready() bool {
	for _, n := range slices.Concat(p.Nodes, p.Combined) {
		if len(n.Problems) > 0 {
			return false
		}
	}
	return len(p.Problems) == 0
}

// Node is the state of one voter.
type Node struct {
	ID       int32    `json:"id"`
	Endpoint string   `json:"endpoint"` // in Apache's quorum, as NAME://HOST:PORT
	State    string   `json:"state"`
	Dir      string   `json:"directory"` // of Apache's controller
	Owner    string   `json:"owner"`
	Problems []string `json:"problems,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// Address returns the HOST:PORT of the endpoint.
func (n Node) Address() string {
	_, addr, _ := strings.Cut(n.Endpoint, "://")
	return addr
}

// The states of a Node.
const (
	Running    = "running"
	Ready      = "ready"
	NotReady   = "not ready"
	Down       = "down"
	Unfinished = "handing back"
	HandedBack = "handed back"
	Apache     = "Apache"
)

// ErrOlder means that a node does not know the question.
var ErrOlder = errors.New("its release cannot hand back, or it is stopping or still taking over")

// Ask asks the node at an address.
func Ask(ctx context.Context, from peers.Caller, addr string, q Question) (Answer, error) {
	a, err := Kind.Call(ctx, from, addr, q)
	switch {
	case errors.Is(err, peers.ErrUnknownRPC):
		return a, ErrOlder
	case err == nil && a.Entry != nil && records.ParseHandBack(a.Entry) == nil:
		return a, errors.New("the answer has a damaged entry")
	}
	return a, err
}

// Endpoint returns the address of a voter with the name of its listener.
func Endpoint(v records.Voter) string {
	e, _ := v.Endpoint("", false)
	return fmt.Sprintf("%s://%s", e.Name, peers.AddrOf(v))
}
