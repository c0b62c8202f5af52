package quorum

import (
	"context"
	"fmt"
	"io"
	"net"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/raftlog"
)

// Readmit is `yakt quorum readmit`, which brings back a voter that was wrongly quarantined as a copy.
//
// A node is quarantined if it seems to run on a copy of another member's data directory. It then keeps its data, but
// takes no part in the quorum. The command asks that node itself. It rejoins if the voters that reach this very
// process at its address are a majority with it, and no member objects. A node that is quarantined for another reason
// stays so.
type Readmit struct {
	client.Flags
	cli.Format
	Node string `arg:"" name:"ID/HOST:PORT" help:"Id and address of the quarantined controller."`
}

// Run implements cli.Command.
func (c *Readmit) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return runWithTimeout(ctx, c.Flags, c.run)
}

func (c *Readmit) run(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	node, err := config.ParsePeer(c.Node, "/")
	if err != nil {
		return nil, err
	}

	// The argument names the node to ask. Without --server, the default server may belong to another cluster.
	if c.OrVariable().Server == "" {
		cluster.DisableDetours()
	}
	err = cluster.ForNode(node.Addr).WithConnection(ctx, node.Addr, func(conn net.Conn) error {
		return raftlog.AskReadmit(conn, node.NodeID)
	})
	if err != nil {
		return nil, fmt.Errorf("node %d was not readmitted: %w", node.NodeID, err)
	}
	return readmitted{ID: node.NodeID}, nil
}

// readmitted is the result of Readmit.
type readmitted struct {
	ID int32 `json:"id"`
}

func (r readmitted) Text(w io.Writer) {
	fmt.Fprintf(w, "node %d is not quarantined; `yakt status` shows whether it is healthy or needs `yakt quorum add`\n", r.ID)
}
