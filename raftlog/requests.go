package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

// A connection about the quorum carries one request and one reply after the handshake. Strings are
// a length byte and their bytes.
//
//	request:  version u8 = 1 │ kind u8 │ address
//	  Bootstrap adds:          │ count u8 │ the listed voters, as ID@HOST:PORT and by id;
//	                                        none from a standalone node
//	reply:    version u8 = 1 │ outcome u8 │ why │ server id of the leader │ its address
//	  Waiting adds:            │ the cluster id that the node was given, or empty
//
// A tool that only wants to identify the node closes the connection after the handshake.
const requestVersion = 1

// requestTimeout bounds the time between the handshake and the request.
const requestTimeout = 5 * time.Second

func appendRequest(b []byte, r quorum.Request) []byte {
	b = link.AppendStrings(append(b, requestVersion, byte(r.Kind)), r.Address)
	if r.Kind == quorum.Bootstrap {
		b = link.AppendStrings(append(b, byte(len(r.Voters))), r.Voters...)
	}
	return b
}

// beginRequest sets the deadlines of a connection, and reads the kind of its request.
func beginRequest(c net.Conn) (kind byte, err error) {
	now := time.Now()
	err = errors.Join(c.SetReadDeadline(now.Add(requestTimeout)), c.SetWriteDeadline(now.Add(quorum.AskTimeout)))
	if err != nil {
		return 0, err
	}
	return readHead(c)
}

// readRequest reads what follows the kind.
func readRequest(r io.Reader, kind byte) (req quorum.Request, err error) {
	req.Kind = quorum.RequestKind(kind)
	if req.Kind < quorum.MayJoin || req.Kind > quorum.Readmit {
		return req, fmt.Errorf("request of an unknown kind %d", kind)
	}
	if err := link.ReadStrings(r, &req.Address); err != nil || req.Kind != quorum.Bootstrap {
		return req, err
	}
	var count [1]byte
	if _, err := io.ReadFull(r, count[:]); err != nil {
		return req, err
	}
	req.Voters = make([]string, count[0])
	for i := range req.Voters {
		if err := link.ReadStrings(r, &req.Voters[i]); err != nil {
			return req, err
		}
	}
	return req, nil
}

func appendReply(b []byte, r quorum.Reply) []byte {
	leader := ""
	if r.Leader != (records.ReplicaKey{}) {
		leader = r.Leader.String()
	}
	b = link.AppendStrings(append(b, requestVersion, byte(r.Outcome)), r.Why, leader, r.Address)
	if r.Outcome == quorum.Waiting {
		b = link.AppendStrings(b, r.Cluster)
	}
	return b
}

func readReply(r io.Reader) (reply quorum.Reply, err error) {
	outcome, err := readHead(r)
	if err != nil {
		return reply, err
	}
	reply.Outcome = quorum.Outcome(outcome)
	if reply.Outcome > quorum.Waiting {
		return reply, fmt.Errorf("reply of an unknown kind %d", outcome)
	}
	var leader string
	if err := link.ReadStrings(r, &reply.Why, &leader, &reply.Address); err != nil {
		return reply, err
	}
	if leader != "" {
		if reply.Leader, err = records.ParseReplicaKey(leader); err != nil {
			return reply, err
		}
	}
	if reply.Outcome == quorum.Waiting {
		err = link.ReadStrings(r, &reply.Cluster)
	}
	return reply, err
}

func readHead(r io.Reader) (kind byte, err error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, err
	}
	if head[0] != requestVersion {
		return 0, fmt.Errorf("request of version %d; this program speaks version %d", head[0], requestVersion)
	}
	return head[1], nil
}

// selfOf returns the server that a handshake names. A tool has node id -1.
func selfOf(h link.Hello) quorum.Self {
	key, err := records.ParseReplicaKey(string(h.From))
	if err != nil {
		key = records.ReplicaKey{ID: -1}
	}
	return quorum.Self{Cluster: h.Cluster, ReplicaKey: key}
}

func helloOf(self quorum.Self) link.Hello {
	return link.Hello{Cluster: self.Cluster, From: serverID(self.ReplicaKey)}
}

// serveRequest answers the request of another controller or a tool.
func (l *Log) serveRequest(ctx context.Context, c net.Conn, from link.Hello) {
	kind, err := beginRequest(c)
	var req quorum.Request
	switch answer := l.config.Questions[kind]; {
	case err != nil:
	case answer != nil:
		answer(ctx, c, from.Sender)
		return
	case kind == originQuestion:
		l.answerOrigin(ctx, c, from.Sender)
		return
	case kind == contact.RPCKind:
		l.contacts.ServeRPC(ctx, c, from)
		return
	default:
		req, err = readRequest(c, kind)
	}
	if errors.Is(err, io.EOF) {
		return // the caller only wanted to identify this node
	}
	if err != nil {
		l.logger.Warn("raftlog: unreadable request", "from", string(from.From), "err", err)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, quorum.AskTimeout)
	defer cancel()
	var reply quorum.Reply
	if why := whyDenied(from.Sender, req.Kind); why != "" {
		reply = quorum.Reply{Outcome: quorum.Refused, Why: why}
		if !isOperatorRequest(req.Kind) && errors.Is(from.Sender.Stranger, ErrUndecided) {
			reply.Outcome = quorum.NotNow
		}
	} else if req.Kind == quorum.Readmit {
		reply = l.answerReadmit(ctx)
	} else {
		reply = l.quorum.Answer(ctx, selfOf(from), req)
	}
	if reply.Outcome == quorum.Refused && req.Kind <= quorum.Moved {
		l.logger.Warn("raftlog: refused a node", "node", string(from.From), "address", req.Address, "why", reply.Why)
	}
	if _, err := c.Write(appendReply(nil, reply)); err != nil {
		l.logger.Debug("raftlog: request not answered", "from", string(from.From), "err", err)
	}
}

// isOperatorRequest reports whether operators send a request. All other requests belong to controllers.
func isOperatorRequest(kind quorum.RequestKind) bool {
	return kind == quorum.Transfer || kind == quorum.Readmit
}

// whyDenied returns why a sender may not send a request, or nothing.
func whyDenied(from Sender, kind quorum.RequestKind) string {
	switch {
	case kind == quorum.Readmit && !from.Trusted:
		// A node that is set aside gets no new entries, so its ACLs may allow what has long been revoked.
		return "this requires a super user or the credentials of a controller"
	case isOperatorRequest(kind) && !from.Operator:
		return "this requires the ALTER permission on the cluster"
	case !isOperatorRequest(kind) && from.Stranger != nil:
		return from.Stranger.Error()
	}
	return ""
}

// Ask implements quorum.Network.
func (n localNode) Ask(ctx context.Context, address string, self quorum.Self,
	request func(peer quorum.Self) (quorum.Request, error)) (quorum.Reply, quorum.Self, error) {
	ctx, cancel := context.WithTimeout(ctx, quorum.AskTimeout)
	defer cancel()
	c, hello, err := n.log.conns.Ask(ctx, address, helloOf(self))
	if provesNodeAbsent(err) {
		err = fmt.Errorf("%w: %w", quorum.ErrAbsent, err)
	}
	if err != nil {
		return quorum.Reply{}, quorum.Self{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	peer := selfOf(hello)
	req, err := request(peer)
	if err != nil {
		return quorum.Reply{}, peer, err
	}
	reply, err := exchange(c, req)
	return reply, peer, err
}

// provesNodeAbsent reports whether a failed connection shows that no other node runs at the address.
func provesNodeAbsent(err error) bool {
	const refusedOnWindows = syscall.Errno(10061)
	var name *net.DNSError
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows) ||
		errors.Is(err, link.ErrItself) || errors.As(err, &name) && name.IsNotFound
}

func exchange(c net.Conn, req quorum.Request) (quorum.Reply, error) {
	if _, err := c.Write(appendRequest(nil, req)); err != nil {
		return quorum.Reply{}, err
	}
	return readReply(c)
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
	return Identity{hello.Cluster, key}, err
}

// Transfer is the result of AskTransfer.
type Transfer struct {
	Done    bool   // Leader leads now
	Leader  int32  // if not Done: the node to ask instead, or -1 for the reason in Why
	Address string // of the leader
	Why     string
}

// AskTransfer asks the node at the other end of a new connection to let another voter lead. to is a
// node id, or -1 for the voter with the most entries. No Kafka API does this.
func AskTransfer(c net.Conn, to int32) (Transfer, error) {
	t := Transfer{Leader: -1}
	if _, err := link.Greet(c, link.Hello{}); err != nil {
		return t, err
	}
	req := quorum.Request{Kind: quorum.Transfer}
	if to >= 0 {
		req.Address = strconv.Itoa(int(to))
	}
	if err := c.SetDeadline(time.Now().Add(quorum.AskTimeout)); err != nil {
		return t, err
	}
	reply, err := exchange(c, req)
	if err != nil {
		return t, err
	}
	t.Done, t.Why, t.Address = reply.Outcome == quorum.Done, reply.Why, reply.Address
	if reply.Leader != (records.ReplicaKey{}) {
		t.Leader = reply.Leader.ID
	}
	return t, nil
}

// Other parts of a node can ask their peers questions of their own, with the authentication of the
// connections between controllers. After the handshake, a question begins like a request:
//
//	version u8 = 1 │ kind u8, 128 or more │ anything
//
// A node that does not know the kind closes the connection.

// An Answerer reads the rest of a question and writes the answer. It must check what the sender may
// ask, and may change the deadlines of the connection.
type Answerer func(ctx context.Context, c net.Conn, from Sender)

// BeginQuestion writes the beginning of a question, after link.Greet.
func BeginQuestion(c net.Conn, kind byte) error {
	_, err := c.Write([]byte{requestVersion, kind})
	return err
}

// ServeQuestions returns the function for link.Listen of a node without a log. It closes the
// connection of any request about the quorum.
func ServeQuestions(all map[byte]Answerer) func(context.Context, net.Conn, link.Hello) {
	return func(ctx context.Context, c net.Conn, from link.Hello) {
		if kind, err := beginRequest(c); err == nil && all[kind] != nil {
			all[kind](ctx, c, from.Sender)
		}
	}
}
