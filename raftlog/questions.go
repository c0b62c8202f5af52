package raftlog

import (
	"context"
	"net"

	"yakt/raftlog/link"
)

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
