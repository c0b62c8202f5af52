package quorum

// This file has `yakt quorum add` and `yakt quorum remove`. They send Kafka's AddRaftVoter and RemoveRaftVoter
// (KIP-853) to the leader. These requests name a voter by its node id and by the id of its data directory, since a node
// that returns with a new disk is another voter. The commands look the directory id up for the operator.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog"
)

// maxAddTimeout limits the timeout in AddRaftVoter, so that its milliseconds fit into the 32 bits of the field.
const maxAddTimeout = time.Hour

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
	peer, err := config.ParsePeer(c.Node, "/")
	if err != nil {
		return nil, err
	}
	host, port, err := config.SplitAddr(peer.Addr)
	if err != nil {
		return nil, err
	}
	node, err := identify(ctx, cluster, peer.NodeID, peer.Addr)
	if err != nil {
		return nil, err
	}

	// The address counts too, because the command also gives a voter a new one. A node that replaces the directory of a
	// voter is listed in its place, but has never caught up until it votes.
	votesAtAddr := func(quorum *client.Quorum) bool {
		member, found := quorum.Find(node.ID, node.DirectoryID)
		return found && member.Votes && member.CaughtAgo >= 0 && config.SameAddr(member.Address(), peer.Addr)
	}
	timeout := min(c.Timeout, maxAddTimeout)
	result := membership{ID: node.ID, Directory: node.DirectoryID.String(), Votes: true}
	newRequest := func(quorum *client.Quorum) kmsg.Request {
		member, found := quorum.Find(node.ID, node.DirectoryID)
		if found && member.Votes && !config.SameAddr(member.Address(), peer.Addr) {
			result.movedFrom = member.Address()
		}

		req := kmsg.NewPtrAddRaftVoterRequest()
		req.Version = 1
		req.ClusterID = &node.ClusterID
		req.TimeoutMillis = int32(timeout.Milliseconds())
		req.VoterID = node.ID
		req.VoterDirectoryID = node.DirectoryID
		req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: quorum.Listener, Host: host, Port: port}}
		return req
	}
	if err := requestChange(ctx, cluster, votesAtAddr, newRequest); err != nil {
		return nil, err
	}
	return result, nil
}

// identify asks the controller at an address for its ids. It refuses one with another node id than the operator has
// named, so that a mistyped address does not add the wrong node.
func identify(ctx context.Context, cluster *client.Client, wantedID int32, addr string) (raftlog.Identity, error) {
	var node raftlog.Identity
	err := cluster.ForNode(addr).WithConnection(ctx, addr, func(conn net.Conn) (err error) {
		node, err = raftlog.Identify(conn)
		return err
	})
	if errors.As(err, new(*client.UnreachableError)) {
		node, err = identifyThroughServer(ctx, cluster, addr, err)
	}
	if errors.Is(err, client.ErrMismatch) {
		return node, fmt.Errorf("cannot identify node %d: %w", wantedID, err)
	}
	if err != nil {
		return node, fmt.Errorf("cannot identify node %d; check that it runs at %s: %w", wantedID, addr, err)
	}
	if node.ID != wantedID {
		return node, fmt.Errorf("node %d runs at %s, not node %d; correct the id or the address",
			node.ID, addr, wantedID)
	}
	return node, nil
}

// identifyThroughServer lets a server ask the controller at an address, which this command has failed to dial with dialErr.
func identifyThroughServer(ctx context.Context, cluster *client.Client, addr string, dialErr error) (raftlog.Identity, error) {
	var response peers.Identified
	err := cluster.Ask(ctx, func(ctx context.Context, server string) (err error) {
		response, err = peers.Identify.Call(ctx, cluster.Caller(), server, addr)
		return err
	})

	switch {
	case err != nil: // Apache's controllers lack the RPC.
		return raftlog.Identity{}, dialErr
	case response.Failure != "":
		return raftlog.Identity{}, fmt.Errorf("%w; through a controller: %s", dialErr, response.Failure)
	}
	return response.Node, nil
}

// Remove removes a controller from the quorum.
type Remove struct {
	client.Flags
	cli.Format
	Node string `arg:"" name:"ID[/DIRECTORY]" help:"Node id, and the directory id if two controllers share it."`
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
	quorum, err := cluster.Describe(ctx)
	if err != nil {
		return nil, err
	}
	member, err := name.findIn(quorum)
	if err != nil {
		return nil, err
	}

	isGone := func(latest *client.Quorum) bool {
		_, found := latest.Find(member.ID, member.DirectoryID)
		return !found
	}
	newRequest := func(*client.Quorum) kmsg.Request {
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.ClusterID = &quorum.Cluster
		req.VoterID = member.ID
		req.VoterDirectoryID = member.DirectoryID
		return req
	}
	if err := requestChange(ctx, cluster, isGone, newRequest); err != nil {
		return nil, err
	}
	return membership{ID: member.ID, Directory: member.Directory, Votes: false}, nil
}

// memberName is an argument of the form ID or ID/DIRECTORY.
type memberName struct {
	// text is the argument as the operator has typed it.
	text string
	// id is the node id.
	id int32
	// directory is the directory id. If it is empty, the name matches each directory of the node.
	directory string
}

func parseMemberName(text string) (memberName, error) {
	number, directory, hasSlash := strings.Cut(text, "/")
	id, err := strconv.ParseInt(number, 10, 32)
	lacksDirectory := hasSlash && directory == ""
	if err != nil || lacksDirectory {
		return memberName{}, fmt.Errorf("%q is not ID or ID/DIRECTORY", text)
	}
	return memberName{text: text, id: int32(id), directory: directory}, nil
}

// findIn returns the only member that a name matches. Among several it does not guess, but lets the operator choose.
func (name memberName) findIn(quorum *client.Quorum) (client.Member, error) {
	var found []client.Member
	for _, m := range quorum.Members {
		directoryMatches := name.directory == "" || m.Directory == name.directory
		if m.ID == name.id && directoryMatches {
			found = append(found, m)
		}
	}

	switch len(found) {
	case 0:
		return client.Member{}, fmt.Errorf("the quorum has no node %s; see `yakt quorum status`", name.text)
	case 1:
		return found[0], nil
	}
	return client.Member{}, fmt.Errorf("node %d is listed with several directory ids; choose one, for example %d/%s",
		name.id, name.id, found[0].Directory)
}
