package node

// This file has the phase in which a node has an open metadata log and a running controller. Nearly all requests go
// straight to the controller. The exceptions are in Begin. phase_readiness.go decides whether such a node is ready.
//
// A node can be quarantined in this phase: it is taken for a copy of a running member, or has another committed log
// than the quorum. It then keeps its data, but takes no part. It stores the reason.

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records/sleep"
	"yakt/records/text/shell"
)

const (
	// votersTimeout is how long a client waits until this node knows its own quorum. Then it asks another node.
	votersTimeout = 3 * time.Second
	// votersPollInterval is how often the node checks during that wait.
	votersPollInterval = 2 * time.Millisecond
)

// serving is the phase with a log and a controller.
type serving struct {
	node *Node
}

// Begin implements Receiver.
func (s serving) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	n := s.node

	// A node that is quarantined answers only DescribeQuorum, by which `yakt status` learns the reason.
	if describe, ok := req.(*kmsg.DescribeQuorumRequest); ok {
		return n.describeQuorum(ctx, from, describe)
	}
	if n.log.QuarantineReason() != "" {
		return connectionCloser{}.Begin(ctx, from, req)
	}

	// The old records of a copied or restored cluster name the controllers of the original. A client that got
	// those would send its changes to the original.
	key := kmsg.Key(req.Key())
	asksForControllers := key == kmsg.Metadata || key == kmsg.DescribeCluster
	if asksForControllers && n.log.MayNameOtherVoters() {
		return func() (kmsg.Response, error) { return n.answerWithOwnVoters(ctx, from, req) }, false
	}

	return n.controller.Begin(ctx, from, req)
}

// answerWithOwnVoters holds a request back until the metadata names the voters of this cluster. If that takes
// too long, it closes the connection.
func (n *Node) answerWithOwnVoters(ctx context.Context, from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	began := time.Now()
	for n.log.MayNameOtherVoters() {
		if time.Since(began) > votersTimeout {
			return nil, net.ErrClosed
		}
		if !sleep.For(ctx, votersPollInterval) {
			return nil, net.ErrClosed
		}
	}

	finish, _ := n.controller.Begin(ctx, from, req)
	return finish()
}

// whyNoLog returns nil, unless the node is quarantined. Then it returns the reason with advice for the operator.
func (s serving) whyNoLog() error {
	n := s.node
	reason := n.log.QuarantineReason()

	// A node that has lost files goes on answering from memory, like one without a leader. It may be the only one that
	// can tell `yakt status` and the metrics what has happened.
	if reason == "" || n.log.LostFile() != "" {
		return nil
	}

	text := "this node takes no part in its quorum: it is quarantined, because " + reason + "; see CONTROLLER_SET_ASIDE in " +
		"docs/health.md, and never delete its data directory"
	if n.log.TakenForCopy() {
		member := fmt.Sprint(n.settings.NodeID, "/", n.settings.Advertise)
		command := shell.Command("quorum readmit", []string{member})
		text += ". If this is the controller's original data directory and not a clone, run `" + command + "`"
	}
	return quarantineError(text)
}

// quarantineError says why a node is quarantined.
type quarantineError string

func (e quarantineError) Error() string { return string(e) }

// Is matches net.ErrClosed. That tells callers that this state, like the end of a rollback, does not pass by itself.
func (quarantineError) Is(target error) bool { return target == net.ErrClosed }
