package peers

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/wire"
	"yakt/wire/ssl"
)

const (
	// Timeout limits one question to a peer.
	Timeout = 10 * time.Second

	maxRequestBytes  = 100
	maxResponseBytes = 1 << 20
)

// ErrUnknownRPC means that a node has closed the connection instead of answering.
var ErrUnknownRPC = errors.New("it does not know the question")

// A Caller is a node or a command that asks questions on connections between controllers.
type Caller struct {
	// Connect calls use with such a connection, and closes it.
	Connect func(ctx context.Context, addr string, use func(net.Conn) error) error
	TLS     *ssl.TLS   // for requests without credentials; nil: plain text
	Hello   link.Hello // empty for a command
}

// Dialing returns the Connect of a node.
func Dialing(dial link.Dialer) func(context.Context, string, func(net.Conn) error) error {
	return func(ctx context.Context, addr string, use func(net.Conn) error) error {
		conn, err := dial(ctx, addr)
		if err != nil {
			return err
		}
		defer conn.Close()
		return use(conn)
	}
}

// Hello returns how a node introduces itself.
func Hello(cluster string, node int32, directory string) link.Hello {
	self := link.Hello{Cluster: cluster}
	setText(&self.From, fmt.Sprintf("%d:%s", node, directory))
	return self
}

// setText sets a string whose type belongs to a library of raftlog.
func setText[T ~string](to *T, text string) { *to = T(text) }

// An RPC is the kind of a question, see raftlog.BeginQuestion. A Q of a fixed size is sent in
// binary, and any other as JSON. The answer is JSON.
type RPC[Q, A any] byte

// Call asks the node at an address.
func (kind RPC[Q, A]) Call(ctx context.Context, from Caller, addr string, q Q) (a A, err error) {
	err = Exchange(ctx, from, addr, byte(kind), q, func(answer io.Reader) error {
		return json.NewDecoder(io.LimitReader(answer, maxResponseBytes)).Decode(&a)
	})
	return a, err
}

// Exchange is Call for an answer that is not JSON.
func Exchange[Q any](ctx context.Context, from Caller, addr string, kind byte, q Q, read func(io.Reader) error) error {
	return from.Connect(ctx, addr, func(c net.Conn) error {
		defer context.AfterFunc(ctx, func() { c.Close() })()
		if _, err := link.Greet(c, from.Hello); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
		err := raftlog.BeginQuestion(c, kind)
		if err == nil && binary.Size(q) > 0 {
			err = binary.Write(c, binary.BigEndian, q)
		} else if err == nil {
			err = json.NewEncoder(c).Encode(q)
		}
		if err == nil {
			err = read(c)
		}
		switch {
		case err != nil && ctx.Err() != nil:
			return ctx.Err()
		case wire.HungUp(err):
			return ErrUnknownRPC
		}
		return err
	})
}

// Handler reads a question, and writes the result of answer unless that is nil.
func (RPC[Q, A]) Handler(answer func(context.Context, Q, raftlog.Sender) *A) raftlog.Answerer {
	return func(ctx context.Context, c net.Conn, from raftlog.Sender) {
		var q Q
		if binary.Size(q) > 0 {
			if binary.Read(c, binary.BigEndian, &q) != nil {
				return
			}
		} else if json.NewDecoder(io.LimitReader(c, maxRequestBytes)).Decode(&q) != nil {
			return
		}
		if a := answer(ctx, q, from); a != nil && c.SetWriteDeadline(time.Now().Add(Timeout)) == nil {
			_ = json.NewEncoder(c).Encode(a) // the caller asks again
		}
	}
}
