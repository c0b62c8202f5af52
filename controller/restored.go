package controller

import (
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

// verdict says how an observer is served.
type verdict int8

const (
	follows   verdict = iota // as Apache's controllers would serve it
	rollsBack                // to its high watermark; its next Fetch shows whether that is enough
	waits
)

// isKafkaNode reports whether the caller is a broker or controller of Apache Kafka that follows the
// log. Other clients survive a wrong position, and get Apache's answers.
func isKafkaNode(from access.Caller) bool { return strings.HasPrefix(from.ClientID, "raft-client-") }

// mayBeBroker reports whether an observer has the id of a broker, or acts like one.
func (o *observers) mayBeBroker(replica int32, from access.Caller) bool {
	_, registered := o.c.Image().Broker(replica)
	return registered || isKafkaNode(from)
}

// judge compares an observer's position with the log.
func (o *observers) judge(replica int32, from access.Caller, asked *kmsg.FetchRequestTopicPartition) verdict {
	offset, last := asked.FetchOffset, asked.LastFetchedEpoch
	if offset == 0 {
		return follows
	}
	img := o.c.Image()
	place := img.ContinuationAfter(last)
	epoch, end, inLog := o.c.log.EpochEnd(last)
	switch {
	case place != nil && place.LastEpoch <= last:
		epoch, end = place.LastEpoch, place.Offset
	case !inLog:
		epoch, end = last, o.c.log.StartOffset() // that epoch has ended there, or earlier
		if oldest, _ := o.c.log.OldestSnapshot(); place == nil && oldest.Epoch-last >= records.RestoredGap {
			return waits // only the gap tells of a restore
		}
	}
	if epoch == last && offset <= end {
		return follows
	}

	// Fetch has the high watermark since version 18, but not that of a broker that has just started.
	committed := asked.HighWatermark
	known := committed >= 0 && committed <= offset
	switch {
	case known && (committed > end || committed == offset):
		return waits
	case known && epoch == last, place != nil && place.Covers(last):
		return follows
	case known: // the two logs may part below end
		return rollsBack
	case place == nil && !o.mayBeBroker(replica, from):
		return follows
	}
	return waits
}

// missesLaterEpoch reports whether the later epoch of an observer can only be of another history. A
// leader that was deposed a moment ago would find no majority after it has heard of that epoch.
func (o *observers) missesLaterEpoch(replica int32, from access.Caller, epoch int32) bool {
	if !o.mayBeBroker(replica, from) || !o.c.Active() {
		return false
	}
	known := o.waiting.sinceLaterEpoch(epoch, o.c.clock())
	return known > 0 && o.c.log.Confirmed(min(known/2, o.c.sessions.timeout/confirmations))
}

// mayHaveLostPermission reports whether a request is the Fetch of a broker whose ACLs may be among
// the lost records. A denial would halt it.
func (o *observers) mayHaveLostPermission(from access.Caller, req kmsg.Request) bool {
	fetch, ok := req.(*kmsg.FetchRequest)
	if !ok || !isKafkaNode(from) || len(fetch.Topics) != 1 || len(fetch.Topics[0].Partitions) != 1 {
		return false
	}
	asked := &fetch.Topics[0].Partitions[0]
	replaced := o.c.Unused() || o.c.Image().ContinuationAfter(asked.LastFetchedEpoch) != nil
	return replaced && o.judge(replicaOf(fetch), from, asked) == waits
}

// mayKnowAnotherLeader reports whether an observer has records of the present epoch that this node
// lacks. Usually this node lags. But the records may be of another history, and a broker halts if it
// hears of a second leader in one epoch.
func (o *observers) mayKnowAnotherLeader(asked *kmsg.FetchRequestTopicPartition, epoch int32) bool {
	return asked.LastFetchedEpoch == epoch && asked.FetchOffset > o.c.log.EndOffset()
}
