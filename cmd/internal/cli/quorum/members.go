package quorum

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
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
	return runWithTimeout(ctx, c.Flags, c.run)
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
	err = requestChange(ctx, cluster, votes, func(q *client.Quorum) kmsg.Request {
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

// Remove removes a controller from the quorum.
type Remove struct {
	client.Flags
	cli.Format
	Node string `arg:"" name:"ID[/DIRECTORY]" help:"The controller. Add its directory id if two have the same id."`
}

// Run implements cli.Command.
func (c *Remove) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return runWithTimeout(ctx, c.Flags, c.run)
}

func (c *Remove) run(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	name, err := parseMemberName(c.Node)
	if err != nil {
		return nil, err
	}
	q, err := cluster.Describe(ctx)
	if err != nil {
		return nil, err
	}
	m, err := name.findIn(q)
	if err != nil {
		return nil, err
	}
	gone := func(q *client.Quorum) bool {
		_, found := q.Find(m.ID, m.DirectoryID)
		return !found
	}
	err = requestChange(ctx, cluster, gone, func(*client.Quorum) kmsg.Request {
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.ClusterID = &q.Cluster
		req.VoterID = m.ID
		req.VoterDirectoryID = m.DirectoryID
		return req
	})
	if err != nil {
		return nil, err
	}
	return membership{m.ID, m.Directory, false}, nil
}

// memberName is an argument of the form ID or ID/DIRECTORY.
type memberName struct {
	text      string
	id        int32
	directory string // empty: any
}

func parseMemberName(text string) (memberName, error) {
	number, directory, hasDirectory := strings.Cut(text, "/")
	id, err := strconv.ParseInt(number, 10, 32)
	if err != nil || hasDirectory && directory == "" {
		return memberName{}, fmt.Errorf("%q is not ID or ID/DIRECTORY", text)
	}
	return memberName{text: text, id: int32(id), directory: directory}, nil
}

// findIn returns the only member that a name matches.
func (name memberName) findIn(q *client.Quorum) (client.Member, error) {
	var found []client.Member
	for _, m := range q.Members {
		if m.ID == name.id && (name.directory == "" || m.Directory == name.directory) {
			found = append(found, m)
		}
	}
	switch len(found) {
	case 0:
		return client.Member{}, fmt.Errorf("the quorum has no node %s; see `yakt quorum status`", name.text)
	case 1:
		return found[0], nil
	}
	return client.Member{}, fmt.Errorf("node %d has several directories; choose one, for example %d/%s",
		name.id, name.id, found[0].Directory)
}
