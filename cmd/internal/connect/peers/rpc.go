package peers

// This file has both ends of the RPCs that a node adds to those of raftlog. Each call uses a new
// connection of the protocol between controllers:
//
//  1. Both sides introduce themselves with a link.Hello.
//  2. The caller sends the number of the RPC, and then the request.
//  3. The other node sends the response. If it has no handler for the number, it closes the connection instead.

import (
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
	"yakt/wire/minrate"
)

const (
	// Timeout is the usual time limit of one RPC. Callers put it on their context, and a response may fall that far
	// behind the minimum rate.
	Timeout = 10 * time.Second
	// ShortTimeout is the least time limit of a request on a new connection, for callers that must not wait long for a
	// machine that is down. Ten round trips of 150 ms fit into it; TCP, TLS, a login and the request take up to seven.
	ShortTimeout = 1500 * time.Millisecond

	// maxRequestBytes limits a request in JSON, so that a caller cannot make a handler buffer any amount. The longest
	// request is an address, whose host name may have 253 bytes.
	maxRequestBytes = 300
	// maxResponseBytes limits a response in JSON, so that a peer cannot make a caller buffer any amount.
	maxResponseBytes = 1 << 20
)

// ErrUnknownRPC means that a node has closed the connection instead of responding. A node does that if it has no
// handler for the RPC, for example because it runs an older release.
var ErrUnknownRPC = errors.New("it closed the connection without a response, so it may not support this request")

// A Caller is a node or a command that sends RPCs.
type Caller struct {
	// Connect opens a connection for the protocol between controllers, calls use with it, and closes it.
	Connect func(ctx context.Context, addr string, use func(net.Conn) error) error
	// Open opens a connection with the caller's TLS and without a login, for the requests that need no credentials.
	// It may be nil if the caller sends none.
	Open link.Dialer
	// Hello is how the caller introduces itself. It is empty for a command.
	Hello link.Hello
}

// Dialing turns the dialer of a node into a function for Caller.Connect.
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

// Hello returns the introduction of a node with this cluster id, node id and directory id.
func Hello(cluster string, node int32, directory string) link.Hello {
	hello := link.Hello{Cluster: cluster}
	setString(&hello.From, fmt.Sprintf("%d:%s", node, directory))
	return hello
}

// setString assigns to a variable of any string type, without naming that type. The type of link.Hello.From belongs
// to the Raft library, which only raftlog may import.
func setString[T ~string](variable *T, text string) { *variable = T(text) }

// An RPC is the number of one kind of call, together with the types of its request and its response. A request of a
// fixed size, such as a bool, is sent in binary, and any other one as JSON. The response is JSON.
type RPC[Req, Resp any] byte

// Call sends a request to the node at an address, and returns its response.
func (rpc RPC[Req, Resp]) Call(ctx context.Context, from Caller, addr string, req Req) (Resp, error) {
	var resp Resp
	readResponse := func(r io.Reader) error {
		return decodeAfterKeepAlives(ctx, io.LimitReader(r, maxResponseBytes), &resp)
	}

	err := Exchange(ctx, from, addr, byte(rpc), req, readResponse)
	return resp, err
}

// Exchange sends the request of the RPC with this number, and lets readResponse read what comes back. Use it instead
// of RPC.Call if the response is not JSON.
func Exchange[Req any](
	ctx context.Context, from Caller, addr string, number byte, req Req, readResponse func(io.Reader) error,
) error {
	return from.Connect(ctx, addr, func(conn net.Conn) error {
		// Closing the connection interrupts a read or a write when ctx ends. The errors below then report that end,
		// so that the caller's own timeout is not mistaken for a node that does not know the RPC.
		stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
		defer stopWatching()

		if _, err := link.Greet(conn, from.Hello); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return err
		}

		err := writeRequest(conn, number, req)
		if err == nil {
			err = readResponse(minrate.MeterReader(ctx, conn))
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

// Handler returns the serving end of the RPC. It reads the request, passes it to respond, and writes the result. It
// writes nothing if the request is malformed, or if respond returns nil.
func (RPC[Req, Resp]) Handler(respond func(context.Context, Req, raftlog.Sender) *Resp) raftlog.Answerer {
	return func(ctx context.Context, conn net.Conn, from raftlog.Sender) {
		req, err := readRequest[Req](conn)
		if err != nil {
			return
		}

		alive := &keepAlives{conn: conn}
		resp := respond(minrate.OnProgress(ctx, alive.recordProgress), req, from)
		alive.stop()
		if resp == nil {
			return
		}

		_ = json.NewEncoder(ResponseWriter(conn)).Encode(resp) // If the response is lost, the caller retries.
	}
}

// ResponseWriter returns the writer for a response that is ready. It fails if the caller reads below the minimum rate.
func ResponseWriter(conn net.Conn) io.Writer { return minrate.NewWriter(conn, Timeout) }

// writeRequest writes the number of an RPC and its request.
func writeRequest[Req any](conn net.Conn, number byte, req Req) error {
	if err := raftlog.BeginRPC(conn, number); err != nil {
		return err
	}
	if hasFixedSize(req) {
		return binary.Write(conn, binary.BigEndian, req)
	}
	return json.NewEncoder(conn).Encode(req)
}

// readRequest reads a request. raftlog has read the number of the RPC already, to choose the handler.
func readRequest[Req any](conn net.Conn) (req Req, err error) {
	if hasFixedSize(req) {
		err = binary.Read(conn, binary.BigEndian, &req)
	} else {
		err = json.NewDecoder(io.LimitReader(conn, maxRequestBytes)).Decode(&req)
	}
	return req, err
}

// hasFixedSize reports whether package binary can encode a request.
func hasFixedSize(req any) bool { return binary.Size(req) > 0 }
