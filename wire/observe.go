package wire

// This file is a client that follows the metadata log of a running quorum, as an observer in Kafka's Raft
// protocol (KIP-595). Migrations and backups copy the log with it. It repeats two steps:
//
//  1. Find the leader, see observeleader.go.
//  2. Fetch from the leader, and pass each response to a MetadataLog. If the leader names a snapshot
//     instead of batches, observecheckpoint.go fetches that.
//
// A leaderLostError leads back to the first step. Any other error ends Follow.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
	"yakt/records/sleep"
	"yakt/wire/minrate"
)

const (
	// observerClient is the client id of the observer's requests.
	observerClient = "yakt-observer"
	// metadataTopic is Kafka's name for the metadata log. The topic has one partition.
	metadataTopic = "__cluster_metadata"

	// fetchBytes is how much the observer asks for at once. A single batch may be longer.
	fetchBytes = 4 << 20
	// maxFetchResponse limits the length of a response. It is above the longest batch that a node accepts.
	maxFetchResponse = 65 << 20

	// fetchWait is how long the leader may hold a Fetch at the end of the log. Brokers ask for the same.
	fetchWait = 500 * time.Millisecond
	// requestTimeout limits one dial, and how far a response may fall behind the minimum rate.
	requestTimeout = 10 * time.Second
	// searchBackoff is the time between two searches for the leader.
	searchBackoff = 100 * time.Millisecond

	// fetchVersion is the first version of Fetch that has the directory id of the replica (KIP-853).
	fetchVersion = 17
	// describeQuorumVersion is the first version of DescribeQuorum with directory ids and addresses (KIP-853).
	describeQuorumVersion = 2
	// describeClusterVersion is the first version of DescribeCluster that controllers answer (KIP-919).
	describeClusterVersion = 1
	// controllerEndpoints is the endpoint type with which DescribeCluster asks for controllers, not for brokers.
	controllerEndpoints = 2
	// brokerEndpoints is the other type.
	brokerEndpoints = 1
)

// Quorum is a leader with its voters.
type Quorum struct {
	// Leader is the node id of the leader.
	Leader int32 `json:"leader"`
	// Epoch is its leader epoch.
	Epoch int32 `json:"epoch"`
	// Voters has HOST:PORT of each voter by node id, on the listener that the observer uses.
	Voters map[int32]string `json:"voters"`
}

// MetadataLog receives the log that an Observer reads. All calls come from one goroutine. After an
// error, Follow returns that error.
type MetadataLog interface {
	// Begin gets the id of the cluster, before the first of the other calls.
	Begin(clusterID string) error
	// Leader gets the quorum after each new connection to a leader.
	Leader(Quorum) error
	// End returns the offset after the last record, and the epoch of the last batch or checkpoint.
	// Both are 0 if the log is empty.
	End() (offset int64, epoch int32)
	// Replace replaces the whole log by a checkpoint, which ends at this offset and epoch. If reading
	// file fails, the returned error must wrap that error, and the log must stay usable. Follow may
	// then go on with another leader.
	Replace(offset int64, epoch int32, size int64, file io.Reader) error
	// Append adds record batches. The last one can be incomplete; the next call then repeats it.
	Append(batches []byte) error
	// Truncate removes the batches from this offset on, and those of later epochs. The leader does
	// not have them.
	Truncate(offset int64, epoch int32) error
	// Committed gets the end of the committed log after each response, except after Truncate. It is
	// negative if the leader does not tell it. If done is true, Follow returns.
	Committed(highWatermark int64) (done bool, err error)
}

// Observer reads the metadata log of a running quorum, as a broker does. The controllers may be
// Apache's or YAKt's. It registers nothing, and the quorum keeps working without it.
//
// It uses an id that no voter and no other observer has. Requests with the id of a voter could
// count as that voter's progress.
type Observer struct {
	// Servers has the addresses of one or more controllers.
	Servers []string
	// Dial opens a connection on which requests can be sent, after any TLS handshake and login.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// LeaderTimeout is how long Follow goes on while no leader answers.
	LeaderTimeout time.Duration
	// ClusterID is the id that the controllers must have; an empty one accepts any. With nil, the observer asks for the id,
	// which Apache's controllers tell only to a caller that may alter the cluster.
	ClusterID *string
}

// Follow passes the metadata log to log, until log is done, ctx ends, or an error occurs. It finds
// the leader and follows it when it changes. If no controller answers at first, that is an error. Once
// one has answered, Follow retries for LeaderTimeout.
func (o *Observer) Follow(ctx context.Context, log MetadataLog) error {
	state := &observation{
		observer:     o,
		log:          log,
		servers:      slices.Clone(o.Servers),
		lastResponse: time.Now(),
	}
	_, _ = rand.Read(state.directoryID[:]) // This never fails.
	if o.ClusterID != nil {
		state.clusterID = *o.ClusterID
		if err := log.Begin(state.clusterID); err != nil {
			return err
		}
	}

	for {
		current, err := state.findLeader(ctx)
		if err == nil {
			err = state.followLeader(ctx, current)
		}

		mayRetry := isLeaderLost(err) && state.connected
		if !mayRetry {
			return err // This is nil if the log is done.
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Since(state.lastResponse) > o.LeaderTimeout {
			return fmt.Errorf("no leader has answered for %v: %w", o.LeaderTimeout, err)
		}

		if !sleep.For(ctx, searchBackoff) {
			return ctx.Err()
		}
	}
}

// observation is the state of one call of Follow.
type observation struct {
	observer *Observer
	log      MetadataLog

	// servers has the addresses at which to ask for the leader: Observer.Servers, and the voters that a
	// leader has named. The first one is asked next.
	servers []string
	// clusterID is empty until a leader has told it.
	clusterID string
	// epoch is the highest leader epoch for which a controller has named the leader.
	epoch int32

	// replicaID is the node id with which this observer fetches.
	replicaID int32
	// directoryID is random. It tells this observer from others with the same replica id.
	directoryID [16]byte

	// connected is set once any controller has answered.
	connected bool
	// lastResponse is when a leader last served a part of the log, or else when Follow began.
	lastResponse time.Time
}

// followLeader connects to the leader and reads the log from it. It returns nil when the log is done.
func (o *observation) followLeader(ctx context.Context, current leader) error {
	conn, err := o.dial(ctx, current.addr)
	if err != nil {
		return err
	}
	defer conn.Close()

	if o.clusterID == "" && o.observer.ClusterID == nil {
		if err := o.learnCluster(ctx, conn); err != nil {
			return err
		}
	}
	if err := o.learnQuorum(ctx, conn, current); err != nil {
		return err
	}

	for {
		done, err := o.fetchOnce(ctx, conn, current)
		if done || err != nil {
			return err
		}
	}
}

// fetchOnce fetches from the end of the log, and applies the response to it. done says that the log wants no more.
func (o *observation) fetchOnce(ctx context.Context, conn net.Conn, current leader) (done bool, err error) {
	endOffset, lastEpoch := o.log.End()
	req := o.fetchRequest(o.replicaID, current.epoch, endOffset, lastEpoch)
	answer, err := o.ask(ctx, conn, req)
	if err != nil {
		return false, err
	}

	partition, err := fetchedPartition(answer.(*kmsg.FetchResponse))
	if err != nil {
		return false, err
	}
	if err := leaderError(partition.ErrorCode); err != nil {
		return false, err
	}
	o.lastResponse = time.Now()

	// In both of these fields, a negative epoch means that the response does not have the field.
	snapshot := partition.SnapshotID
	diverging := partition.DivergingEpoch
	switch {
	case snapshot.Epoch >= 0:
		err = o.fetchCheckpoint(ctx, conn, current, snapshot.EndOffset, snapshot.Epoch)
	case diverging.Epoch >= 0:
		// The rest of the log may differ from the leader's too. So none of it is reported as committed
		// before the next Fetch has checked it.
		return false, o.log.Truncate(diverging.EndOffset, diverging.Epoch)
	case len(partition.RecordBatches) > 0:
		err = o.log.Append(partition.RecordBatches)
	}
	if err != nil {
		return false, err
	}
	o.lastResponse = time.Now() // The time for loading must not use up Observer.LeaderTimeout.

	return o.log.Committed(partition.HighWatermark)
}

// learnCluster asks for the id of the cluster, and passes it to the log. Later requests repeat it, so that
// controllers of another cluster refuse them.
func (o *observation) learnCluster(ctx context.Context, conn net.Conn) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.Version = describeClusterVersion
	req.EndpointType = controllerEndpoints
	answer, err := o.ask(ctx, conn, req)
	if err != nil {
		return err
	}

	resp := answer.(*kmsg.DescribeClusterResponse)
	if resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		// That request needs ALTER. YAKt also answers the one for brokers, which needs no permission. Apache's controller does not.
		req.EndpointType = brokerEndpoints
		if answer, err := o.ask(ctx, conn, req); err == nil && answer.(*kmsg.DescribeClusterResponse).ErrorCode == 0 {
			resp = answer.(*kmsg.DescribeClusterResponse)
		}
	}
	if resp.ClusterID == "" {
		refusal := kerr.ErrorForCode(resp.ErrorCode)
		if refusal == nil {
			return fmt.Errorf("%s does not report its cluster id", conn.RemoteAddr())
		}

		err := fmt.Errorf("%s does not report its cluster id: %w", conn.RemoteAddr(), refusal)
		// Apache's leader also answers like this while it has not read its log yet, so a retry may help.
		if refusal == kerr.UnsupportedVersion {
			return leaderLostError{fmt.Errorf("%w; upgrade metadata.version to 3.7 or later", err)}
		}
		return err
	}

	o.clusterID = resp.ClusterID
	return o.log.Begin(resp.ClusterID)
}

// learnQuorum asks the leader for the voters and observers. It chooses a replica id that none of them has,
// remembers the voters for the next search of the leader, and passes them to the log.
func (o *observation) learnQuorum(ctx context.Context, conn net.Conn, current leader) error {
	resp, err := o.describeQuorum(ctx, conn)
	if err != nil {
		return err
	}
	o.replicaID = o.unusedReplicaID(&resp.Topics[0].Partitions[0])

	voters := addressesLike(current.addr, resp.Nodes)
	for _, addr := range voters {
		if !slices.Contains(o.servers, addr) {
			o.servers = append(o.servers, addr)
		}
	}
	return o.log.Leader(Quorum{Leader: current.id, Epoch: current.epoch, Voters: voters})
}

// describeQuorum sends DescribeQuorum. The response that it returns has exactly one partition, and no error code.
func (o *observation) describeQuorum(ctx context.Context, conn net.Conn) (*kmsg.DescribeQuorumResponse, error) {
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = metadataTopic
	topic.Partitions = []kmsg.DescribeQuorumRequestTopicPartition{kmsg.NewDescribeQuorumRequestTopicPartition()}

	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = describeQuorumVersion
	req.Topics = []kmsg.DescribeQuorumRequestTopic{topic}
	answer, err := o.ask(ctx, conn, req)
	if err != nil {
		return nil, err
	}

	resp := answer.(*kmsg.DescribeQuorumResponse)
	if err := leaderError(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the response to DescribeQuorum does not describe the metadata log")
	}
	if err := leaderError(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
		return nil, err
	}
	return resp, nil
}

// unusedReplicaID returns the highest id that no voter and no other observer has. With the id of a voter, the
// leader could count this observer's fetches as that voter's progress.
func (o *observation) unusedReplicaID(quorum *kmsg.DescribeQuorumResponseTopicPartition) int32 {
	used := map[int32]bool{}
	for _, voter := range quorum.CurrentVoters {
		used[voter.ReplicaID] = true
	}
	for _, observer := range quorum.Observers {
		// After a reconnect, the leader may list this observer itself.
		if observer.ReplicaDirectoryID != o.directoryID {
			used[observer.ReplicaID] = true
		}
	}

	id := int32(math.MaxInt32)
	for used[id] {
		id--
	}
	return id
}

// addressesLike returns the address of each node by its id, on the listener to which the known address belongs.
// For a node without that listener, it returns the address of its first one.
func addressesLike(known string, nodes []kmsg.DescribeQuorumResponseNode) map[int32]string {
	knownListener := ""
	for _, node := range nodes {
		for _, listener := range node.Listeners {
			if hostPort(listener.Host, int(listener.Port)) == known {
				knownListener = listener.Name
			}
		}
	}

	addresses := map[int32]string{}
	for _, node := range nodes {
		for i, listener := range node.Listeners {
			if i == 0 || listener.Name == knownListener {
				addresses[node.NodeID] = hostPort(listener.Host, int(listener.Port))
			}
		}
	}
	return addresses
}

// fetchRequest returns a Fetch for the batches from an offset on. lastEpoch is the epoch of the batch before
// that offset, by which the leader notices if the two logs differ.
func (o *observation) fetchRequest(replicaID, leaderEpoch int32, offset int64, lastEpoch int32) *kmsg.FetchRequest {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.CurrentLeaderEpoch = leaderEpoch
	partition.FetchOffset = offset
	partition.LastFetchedEpoch = lastEpoch
	partition.LogStartOffset = 0
	partition.ReplicaDirectoryID = o.directoryID

	topic := kmsg.NewFetchRequestTopic()
	topic.TopicID = records.MetadataTopicID
	topic.Partitions = []kmsg.FetchRequestTopicPartition{partition}

	req := kmsg.NewPtrFetchRequest()
	req.Version = fetchVersion
	req.ReplicaState.ID = replicaID
	req.MaxWaitMillis = int32(fetchWait.Milliseconds())
	req.MaxBytes = fetchBytes
	req.Topics = []kmsg.FetchRequestTopic{topic}
	req.ClusterID = o.knownClusterID()
	return req
}

// knownClusterID returns the cluster id for a request. It is nil, which any controller accepts, while the id is unknown.
func (o *observation) knownClusterID() *string {
	if o.clusterID == "" {
		return nil
	}
	return &o.clusterID
}

// fetchedPartition returns the one partition of a response to Fetch. It checks the error code of the response,
// but not that of the partition.
func fetchedPartition(resp *kmsg.FetchResponse) (*kmsg.FetchResponseTopicPartition, error) {
	if err := leaderError(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the controller's response to Fetch is malformed: it must have exactly one partition")
	}
	return &resp.Topics[0].Partitions[0], nil
}

// dial connects to a controller within requestTimeout. Each failure is a leaderLostError.
func (o *observation) dial(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	conn, err := o.observer.Dial(ctx, addr)
	if err != nil {
		return nil, leaderLostError{err}
	}
	return conn, nil
}

// ask sends a request, and waits for its response while that keeps the minimum rate. Each failure is a leaderLostError.
// It does not look at the error codes in the response.
func (o *observation) ask(ctx context.Context, conn net.Conn, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := minrate.WithTimeout(ctx, requestTimeout)
	defer cancel()

	resp, err := askWithLimit(ctx, conn, observerClient, req, maxFetchResponse)
	if err != nil {
		return nil, leaderLostError{err}
	}
	return resp, nil
}
