package quorum

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/raftlog"
)

// Add adds a controller to the quorum, or gives a voter a new address.
type Add struct {
	client.Flags
	cli.Format
	Node string `arg:"" name:"ID/HOST:PORT" help:"Id and address of the controller to add."`
}

// Run implements cli.Command.
func (c *Add) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return within(ctx, c.Flags, c.run)
}

func (c *Add) run(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	p, err := config.ParsePeer(c.Node, "/")
	if err != nil {
		return nil, err
	}
	host, port, err := config.SplitAddr(p.Addr)
	if err != nil {
		return nil, err
	}
	var node raftlog.Identity
	err = cluster.WithConnection(ctx, p.Addr, func(conn net.Conn) error {
		node, err = raftlog.Identify(conn)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot identify node %d; check that it runs at %s: %w", p.NodeID, p.Addr, err)
	}
	if node.ID != p.NodeID {
		return nil, fmt.Errorf("node %d runs at %s, not node %d; correct the id or the address",
			node.ID, p.Addr, p.NodeID)
	}
	votes := func(q *client.Quorum) bool {
		m, found := q.Find(node.ID, node.DirectoryID)
		return found && m.Votes && config.SameAddr(m.Address(), p.Addr)
	}
	err = change(ctx, cluster, votes, func(q *client.Quorum) kmsg.Request {
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.Version = 1
		req.ClusterID = &node.ClusterID
		req.TimeoutMillis = int32(min(c.Timeout, time.Hour) / time.Millisecond)
		req.VoterID = node.ID
		req.VoterDirectoryID = node.DirectoryID
		req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: q.Listener, Host: host, Port: port}}
		return req
	})
	if err != nil {
		return nil, err
	}
	return membership{node.ID, node.DirectoryID.String(), true}, nil
}
