package combined

// This file sends the requests of Apache's Raft (KIP-595) to the old voters: Vote, BeginQuorumEpoch and EndQuorumEpoch.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/sleep"
	"yakt/wire"
)

const (
	// voterTimeout limits one request to an old voter. A majority is enough, so none may take long.
	voterTimeout = 2 * time.Second
	// anyVoter takes the place of the receiver's id in a request that is meant for whichever node gets it.
	anyVoter = -1
	// maxKRaftVersion is the highest kraft.version that a voter is said to support. From 1 on, the log names the voters.
	maxKRaftVersion = 1
)

var errRefused = errors.New("it has a newer log, or has voted for another node")

// A Caller is a node of YAKt that speaks Apache's Raft to the old voters.
type Caller struct {
	// Cluster is the cluster id, which each request names.
	Cluster string
	// Self is this node, as the old voters see it.
	Self records.Voter
	// Security opens the connections, with this node's TLS and SASL settings.
	Security *security.Node
}

// voterOf returns a node as the old voters will know it. Its settings must have the advertised address.
func voterOf(s config.Settings, directory records.UUID) records.Voter {
	return records.Voter{
		ID:          s.NodeID,
		DirectoryID: directory,
		MaxKRaft:    maxKRaftVersion,
		Endpoints:   []records.VoterEndpoint{endpoint(s.ListenerName, s.Advertise)},
	}
}

// endpoint returns the endpoint for an address that is known to have the form HOST:PORT.
func endpoint(listener, addr string) records.VoterEndpoint {
	host, port, _ := config.SplitAddr(addr)
	return records.VoterEndpoint{Name: listener, Host: host, Port: port}
}

// Former returns the combined nodes of an image: the registered controllers that have a broker's id. Their
// directory ids are unknown.
func Former(img *image.Image) []records.Voter {
	var former []records.Voter
	for c := range img.Controllers() {
		if _, isBroker := img.Broker(c.ControllerID); isBroker {
			former = append(former, records.Voter{
				ID:        c.ControllerID,
				MaxKRaft:  maxKRaftVersion,
				Endpoints: c.VoterEndpoints(),
			})
		}
	}
	return former
}

// addrOf returns the address of a voter on this node's listener.
func (c Caller) addrOf(v records.Voter) string {
	e, _ := v.Endpoint(c.Security.ListenerName, false)
	return peers.Addr(e.Host, e.Port)
}

// dial connects to one of Apache's controllers. It first checks that one answers at the address, so that no password
// reaches another owner of it.
func (c Caller) dial(ctx context.Context, addr string) (net.Conn, error) {
	isApache, err := security.ProbeApache(ctx, addr, c.Security.TLS)
	if !isApache {
		return nil, cmp.Or(err, fmt.Errorf("%s is not one of Apache's controllers", addr))
	}
	return c.Security.DialVoter(ctx, addr)
}

// A sendFunc sends requests on a connection to one of Apache's controllers.
type sendFunc func(context.Context, net.Conn) error

// repeat calls send at intervals, until ctx ends. After a failure it waits for pollInterval, and connects again.
func (c Caller) repeat(ctx context.Context, addr string, interval time.Duration, send sendFunc) {
	var conn net.Conn
	var pause time.Duration
	for sleep.For(ctx, pause) {
		conn = c.sendOnce(ctx, conn, addr, send)
		pause = interval
		if conn == nil {
			pause = pollInterval
		}
	}

	if conn != nil {
		conn.Close()
	}
}

// sendOnce calls send with a connection, or with a new one if that is nil. It returns the connection for the
// next call, which is nil after a failure.
func (c Caller) sendOnce(ctx context.Context, conn net.Conn, addr string, send sendFunc) net.Conn {
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()

	if conn == nil {
		var err error
		conn, err = c.dial(ctx, addr)
		if err != nil {
			return nil
		}
	}
	if err := send(ctx, conn); err != nil {
		conn.Close()
		return nil
	}
	return conn
}

// vote asks a voter for its vote. p has the candidate's epoch and the end of its log, and vote adds the identities.
// It returns nil if the vote is granted, and errRefused if it is not.
func (c Caller) vote(ctx context.Context, conn net.Conn, v records.Voter, p kmsg.VoteRequestTopicPartition) error {
	p.CandidateID = c.Self.ID
	p.CandidateDirectoryID = c.Self.DirectoryID
	p.VoterDirectoryID = v.DirectoryID
	req := &kmsg.VoteRequest{
		Version:   2,
		ClusterID: &c.Cluster,
		VoterID:   v.ID,
		Topics:    []kmsg.VoteRequestTopic{{Topic: image.MetadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{p}}},
	}

	resp, err := wire.Ask(ctx, conn, peers.ClientID, req)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.VoteResponse)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return cmp.Or(kerr.ErrorForCode(r.ErrorCode), errors.New("its response has no vote"))
	}

	answer := r.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return err
	}
	if !answer.VoteGranted {
		return errRefused
	}
	return nil
}

// verify checks that a voter answers at its address, with its directory id, and lets this node ask for votes. If so, it
// returns the voter's epoch. It sends a pre-vote (KIP-996) in the voter's own epoch, which changes nothing.
func (c Caller) verify(ctx context.Context, v records.Voter) (epoch int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout/2)
	defer cancel()

	addr := c.addrOf(v)
	conn, err := c.dial(ctx, addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()

	_, epoch, err = wire.AskLeader(ctx, conn)
	if err == nil {
		err = c.vote(ctx, conn, v, kmsg.VoteRequestTopicPartition{PreVote: true, CandidateEpoch: epoch})
	}
	switch {
	case errors.Is(err, errRefused):
		return epoch, nil // A refusal also shows that the voter has considered the request.
	case errors.Is(err, kerr.InvalidVoterKey):
		return 0, fmt.Errorf("the node at %s has a different node id or directory id than the voter", addr)
	case wire.HungUp(err):
		return 0, fmt.Errorf("%w; it needs Kafka 4.0 or later", err)
	}
	return epoch, err
}

// beginEpoch tells a node the leader of an epoch, and returns the node's own epoch afterwards. The request is
// for any node id, because a file may list addresses without ids.
func (c Caller) beginEpoch(ctx context.Context, conn net.Conn, leader records.Voter, epoch int32) (int32, error) {
	req := &kmsg.BeginQuorumEpochRequest{
		Version:   1,
		ClusterID: &c.Cluster,
		VoterID:   anyVoter,
		Topics: []kmsg.BeginQuorumEpochRequestTopic{{
			Topic:      image.MetadataTopic,
			Partitions: []kmsg.BeginQuorumEpochRequestTopicPartition{{LeaderID: leader.ID, LeaderEpoch: epoch}},
		}},
	}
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

// resign ends this node's epoch, so that some voters elect at once, in their order. It ignores failures, because a
// voter that misses the request times out a moment later.
func (c Caller) resign(ctx context.Context, successors []records.Voter, epoch int32) {
	p := kmsg.EndQuorumEpochRequestTopicPartition{LeaderID: c.Self.ID, LeaderEpoch: epoch}
	for _, v := range successors {
		p.PreferredCandidates = append(p.PreferredCandidates,
			kmsg.EndQuorumEpochRequestTopicPartitionPreferredCandidate{CandidateID: v.ID, CandidateDirectoryID: v.DirectoryID})
	}
	req := kmsg.EndQuorumEpochRequest{
		Version:   1,
		ClusterID: &c.Cluster,
		Topics: []kmsg.EndQuorumEpochRequestTopic{{
			Topic:      image.MetadataTopic,
			Partitions: []kmsg.EndQuorumEpochRequestTopicPartition{p},
		}},
	}
	for _, e := range c.Self.Endpoints {
		req.LeaderEndpoints = append(req.LeaderEndpoints,
			kmsg.EndQuorumEpochRequestLeaderEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}

	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	peers.All(successors, func(v records.Voter) error {
		own := req // The voters are asked at the same time, so each gets a copy.
		_, err := peers.Request(ctx, c.dial, c.addrOf(v), peers.ClientID, &own)
		return err
	})
}
