package observers

// This file recognizes observers whose logs are of another history than this one.
//
// YAKt sends brokers committed records only. So a broker has a record that the log lacks only after a migration, a
// recovery or a restore, or on a directory that was lost or replaced. The first three leave a mark in the log, a
// continuation (records.Continuation), which says where the old log ended.
//
// If that record was committed, the broker must not follow. It halts when it has to truncate below its high
// watermark. Even if a checkpoint spared it that, it would delete the data of topics that the checkpoint lacks. So it
// gets empty responses and keeps serving clients: it waits (waiting.go). See docs/design/migration.md#no-broker-halts.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// treatment says how an observer is served.
type treatment int8

const (
	// serveNormally answers as Apache's controllers would, which may include a truncation.
	serveNormally treatment = iota
	// rollBack lets the observer truncate to its own high watermark. Its next Fetch shows whether that is enough.
	rollBack
	// letWait gives the observer empty responses, because it may have committed records that the log lacks.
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

// treatmentOf compares an observer's position with the log, and decides whether it may follow.
func (s *Server) treatmentOf(replica int32, from access.Caller, asked *kmsg.FetchRequestTopicPartition) treatment {
	at := positionOf(asked)
	if at.EndOffset == 0 {
		return serveNormally
	}

	img := s.node.Image()
	state := s.lossStateOf(img)
	if state.loss.Excludes(img, replica, at) && s.isBroker(replica, from) {
		return letWait
	}

	continuation := state.continuationAfter(at.Epoch)
	limit, unmarkedRestore := s.sharedLimit(at.Epoch, continuation)
	if unmarkedRestore {
		return letWait
	}
	if limit.Epoch == at.Epoch && at.EndOffset <= limit.EndOffset {
		return serveNormally
	}

	// The observer has records that this log lacks. It may drop them only if they were never committed. That is
	// certain if the old log is known to have all committed records of the observer's last epoch.
	// That says nothing about the epochs up to and around an observed loss, of which the old log itself lacked records.
	observedIn := img.Lineage().ObservedIn
	mayBeOfObservedLoss := observedIn > 0 && at.Epoch-observedIn < records.RestoredGap
	provenComplete := continuation != nil && continuation.Covers(at.Epoch) && !mayBeOfObservedLoss

	// Fetch has the observer's high watermark since version 18; before, the field is above any offset. A broker that
	// has just started does not know it, and sends -1.
	committed := asked.HighWatermark
	if committed >= 0 && committed <= at.EndOffset {
		switch {
		case committed > limit.EndOffset || committed == at.EndOffset:
			return letWait // A record that this log lacks is below the observer's high watermark.
		case limit.Epoch == at.Epoch || provenComplete:
			return serveNormally
		default:
			// The two logs may part below the limit, so a normal truncation could go below the high watermark.
			return rollBack
		}
	}

	if provenComplete {
		return serveNormally
	}
	if continuation == nil && !s.mayBeBroker(replica, from) {
		return serveNormally // Other clients survive a truncation.
	}
	return letWait
}

// sharedLimit returns the last position that this log can share with one whose last record is of lastEpoch.
// continuation is the first one after that epoch, or nil.
//
// unmarkedRestore says that this log was restored after that epoch, although it has no continuation. Only the gap
// between the epochs tells of that.
func (s *Server) sharedLimit(lastEpoch int32, continuation *records.Continuation) (_ position, unmarkedRestore bool) {
	epoch, end, inLog := s.log.EpochEnd(lastEpoch)
	if continuation != nil && continuation.LastEpoch <= lastEpoch {
		return position{EndOffset: continuation.Offset, Epoch: continuation.LastEpoch}, false
	}
	if inLog {
		return position{EndOffset: end, Epoch: epoch}, false
	}

	// The epoch has ended at the start of the log, or earlier.
	start := position{EndOffset: s.log.StartOffset(), Epoch: lastEpoch}
	oldest, _ := s.log.OldestSnapshot()
	return start, continuation == nil && oldest.Epoch-lastEpoch >= records.RestoredGap
}

// recordLaterEpoch records that an observer knows a later epoch than this node's, which is epoch. It reports whether that
// later epoch can only be of another history.
func (s *Server) recordLaterEpoch(replica int32, from access.Caller, epoch int32) (otherHistory bool) {
	if !s.mayBeBroker(replica, from) || !s.node.Active() {
		return false
	}

	// This node may have been deposed a moment ago, and would then call a healthy broker one with lost records. But no
	// majority confirms a deposed leader once a later epoch exists. So a majority must have confirmed this node well
	// after it first heard of that epoch: in the second half of the time since then.
	sinceFirstHeard := s.waiting.recordBrokerAhead(epoch, s.clock())
	if sinceFirstHeard <= 0 {
		return false
	}
	maxAge := min(sinceFirstHeard/2, s.confirmedWithin)
	return s.log.Confirmed(maxAge)
}

// MayHaveLostPermission reports whether a request is the Fetch of a broker whose ACLs may be among
// the lost records. Such a broker must not be told that it lacks permission, because it would halt.
func (s *Server) MayHaveLostPermission(from access.Caller, req kmsg.Request) bool {
	fetch, isFetch := req.(*kmsg.FetchRequest)
	if !isFetch || !IsKafkaNode(from) {
		return false
	}
	asked := OnlyPartition(fetch)
	if asked == nil {
		return false
	}

	logReplaced := s.holdsNothing() || s.node.Image().ReplacedAfter(asked.LastFetchedEpoch)
	return logReplaced && s.treatmentOf(ReplicaID(fetch), from, asked) == letWait
}

// mayKnowAnotherLeader reports whether an observer has records of the present epoch that this node
// lacks. Usually this node lags. But the records may be of another history, and a broker halts if it
// hears of a second leader in one epoch.
func (s *Server) mayKnowAnotherLeader(asked *kmsg.FetchRequestTopicPartition, epoch int32) bool {
	return asked.LastFetchedEpoch == epoch && asked.FetchOffset > s.log.EndOffset()
}

// reportIfOfOlderCluster tells Config.OlderCluster, and returns true, if a Fetch comes from a broker of an older
// cluster while this one is unused. This node has then started a new cluster by mistake (oldcontrollers.go).
func (s *Server) reportIfOfOlderCluster(from access.Caller, req *kmsg.FetchRequest) bool {
	asked := OnlyPartition(req)
	if !IsKafkaNode(from) || asked == nil || !s.Unused() {
		return false
	}
	if asked.FetchOffset <= 0 { // A broker without metadata shows nothing.
		return false
	}

	replica := ReplicaID(req)
	if !s.namesOtherCluster(req) && s.treatmentOf(replica, from, asked) == serveNormally {
		return false
	}
	return s.reportOlderCluster(fmt.Sprintf("broker %d at %s", replica, from.Host))
}

// isOldController reports whether a Fetch comes from a controller that has not heard of the
// migration or the restore that has replaced it. Such a controller adopts the epoch of any response,
// so it gets none with an epoch.
func (s *Server) isOldController(id int32, asked *kmsg.FetchRequestTopicPartition) bool {
	img := s.node.Image()
	if asked.FetchOffset == 0 || asked.CurrentLeaderEpoch < 0 {
		return false
	}
	missedContinuation := img.ContinuationAfter(asked.CurrentLeaderEpoch) != nil
	if !missedContinuation {
		return false
	}

	if _, isBroker := img.Broker(id); isBroker {
		return false
	}
	_, wasController := img.Controller(id)
	if wasController || id == s.nodeID {
		return true
	}
	return slices.ContainsFunc(s.node.Voters(), func(v records.Voter) bool { return v.ID == id })
}

// awaitContinuation waits until this node can tell brokers from old controllers, and returns false if ctx ends first.
// A node that has just joined or started knows the new epoch before it has the records with the continuation.
func (s *Server) awaitContinuation(ctx context.Context, asked *kmsg.FetchRequestTopicPartition) bool {
	for {
		end := s.log.EndOffset()
		img := s.node.Image()
		leader, epoch := s.log.Leader()

		// A continuation begins with a jump of the epoch. If neither the observer nor this node's records are near
		// the present epoch, such a jump lies ahead of both.
		knownEpoch := max(asked.CurrentLeaderEpoch, img.Epoch())
		continuationAhead := epoch-knownEpoch >= records.RestoredGap
		if asked.FetchOffset == 0 || !continuationAhead {
			return true
		}

		if ctx.Err() != nil {
			return false
		}
		if err := s.log.Wait(ctx, end, leader, epoch); err != nil {
			return false
		}
	}
}
