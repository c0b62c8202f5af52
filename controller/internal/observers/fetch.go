package observers

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// maxFetchBytes limits a response, even if an observer asks for more.
const maxFetchBytes = 8 << 20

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
	if s.showsOlderCluster(from, req) {
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		return resp, false
	}
	resp.ErrorCode = checkFetch(req, s.clusterID)
	if resp.ErrorCode != 0 {
		return resp, false
	}
	asked := OnlyPartition(req)
	replica := ReplicaID(req)
	wait := FetchWait(req)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if IsKafkaNode(from) && (!s.awaitContinuation(ctx, asked) || s.isOldController(replica, asked)) {
		<-ctx.Done() // it would ask again at once
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		return resp, false
	}

	maxBytes := min(max(int(req.MaxBytes), 1), maxFetchBytes)
	expired := wait == 0
	for waited := false; ; waited = true {
		partitions, immediate := s.prepareResponse(replica, from, req.MaxWaitMillis, asked)
		p := &partitions[0]
		var t turn
		if p.HighWatermark >= 0 && p.DivergingEpoch.EndOffset < 0 {
			t = s.noteProgress(replica, p.CurrentLeader.LeaderEpoch, asked.FetchOffset, p.HighWatermark, waited)
		}
		if !immediate && asked.FetchOffset < p.HighWatermark {
			if asked.FetchOffset >= t.end && !expired {
				expired = t.await(ctx) != nil
				continue
			}
			if asked.FetchOffset >= t.end {
				t.end = p.HighWatermark
			}
			p.RecordBatches, immediate = s.batches(asked.FetchOffset, t.end, maxBytes), true
		}
		if immediate || expired {
			if p.HighWatermark >= 0 {
				s.notePosition(replica, asked.ReplicaDirectoryID, asked.FetchOffset)
				s.waiting.noteServed(replica, s.clock())
			}
			endpoint, known := s.node.VoterEndpoint(p.CurrentLeader.LeaderID, from)
			completeFetch(resp, partitions, endpoint, known)
			return resp, s.mustDisconnect(p.ErrorCode, p.CurrentLeader.LeaderID)
		}
		offset := asked.FetchOffset
		if p.HighWatermark < 0 { // new records are of no use to this observer
			offset = math.MaxInt64
		}
		expired = s.log.Wait(ctx, offset, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch) != nil
	}
}

// batches returns the log between two offsets, or its beginning.
func (s *Server) batches(offset, end int64, maxBytes int) []byte {
	batches, err := s.reader.ReadTo(s.log, offset, end, maxBytes)
	if err != nil {
		// The log start has moved past the offset. The next request will get a snapshot.
		s.logger.Warn("cannot read the metadata log for Fetch", "offset", offset, "err", err)
		return []byte{}
	}
	return batches
}

// prepareResponse returns the present response for the one partition without its records, and whether to send
// it as it is. The slice has one element.
func (s *Server) prepareResponse(
	replica int32, from access.Caller, maxWaitMs int32, asked *kmsg.FetchRequestTopicPartition,
) (partitions []kmsg.FetchResponseTopicPartition, immediate bool) {
	leader, epoch := s.log.Leader()
	partitions = noRecords(leader, epoch)
	out := &partitions[0]
	out.LogStartOffset = s.log.StartOffset()
	if !validPosition(maxWaitMs, asked) {
		out.ErrorCode = kerr.InvalidRequest.Code
		return partitions, true
	}
	if code := s.checkLeader(epoch, asked.CurrentLeaderEpoch, leader); code != 0 {
		out.ErrorCode = code
		switch {
		case leader != s.nodeID && s.mayKnowAnotherLeader(asked, epoch):
			out.CurrentLeader.LeaderID = -1
		case asked.CurrentLeaderEpoch > epoch && s.missesLaterEpoch(replica, from, epoch):
			s.keepWaiting(replica, from, asked, position{})
		}
		return partitions, true
	}
	verdict := s.treatmentOf(replica, from, asked)
	if at := positionOf(asked); verdict == letWait || s.waiting.stillAt(replica, at) {
		s.keepWaiting(replica, from, asked, at)
		return partitions, false
	}
	if s.startsWithOldVoters(from, asked) {
		return partitions, false
	}
	end := s.log.EndOffset()
	out.HighWatermark = end
	if verdict == rollBack {
		// Only with epoch 0 does a broker truncate to exactly this offset.
		out.DivergingEpoch.Epoch, out.DivergingEpoch.EndOffset = 0, asked.HighWatermark
		return partitions, true
	}
	if id, ok := s.snapshotFor(asked); ok {
		out.SnapshotID.EndOffset, out.SnapshotID.Epoch = id.EndOffset, id.Epoch
		return partitions, true
	}
	if found, limit, ok := s.diverges(asked, end); !ok {
		out.DivergingEpoch.Epoch, out.DivergingEpoch.EndOffset = found, limit
		return partitions, true
	}
	return partitions, end == asked.FetchOffset && end > asked.HighWatermark
}

// startsWithOldVoters reports whether a new observer must wait for the next checkpoint. A broker registers
// with the first voters that it reads, and those may be the controllers of the cluster that this one was
// restored from. A backup by YAKt's command must not depend on room for a checkpoint.
func (s *Server) startsWithOldVoters(from access.Caller, asked *kmsg.FetchRequestTopicPartition) bool {
	log, ok := s.log.(interface{ StartsWithOldVoters() bool })
	return ok && asked.FetchOffset < max(s.log.StartOffset(), 1) && from.ClientID != "yakt-quorum" &&
		log.StartsWithOldVoters()
}

// snapshotFor returns the checkpoint that an observer must load first; ok is false if the log can
// serve its position. Apache's controllers begin with a checkpoint at offset 0, which would leave
// the observer where it is.
func (s *Server) snapshotFor(asked *kmsg.FetchRequestTopicPartition) (records.SnapshotID, bool) {
	latest, ok := s.log.LatestSnapshot()
	if !ok || latest.EndOffset == 0 {
		return latest, false
	}
	start := s.log.StartOffset()
	oldest, _ := s.log.OldestSnapshot()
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
func (s *Server) diverges(asked *kmsg.FetchRequestTopicPartition, end int64) (epoch int32, limit int64, ok bool) {
	if asked.FetchOffset == 0 && asked.LastFetchedEpoch == 0 {
		return 0, 0, true
	}
	oldest, stored := s.log.OldestSnapshot()
	if stored && asked.FetchOffset == oldest.EndOffset && asked.LastFetchedEpoch == oldest.Epoch &&
		asked.FetchOffset == s.log.StartOffset() {
		return 0, 0, true
	}
	found, limit, have := s.log.EpochEnd(asked.LastFetchedEpoch)
	if !have {
		oldest, _ = s.log.OldestSnapshot() // again, because the log start may have moved
		return oldest.Epoch, oldest.EndOffset, false
	}
	limit = min(limit, end)
	return found, limit, found == asked.LastFetchedEpoch && asked.FetchOffset <= limit
}
