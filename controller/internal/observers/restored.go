package observers

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// YAKt sends brokers committed records only. So a broker has a record that the log lacks only after
// a migration, a recovery or a restore, or on a directory that was lost or replaced.
//
// If that record was committed, the broker must not follow. It halts when it has to truncate below
// its high watermark. Even if a checkpoint spared it that, it would delete the data of topics that
// the checkpoint lacks. So it gets empty responses and keeps serving clients, see waiting.go.

// treatment says how an observer is served.
type treatment int8

const (
	serveNormally treatment = iota // as Apache's controllers would serve it
	rollBack                       // to its high watermark; its next Fetch shows whether that is enough
	letWait
)

// IsKafkaNode reports whether the caller is a broker or controller of Apache Kafka that follows the
// log. Other clients survive a wrong position, and get Apache's answers.
func IsKafkaNode(from access.Caller) bool { return strings.HasPrefix(from.ClientID, "raft-client-") }

// mayBeBroker reports whether an observer has the id of a broker, or acts like one.
func (s *Server) mayBeBroker(replica int32, from access.Caller) bool {
	_, registered := s.node.Image().Broker(replica)
	return registered || IsKafkaNode(from)
}

// treatmentOf compares an observer's position with the log.
func (s *Server) treatmentOf(replica int32, from access.Caller, asked *kmsg.FetchRequestTopicPartition) treatment {
	offset, last := asked.FetchOffset, asked.LastFetchedEpoch
	if offset == 0 {
		return serveNormally
	}
	img := s.node.Image()
	place := img.ContinuationAfter(last)
	epoch, end, inLog := s.log.EpochEnd(last)
	switch {
	case place != nil && place.LastEpoch <= last:
		epoch, end = place.LastEpoch, place.Offset
	case !inLog:
		epoch, end = last, s.log.StartOffset() // that epoch has ended there, or earlier
		if oldest, _ := s.log.OldestSnapshot(); place == nil && oldest.Epoch-last >= records.RestoredGap {
			return letWait // only the gap tells of a restore
		}
	}
	if epoch == last && offset <= end {
		return serveNormally
	}

	// Fetch has the high watermark since version 18, but not that of a broker that has just started.
	committed := asked.HighWatermark
	known := committed >= 0 && committed <= offset
	switch {
	case known && (committed > end || committed == offset):
		return letWait
	case known && epoch == last, place != nil && place.Covers(last):
		return serveNormally
	case known: // the two logs may part below end
		return rollBack
	case place == nil && !s.mayBeBroker(replica, from):
		return serveNormally
	}
	return letWait
}

// missesLaterEpoch reports whether the later epoch of an observer can only be of another history. A
// leader that was deposed a moment ago would find no majority after it has heard of that epoch.
func (s *Server) missesLaterEpoch(replica int32, from access.Caller, epoch int32) bool {
	if !s.mayBeBroker(replica, from) || !s.node.Active() {
		return false
	}
	known := s.waiting.sinceLaterEpoch(epoch, s.clock())
	return known > 0 && s.log.Confirmed(min(known/2, s.confirmedWithin))
}

// MayHaveLostPermission reports whether a request is the Fetch of a broker whose ACLs may be among
// the lost records. Such a broker must not be told that it lacks permission, because it would halt.
func (s *Server) MayHaveLostPermission(from access.Caller, req kmsg.Request) bool {
	fetch, ok := req.(*kmsg.FetchRequest)
	if !ok || !IsKafkaNode(from) {
		return false
	}
	asked := OnlyPartition(fetch)
	if asked == nil {
		return false
	}
	replaced := s.Unused() || s.node.Image().ContinuationAfter(asked.LastFetchedEpoch) != nil
	return replaced && s.treatmentOf(ReplicaID(fetch), from, asked) == letWait
}

// mayKnowAnotherLeader reports whether an observer has records of the present epoch that this node
// lacks. Usually this node lags. But the records may be of another history, and a broker halts if it
// hears of a second leader in one epoch.
func (s *Server) mayKnowAnotherLeader(asked *kmsg.FetchRequestTopicPartition, epoch int32) bool {
	return asked.LastFetchedEpoch == epoch && asked.FetchOffset > s.log.EndOffset()
}

// showsOlderCluster reports whether a Fetch comes from a broker of an older cluster, while this one
// is unused.
func (s *Server) showsOlderCluster(from access.Caller, req *kmsg.FetchRequest) bool {
	asked, replica := OnlyPartition(req), ReplicaID(req)
	if !IsKafkaNode(from) || asked == nil || !s.Unused() {
		return false
	}
	otherID := req.ClusterID != nil && *req.ClusterID != s.clusterID
	if asked.FetchOffset <= 0 || !otherID && s.treatmentOf(replica, from, asked) == serveNormally {
		return false
	}
	return s.reportOlderCluster(fmt.Sprintf("broker %d at %s", replica, from.Host))
}

// isOldController reports whether a Fetch comes from a controller that has not heard of the
// migration or the restore that has replaced it. Such a controller adopts the epoch of any response,
// so it gets none with an epoch.
func (s *Server) isOldController(id int32, asked *kmsg.FetchRequestTopicPartition) bool {
	img := s.node.Image()
	if asked.FetchOffset == 0 || asked.CurrentLeaderEpoch < 0 || img.ContinuationAfter(asked.CurrentLeaderEpoch) == nil {
		return false
	}
	_, isBroker := img.Broker(id)
	_, wasController := img.Controller(id)
	hasID := func(v records.Voter) bool { return v.ID == id }
	return !isBroker && (wasController || id == s.nodeID || slices.ContainsFunc(s.node.Voters(), hasID))
}

// awaitContinuation reports whether this node can tell brokers from old controllers. One that has just
// joined or started knows the new epoch before it has the records, and waits for them until ctx ends.
func (s *Server) awaitContinuation(ctx context.Context, asked *kmsg.FetchRequestTopicPartition) bool {
	for {
		end, img := s.log.EndOffset(), s.node.Image()
		leader, epoch := s.log.Leader()
		if asked.FetchOffset == 0 || epoch-max(asked.CurrentLeaderEpoch, img.Epoch()) < records.RestoredGap {
			return true
		}
		if ctx.Err() != nil || s.log.Wait(ctx, end, leader, epoch) != nil {
			return false
		}
	}
}
