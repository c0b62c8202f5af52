package combined

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/election"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire"
)

// voterTimeout limits one request to an old voter. A majority is enough, so none may take long.
const voterTimeout = 2 * time.Second

// A Caller is a node of YAKt that speaks Apache's Raft to the old voters.
type Caller struct {
	Cluster  string
	Self     records.Voter
	Security *security.Node
}

// voterOf returns a node as the old voters will know it. Its settings must have the advertised address.
func voterOf(s config.Settings, directory records.UUID) records.Voter {
	return records.Voter{
		ID: s.NodeID, DirectoryID: directory, MaxKRaft: 1, Endpoints: []records.VoterEndpoint{endpoint(s.ListenerName, s.Advertise)},
	}
}

func endpoint(listener, addr string) records.VoterEndpoint {
	host, port, _ := config.SplitAddr(addr) // the settings have checked it
	return records.VoterEndpoint{Name: listener, Host: host, Port: port}
}

// addrOf returns the address of a voter on this node's listener.
func (c Caller) addrOf(v records.Voter) string {
	e, _ := v.Endpoint(c.Security.ListenerName, false)
	return peers.Addr(e.Host, e.Port)
}

// dial connects to one of Apache's controllers. No password reaches another owner of the address.
func (c Caller) dial(ctx context.Context, addr string) (net.Conn, error) {
	if isApache, err := security.FindsApache(ctx, addr, c.Security.TLS); !isApache {
		return nil, cmp.Or(err, fmt.Errorf("%s is not one of Apache's controllers", addr))
	}
	return c.Security.DialVoter(ctx, addr)
}

// A ballot is an election for which the connections are open. So the votes need one round trip, in
// which the voters rarely get a record that the candidate lacks.
type ballot struct {
	Caller
	voters      []records.Voter
	conns       []voterConn // of those that have answered
	unreachable error       // about the others
}

type voterConn struct {
	net.Conn
	voter         records.Voter
	leader, epoch int32
	err           error
}

// openBallot asks the voters for their epochs.
func (c Caller) openBallot(ctx context.Context, voters []records.Voter) *ballot {
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	b := &ballot{Caller: c, voters: voters}
	for _, l := range peers.All(voters, func(v records.Voter) voterConn {
		l := voterConn{voter: v}
		if l.Conn, l.err = c.dial(ctx, c.addrOf(v)); l.err == nil {
			if l.leader, l.epoch, l.err = wire.AskLeader(ctx, l); l.err != nil {
				l.Close()
			}
		}
		return l
	}) {
		if l.err != nil {
			b.unreachable = errors.Join(b.unreachable, fmt.Errorf("node %d: %w", l.voter.ID, l.err))
			continue
		}
		b.conns = append(b.conns, l)
	}
	return b
}

func (b *ballot) close() {
	for _, l := range b.conns {
		l.Close()
	}
}

// hasLeader reports whether one of the voters leads. A candidate that cannot follow it would only depose it.
func (b *ballot) hasLeader() bool {
	return slices.ContainsFunc(b.conns, func(l voterConn) bool { return l.leader == l.voter.ID })
}

// backoff spaces the elections that nobody has asked for. Each raises the voters' epoch, which must stay far
// below a jump.
type backoff struct {
	pause time.Duration
	next  time.Time
}

func (b *backoff) due() bool { return time.Now().After(b.next) }

// postpone doubles the pause, from the given one on. Nodes that take turns get different times.
func (b *backoff) postpone(first time.Duration) {
	b.pause = min(max(2*b.pause, first), 2*time.Minute)
	b.next = time.Now().Add(b.pause + rand.N(b.pause))
}

// win asks for votes for a log. The new epoch is above from.
func (b *ballot) win(ctx context.Context, from int32, last election.Position) (epoch int32, granted []int32, err error) {
	var epochs []int32
	for _, l := range b.conns {
		epochs = append(epochs, l.epoch)
	}
	if epoch, err = election.CandidateEpoch(len(b.voters), from, epochs); err != nil {
		return 0, nil, errors.Join(err, b.unreachable)
	}
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	lost := b.unreachable
	for l := range peers.Staggered(ctx, &b.conns, 0, func(ctx context.Context, l voterConn) voterConn {
		l.err = b.vote(ctx, l, l.voter, kmsg.VoteRequestTopicPartition{
			CandidateEpoch: epoch, LastOffsetEpoch: last.Epoch, LastOffset: last.End,
		})
		return l
	}) {
		if l.err != nil {
			lost = errors.Join(lost, fmt.Errorf("node %d: %w", l.voter.ID, l.err))
		} else if granted = append(granted, l.voter.ID); election.Majority(len(granted), len(b.voters)) {
			return epoch, granted, nil
		}
	}
	return 0, nil, fmt.Errorf("no majority has granted its vote: %w", lost)
}

var (
	errRefused           = errors.New("it has a newer log, or has voted for another node")
	errUnreachableLeader = errors.New("the combined nodes have a leader, but this node cannot ask it")
)

// vote returns nil if the vote is granted.
func (c Caller) vote(ctx context.Context, conn net.Conn, v records.Voter, p kmsg.VoteRequestTopicPartition) error {
	p.CandidateID, p.CandidateDirectoryID, p.VoterDirectoryID = c.Self.ID, c.Self.DirectoryID, v.DirectoryID
	resp, err := wire.Ask(ctx, conn, peers.ClientID, &kmsg.VoteRequest{
		Version: 2, ClusterID: &c.Cluster, VoterID: v.ID,
		Topics: []kmsg.VoteRequestTopic{{Topic: image.MetadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{p}}},
	})
	if err != nil {
		return err
	}
	r := resp.(*kmsg.VoteResponse)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return cmp.Or(kerr.ErrorForCode(r.ErrorCode), errors.New("its response has no vote"))
	}
	answer := r.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil || answer.VoteGranted {
		return err
	}
	return errRefused
}

// verify returns the epoch of a voter if it answers at its address, with its directory id, and lets this node ask for
// votes. It sends a pre-vote in the voter's own epoch, which changes nothing.
func (c Caller) verify(ctx context.Context, v records.Voter) (int32, error) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout/2)
	defer cancel()
	addr := c.addrOf(v)
	conn, err := c.dial(ctx, addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	_, epoch, err := wire.AskLeader(ctx, conn)
	if err == nil {
		err = c.vote(ctx, conn, v, kmsg.VoteRequestTopicPartition{PreVote: true, CandidateEpoch: epoch})
	}
	switch {
	case errors.Is(err, errRefused):
		return epoch, nil
	case errors.Is(err, kerr.InvalidVoterKey):
		return 0, fmt.Errorf("another node or another directory answers at %s", addr)
	case wire.HungUp(err):
		return 0, fmt.Errorf("%w; it needs Kafka 4.0 or later", err)
	}
	return epoch, err
}

// beginEpoch tells a node the leader of an epoch, and returns the node's own epoch afterwards. The request is
// for any node id, because a file may list addresses without ids.
func (c Caller) beginEpoch(ctx context.Context, conn net.Conn, leader records.Voter, epoch int32) (int32, error) {
	req := &kmsg.BeginQuorumEpochRequest{Version: 1, ClusterID: &c.Cluster, VoterID: -1, Topics: []kmsg.BeginQuorumEpochRequestTopic{{
		Topic:      image.MetadataTopic,
		Partitions: []kmsg.BeginQuorumEpochRequestTopicPartition{{LeaderID: leader.ID, LeaderEpoch: epoch}},
	}}}
	for _, e := range leader.Endpoints {
		req.LeaderEndpoints = append(req.LeaderEndpoints,
			kmsg.BeginQuorumEpochRequestLeaderEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	resp, err := wire.Ask(ctx, conn, peers.ClientID, req)
	if err != nil {
		return 0, err
	}
	r := resp.(*kmsg.BeginQuorumEpochResponse)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return 0, cmp.Or(kerr.ErrorForCode(r.ErrorCode), errors.New("its response has no epoch"))
	}
	return r.Topics[0].Partitions[0].LeaderEpoch, nil
}

// resign ends this node's epoch, so that the voters elect at once, in their order.
func (c Caller) resign(ctx context.Context, voters []records.Voter, epoch int32) {
	p := kmsg.EndQuorumEpochRequestTopicPartition{LeaderID: c.Self.ID, LeaderEpoch: epoch}
	for _, v := range voters {
		p.PreferredCandidates = append(p.PreferredCandidates,
			kmsg.EndQuorumEpochRequestTopicPartitionPreferredCandidate{CandidateID: v.ID, CandidateDirectoryID: v.DirectoryID})
	}
	req := kmsg.EndQuorumEpochRequest{Version: 1, ClusterID: &c.Cluster, Topics: []kmsg.EndQuorumEpochRequestTopic{{
		Topic: image.MetadataTopic, Partitions: []kmsg.EndQuorumEpochRequestTopicPartition{p},
	}}}
	for _, e := range c.Self.Endpoints {
		req.LeaderEndpoints = append(req.LeaderEndpoints,
			kmsg.EndQuorumEpochRequestLeaderEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	peers.All(voters, func(v records.Voter) error { // one that misses it times out a moment later
		_, err := peers.Request(ctx, c.dial, c.addrOf(v), peers.ClientID, new(req))
		return err
	})
}

// Former returns the combined nodes of an image: the registered controllers that have a broker's id. Their
// directory ids are unknown.
func Former(img *image.Image) (all []records.Voter) {
	for c := range img.Controllers() {
		if _, isBroker := img.Broker(c.ControllerID); isBroker {
			all = append(all, records.Voter{ID: c.ControllerID, MaxKRaft: 1, Endpoints: c.VoterEndpoints()})
		}
	}
	return all
}
