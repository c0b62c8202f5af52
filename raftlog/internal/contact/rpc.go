package contact

// This file has both ends of a call between two controllers. A call has a connection of its own: the handshake of
// package link, in which each side introduces itself with a Hello, then one request and one response (messages.go).

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

const (
	// callTimeout is how long a call may take, from the dial to the response.
	callTimeout = 3 * time.Second
	// nestedCallTimeout is for a call that this node makes while it answers another node. It leaves half of that
	// node's time for the rest.
	nestedCallTimeout = callTimeout / 2

	// maxMessageBytes limits a request or a response. It leaves room for 255 members.
	maxMessageBytes = 256 << 10
	// paddingBytes makes each message larger than one packet, so that a link which drops large packets fails the call.
	// It is no larger, because four such messages every two seconds also have to pass a slow link.
	paddingBytes = 1536
)

// padding is the white space before the JSON of each message.
var padding = strings.Repeat(" ", paddingBytes)

// errStarting is the failure of a call to a node whose log is not open yet.
var errStarting = errors.New("it is starting")

// callAddress calls whichever node runs at an address. The Hello is empty if the handshake has failed. The response
// is nil after an error.
func (m *Monitor) callAddress(ctx context.Context, address string, req request) (link.Hello, *response, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	conn, hello, err := m.node.Open(ctx, address)
	if err != nil {
		return link.Hello{}, nil, err
	}
	defer conn.Close()

	stopClosing := context.AfterFunc(ctx, func() { conn.Close() })
	defer stopClosing()

	resp, err := roundTrip(conn, req)
	if err != nil && ctx.Err() != nil {
		// The small messages of the handshake have passed, and the padded ones have not.
		err = errors.New("it accepts connections, but a message larger than one packet gets no response; check the MTU, and whether the link is saturated")
	}
	return hello, resp, err
}

// callServer calls a certain server at an address. It fails, with an empty Hello, if another server answers there, or
// if this one advertises another address. It also fails if the server's log is not open yet.
func (m *Monitor) callServer(
	ctx context.Context, id raft.ServerID, address string, req request,
) (link.Hello, *response, error) {
	hello, resp, callErr := m.callAddress(ctx, address, req)
	if callErr != nil && hello.From == "" {
		return link.Hello{}, nil, callErr
	}

	// The handshake has succeeded. If it shows the wrong node, that matters more than a failure after it.
	if hello.From != id {
		return link.Hello{}, nil, otherServerError{answering: hello.From}
	}
	if err := checkAdvertises(hello, address); err != nil {
		return link.Hello{}, nil, err
	}

	if resp != nil && resp.Starting {
		return hello, nil, errStarting
	}
	return hello, resp, callErr
}

// A callResult is the outcome of one of the calls of callAll.
type callResult struct {
	address string
	// hello is how the node at the address has introduced itself. It is empty if the handshake has failed.
	hello link.Hello
	// response is nil if the call has failed.
	response *response
}

// callAll calls the addresses of several peers at once. The results have the order of the peers.
func (m *Monitor) callAll(ctx context.Context, peers []quorum.Peer, req request) []callResult {
	results := make([]callResult, len(peers))
	var calls sync.WaitGroup
	for i, peer := range peers {
		calls.Go(func() {
			hello, resp, _ := m.callAddress(ctx, peer.Addr, req)
			results[i] = callResult{address: peer.Addr, hello: hello, response: resp}
		})
	}
	calls.Wait()
	return results
}

// asPeers returns the node ids and addresses of members, for callAll.
func asPeers(members []Member) []quorum.Peer {
	var peers []quorum.Peer
	for _, member := range members {
		peers = append(peers, quorum.Peer{NodeID: nodeID(member.ID), Addr: member.Address})
	}
	return peers
}

// isFrom reports whether there is a response, and whether it comes from a certain server.
func (r callResult) isFrom(id raft.ServerID) bool { return r.response != nil && r.hello.From == id }

// identify returns how the node at an address introduces itself, or an empty Hello after a failure. It leaves time
// to answer a caller that waits for the result.
func (m *Monitor) identify(ctx context.Context, address string) link.Hello {
	ctx, cancel := context.WithTimeout(ctx, nestedCallTimeout)
	defer cancel()

	hello, err := m.node.Identify(ctx, address)
	if err != nil {
		return link.Hello{}
	}
	return hello
}

// ServeRPC reads the request of a call that this node has accepted, and writes the response.
func (m *Monitor) ServeRPC(ctx context.Context, conn net.Conn, caller link.Hello) {
	var req request
	if err := readMessage(conn, &req); err != nil {
		return
	}

	resp := m.handleRequest(ctx, req, caller)
	_ = writeMessage(conn, resp) // After a failure, the caller calls again.
}

// handleRequest decides whether a caller is the member that it claims to be, and returns the response for it.
// A controller that is refused still gets this node's state, and the checks that it has asked for. A caller that is no
// controller gets only the reason.
func (m *Monitor) handleRequest(ctx context.Context, req request, caller link.Hello) response {
	strangerErr := caller.Sender.Stranger
	if strangerErr != nil {
		return response{Refusal: strangerErr.Error()}
	}
	if !m.isRunning() {
		// Restored nodes choose by rank which of them may lead, before their logs are open. undecided has this node's
		// rank until that choice, and is nil otherwise.
		rank := m.undecided.Load()
		return response{NodeState: NodeState{Starting: true, Undecided: rank != nil, Restored: rank}}
	}

	var resp response
	mayCallBack := !req.NoCallback
	refusalErr := m.admitCaller(ctx, caller, mayCallBack)
	if refusalErr != nil {
		resp.Refusal = refusalErr.Error()
	} else if mayCallBack { // Only a periodic call allows that.
		m.updateRecord(caller.From, func(r *memberRecord) { r.lastCalled = time.Now() })
		resp.CallbackErr = m.checkCallback(ctx, caller.From)
	}

	if duplicate, ok := errors.AsType[duplicateError](refusalErr); ok {
		resp.DuplicateSeen = true
		resp.DuplicateSeenNow = duplicate.seenNow
	}

	if req.ConfirmAddress != "" {
		reached := m.identify(ctx, req.ConfirmAddress)
		resp.AddressConfirmed = reached.Process == m.config.ProcessID
	}

	resp.NodeState = m.ownState()
	resp.Checksum = m.node.Checksum(req.Range)
	resp.KeptBatch = m.node.HasBatch(req.DroppedIndex)
	if req.WantsLastBatch {
		resp.LastBatch = m.node.LastBatch(resp.LastIndex)
	}
	progress, _ := m.transport.Progress(caller.From)
	resp.Acknowledged = progress.Match
	return resp
}

// checkCallback returns why this node cannot call a member that has just called it. The text is empty if it can.
// After a failure it calls the member again, so that the report is not out of date.
func (m *Monitor) checkCallback(ctx context.Context, id raft.ServerID) string {
	record := m.record(id)
	if record.lastCallFailed() {
		record, _ = m.callBack(ctx, id, m.callbackTimeout(id))
	}

	// A node that has said that it is starting can be called.
	if record.outboundErr == nil || errors.Is(record.outboundErr, errStarting) {
		return ""
	}
	return record.outboundErr.Error()
}

// roundTrip sends a request and reads its response, which is nil after an error.
func roundTrip(conn net.Conn, req request) (*response, error) {
	if err := writeMessage(conn, req); err != nil {
		return nil, err
	}

	resp := new(response)
	if err := readMessage(conn, resp); err != nil {
		return nil, err
	}
	return resp, nil
}

// writeMessage sends a message. The padding comes first, so that the reader cannot finish without having got it.
func writeMessage[Message request | response](conn net.Conn, message Message) error {
	text, err := json.Marshal(message)
	if err != nil {
		return err
	}
	_, err = conn.Write(append([]byte(padding), text...))
	return err
}

// readMessage reads one message. The JSON decoder skips the padding.
func readMessage[Message request | response](conn net.Conn, message *Message) error {
	limited := io.LimitReader(conn, maxMessageBytes)
	return json.NewDecoder(limited).Decode(message)
}
