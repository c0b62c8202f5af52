package wire

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

const (
	observerClient   = "yakt-observer"
	metadataTopic    = "__cluster_metadata"
	fetchBytes       = 4 << 20                // asked for at once; a single batch may be longer
	maxFetchResponse = 65 << 20               // above the longest batch that a node accepts
	fetchWait        = 500 * time.Millisecond // at the end of the log, as brokers do
	requestTimeout   = 10 * time.Second       // for one request
	searchBackoff    = 100 * time.Millisecond // between two searches for the leader
)

// Quorum is a leader with its voters.
type Quorum struct {
	Leader int32            `json:"leader"`
	Epoch  int32            `json:"epoch"`
	Voters map[int32]string `json:"voters"` // HOST:PORT by id, on the listener that the observer uses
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
	// Replace replaces the whole log by a checkpoint, which ends at this offset and epoch. An error
	// of file must be in the chain of the returned one. The log then stays usable.
	Replace(offset int64, epoch int32, size int64, file io.Reader) error
	// Append adds record batches. The last one can be incomplete; the next call then repeats it.
	Append(batches []byte) error
	// Truncate removes the batches behind this offset, and those of later epochs. The leader does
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
	Servers  []string // addresses of one or more controllers
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
	Patience time.Duration // Follow fails after this time without a leader
}

// Follow passes the metadata log to log, until log is done, ctx ends, or an error occurs. It finds
// the leader and follows it when it changes. An address that does not answer is an error at first,
// and later a reason to wait.
func (o *Observer) Follow(ctx context.Context, log MetadataLog) error {
	f := &observation{Observer: o, log: log, servers: slices.Clone(o.Servers), lastResponse: time.Now()}
	_, _ = rand.Read(f.directoryID[:]) // never fails
	for {
		at, err := f.findLeader(ctx)
		if err == nil {
			err = f.followLeader(ctx, at)
		}
		switch {
		case !errors.As(err, new(leaderLostError)), !f.connected:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case time.Since(f.lastResponse) > o.Patience:
			return fmt.Errorf("no leader has answered for %v: %w", o.Patience, err)
		}
		select {
		case <-time.After(searchBackoff):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// leaderLostError is an error after which the observer looks for the leader again.
type leaderLostError struct{ error }

func (e leaderLostError) Unwrap() error { return e.error }

// observation is the state of one call of Follow.
type observation struct {
	*Observer
	log          MetadataLog
	clusterID    string   // empty until a leader has answered
	servers      []string // Servers and the voters, in turn
	directoryID  [16]byte // tells this observer from others with the same id
	replicaID    int32
	epoch        int32     // the highest one that a controller has named
	connected    bool      // a controller has answered
	lastResponse time.Time // the last response of a leader
}

// leader is a controller that another one has named as the leader.
type leader struct {
	id, epoch int32
	addr      string
}

// findLeader asks one controller after the other for the leader. The next search starts behind the
// one that has answered, because its answer may be old.
func (f *observation) findLeader(ctx context.Context) (leader, error) {
	var failed []error
	for range f.servers {
		addr := f.servers[0]
		f.servers = append(f.servers[1:], addr)
		at, err := f.askForLeader(ctx, addr)
		if !errors.As(err, new(leaderLostError)) {
			return at, err
		}
		failed = append(failed, err)
	}
	return leader{}, errors.Join(failed...)
}

// askForLeader returns the leader that a controller names, unless a later one is known.
func (f *observation) askForLeader(ctx context.Context, addr string) (leader, error) {
	conn, err := f.dial(ctx, addr)
	if err != nil {
		return leader{}, err
	}
	defer conn.Close()
	at, err := f.queryLeader(ctx, conn)
	if err != nil {
		return leader{}, err
	}
	if at.id < 0 || at.addr == "" || at.epoch < f.epoch {
		return leader{}, leaderLostError{fmt.Errorf("the controller at %s knows no leader", addr)}
	}
	f.epoch = at.epoch
	return at, nil
}

// AskLeader returns the epoch of a controller, and the leader that it knows there, or -1.
func AskLeader(ctx context.Context, conn net.Conn) (id, epoch int32, err error) {
	at, err := new(observation).queryLeader(ctx, conn)
	return at.id, at.epoch, err
}

// queryLeader sends a Fetch that no leader accepts. The refusal names the leader. The request has
// the id of a client, because the ids of the voters are not known yet.
func (f *observation) queryLeader(ctx context.Context, conn net.Conn) (leader, error) {
	resp, err := f.ask(ctx, conn, f.fetchRequest(-1, 0, 0, 0))
	if err != nil {
		return leader{}, err
	}
	f.connected = true
	p, err := fetchedPartition(resp.(*kmsg.FetchResponse))
	if err != nil {
		return leader{}, err
	}
	at := leader{id: p.CurrentLeader.LeaderID, epoch: p.CurrentLeader.LeaderEpoch}
	for _, node := range resp.(*kmsg.FetchResponse).Brokers {
		if node.NodeID == at.id {
			at.addr = net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port)))
		}
	}
	return at, nil
}

// dial connects to a controller. It waits no longer than for a response.
func (f *observation) dial(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := f.Dial(ctx, addr)
	if err != nil {
		return nil, leaderLostError{err}
	}
	return conn, nil
}

func (f *observation) ask(ctx context.Context, conn net.Conn, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := askWithLimit(ctx, conn, observerClient, req, maxFetchResponse)
	if err != nil {
		return nil, leaderLostError{err}
	}
	return resp, nil
}

// followLeader reads the log from the leader. It returns nil when the log is done.
func (f *observation) followLeader(ctx context.Context, at leader) error {
	conn, err := f.dial(ctx, at.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if f.clusterID == "" {
		if err := f.learnCluster(ctx, conn); err != nil {
			return err
		}
	}
	if err := f.chooseID(ctx, conn, at); err != nil {
		return err
	}
	for {
		offset, epoch := f.log.End()
		resp, err := f.ask(ctx, conn, f.fetchRequest(f.replicaID, at.epoch, offset, epoch))
		if err != nil {
			return err
		}
		p, err := fetchedPartition(resp.(*kmsg.FetchResponse))
		if err == nil {
			err = leaderError(p.ErrorCode)
		}
		if err != nil {
			return err
		}
		f.lastResponse = time.Now()
		switch {
		case p.SnapshotID.Epoch >= 0:
			err = f.fetchCheckpoint(ctx, conn, at, p.SnapshotID.EndOffset, p.SnapshotID.Epoch)
		case p.DivergingEpoch.Epoch >= 0:
			err = f.log.Truncate(p.DivergingEpoch.EndOffset, p.DivergingEpoch.Epoch)
			if err == nil {
				continue // the rest of the log may differ too
			}
		case len(p.RecordBatches) > 0:
			err = f.log.Append(p.RecordBatches)
		}
		if err != nil {
			return err
		}
		if done, err := f.log.Committed(p.HighWatermark); done || err != nil {
			return err
		}
	}
}

// learnCluster asks for the id of the cluster. Later requests repeat it, so that controllers of
// another cluster refuse them.
func (f *observation) learnCluster(ctx context.Context, conn net.Conn) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.Version, req.EndpointType = 1, 2 // controllers
	resp, err := f.ask(ctx, conn, req)
	if err != nil {
		return err
	}
	id := resp.(*kmsg.DescribeClusterResponse).ClusterID
	if id == "" {
		refusal := kerr.ErrorForCode(resp.(*kmsg.DescribeClusterResponse).ErrorCode)
		err := fmt.Errorf("%s does not report its cluster id: %w", conn.RemoteAddr(), refusal)
		if refusal == kerr.UnsupportedVersion { // Apache's leader may not have read its log yet
			return leaderLostError{fmt.Errorf("%w; upgrade metadata.version to 3.7 or later", err)}
		}
		return err
	}
	f.clusterID = id
	return f.log.Begin(id)
}

// chooseID takes the highest id that no voter and no other observer uses, and learns the addresses
// of the voters.
func (f *observation) chooseID(ctx context.Context, conn net.Conn, at leader) error {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = 2
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = metadataTopic
	topic.Partitions = []kmsg.DescribeQuorumRequestTopicPartition{kmsg.NewDescribeQuorumRequestTopicPartition()}
	req.Topics = []kmsg.DescribeQuorumRequestTopic{topic}
	answer, err := f.ask(ctx, conn, req)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.DescribeQuorumResponse)
	if err := leaderError(resp.ErrorCode); err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errors.New("the response to DescribeQuorum does not describe the metadata log")
	}
	p := &resp.Topics[0].Partitions[0]
	if err := leaderError(p.ErrorCode); err != nil {
		return err
	}
	used := map[int32]bool{}
	for _, v := range p.CurrentVoters {
		used[v.ReplicaID] = true
	}
	for _, o := range p.Observers {
		used[o.ReplicaID] = used[o.ReplicaID] || o.ReplicaDirectoryID != f.directoryID
	}
	for f.replicaID = math.MaxInt32; used[f.replicaID]; f.replicaID-- {
	}
	voters := addressesLike(at.addr, resp.Nodes)
	for _, addr := range voters {
		if !slices.Contains(f.servers, addr) {
			f.servers = append(f.servers, addr)
		}
	}
	return f.log.Leader(Quorum{at.id, at.epoch, voters})
}

// addressesLike returns the address of each node on the same listener as a known address. A node
// without that listener has its first one.
func addressesLike(known string, nodes []kmsg.DescribeQuorumResponseNode) map[int32]string {
	address := func(l kmsg.DescribeQuorumResponseNodeListener) string {
		return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
	}
	name := ""
	for _, node := range nodes {
		for _, l := range node.Listeners {
			if address(l) == known {
				name = l.Name
			}
		}
	}
	all := map[int32]string{}
	for _, node := range nodes {
		for i, l := range node.Listeners {
			if i == 0 || l.Name == name {
				all[node.NodeID] = address(l)
			}
		}
	}
	return all
}

// fetchRequest returns a request for the batches from an offset on.
func (f *observation) fetchRequest(replica, leaderEpoch int32, offset int64, lastEpoch int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 17
	req.ReplicaState.ID = replica
	req.MaxWaitMillis, req.MaxBytes = int32(fetchWait.Milliseconds()), fetchBytes
	if f.clusterID != "" {
		req.ClusterID = &f.clusterID
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch = leaderEpoch, offset, lastEpoch
	p.LogStartOffset, p.ReplicaDirectoryID = 0, f.directoryID
	topic := kmsg.NewFetchRequestTopic()
	topic.TopicID = records.MetadataTopicID
	topic.Partitions = []kmsg.FetchRequestTopicPartition{p}
	req.Topics = []kmsg.FetchRequestTopic{topic}
	return req
}

// fetchedPartition returns the one partition of a response, which may have an error code.
func fetchedPartition(resp *kmsg.FetchResponse) (*kmsg.FetchResponseTopicPartition, error) {
	if err := leaderError(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the response to Fetch does not have the metadata log")
	}
	return &resp.Topics[0].Partitions[0], nil
}

// leaderError returns the error of a response. It is a lostLeader if another node may lead.
func leaderError(code int16) error {
	err := kerr.ErrorForCode(code)
	switch err {
	case kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.SnapshotNotFound,
		kerr.BrokerNotAvailable, kerr.RequestTimedOut, kerr.UnknownServerError:
		return leaderLostError{err}
	case kerr.ClusterAuthorizationFailed:
		return fmt.Errorf("%w; authenticate as a broker or as a super user", err)
	case kerr.InconsistentClusterID:
		return fmt.Errorf("%w; the addresses belong to several clusters", err)
	}
	return err
}
