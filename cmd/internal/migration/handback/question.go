package handback

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
	"yakt/wire"
)

// Kind is the kind of all questions about a hand-back. A Question and its Answer are JSON.
const Kind = 160

// maxMessage limits a question or an answer.
const maxMessage = 1 << 20

// A Question is what the caller wants.
type Question string

// The questions. A node that knows of the last entry answers each one like State.
const (
	State    Question = "state"    // from any authenticated caller
	check    Question = "check"    // from the leader: could this node hand back?
	Rehearse Question = "rehearse" // from an operator: could all nodes?
	Commit   Question = "commit"   // the same, and if so, do it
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
	Problems []string `json:"problems,omitempty"` // of the whole cluster
	Notes    []string `json:"notes,omitempty"`
}

// Ready reports whether nothing prevents the hand-back.
func (p *Plan) Ready() bool {
	for _, n := range p.Nodes {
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

// Hello returns how a node introduces itself.
func Hello(cluster string, node int32, directory string) link.Hello {
	self := link.Hello{Cluster: cluster}
	setText(&self.From, fmt.Sprintf("%d:%s", node, directory))
	return self
}

// setText sets a string whose type belongs to a library of raftlog.
func setText[T ~string](to *T, text string) { *to = T(text) }

// Ask asks the node at the other end of a new connection. self is empty for a tool.
func Ask(ctx context.Context, c net.Conn, self link.Hello, q Question) (a Answer, err error) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if _, err := link.Greet(c, self); err != nil {
		return a, err
	}
	if err = raftlog.BeginQuestion(c, Kind); err == nil {
		err = json.NewEncoder(c).Encode(q)
	}
	if err == nil {
		err = json.NewDecoder(io.LimitReader(c, maxMessage)).Decode(&a)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return a, ctx.Err()
	case wire.HungUp(err):
		return a, ErrOlder
	case err == nil && a.Entry != nil && records.ParseHandBack(a.Entry) == nil:
		return a, errors.New("the answer has a damaged entry")
	}
	return a, err
}

// answerer returns a raftlog.Answerer that reads a Question, and writes the result of answer.
func answerer(answer func(context.Context, Question, raftlog.Sender) Answer) raftlog.Answerer {
	return func(ctx context.Context, c net.Conn, from raftlog.Sender) {
		var q Question
		if json.NewDecoder(io.LimitReader(c, 100)).Decode(&q) != nil {
			return
		}
		a := answer(ctx, q, from)
		if c.SetWriteDeadline(time.Now().Add(askTimeout)) == nil {
			_ = json.NewEncoder(c).Encode(a) // the caller asks again
		}
	}
}

// Address returns the HOST:PORT at which the other controllers reach a voter.
func Address(v records.Voter) string {
	e, _ := v.Endpoint("", false)
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

// Endpoint returns the same address with the name of its listener.
func Endpoint(v records.Voter) string {
	e, _ := v.Endpoint("", false)
	return fmt.Sprintf("%s://%s", e.Name, Address(v))
}
