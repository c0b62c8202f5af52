package raftlog

// This file has the bytes of the requests about the quorum, such as to join it or to transfer its leadership. They are
// YAKt's own, and no Kafka API. rpc_server.go sends and answers them.
//
// A connection about the quorum carries one request and one reply after the handshake of package link. Strings are
// a length byte and their bytes.
//
//	request:  version u8 = 1 │ kind u8 │ address
//	  Bootstrap adds:          │ count u8 │ the listed voters, as ID@HOST:PORT and by id;
//	                                        none from a standalone node
//	reply:    version u8 = 1 │ outcome u8 │ why │ server id of the leader │ its address
//	  Waiting adds:            │ the cluster id that the node was given, or empty
//
// A tool that only wants to identify the node closes the connection after the handshake.
//
// Other parts of a node can send their peers RPCs of their own, with the authentication of the
// connections between controllers. After the handshake, such an RPC begins like a request:
//
//	version u8 = 1 │ kind u8, 128 or more │ anything
//
// A node that does not know the kind closes the connection. docs/design/formats.md lists all kinds.

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

const (
	// requestVersion is the first byte of each request, reply and other RPC.
	requestVersion = 1
	// requestTimeout bounds the time between the handshake and the request.
	requestTimeout = 5 * time.Second
)

// BeginRPC writes the beginning of another part's RPC, after link.Greet.
func BeginRPC(c net.Conn, kind byte) error {
	_, err := c.Write([]byte{requestVersion, kind})
	return err
}

// exchange sends a request after the handshake, and reads the reply.
func exchange(conn net.Conn, req quorum.Request) (quorum.Reply, error) {
	if _, err := conn.Write(appendRequest(nil, req)); err != nil {
		return quorum.Reply{}, err
	}
	return readReply(conn)
}

// beginRequest sets the deadlines of an accepted connection, and reads the kind of its RPC.
func beginRequest(conn net.Conn) (kind byte, err error) {
	now := time.Now()
	readErr := conn.SetReadDeadline(now.Add(requestTimeout))
	writeErr := conn.SetWriteDeadline(now.Add(quorum.AskTimeout))
	if err := errors.Join(readErr, writeErr); err != nil {
		return 0, err
	}
	return readHead(conn)
}

// readHead checks the version, and returns the byte after it: the kind of a request, or the outcome in a reply.
func readHead(r io.Reader) (kind byte, err error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, err
	}

	version := head[0]
	if version != requestVersion {
		return 0, fmt.Errorf("a message between controllers has version %d; this program speaks version %d, "+
			"so run the same YAKt release on all controllers", version, requestVersion)
	}
	return head[1], nil
}

// appendRequest appends the bytes of a request to b.
func appendRequest(b []byte, req quorum.Request) []byte {
	b = append(b, requestVersion, byte(req.Kind))
	b = link.AppendStrings(b, req.Address)

	if req.Kind == quorum.Bootstrap {
		b = append(b, byte(len(req.Voters)))
		b = link.AppendStrings(b, req.Voters...)
	}
	return b
}

// readRequest reads what follows the kind of a request.
func readRequest(r io.Reader, kind byte) (req quorum.Request, err error) {
	// The kinds are numbered without a gap from MayJoin to Readmit.
	req.Kind = quorum.RequestKind(kind)
	if req.Kind < quorum.MayJoin || req.Kind > quorum.Readmit {
		return req, fmt.Errorf("request of an unknown kind %d", kind)
	}

	if err := link.ReadStrings(r, &req.Address); err != nil {
		return req, err
	}
	if req.Kind != quorum.Bootstrap {
		return req, nil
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

// namesLeader reports whether a reply says who leads.
func namesLeader(reply quorum.Reply) bool { return reply.Leader != records.ReplicaKey{} }

// appendReply appends the bytes of a reply to b.
func appendReply(b []byte, reply quorum.Reply) []byte {
	leader := ""
	if namesLeader(reply) {
		leader = reply.Leader.String()
	}

	b = append(b, requestVersion, byte(reply.Outcome))
	b = link.AppendStrings(b, reply.Why, leader, reply.Address)
	if reply.Outcome == quorum.Waiting {
		b = link.AppendStrings(b, reply.Cluster)
	}
	return b
}

// readReply reads a whole reply.
func readReply(r io.Reader) (reply quorum.Reply, err error) {
	outcome, err := readHead(r)
	if err != nil {
		return reply, err
	}
	// Waiting is the outcome with the highest number.
	reply.Outcome = quorum.Outcome(outcome)
	if reply.Outcome > quorum.Waiting {
		return reply, fmt.Errorf("reply of an unknown kind %d", outcome)
	}

	var leader string
	if err := link.ReadStrings(r, &reply.Why, &leader, &reply.Address); err != nil {
		return reply, err
	}
	if leader != "" {
		reply.Leader, err = records.ParseReplicaKey(leader)
		if err != nil {
			return reply, err
		}
	}

	if reply.Outcome == quorum.Waiting {
		err = link.ReadStrings(r, &reply.Cluster)
	}
	return reply, err
}
