package sim

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/transport"
	"yakt/integration/harness/brokerstub"
)

// Brokers answer the controller's pings, and its questions about their logs. They tell no more than Apache's: no
// request returns the epoch of the last record, and a broker forgets the epochs of records that retention has deleted.
// questions.go has the way of a request to its broker.

// listenDelay is the time from the first unfencing of a process until it opens its listener.
const listenDelay = 300 * time.Millisecond

// These timestamps have a special meaning in ListOffsets.
const (
	earliestTimestamp = -2
	maxTimestamp      = -3
)

// answerTimes has the time of a broker's latest response about each log. Responses with an error do not count.
type answerTimes struct {
	times map[partitionKey]time.Duration
}

func (a *answerTimes) observe(key partitionKey, now time.Duration) {
	if a.times == nil {
		a.times = map[partitionKey]time.Duration{}
	}
	a.times[key] = now
}

func (a *answerTimes) latestAbout(key partitionKey) time.Duration {
	return a.times[key]
}

func (a *answerTimes) latest() (latest time.Duration) {
	for _, at := range a.times {
		latest = max(latest, at)
	}
	return latest
}

// opened reports whether the process has opened its listener.
func (b *broker) opened() bool { return b.listensFrom > 0 && b.w.now >= b.listensFrom }

// listens reports whether a request of a controller gets a response.
func (b *broker) listens() bool {
	return b.serves() && b.opened() && !b.refusesControllers() && !b.lacksRoute() && !b.sickness.threadsBlocked
}

// brokerClient is the transport.Brokers of a controller.
type brokerClient struct {
	*world
	sender *node
}

// brokerClient returns controller.Config.Brokers. Without unclean recovery, the brokers of Chaos refuse all queries. They store
// no records, so no handover could pass a comparison of their logs.
func (n *node) brokerClient() transport.Brokers {
	client := brokerClient{n.w, n}
	if n.w.scenario == Chaos && n.w.recoveryTimeout == 0 {
		return &brokerstub.Brokers{Probes: client.Probe, Pings: client.Ping}
	}
	return client
}

// Ping implements transport.Brokers.
func (w brokerClient) Ping(_ context.Context, asked *image.Broker, answered func(proved bool)) {
	if w.scenario == Chaos && w.seed%4 != 3 { // A broker that is spared misses the faults around a fencing.
		return
	}
	b := w.broker(asked.ID)
	w.sender.after(2*b.latency(), func() {
		if b.listens() {
			w.count("pings answered")
			answered(true)
		}
	})
}

// Relay implements transport.Brokers. No simulated client asks for a topic that only a broker can create.
func (brokerClient) Relay(context.Context, string, string, kmsg.Request) error {
	return transport.ErrNotAsked
}

// CanAsk implements transport.Brokers.
func (w brokerClient) CanAsk(b *image.Broker) error {
	if w.lockouts[b.ID] == noListener {
		return errNoListener
	}
	return nil
}

// AccessTo implements transport.Brokers. The simulated test of access takes no time.
func (w brokerClient) AccessTo(id int32) transport.Access {
	i := slices.IndexFunc(w.brokers, func(b *broker) bool { return b.id == id })
	if i < 0 || !w.brokers[i].serves() || !w.brokers[i].opened() {
		return transport.Access{}
	}
	switch b := w.brokers[i]; {
	case b.lockout() == noListener:
		return transport.Access{Err: errNoListener}
	case b.lockout() == wrongPassword:
		return transport.Access{Err: errLogin}
	case b.lockout() == firewall, b.lacksRoute():
		return transport.Access{Err: errNoRoute}
	default:
		return transport.Access{IsConfirmed: b.listens()}
	}
}

// AskVersions implements transport.Brokers.
func (w brokerClient) AskVersions(ctx context.Context, asked *image.Broker) error {
	return w.broker(asked.ID).answerVersions(ctx)
}

// AskLogDirs implements transport.Brokers.
func (w brokerClient) AskLogDirs(ctx context.Context, asked *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return w.describeLogDirs(ctx, asked, waitsForLogs)
}

// AskDisks implements transport.Brokers.
func (w brokerClient) AskDisks(ctx context.Context, asked *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return w.describeLogDirs(ctx, asked, fromMemory)
}

func (w brokerClient) describeLogDirs(ctx context.Context, asked *image.Broker, needs requestKind) (*kmsg.DescribeLogDirsResponse, error) {
	b := w.broker(asked.ID)
	if err := w.send(ctx, b, needs, 0); err != nil {
		return nil, err
	}
	if w.drains != nil {
		return b.describeVolumes(), nil
	}
	var dir kmsg.DescribeLogDirsResponseDir
	dir.TotalBytes, dir.UsableBytes = b.space()
	for _, r := range b.storage.replicas {
		t, exists := w.oracle.head.Topic(r.key.topic)
		if !exists {
			continue
		}
		log := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: r.key.id, Size: int64(r.held()) * recordBytes}
		dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{
			Topic: t.Name, Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{log},
		})
	}
	return &kmsg.DescribeLogDirsResponse{ThrottleMillis: b.throttleMillis(), Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}, nil
}

// AskConfigs implements transport.Brokers. A broker's only configs are min.insync.replicas and log.dirs.
func (w brokerClient) AskConfigs(ctx context.Context, asked *image.Broker, _ []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	if err := w.send(ctx, w.broker(asked.ID), fromMemory, 0); err != nil {
		return nil, err
	}
	if w.minISRInFiles != 0 && w.refusesQueries() {
		return nil, kerr.ClusterAuthorizationFailed
	}

	inFile := strconv.Itoa(cmp.Or(w.minISRInFiles, int(w.settings.MinISR), 1))
	stored, _ := w.oracle.head.Config(image.ConfigBroker, "", configs.MinISR)
	entries := []kmsg.DescribeConfigsResponseResourceConfig{{
		Name:  configs.MinISR,
		Value: new(cmp.Or(stored, inFile)),
		ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
			{Name: configs.MinISR, Value: &inFile, Source: kmsg.ConfigSourceStaticBrokerConfig},
		},
	}}
	if w.drains != nil {
		entries = append(entries, w.broker(asked.ID).logDirsConfig())
	}
	return entries, nil
}

// AskOffsets implements transport.Brokers.
func (w brokerClient) AskOffsets(ctx context.Context, asked *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	b := w.broker(asked.ID)
	work := b.handicaps.overload
	if readsLogs(req) {
		work += b.handicaps.coldDisk
	}
	if err := w.send(ctx, b, waitsForLogs, work); err != nil {
		return nil, err
	}

	resp := &kmsg.ListOffsetsResponse{ThrottleMillis: b.throttleMillis()}
	for _, topic := range req.Topics {
		t, exists := w.oracle.head.TopicByName(topic.Topic)
		if !exists {
			continue
		}
		out := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			out.Partitions = append(out.Partitions, b.listOffset(partitionKey{t.ID, p.Partition}, p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, nil
}

// readsLogs reports whether a request needs the disk. A broker has the starts, ends and epochs of its logs in memory.
func readsLogs(req *kmsg.ListOffsetsRequest) bool {
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			if p.Timestamp == maxTimestamp {
				return true
			}
		}
	}
	return false
}

// listOffset answers ListOffsets for one log.
func (b *broker) listOffset(key partitionKey, asked kmsg.ListOffsetsRequestTopicPartition) kmsg.ListOffsetsResponseTopicPartition {
	if b.lockout() == needsClusterAction {
		b.w.count("ListOffsets denied")
		return kmsg.ListOffsetsResponseTopicPartition{Partition: key.id, ErrorCode: kerr.TopicAuthorizationFailed.Code}
	}

	r, code := b.askedReplica(key, asked.CurrentLeaderEpoch)
	answer := kmsg.ListOffsetsResponseTopicPartition{Partition: key.id, ErrorCode: code, Offset: -1, LeaderEpoch: -1}
	switch {
	case code != 0:
	case asked.Timestamp == earliestTimestamp:
		answer.Offset = int64(r.start)
	case asked.Timestamp != maxTimestamp:
		answer.Offset = int64(len(r.log))
		answer.LeaderEpoch = r.state.LeaderEpoch // It is that of the partition, and says nothing about the log.
	case b.w.firstOnDisk(r) < len(r.log):
		answer.Offset = int64(b.w.newestOffset(r))
		answer.LeaderEpoch = r.log[answer.Offset].leaderEpoch
	}
	return answer
}

// AskEpochs implements transport.Brokers.
func (w brokerClient) AskEpochs(ctx context.Context, asked *image.Broker, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	if w.obstacles.noFetch {
		return nil, transport.ErrNotAsked
	}
	b := w.broker(asked.ID)
	if err := w.send(ctx, b, waitsForLogs, b.handicaps.overload); err != nil {
		return nil, err
	}

	resp := &kmsg.FetchResponse{ThrottleMillis: b.throttleMillis()}
	if resp.ThrottleMillis > 0 {
		return resp, nil // As in Kafka, the response to a throttled Fetch is empty.
	}
	for _, topic := range req.Topics {
		out := kmsg.FetchResponseTopic{TopicID: topic.TopicID}
		for _, p := range topic.Partitions {
			out.Partitions = append(out.Partitions, b.endOfEpoch(partitionKey{topic.TopicID, p.Partition}, p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, nil
}

// endOfEpoch answers a Fetch beyond the end of a log, with the offset at which the sender's last epoch ends.
func (b *broker) endOfEpoch(key partitionKey, asked kmsg.FetchRequestTopicPartition) kmsg.FetchResponseTopicPartition {
	r, code := b.askedReplica(key, asked.CurrentLeaderEpoch)
	switch {
	case code != 0:
	case asked.LastFetchedEpoch < 0: // This is an ordinary read.
		if asked.FetchOffset < int64(r.start) || asked.FetchOffset > int64(len(r.log)) {
			code = kerr.OffsetOutOfRange.Code
		}
	case asked.LastFetchedEpoch > r.lastEpoch() || r.openedEmpty && !r.retainsRecords():
		code = kerr.OffsetOutOfRange.Code
	}
	answer := kmsg.NewFetchResponseTopicPartition()
	answer.Partition = key.id
	answer.ErrorCode = code
	if code != 0 {
		return answer
	}

	end := min(r.start, len(r.log))
	answer.LogStartOffset = int64(end)
	answer.DivergingEpoch.Epoch = asked.LastFetchedEpoch
	for ; end < len(r.log) && r.log[end].leaderEpoch <= asked.LastFetchedEpoch; end++ {
		answer.DivergingEpoch.Epoch = r.log[end].leaderEpoch
	}
	answer.DivergingEpoch.EndOffset = int64(end)
	return answer
}

// askedReplica returns the replica that a request names, or the error code of the response.
func (b *broker) askedReplica(key partitionKey, leaderEpoch int32) (*replica, int16) {
	r := b.storage.replica(key)
	if b.w.scenario == Chaos {
		r = b.inventReplica(key)
	}
	switch {
	case b.w.refusesQueries(), b.lockout() == deniedTopics:
		return nil, kerr.TopicAuthorizationFailed.Code
	case r == nil && b.follower.stranded != 0: // Its metadata has the partition, on other brokers.
		return nil, kerr.NotLeaderForPartition.Code
	case r == nil || r.state.LeaderEpoch < leaderEpoch:
		return nil, kerr.UnknownLeaderEpoch.Code
	case r.state.LeaderEpoch > leaderEpoch:
		return nil, kerr.FencedLeaderEpoch.Code
	}
	b.answers.observe(key, b.w.now)
	return r, 0
}

// refusesQueries reports whether the controller lacks the permission to ask brokers about their logs.
func (w *world) refusesQueries() bool { return w.moves != nil && w.moves.shy }

// inventReplica makes up a log for a broker that stores no records. It returns nil if the broker knows no such replica.
func (b *broker) inventReplica(key partitionKey) *replica {
	t, exists := b.follower.image.Topic(key.topic)
	if !exists {
		return nil
	}
	p, exists := t.Partition(key.id)
	if !exists || !p.HasReplica(b.id) {
		return nil
	}
	length := (int(b.processID[0]) + int(key.id)) % 4
	return &replica{state: p, log: make([]record, length)}
}

// firstOnDisk returns the offset of the first record in the segments of a log. The search for the highest timestamp
// covers all of them, even if they are below the start of the log.
func (w *world) firstOnDisk(r *replica) int {
	if w.obstacles.segmentsStay {
		return 0
	}
	return r.start
}

// newestOffset returns the offset of the record with the highest timestamp. The log must have a record on disk.
func (w *world) newestOffset(r *replica) int {
	newest := len(r.log) - 1
	if !w.obstacles.unorderedTimestamps {
		return newest
	}

	const scatter = 2654435761 // Knuth's multiplicative hash
	timestamp := func(offset int) uint32 { return uint32(r.log[offset].round) * scatter }
	for offset := w.firstOnDisk(r); offset < len(r.log); offset++ {
		if timestamp(offset) > timestamp(newest) {
			newest = offset
		}
	}
	return newest
}

// hidesLastEpoch reports whether no answer of the broker shows from which epoch the last record of a log is.
func (b *broker) hidesLastEpoch(key partitionKey) bool {
	r := b.storage.replica(key)
	if r == nil || len(r.log) == 0 {
		return false
	}
	return !r.retainsRecords() || b.w.obstacles.noFetch && b.w.newestOffset(r) < len(r.log)-1
}
