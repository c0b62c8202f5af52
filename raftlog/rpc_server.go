package raftlog

// This file answers and sends the RPCs between controllers that are not raft's. Each has a connection of its own.
// "Requests" are about the quorum: controllers send them to join it or to announce an address, and an operator's tools
// to transfer leadership or to readmit a node. Package quorum decides about them, and this file who may send which.
// The other RPCs belong to other parts of a node, which bring their own handlers. rpc_protocol.go has the bytes of both.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"

	"yakt/raftlog/internal/protocol/phrases"
	"yakt/raftlog/internal/protocol/rpckind"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

// toolNodeID is the node id of a caller that names no server, such as an operator's tool.
const toolNodeID = -1

// An Answerer reads the rest of an RPC and writes the answer. It must check what the sender may
// ask, and may change the deadlines of the connection.
type Answerer func(ctx context.Context, c net.Conn, from Sender)

// ServeRPCs returns the function for link.Listen of a node without a log. It closes the
// connection of any request about the quorum.
func ServeRPCs(all map[byte]Answerer) func(context.Context, net.Conn, link.Hello) {
	return func(ctx context.Context, conn net.Conn, from link.Hello) {
		kind, err := beginRequest(conn)
		if err != nil {
			return
		}

		answer := all[kind]
		if answer != nil {
			answer(ctx, conn, from.Sender)
		}
	}
}

// serveRequest answers the RPC of another controller or a tool, after the handshake.
func (l *Log) serveRequest(ctx context.Context, conn net.Conn, from link.Hello) {
	kind, err := beginRequest(conn)
	if err != nil {
		l.logUnreadableRequest(from, err)
		return
	}

	answer := l.config.RPCHandlers[kind]
	switch {
	case answer != nil:
		answer(ctx, conn, from.Sender)
	case kind == rpckind.Origin:
		l.answerOrigin(ctx, conn, from.Sender)
	case kind == rpckind.Contact:
		l.contacts.ServeRPC(ctx, conn, from)
	default:
		l.serveQuorumRequest(ctx, conn, from, kind)
	}
}

// serveQuorumRequest reads the rest of a request about the quorum, and writes the reply.
func (l *Log) serveQuorumRequest(ctx context.Context, conn net.Conn, from link.Hello, kind byte) {
	req, err := readRequest(conn, kind)
	if err != nil {
		l.logUnreadableRequest(from, err)
		return
	}

	ctx, cancel := context.WithTimeout(ctx, quorum.AskTimeout)
	defer cancel()
	reply := l.answerRequest(ctx, from, req)

	// With the kinds up to Moved, a node asks for a place in the quorum or for a new address.
	asksForAdmission := req.Kind <= quorum.Moved
	if reply.Outcome == quorum.Refused && asksForAdmission {
		l.logger.Warn("raftlog: refused a node", "node", string(from.From), "address", req.Address, "why", reply.Why)
	}

	if _, err := conn.Write(appendReply(nil, reply)); err != nil {
		l.logger.Debug("raftlog: request not answered", "from", string(from.From), "err", err)
	}
}

// logUnreadableRequest warns of a request that could not be read, unless the caller has merely hung up.
func (l *Log) logUnreadableRequest(from link.Hello, err error) {
	if errors.Is(err, io.EOF) {
		return // The caller only wanted to identify this node.
	}
	l.logger.Warn("raftlog: unreadable request", "from", string(from.From), "err", err)
}

// answerRequest carries out a request if its sender may send it, and returns the reply.
func (l *Log) answerRequest(ctx context.Context, from link.Hello, req quorum.Request) quorum.Reply {
	why := whyDenied(from.Sender, req.Kind)
	if why != "" {
		// A refusal is final. A caller that may still be recognized as a controller is to try again instead.
		mayBeRecognized := !isOperatorRequest(req.Kind) && errors.Is(from.Sender.Stranger, ErrUndecided)
		if mayBeRecognized {
			return quorum.Reply{Outcome: quorum.NotNow, Why: why}
		}
		return quorum.Reply{Outcome: quorum.Refused, Why: why}
	}

	if req.Kind == quorum.Readmit {
		return l.answerReadmit(ctx)
	}
	req.FetchDenied, req.AddDenied = from.Sender.FetchDenied, from.Sender.AddDenied
	return l.quorum.Answer(ctx, selfOf(from), req)
}

// isOperatorRequest reports whether operators send a request. All other requests belong to controllers.
func isOperatorRequest(kind quorum.RequestKind) bool {
	return kind == quorum.Transfer || kind == quorum.Readmit
}

// whyDenied returns why a sender may not send a request, or nothing.
func whyDenied(from Sender, kind quorum.RequestKind) string {
	switch {
	case kind == quorum.Readmit && !from.Trusted:
		// A node that is quarantined gets no new entries, so its ACLs may allow what has long been revoked.
		return "this requires a super user or the credentials of a controller"
	case isOperatorRequest(kind) && !from.Operator:
		return "this requires the ALTER permission on the cluster"
	case kind == quorum.AmIMember && from.Trusted:
		return "" // A removed node may no longer be recognized, and must still learn why.
	case !isOperatorRequest(kind) && from.Stranger != nil:
		// Stranger says why the sender is not a controller. Only those may join the quorum.
		return from.Stranger.Error()
	}
	return ""
}

// selfOf returns the server that a handshake names. A tool has toolNodeID.
func selfOf(hello link.Hello) quorum.Self {
	key, err := records.ParseReplicaKey(string(hello.From))
	if err != nil {
		key = records.ReplicaKey{ID: toolNodeID}
	}
	return quorum.Self{Cluster: hello.Cluster, ReplicaKey: key}
}

// helloOf returns the handshake in which a server names itself.
func helloOf(self quorum.Self) link.Hello {
	return link.Hello{Cluster: self.Cluster, From: serverID(self.ReplicaKey)}
}

// Ask implements quorum.Network. It dials an address, and sends the request that requestFor makes for the server there.
// It returns the reply and that server. The error is quorum.ErrAbsent if no other node runs at the address.
func (n localNode) Ask(ctx context.Context, address string, self quorum.Self,
	requestFor func(peer quorum.Self) (quorum.Request, error)) (quorum.Reply, quorum.Self, error) {
	ctx, cancel := context.WithTimeout(ctx, quorum.AskTimeout)
	defer cancel()

	conn, hello, err := n.log.conns.Ask(ctx, address, helloOf(self))
	if provesNodeAbsent(err) {
		err = fmt.Errorf("%w: %w", quorum.ErrAbsent, err)
	}
	if err != nil {
		return quorum.Reply{}, quorum.Self{}, err
	}
	defer conn.Close()
	stopClosing := context.AfterFunc(ctx, func() { conn.Close() })
	defer stopClosing()

	peer := selfOf(hello)
	req, err := requestFor(peer)
	if err != nil {
		return quorum.Reply{}, peer, err
	}
	reply, err := exchange(conn, req)
	if err == nil {
		n.log.leaderHint.observe(reply, peer, address)
	}
	return reply, peer, err
}

// provesNodeAbsent reports whether a failed dial shows that no other node runs at the address: the port is closed, the
// address leads to this very node, or the name does not exist. A timeout shows nothing.
func provesNodeAbsent(err error) bool {
	const refusedOnWindows = syscall.Errno(10061) // WSAECONNREFUSED
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows) {
		return true
	}
	if errors.Is(err, link.ErrItself) {
		return true
	}

	var dnsErr *net.DNSError
	return errors.As(err, &dnsErr) && dnsErr.IsNotFound
}

// Identity is the node that runs on a data directory.
type Identity struct {
	ClusterID string
	records.ReplicaKey
}

// Identify returns the node at the other end of a new connection. The connection is of no further
// use.
func Identify(c net.Conn) (Identity, error) {
	hello, err := link.Greet(c, link.Hello{})
	if err != nil {
		return Identity{}, err
	}

	key, err := records.ParseReplicaKey(string(hello.From))
	return Identity{ClusterID: hello.Cluster, ReplicaKey: key}, err
}

// Transfer is the result of AskTransfer.
type Transfer struct {
	// Done says that the transfer has succeeded.
	Done bool
	// Leader is the node that leads now. Without Done it is the node to ask instead, or -1 if Why has the reason.
	Leader int32
	// Address is the host:port of that node.
	Address string
	// Why is the reason why the transfer was not done.
	Why string
}

// KnowsNoLeader reports whether the node that was asked cannot name a leader. Another node may.
func (t Transfer) KnowsNoLeader() bool { return t.Why == phrases.NoLeader }

// AskTransfer asks the node at the other end of a new connection to let another voter lead. to is a
// node id, or -1 for the voter with the most entries. No Kafka API does this. It fails if the
// node is in no quorum yet.
func AskTransfer(c net.Conn, to int32) (Transfer, error) {
	result := Transfer{Leader: noLeader}
	hello, err := link.Greet(c, link.Hello{})
	if err != nil {
		return result, err
	}

	// A node without a cluster cannot speak for the quorum. An error, unlike a refusal, lets the caller ask another one.
	if hello.Cluster == "" {
		return result, fmt.Errorf("node %d has an empty directory, and is in no quorum yet", selfOf(hello).ID)
	}

	// This kind of request has the node id of the next leader in the place of an address.
	req := quorum.Request{Kind: quorum.Transfer}
	if to >= 0 {
		req.Address = strconv.Itoa(int(to))
	}
	if err := c.SetDeadline(time.Now().Add(quorum.AskTimeout)); err != nil {
		return result, err
	}
	reply, err := exchange(c, req)
	if err != nil {
		return result, err
	}

	result.Done = reply.Outcome == quorum.Done
	result.Why = reply.Why
	result.Address = reply.Address
	if namesLeader(reply) {
		result.Leader = reply.Leader.ID
	}
	return result, nil
}
