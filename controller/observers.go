package controller

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

const (
	maxFetchBytes = 8 << 20 // also if an observer asks for more
	maxObservers  = 10_000
	observerTTL   = 5 * time.Minute // as in Apache Kafka
)

// observers serves the nodes that follow the metadata log (KIP-595, KIP-630): all brokers, and any
// other client that fetches it. It keeps their positions for DescribeQuorum.
type observers struct {
	c           *Controller
	checkpoints shared[checkpointPart]
	self        atomic.Pointer[records.Voter] // this node, which never changes; nil: not known yet
	waiting     *waiting

	mu sync.Mutex
	by map[replicaKey]*observer
}

// checkpointPart is the part of a checkpoint that starts at a multiple of checkpointPiece.
type checkpointPart struct {
	id records.SnapshotID
	at int64
}

type observer struct {
	end         int64 // of its log
	lastFetch   time.Time
	lastCaught  time.Time // zero: it has never had everything
	endAtLast   int64     // the high watermark at its last fetch
	fetchedOnce bool
}

func newObservers(c *Controller, cfg Config) *observers {
	return &observers{c: c, by: map[replicaKey]*observer{}, waiting: newWaiting(cfg)}
}

// leaderEndpoint returns the endpoint of a voter on the listener of a request.
func (o *observers) leaderEndpoint(id int32, from access.Caller) (records.VoterEndpoint, bool) {
	at := o.c.listenerOf(from)
	if self := o.self.Load(); self != nil && id == o.c.nodeID {
		return self.Endpoint(at.name, at.further)
	}
	for i, voters := range [][]records.Voter{o.c.raftVoters(o.c.Image()), o.c.voters()} {
		for _, v := range voters {
			if v.ID != id {
				continue
			}
			if id == o.c.nodeID && i == 0 { // a record may have an old address
				o.self.Store(&v)
			}
			if e, ok := v.Endpoint(at.name, at.further); ok {
				return e, true
			}
		}
	}
	return records.VoterEndpoint{}, false
}

// check returns the error that Fetch and FetchSnapshot have in common, in Apache's order. A leader
// that has lost its majority refuses too, although its log is correct. Otherwise its brokers would
// never meet the next leader.
func (o *observers) check(epoch, currentEpoch int32, leader int32) int16 {
	if currentEpoch == epoch && o.leads(leader, currentEpoch) {
		return 0
	}
	return redirectCode(epoch, currentEpoch)
}

// leads reports whether this node is the given leader and still has its majority.
func (o *observers) leads(leader, epoch int32) bool {
	return leader == o.c.nodeID && o.c.leads(epoch)
}

// deposed returns the error that ends the connection, if this node has refused a broker that takes
// it for the leader. Apache's brokers (4.3.0) ask another node only then. NOT_LEADER_OR_FOLLOWER
// with the same leader and epoch tells them nothing new, and they repeat the request at once.
func (o *observers) deposed(code int16, leader int32) error {
	if code == kerr.NotLeaderForPartition.Code && leader == o.c.nodeID {
		return errAskAnotherNode
	}
	return nil
}

// fetch serves Fetch v4–18.
func fetch(c *Controller, ctx context.Context, from access.Caller, req *kmsg.FetchRequest) finish {
	return func() (answer, error) {
		resp, err := c.observers.fetch(ctx, from, req)
		return answer{response: resp}, err
	}
}

// fetchSnapshot serves FetchSnapshot v0–1, a part of a stored checkpoint (KIP-630).
func fetchSnapshot(c *Controller, _ context.Context, from access.Caller, req *kmsg.FetchSnapshotRequest) finish {
	return func() (answer, error) {
		resp, err := c.observers.fetchSnapshot(from, req)
		return answer{response: resp}, err
	}
}

// describeQuorum serves DescribeQuorum v0–2 (KIP-595, KIP-836): the leader, the voters, the
// observers and their positions.
func describeQuorum(c *Controller, _ context.Context, from access.Caller, req *kmsg.DescribeQuorumRequest) finish {
	return func() (answer, error) { return c.observers.describeQuorum(from, req), nil }
}

// fetch reads the one partition of the metadata log, which a request must name by topic id (v13).
// For any other partition the error is that of Apache's controller.
func (o *observers) fetch(ctx context.Context, from access.Caller, req *kmsg.FetchRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	if o.showsOlderCluster(from, req) {
		resp.ErrorCode = errNotAvailable.Err.Code
		return resp, nil
	}
	resp.ErrorCode = checkFetch(req, o.c.clusterID)
	if resp.ErrorCode != 0 {
		return resp, nil
	}
	asked := &req.Topics[0].Partitions[0]
	replica := replicaOf(req)
	wait := fetchWait(req)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if isKafkaNode(from) && o.c.isOldController(replica, asked) {
		<-ctx.Done() // it would ask again at once
		resp.ErrorCode = errNotAvailable.Err.Code
		return resp, nil
	}

	maxBytes := min(max(int(req.MaxBytes), 1), maxFetchBytes)
	expired := wait == 0
	for {
		partitions, immediate := o.read(replica, from, req.MaxWaitMillis, asked, maxBytes)
		p := &partitions[0]
		if immediate || expired {
			if p.HighWatermark >= 0 {
				o.note(replica, asked.ReplicaDirectoryID, asked.FetchOffset)
				o.waiting.follow(replica, o.c.clock())
			}
			o.complete(from, req.Version, resp, partitions)
			return resp, o.deposed(p.ErrorCode, p.CurrentLeader.LeaderID)
		}
		offset := asked.FetchOffset
		if p.HighWatermark < 0 { // no new record is for this observer
			offset = math.MaxInt64
		}
		expired = o.c.log.Wait(ctx, offset, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch) != nil
	}
}

// read returns the present response for the one partition, and whether to send it without a wait.
// The slice has one element.
func (o *observers) read(
	replica int32, from access.Caller, maxWaitMs int32, asked *kmsg.FetchRequestTopicPartition, maxBytes int,
) (partitions []kmsg.FetchResponseTopicPartition, immediate bool) {
	leader, epoch := o.c.log.Leader()
	partitions = noRecords(leader, epoch)
	out := &partitions[0]
	out.LogStartOffset = o.c.log.StartOffset()
	if !validPosition(maxWaitMs, asked) {
		out.ErrorCode = kerr.InvalidRequest.Code
		return partitions, true
	}
	if code := o.check(epoch, asked.CurrentLeaderEpoch, leader); code != 0 {
		out.ErrorCode = code
		switch {
		case leader != o.c.nodeID && o.mayKnowAnotherLeader(asked, epoch):
			out.CurrentLeader.LeaderID = -1
		case asked.CurrentLeaderEpoch > epoch && o.missesLaterEpoch(replica, from, epoch):
			o.keepWaiting(replica, from, asked, position{})
		}
		return partitions, true
	}
	verdict := o.judge(replica, from, asked)
	if at := positionOf(asked); verdict == waits || o.waiting.stillAt(replica, at) {
		o.keepWaiting(replica, from, asked, at)
		return partitions, false
	}
	end := o.c.log.EndOffset()
	out.HighWatermark = end
	if verdict == rollsBack {
		// Only with epoch 0 does a broker truncate to exactly this offset.
		out.DivergingEpoch.Epoch, out.DivergingEpoch.EndOffset = 0, asked.HighWatermark
		return partitions, true
	}
	if id, ok := o.snapshotFor(asked); ok {
		out.SnapshotID.EndOffset, out.SnapshotID.Epoch = id.EndOffset, id.Epoch
		return partitions, true
	}
	if found, limit, ok := o.diverges(asked, end); !ok {
		out.DivergingEpoch.Epoch, out.DivergingEpoch.EndOffset = found, limit
		return partitions, true
	}
	if asked.FetchOffset < end {
		batches, err := o.c.shared.read(o.c.log, asked.FetchOffset, maxBytes)
		if err != nil {
			// The log start has moved past the offset. The next request will get a snapshot.
			o.c.logger.Warn("cannot read the metadata log for Fetch", "offset", asked.FetchOffset, "err", err)
			return partitions, true
		}
		// The high watermark must cover a batch that was committed meanwhile.
		out.RecordBatches, out.HighWatermark = batches, o.c.log.EndOffset()
		return partitions, true
	}
	return partitions, end > asked.HighWatermark
}

// snapshotFor returns the checkpoint that an observer must load first; ok is false if the log can
// serve its position. Apache's controllers begin with a checkpoint at offset 0, which would leave
// the observer where it is.
func (o *observers) snapshotFor(asked *kmsg.FetchRequestTopicPartition) (records.SnapshotID, bool) {
	latest, ok := o.c.log.LatestSnapshot()
	if !ok || latest.EndOffset == 0 {
		return latest, false
	}
	start := o.c.log.StartOffset()
	oldest, _ := o.c.log.OldestSnapshot()
	switch {
	case asked.FetchOffset == 0, asked.FetchOffset < start:
		return latest, true
	case start > 0 && oldest.EndOffset == start &&
		(asked.FetchOffset == start && asked.LastFetchedEpoch != oldest.Epoch || asked.LastFetchedEpoch < oldest.Epoch):
		return latest, true
	}
	return latest, false
}

// diverges compares the observer's log with this one. If neither is the beginning of the other, ok
// is false. Epoch and limit then tell the observer how far to truncate its log.
func (o *observers) diverges(asked *kmsg.FetchRequestTopicPartition, end int64) (epoch int32, limit int64, ok bool) {
	if asked.FetchOffset == 0 && asked.LastFetchedEpoch == 0 {
		return 0, 0, true
	}
	oldest, stored := o.c.log.OldestSnapshot()
	if stored && asked.FetchOffset == oldest.EndOffset && asked.LastFetchedEpoch == oldest.Epoch &&
		asked.FetchOffset == o.c.log.StartOffset() {
		return 0, 0, true
	}
	found, limit, have := o.c.log.EpochEnd(asked.LastFetchedEpoch)
	if !have {
		oldest, _ = o.c.log.OldestSnapshot() // again, because the log start may have moved
		return oldest.Epoch, oldest.EndOffset, false
	}
	limit = min(limit, end)
	return found, limit, found == asked.LastFetchedEpoch && asked.FetchOffset <= limit
}

// complete adds the partition to the response, and the leader's endpoint on the listener of the
// broker.
func (o *observers) complete(
	from access.Caller, version int16, resp *kmsg.FetchResponse, partitions []kmsg.FetchResponseTopicPartition,
) {
	e, known := o.leaderEndpoint(partitions[0].CurrentLeader.LeaderID, from)
	completeFetch(version, resp, partitions, e, known)
}

func (o *observers) fetchSnapshot(from access.Caller, req *kmsg.FetchSnapshotRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.FetchSnapshotResponse)
	if req.ClusterID != nil && *req.ClusterID != o.c.clusterID {
		resp.ErrorCode = kerr.InconsistentClusterID.Code
		return resp, nil
	}
	if len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp, nil
	}
	asked := &req.Topics[0].Partitions[0]
	leader, epoch := o.c.log.Leader()
	out := kmsg.NewFetchSnapshotResponseTopicPartition()
	out.Partition = asked.Partition
	out.SnapshotID.EndOffset, out.SnapshotID.Epoch = asked.SnapshotID.EndOffset, asked.SnapshotID.Epoch
	out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = leader, epoch
	out.Position = asked.Position
	out.Bytes = []byte{}
	out.ErrorCode = o.readSnapshot(req, asked, epoch, leader, &out)

	topic := kmsg.NewFetchSnapshotResponseTopic()
	topic.Topic = req.Topics[0].Topic
	topic.Partitions = []kmsg.FetchSnapshotResponseTopicPartition{out}
	resp.Topics = []kmsg.FetchSnapshotResponseTopic{topic}
	if e, ok := o.leaderEndpoint(leader, from); ok && req.Version >= 1 {
		node := kmsg.NewFetchSnapshotResponseNodeEndpoint()
		node.NodeID, node.Host, node.Port = leader, e.Host, e.Port
		resp.NodeEndpoints = []kmsg.FetchSnapshotResponseNodeEndpoint{node}
	} else if req.Version >= 1 {
		topic.Partitions[0].CurrentLeader.LeaderID = -1 // see completeFetch
	}
	return resp, o.deposed(out.ErrorCode, leader)
}

// readSnapshot adds a part of a checkpoint to out, or returns an error code.
func (o *observers) readSnapshot(
	req *kmsg.FetchSnapshotRequest, asked *kmsg.FetchSnapshotRequestTopicPartition,
	epoch, leader int32, out *kmsg.FetchSnapshotResponseTopicPartition,
) int16 {
	if req.Topics[0].Topic != image.MetadataTopic || asked.Partition != 0 {
		return kerr.UnknownTopicOrPartition.Code
	}
	if code := o.check(epoch, asked.CurrentLeaderEpoch, leader); code != 0 {
		return code
	}
	id := records.SnapshotID{EndOffset: asked.SnapshotID.EndOffset, Epoch: asked.SnapshotID.Epoch}
	snapshot, err := o.c.log.OpenSnapshot(id)
	if err != nil {
		return kerr.SnapshotNotFound.Code
	}
	defer func() { _ = snapshot.Close() }()
	out.Size = snapshot.Size()
	if asked.Position < 0 || asked.Position >= out.Size {
		return kerr.PositionOutOfRange.Code
	}
	within := asked.Position % checkpointPiece
	part := checkpointPart{id, asked.Position - within}
	piece, err := o.checkpoints.get(part, func() ([]byte, error) {
		b := make([]byte, min(checkpointPiece, out.Size-part.at))
		_, err := snapshot.ReadAt(b, part.at)
		return b, err
	})
	if err != nil {
		o.c.logger.Error("cannot read a checkpoint for FetchSnapshot", "offset", id.EndOffset, "err", err)
		return kerr.UnknownServerError.Code
	}
	piece = piece[within:]
	out.Bytes = piece[:min(len(piece), max(int(req.MaxBytes), 1))]
	return 0
}

// note keeps the position of an observer. The offset is -1 if its records are not in this log.
func (o *observers) note(id int32, directory records.UUID, offset int64) {
	if id < 0 {
		return
	}
	now, end := o.c.clock(), o.c.log.EndOffset()
	o.mu.Lock()
	defer o.mu.Unlock()
	key := replicaKey{id, directory}
	e := o.by[key]
	if e == nil {
		if len(o.by) >= maxObservers {
			o.expire(now)
			if len(o.by) >= maxObservers {
				return
			}
		}
		e = &observer{}
		o.by[key] = e
	}
	// It has everything now, or everything that existed at its last fetch.
	switch {
	case offset >= end:
		e.lastCaught = now
	case e.fetchedOnce && offset >= e.endAtLast:
		e.lastCaught = e.lastFetch
	}
	e.end, e.lastFetch, e.endAtLast, e.fetchedOnce = offset, now, end, true
}

// expire removes the observers that no longer fetch. The caller holds mu.
func (o *observers) expire(now time.Time) {
	for key, e := range o.by {
		if now.Sub(e.lastFetch) > observerTTL {
			delete(o.by, key)
		}
	}
}

func (o *observers) describeQuorum(_ access.Caller, req *kmsg.DescribeQuorumRequest) answer {
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	if len(req.Topics) != 1 || req.Topics[0].Topic != image.MetadataTopic ||
		len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0 {
		message := kerr.UnknownTopicOrPartition.Description
		for _, t := range req.Topics {
			topic := kmsg.NewDescribeQuorumResponseTopic()
			topic.Topic = t.Topic
			for _, p := range t.Partitions {
				out := kmsg.NewDescribeQuorumResponseTopicPartition()
				out.Partition, out.ErrorCode = p.Partition, kerr.UnknownTopicOrPartition.Code
				out.ErrorMessage = &message
				topic.Partitions = append(topic.Partitions, out)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return answer{response: resp}
	}
	leader, epoch := o.c.log.Leader()
	out := kmsg.NewDescribeQuorumResponseTopicPartition()
	out.LeaderID, out.LeaderEpoch = leader, epoch
	leads := o.leads(leader, epoch)
	if !leads {
		out.ErrorCode = kerr.NotLeaderForPartition.Code
		out.ErrorMessage = kmsg.StringPtr(kerr.NotLeaderForPartition.Description)
	} else {
		o.quorumState(req.Version, resp, &out)
	}
	topic := kmsg.NewDescribeQuorumResponseTopic()
	topic.Topic = image.MetadataTopic
	topic.Partitions = []kmsg.DescribeQuorumResponseTopicPartition{out}
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{topic}
	return answer{response: resp, notController: !leads}
}

// replicaState returns the state of a replica whose position is unknown.
func replicaState(id int32, directory records.UUID) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	s := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
	s.ReplicaID, s.ReplicaDirectoryID = id, directory
	s.LogEndOffset, s.LastFetchTimestamp, s.LastCaughtUpTimestamp = -1, -1, -1
	return s
}

// quorumState adds all voters and observers to the response.
func (o *observers) quorumState(
	version int16, resp *kmsg.DescribeQuorumResponse, out *kmsg.DescribeQuorumResponseTopicPartition,
) {
	now, end := o.c.clock(), o.c.log.EndOffset()
	out.HighWatermark = end
	members := map[replicaKey]kmsg.DescribeQuorumResponseTopicPartitionReplicaState{}
	o.c.log.Progress(func(id int32, directory records.UUID, voter bool, end int64, answered, caughtUp time.Time) {
		s := replicaState(id, directory)
		if !answered.IsZero() {
			s.LogEndOffset, s.LastFetchTimestamp = end, answered.UnixMilli()
		}
		if !caughtUp.IsZero() {
			s.LastCaughtUpTimestamp = caughtUp.UnixMilli()
		}
		members[replicaKey{id, directory}] = s
		if !voter {
			out.Observers = append(out.Observers, s)
		}
	})
	for _, v := range o.c.voters() {
		s, ok := members[replicaKey{v.ID, v.DirectoryID}]
		switch {
		case v.ID == o.c.nodeID:
			s = replicaState(v.ID, v.DirectoryID)
			s.LogEndOffset, s.LastFetchTimestamp, s.LastCaughtUpTimestamp = end, now.UnixMilli(), now.UnixMilli()
		case !ok:
			s = replicaState(v.ID, v.DirectoryID)
		}
		out.CurrentVoters = append(out.CurrentVoters, s)
		if version < 2 {
			continue
		}
		node := kmsg.NewDescribeQuorumResponseNode()
		node.NodeID = v.ID
		for _, e := range v.Endpoints {
			l := kmsg.NewDescribeQuorumResponseNodeListener()
			l.Name, l.Host, l.Port = e.Name, e.Host, e.Port
			node.Listeners = append(node.Listeners, l)
		}
		resp.Nodes = append(resp.Nodes, node)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.expire(now)
	for key, e := range o.by {
		s := replicaState(key.id, key.directory)
		s.LogEndOffset, s.LastFetchTimestamp = e.end, e.lastFetch.UnixMilli()
		if !e.lastCaught.IsZero() {
			s.LastCaughtUpTimestamp = e.lastCaught.UnixMilli()
		}
		out.Observers = append(out.Observers, s)
	}
	slices.SortFunc(out.Observers, func(a, b kmsg.DescribeQuorumResponseTopicPartitionReplicaState) int {
		return cmp.Compare(a.ReplicaID, b.ReplicaID)
	})
}
