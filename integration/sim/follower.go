package sim

import (
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// follower is the copy of the metadata log on a broker. The broker gets it through Fetch and
// FetchSnapshot. Each response must agree with the log of the oracle.
type follower struct {
	log       []records.Batch // from offset 0, also those that a checkpoint has replaced
	committed int64           // the highest high watermark that the broker has had
	image     *image.Image    // at that offset, without an open transaction
	elected   leaderAndEpoch  // the highest epoch that the broker knows, and its leader or -1
	leader    leaderAndEpoch  // the same, but -1 while the broker looks for another leader

	highWatermark int64               // of the running process; -1 until a leader tells it
	told          int64               // the leader's high watermark, which may be beyond the copy
	snapshot      *records.SnapshotID // the checkpoint that is being loaded, or nil
	content       []byte              // of that checkpoint, so far

	stranded  stranding
	hasHalted bool       // since it was stranded, see haltsAt
	waitedAt  processKey // the leader that has let it wait last
}

// newFollower returns an empty copy.
func newFollower() follower {
	none := leaderAndEpoch{-1, 0}
	return follower{image: new(image.Image), elected: none, leader: none, highWatermark: -1}
}

// position returns the end of the copy and the epoch of its last batch.
func (f *follower) position() (offset int64, epoch int32) {
	if len(f.log) == 0 {
		return 0, 0
	}
	last := f.log[len(f.log)-1]
	return last.EndOffset(), last.LeaderEpoch()
}

// learn takes over the leader and epoch of a response, unless the broker knows them better.
func (f *follower) learn(l leaderAndEpoch) {
	for _, known := range []*leaderAndEpoch{&f.elected, &f.leader} {
		if l.epoch > known.epoch || l.epoch == known.epoch && known.id < 0 {
			*known = l
		}
	}
}

// commit raises the high watermark to the end of the copy. The image is empty if the oracle has
// dropped the one of that time.
func (f *follower) commit(o *oracle) {
	f.committed, _ = f.position()
	f.highWatermark, f.image = f.committed, new(image.Image)
	if img, ok := o.images[f.committed]; ok {
		f.image = img.Stable()
	}
}

// fetchLoop follows the metadata log.
func (b *broker) fetchLoop() {
	b.after(b.w.around(b.w.pace.fetch), func() {
		if b.w.now >= b.silentUntil || b.w.now >= b.cutUntil && b.w.chance(0.3) {
			b.fetch()
		}
		b.fetchLoop()
	})
}

// fetch asks the known leader for the next batches. Without a known leader it asks any node.
func (b *broker) fetch() {
	w, f := b.w, &b.follower
	n := w.randomAddress()
	if f.leader.id > 0 && !w.inject(wrongNode) {
		n = w.nodes[f.leader.id-1]
	}
	if n.impostor != nil {
		b.fetchFromImpostor(n)
	}
	if !n.up || n.paused() {
		if !w.chance(0.5) {
			f.leader.id = -1 // look for another leader in the same epoch
		}
		return
	}
	if b.unrecognizable(n) {
		if !b.emptyCopy {
			w.count("brokers that no node can recognize")
			b.restartWithEmptyCopy()
		}
		return
	}
	if f.snapshot != nil {
		b.fetchSnapshot(n)
		return
	}
	ctx, req := b.connect(), b.fetchRequest()
	resp := n.answerFetch(ctx, b.id, req)
	if f.stranded == 0 {
		b.checkWithholding(n, req, resp)
	}
	b.recordFetch(n)
	b.handleFetch(n, resp)
}

func (b *broker) handleFetch(n *node, resp *kmsg.FetchResponse) {
	if resp.ErrorCode == kerr.BrokerNotAvailable.Code && n.catchesUpWithNewEpoch() {
		return
	}
	if resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		violate(invariant.ObserversReadTheLog,
			"node %d answers the Fetch of broker %d with error %d and %d topics, expected one partition",
			n.id, b.id, resp.ErrorCode, len(resp.Topics))
	}
	b.fetched(n, &resp.Topics[0].Partitions[0])
}

// catchesUpWithNewEpoch reports whether a node is in the epoch of a continued log, but has not applied
// any of its records. It cannot tell brokers from old controllers then.
func (n *node) catchesUpWithNewEpoch() bool {
	_, epoch := n.ctl.Leader()
	return epoch-n.ctl.Image().Epoch() >= records.RestoredGap
}

// raftClient returns the sender of a broker's Fetch and FetchSnapshot.
func raftClient(broker int32) access.Caller {
	return access.Caller{Principal: "User:broker", ClientID: fmt.Sprint("raft-client-", broker)}
}

func (n *node) answerFetch(ctx context.Context, broker int32, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	answer, err := n.ctl.Handle(ctx, raftClient(broker), req)
	if err != nil {
		violate(invariant.ObserversReadTheLog, "node %d cannot answer the Fetch of broker %d: %v", n.id, broker, err)
	}
	return answer.(*kmsg.FetchResponse)
}

// fetchRequest returns a Fetch of the metadata log, without a position.
func fetchRequest(cluster string, broker int32) *kmsg.FetchRequest {
	req := kmsg.NewFetchRequest()
	req.Version = 18
	req.ClusterID, req.ReplicaState.ID, req.ReplicaState.Epoch = &cluster, broker, -1
	t := kmsg.NewFetchRequestTopic()
	t.TopicID = records.MetadataTopicID
	t.Partitions = []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}
	req.Topics = []kmsg.FetchRequestTopic{t}
	return &req
}

func (b *broker) fetchRequest() *kmsg.FetchRequest {
	f := &b.follower
	req := fetchRequest(clusterID, b.id)
	req.Version, req.MaxBytes = b.fetchVersion, int32(199+b.w.upTo(20_000))
	p := &req.Topics[0].Partitions[0]
	p.FetchOffset, p.LastFetchedEpoch = f.position()
	p.CurrentLeaderEpoch, p.ReplicaDirectoryID = f.leader.epoch, b.dirs.registered[0]
	if req.Version >= 18 {
		p.HighWatermark = f.highWatermark
	}
	return req
}

// fetched checks the response of a node to a Fetch and follows it, as Apache's brokers do.
func (b *broker) fetched(n *node, p *kmsg.FetchResponseTopicPartition) {
	w, f := b.w, &b.follower
	leader := leaderAndEpoch{p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch}
	if elected := w.leaders[leader.epoch]; leader.id >= 0 && elected != leader.id {
		violate(invariant.OneLeaderPerEpoch, "node %d names node %d as the leader of epoch %d, expected node %d",
			n.id, leader.id, leader.epoch, elected)
	}
	if leader.epoch < f.leader.epoch { // the broker knows a later epoch
		if w.chance(0.3) {
			f.leader.id = -1
		}
		return
	}
	f.learn(leader)
	if p.ErrorCode != 0 && leader.id >= 0 && leader != f.elected {
		violate(invariant.OneLeaderPerEpoch, "node %d names node %d as the leader of epoch %d; broker %d knows node %d",
			n.id, leader.id, leader.epoch, b.id, f.elected.id)
	}
	switch code := p.ErrorCode; {
	case code == kerr.FencedLeaderEpoch.Code, code == kerr.UnknownLeaderEpoch.Code,
		code == kerr.NotLeaderForPartition.Code:
	case code != 0:
		violate(invariant.ObserversReadTheLog, "node %d answers the Fetch of broker %d with the unexpected error %d",
			n.id, b.id, code)
	case p.DivergingEpoch.Epoch >= 0:
		b.truncate(n, p.DivergingEpoch.EndOffset, p.DivergingEpoch.Epoch)
	case p.SnapshotID.EndOffset >= 0:
		b.checkHistory(n, f.logUpTo(f.committed), "a checkpoint")
		f.snapshot, f.content = &records.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: p.SnapshotID.Epoch}, nil
	case p.HighWatermark < 0 && len(p.RecordBatches) == 0:
		b.waits(n)
	default:
		b.checkHistory(n, f.log, "records or a high watermark")
		b.checkHighWatermark(n, p.HighWatermark)
		b.followBatches(n, p.RecordBatches)
	}
}

// logUpTo returns the batches of the copy that end at an offset or before it.
func (f *follower) logUpTo(offset int64) []records.Batch {
	return f.log[:sort.Search(len(f.log), func(i int) bool { return f.log[i].EndOffset() > offset })]
}

// truncate shortens the copy to the end of an epoch in the leader's log. Epoch 0 stands for any.
func (b *broker) truncate(n *node, offset int64, epoch int32) {
	f := &b.follower
	end, last := f.position()
	kept := f.logUpTo(offset)
	for epoch > 0 && len(kept) > 0 && kept[len(kept)-1].LeaderEpoch() > epoch {
		kept = kept[:len(kept)-1]
	}
	f.log = kept
	if offset, _ = f.position(); offset < f.committed {
		violate(invariant.CommittedIsNeverTruncated,
			"node %d tells broker %d to truncate from %d, epoch %d, to %d; expected at least its high watermark %d",
			n.id, b.id, end, last, offset, f.committed)
	}
	b.w.tracef("broker %d: truncates from %d to %d", b.id, end, offset)
	b.w.count("copies truncated")
	if epoch == 0 {
		b.w.count("copies rolled back")
	}
}

func (b *broker) checkHighWatermark(n *node, told int64) {
	if f := &b.follower; told < f.told {
		violate(invariant.HighWatermarkNeverFalls, "node %d tells broker %d the high watermark %d, expected at least %d",
			n.id, b.id, told, f.told)
	}
	if committed := b.w.oracle.head.EndOffset(); told > committed {
		violate(invariant.PublishedIsCommitted, "node %d tells broker %d the high watermark %d, expected at most %d",
			n.id, b.id, told, committed)
	}
	b.follower.told = told
}

// checkHistory checks that a node continues only batches of its own history.
func (b *broker) checkHistory(n *node, log []records.Batch, sent string) {
	if !b.w.oracle.beginsWith(log) {
		last := log[len(log)-1]
		violate(invariant.HistoriesNeverMix, "node %d sends %s to broker %d, whose batch at %d of epoch %d is lost",
			n.id, sent, b.id, last.BaseOffset(), last.LeaderEpoch())
	}
}

// followBatches adds batches to the copy. They must be the next ones that were committed.
func (b *broker) followBatches(n *node, batches []byte) {
	o, f := b.w.oracle, &b.follower
	for len(batches) > 0 {
		end, _ := f.position()
		batch, rest, err := records.ParseBatch(batches)
		if err != nil {
			violate(invariant.ObserversReadTheLog,
				"node %d sends broker %d at %d an invalid batch: %v", n.id, b.id, end, err)
		}
		i := len(f.log)
		if i == len(o.batches) || !slices.Equal(o.batches[i], batch) {
			violate(invariant.ObserversReadTheLog, "node %d sends broker %d a batch at %d, expected the one committed at %d",
				n.id, b.id, batch.BaseOffset(), end)
		}
		f.log, batches = o.batches[:i+1], rest
	}
	f.commit(o)
	f.stranded = 0
	if f.committed > f.told {
		violate(invariant.ObserversReadTheLog,
			"node %d sends broker %d batches up to %d, expected none above the high watermark %d",
			n.id, b.id, f.committed, f.told)
	}
}

// fetchSnapshot loads the next part of a checkpoint.
func (b *broker) fetchSnapshot(n *node) {
	f := &b.follower
	answer, err := n.ctl.Handle(context.Background(), raftClient(b.id), b.fetchSnapshotRequest())
	if err != nil {
		violate(invariant.ObserversReadTheLog, "node %d cannot answer the FetchSnapshot of broker %d: %v", n.id, b.id, err)
	}
	p := &answer.(*kmsg.FetchSnapshotResponse).Topics[0].Partitions[0]
	if p.CurrentLeader.LeaderEpoch > f.leader.epoch {
		f.learn(leaderAndEpoch{p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch})
	}
	switch p.ErrorCode {
	case 0:
	case kerr.SnapshotNotFound.Code, kerr.PositionOutOfRange.Code:
		// Checkpoints of the same state differ in length from node to node.
		f.snapshot = nil
		return
	default:
		f.leader.id = -1
		return
	}
	f.content = append(f.content, p.Bytes...)
	if int64(len(f.content)) >= p.Size {
		b.loadSnapshot(n)
	}
}

func (b *broker) fetchSnapshotRequest() *kmsg.FetchSnapshotRequest {
	f := &b.follower
	req := kmsg.NewFetchSnapshotRequest()
	req.Version = 1
	req.ReplicaID, req.MaxBytes = b.id, int32(500+b.w.rand.IntN(8000))
	p := kmsg.NewFetchSnapshotRequestTopicPartition()
	p.CurrentLeaderEpoch, p.Position = f.leader.epoch, int64(len(f.content))
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = f.snapshot.EndOffset, f.snapshot.Epoch
	t := kmsg.NewFetchSnapshotRequestTopic()
	t.Topic, t.Partitions = "__cluster_metadata", []kmsg.FetchSnapshotRequestTopicPartition{p}
	req.Topics = []kmsg.FetchSnapshotRequestTopic{t}
	return &req
}

// loadSnapshot continues the copy at the end of a complete checkpoint.
func (b *broker) loadSnapshot(n *node) {
	w, f := b.w, &b.follower
	id := *f.snapshot
	f.snapshot = nil
	_, known := w.oracle.images[id.EndOffset]
	if !known && id.EndOffset >= w.oracle.firstImage || id.EndOffset < f.committed {
		violate(invariant.ObserversReadTheLog, "node %d sends broker %d %s, expected a committed offset of at least %d",
			n.id, b.id, id.FileName(), f.committed)
	}
	w.count("checkpoints fetched")
	w.tracef("broker %d: loads %s from node %d", b.id, id.FileName(), n.id)
	f.log = w.oracle.batches[:w.oracle.batchAfter(id.EndOffset)]
	f.commit(w.oracle)
}
