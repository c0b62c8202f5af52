package rollback

// This file has the one RPC of a rollback to Apache's controllers. The command `yakt migrate out` sends it to the
// leader, and the leader to the other voters. It is part of YAKt's own protocol between controllers. Both ends may run
// different releases, so its number, its strings and its JSON names must stay.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/cmd/internal/connect/peers"
	"yakt/records"
)

// Kind is the RPC that carries all requests about a rollback.
const Kind peers.RPC[Operation, Answer] = peers.KindRollback

// A Operation is what the caller wants.
type Operation string

// The requests. A node that knows of the last entry answers each one like State.
const (
	// State asks how far a node is. Any authenticated caller may ask that.
	State Operation = "state"
	// checkNode is the leader's question whether a voter could hand back.
	checkNode Operation = "check"
	// checkNodeBeside is checkNode for a rollback to combined nodes, in which the voter writes no directory.
	checkNodeBeside Operation = "beside"
	// Rehearse is an operator's request to the leader whether all nodes could hand back.
	Rehearse Operation = "rehearse"
	// Commit is Rehearse, with the order to commit the last entry if all nodes are ready.
	Commit Operation = "commit"
)

// Answer answers an Operation.
type Answer struct {
	// Self is the node that answers.
	Self Node `json:"self"`
	// Entry is the quorum's last entry, once the node knows that it is committed.
	Entry []byte `json:"entry,omitempty"`
	// Plan is the result of a rehearsal. Only the leader has one.
	Plan *Plan `json:"plan,omitempty"`

	// Refusal says why the node does not do what was asked, or is empty.
	Refusal string `json:"refusal,omitempty"`
	// Retry says that the refusal is temporary.
	Retry bool `json:"retry,omitempty"`
	// Leader is the address to retry at, if the node knows another one that leads.
	Leader string `json:"leader,omitempty"`
}

// Plan is the result of a rehearsal.
type Plan struct {
	Cluster string `json:"clusterId"`
	// Kafka is the oldest release that can read the log.
	Kafka string `json:"oldestKafka"`
	// Nodes are YAKt's voters.
	Nodes []Node `json:"nodes"`
	// Combined are the combined nodes, if they take the log instead of controllers on the hosts of YAKt's voters.
	Combined []Node `json:"combinedNodes,omitempty"`
	// Problems are the reasons against a rollback that concern the whole cluster. Each Node has its own.
	Problems []string `json:"problems,omitempty"`
	// Notes are for the operator to read, and prevent nothing.
	Notes []string `json:"notes,omitempty"`
	// MayLoseRecords says that Apache's controllers could elect an empty replica. One of the Notes names the partitions.
	MayLoseRecords bool `json:"mayLoseRecords,omitempty"`
}

// Ready reports whether nothing prevents the rollback.
func (p *Plan) Ready() bool {
	for _, node := range slices.Concat(p.Nodes, p.Combined) {
		if len(node.Problems) > 0 {
			return false
		}
	}
	return len(p.Problems) == 0
}

// Node is the state of one voter.
type Node struct {
	ID int32 `json:"id"`
	// Endpoint is the voter's address in Apache's quorum, as NAME://HOST:PORT.
	Endpoint string `json:"endpoint"`
	// State is one of the constants below.
	State string `json:"state"`
	// Dir is the directory of Apache's controller.
	Dir string `json:"directory"`
	// Owner is the user who will own that directory.
	Owner string `json:"owner"`
	// Problems keep this node from handing back.
	Problems []string `json:"problems,omitempty"`
	// Notes are for the operator to read, and prevent nothing.
	Notes []string `json:"notes,omitempty"`
}

// Address returns the HOST:PORT of the endpoint.
func (n Node) Address() string {
	_, addr, _ := strings.Cut(n.Endpoint, "://")
	return addr
}

// The states of a Node.
const (
	// Running means that the node knows of no rollback, and has not checked itself.
	Running = "running"
	// Ready means that the node could hand back.
	Ready = "ready"
	// NotReady means that the node has problems that prevent a rollback.
	NotReady = "not ready"
	// Down means that the node does not answer.
	Down = "down"
	// Unfinished means that the node knows of the last entry, but has not finished its part.
	Unfinished = "handing back"
	// HandedBack means that the node has finished its part, and can be stopped.
	HandedBack = "handed back"
	// Apache means that Apache's controller already answers at the node's address.
	Apache = "Apache"
)

// errNotServing means that a node has no handler for the request, because it does not serve.
var errNotServing = errors.New("the node does not accept rollback requests, because it is shutting down or has not finished its " +
	"take-over; check its log")

// ask asks the node at an address. If there is no error, an Entry in the answer can be parsed.
func ask(ctx context.Context, from peers.Caller, addr string, q Operation) (Answer, error) {
	answer, err := Kind.Call(ctx, from, addr, q)
	switch {
	case errors.Is(err, peers.ErrUnknownRPC):
		return answer, errNotServing
	case err != nil:
		return answer, err
	case answer.Entry != nil && records.ParseRollback(answer.Entry) == nil:
		return answer, errors.New("the node's response has a damaged rollback entry")
	}
	return answer, nil
}

// endpoint returns the address of a voter with the name of its listener.
func endpoint(v records.Voter) string {
	endpoint, _ := v.Endpoint("", false) // This is the one that peers.AddrOf takes.
	return fmt.Sprintf("%s://%s", endpoint.Name, peers.AddrOf(v))
}
