package observers

// This file answers Fetch for the metadata log (KIP-595). An observer sends its position, which is the end offset and
// the last epoch of its own log. It gets one of these:
//
//   - An error that names the leader, if this node is not the leader of the observer's epoch.
//   - The id of a checkpoint to load first (KIP-630), if the log cannot serve its position.
//   - The place to which it must truncate, if its log differs from this one.
//   - The committed records after its position. If there are none, the request waits for some.
//   - An empty response without a high watermark, if it must not follow this log (restored.go), or not yet (withheld.go).

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/report"
	"yakt/records"
)

const (
	// maxFetchBytes limits a response, even if an observer asks for more.
	maxFetchBytes = 8 << 20
	// CommandClientID is the client id with which YAKt's own commands fetch the log, as for a backup.
	CommandClientID = "yakt-quorum"
)

// Fetch serves Fetch v4–18. It waits for new records until the request's time is up or ctx ends. The
// request must name the one partition of the metadata log by topic id (v13); for anything else the
// error is that of Apache's controller.
//
// disconnect reports that the connection must end after the response, so that the broker asks
// another node.
func (s *Server) Fetch(
	ctx context.Context, from access.Caller, req *kmsg.FetchRequest,
) (_ *kmsg.FetchResponse, disconnect bool) {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	if s.reportIfOfOlderCluster(from, req) {
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		return resp, false
	}
	resp.ErrorCode = checkFetch(req, s.clusterID)
	if resp.ErrorCode == kerr.InconsistentClusterID.Code {
		s.recordIfAhead(from, req)
	}
	if resp.ErrorCode != 0 {
		return resp, false
	}

	asked := OnlyPartition(req)
	replica := ReplicaID(req)
	ctx, cancel := context.WithTimeout(ctx, FetchWait(req))
	defer cancel()

	// An Apache controller that was replaced must not learn this log's epoch (oldcontrollers.go), so it gets an error
	// without one. So does any node of Kafka as long as this node cannot tell which kind it is.
	if IsKafkaNode(from) {
		canTell := s.awaitContinuation(ctx, asked)
		if !canTell || s.isOldController(replica, asked) {
			<-ctx.Done() // After an early response it would ask again at once.
			resp.ErrorCode = kerr.BrokerNotAvailable.Code
			return resp, false
		}
	}

	s.recordOwnLog(replica, from, asked)
	at := place{offset: asked.FetchOffset}
	limit := s.sizes.recordRequest(replica, at, s.clock())
	partitions := s.awaitResponse(ctx, from, req, min(max(int(req.MaxBytes), 1), limit))
	out := &partitions[0]
	s.sizes.recordResponse(replica, at, len(out.RecordBatches), s.clock())

	if isServed(out) {
		s.recordPosition(replica, asked.ReplicaDirectoryID, asked.FetchOffset)
		s.waiting.recordServed(replica, s.clock())
		s.ahead.forget(replica)
		s.shown.forget(replica)
		if s.isBroker(replica, from) {
			s.RecordServed(replica)
		}
	} else {
		s.recordIfAhead(from, req)
	}

	endpoint, known := s.node.VoterEndpoint(out.CurrentLeader.LeaderID, from)
	completeFetch(resp, partitions, endpoint, known)
	return resp, s.mustDisconnect(replica, from, out.ErrorCode, out.CurrentLeader.LeaderID)
}

// isServed reports whether a response lets its observer follow the log. Only then does it have a high watermark.
func isServed(out *kmsg.FetchResponseTopicPartition) bool { return out.HighWatermark >= 0 }

// awaitResponse returns the response for the one partition of a valid Fetch, as soon as there is something to tell or
// ctx has ended. It decides again after each wait, because the leader or the log may have changed. The slice has one
// element.
func (s *Server) awaitResponse(
	ctx context.Context, from access.Caller, req *kmsg.FetchRequest, maxBytes int,
) []kmsg.FetchResponseTopicPartition {
	asked := OnlyPartition(req)
	replica := ReplicaID(req)
	expired := FetchWait(req) == 0 // Once this is true, the request may wait no longer.

	for waited := false; ; waited = true {
		partitions, sendNow := s.prepareResponse(replica, from, req.MaxWaitMillis, asked)
		out := &partitions[0]

		// The observer's offset shows its progress only if its log does not differ from this one.
		// allowed says up to which offset it may have records now, which is less than all of them under load (pace.go).
		var allowed turn
		mustTruncate := out.DivergingEpoch.EndOffset >= 0
		if isServed(out) && !mustTruncate {
			allowed = s.recordProgress(replica, out.CurrentLeader.LeaderEpoch, asked.FetchOffset, out.HighWatermark, waited)
		}

		hasNewRecords := asked.FetchOffset < out.HighWatermark
		switch {
		case sendNow:
			return partitions
		case hasNewRecords && asked.FetchOffset < allowed.end:
			out.RecordBatches = s.readBatches(asked.FetchOffset, allowed, maxBytes)
			return partitions
		case hasNewRecords && expired:
			// The records belong to the next round (pace.go), but the request cannot wait any longer.
			out.RecordBatches = s.readBatches(asked.FetchOffset, turn{end: out.HighWatermark}, maxBytes)
			return partitions
		case hasNewRecords:
			expired = allowed.awaitNext(ctx) != nil
		case expired:
			return partitions
		default:
			expired = s.awaitNews(ctx, asked, out) != nil
		}
	}
}

// awaitNews waits until the log has records for an observer, or the leader is no longer the one in its response.
// It fails if ctx ends first.
func (s *Server) awaitNews(
	ctx context.Context, asked *kmsg.FetchRequestTopicPartition, out *kmsg.FetchResponseTopicPartition,
) error {
	offset := asked.FetchOffset
	if !isServed(out) {
		offset = math.MaxInt64 // New records are of no use to this observer.
	}
	return s.log.Wait(ctx, offset, out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch)
}

// readBatches returns the log from an offset to the end of a turn, or as much of its beginning as fits into a response.
func (s *Server) readBatches(offset int64, allowed turn, maxBytes int) []byte {
	// Another Fetch may have begun the round after this one has read its high watermark. The broker would apply only the
	// records below that, but count as having all.
	if offset < allowed.roundEnd && allowed.roundEnd <= allowed.end {
		if batches := s.reader.ReadRound(s.log, offset, allowed.roundEnd, maxBytes); len(batches) > 0 {
			return batches
		}
	}
	if batches := s.reader.ReadBehind(s.log, offset, allowed.end, maxBytes); len(batches) > 0 {
		return batches
	}

	batches, err := s.reader.ReadTo(s.log, offset, allowed.end, maxBytes)
	if err != nil {
		// The log start has moved past the offset. The next request will get a snapshot.
		s.logger.Warn("cannot read the metadata log for Fetch", "offset", offset, "err", err)
		return []byte{}
	}
	return batches
}

// prepareResponse returns the present response for the one partition, without its records. The slice has one element.
// sendNow says that the response is complete; otherwise it gets records, or waits. An observer that must not follow
// this log is noted as waiting.
func (s *Server) prepareResponse(
	replica int32, from access.Caller, maxWaitMs int32, asked *kmsg.FetchRequestTopicPartition,
) (partitions []kmsg.FetchResponseTopicPartition, sendNow bool) {
	leader, epoch := s.log.Leader()
	partitions = noRecords(leader, epoch)
	out := &partitions[0]
	out.LogStartOffset = s.log.StartOffset()

	if !validPosition(maxWaitMs, asked) {
		out.ErrorCode = kerr.InvalidRequest.Code
		return partitions, true
	}

	out.ErrorCode = s.checkLeader(epoch, asked.CurrentLeaderEpoch, leader)
	if out.ErrorCode != 0 {
		switch {
		case leader != s.nodeID && s.mayKnowAnotherLeader(asked, epoch):
			// A broker halts if it hears of a second leader in one epoch, so this response names none.
			out.CurrentLeader.LeaderID = -1
		case asked.CurrentLeaderEpoch > epoch && s.recordLaterEpoch(replica, from, epoch):
			// This node still has its majority, so the broker knows the later epoch from another history.
			s.keepWaiting(replica, from, asked, position{})
			if s.treatmentOf(replica, from, asked) == letWait {
				s.recordShown(report.ShownLog{Broker: replica, End: positionOf(asked), Ahead: true}, from, epoch)
			}
		}
		return partitions, true
	}

	// A broker with committed records that this log lacks would halt if it had to truncate them. It does not even get
	// the high watermark, which is that of another history than its own.
	chosen := s.treatmentOf(replica, from, asked)
	at := positionOf(asked)
	if chosen == letWait || s.waiting.stillAt(replica, at) {
		s.keepWaiting(replica, from, asked, at)
		s.recordShown(report.ShownLog{Broker: replica, End: at, Ahead: true}, from, epoch)
		return partitions, false
	}

	// Its next Fetch shows whether a broker that rolls back is ahead, and it gets no record before that.
	if chosen != rollBack && s.withholds(replica, from, at.EndOffset > 0) {
		s.waiting.forget(replica)
		s.recordShown(report.ShownLog{Broker: replica, End: at}, from, epoch)
		return partitions, false
	}
	if s.wouldLearnOldVoters(from, asked) {
		return partitions, false
	}

	out.HighWatermark = s.log.EndOffset()
	if chosen == rollBack {
		// Only with epoch 0 does a broker truncate to exactly this offset.
		out.DivergingEpoch.Epoch = 0
		out.DivergingEpoch.EndOffset = asked.HighWatermark
		return partitions, true
	}
	if checkpoint, needed := s.checkpointFor(asked); needed {
		out.SnapshotID.EndOffset = checkpoint.EndOffset
		out.SnapshotID.Epoch = checkpoint.Epoch
		if asked.FetchOffset > 0 && s.mayBeBroker(replica, from) {
			s.skippedTo.Store(checkpoint.EndOffset)
		}
		return partitions, true
	}
	if truncateTo, diverged := s.divergence(asked, out.HighWatermark); diverged {
		out.DivergingEpoch.Epoch = truncateTo.Epoch
		out.DivergingEpoch.EndOffset = truncateTo.EndOffset
		return partitions, true
	}

	// An observer that has all records still learns of a higher high watermark at once (KIP-1166).
	hasAllRecords := asked.FetchOffset == out.HighWatermark
	return partitions, hasAllRecords && asked.HighWatermark < out.HighWatermark
}

// wouldLearnOldVoters reports whether a new observer must wait for the next checkpoint, which the log then begins to
// write. A broker registers with the first voters that it reads, and those may be the controllers of the cluster that
// this one was restored from.
func (s *Server) wouldLearnOldVoters(from access.Caller, asked *kmsg.FetchRequestTopicPartition) bool {
	startsAfresh := asked.FetchOffset < s.log.StartOffset() || asked.FetchOffset < 1
	if !startsAfresh {
		return false
	}

	// A backup by YAKt's command must not depend on room for a checkpoint.
	if from.ClientID == CommandClientID {
		return false
	}
	return s.log.StartsWithOldVoters()
}

// checkpointFor returns the checkpoint that an observer must load first. needed is false if the log can serve its
// position.
func (s *Server) checkpointFor(asked *kmsg.FetchRequestTopicPartition) (_ records.SnapshotID, needed bool) {
	// Apache's controllers begin with a checkpoint at offset 0, which would leave the observer where it is.
	latest, stored := s.log.LatestSnapshot()
	if !stored || latest.EndOffset == 0 {
		return latest, false
	}

	start := s.log.StartOffset()
	oldest, _ := s.log.OldestSnapshot()
	if asked.FetchOffset == 0 || asked.FetchOffset < start {
		return latest, true
	}

	// If the log begins at a checkpoint, the observer's log may differ from it before that place. No truncation can
	// repair that, because the records that it would need next are gone.
	beginsAtCheckpoint := start > 0 && oldest.EndOffset == start
	if !beginsAtCheckpoint {
		return latest, false
	}
	differsAtStart := asked.FetchOffset == start && asked.LastFetchedEpoch != oldest.Epoch
	endsInEarlierEpoch := asked.LastFetchedEpoch < oldest.Epoch
	return latest, differsAtStart || endsInEarlierEpoch
}

// divergence compares the observer's log with this one, which ends at end. They have diverged unless the observer's
// log is a beginning of this one. truncateTo then tells the observer how far to truncate its log.
func (s *Server) divergence(asked *kmsg.FetchRequestTopicPartition, end int64) (truncateTo position, diverged bool) {
	at := positionOf(asked)
	if at == (position{}) { // The observer's log is empty.
		return position{}, false
	}

	oldest, stored := s.log.OldestSnapshot()
	if stored && at == oldest && at.EndOffset == s.log.StartOffset() { // It ends exactly where this log begins.
		return position{}, false
	}

	// As in Raft, the two logs can agree at most up to where this one leaves the observer's last epoch.
	epoch, epochEnd, inLog := s.log.EpochEnd(at.Epoch)
	if !inLog {
		oldest, _ = s.log.OldestSnapshot() // It is read again, because the log start may have moved.
		return oldest, true
	}
	truncateTo = position{EndOffset: min(epochEnd, end), Epoch: epoch}
	return truncateTo, epoch != at.Epoch || at.EndOffset > truncateTo.EndOffset
}
