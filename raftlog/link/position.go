package link

// This file asks another controller where its log ends, with a request that the raft library of every release
// answers. A node needs that to decide whether a member of an older release may move to a new address.

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// Position asks the server at an address for its term and the index of its last entry. The request is an
// AppendEntries of term 0, so raft of any release refuses it and changes nothing.
func (t *Transport) Position(ctx context.Context, id raft.ServerID, address string) (term, index uint64, _ error) {
	c, err := t.conns.Connect(ctx, id, address)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	stopClosing := context.AfterFunc(ctx, func() { c.Close() })
	defer stopClosing()

	// This node's own transport would dial the server's known address. So a second one encodes the request.
	oneShot := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  singleConnLayer{conn: c, closed: make(chan struct{})},
		Logger:                  NewRaftLogger(t.logger),
		MsgpackUseNewTimeFormat: true,
	})
	defer oneShot.Close()

	req := &raft.AppendEntriesRequest{RPCHeader: t.rpcHeader()}
	var resp raft.AppendEntriesResponse
	err = oneShot.AppendEntries(id, "", req, &resp)
	return resp.Term, resp.LastLog, err
}

// singleConnLayer is a raft.StreamLayer that answers each dial with one open connection, and accepts none.
type singleConnLayer struct {
	conn net.Conn
	// closed ends the wait in Accept.
	closed chan struct{}
}

func (l singleConnLayer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return l.conn, nil
}

func (l singleConnLayer) Addr() net.Addr { return l.conn.LocalAddr() }

func (l singleConnLayer) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l singleConnLayer) Close() error {
	close(l.closed)
	return nil
}
