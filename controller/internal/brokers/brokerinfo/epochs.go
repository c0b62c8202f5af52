package brokerinfo

// This file searches for the leader epoch of a log's last record, and for the offset at which that epoch begins.
//
// Each replica knows at which offset each epoch of its log begins, but only a leader answers OffsetForLeaderEpoch. Any
// replica answers a consumer's Fetch, though. If that claims to have read beyond the end of an epoch, the response has
// no records, and says where the epoch ends (the diverging epoch of KIP-595). The last record is from the first epoch
// that ends where the log does.

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/transport"
	"yakt/records"
)

// epochSearch is the state of the binary search in one log.
type epochSearch struct {
	// ceiling is the highest epoch that is still worth asking for. Unlike MaxEpoch, it proves nothing.
	ceiling int32
	// abandoned is set if Fetch cannot tell more.
	abandoned bool
	// echoed is set if the broker has said of a probe above 0 that this very epoch reaches the end. A broker that has lost the
	// earlier part of its list of epochs says so of every probe, which would make any log look like one from epoch 0.
	echoed bool
}

// probe returns the epoch to ask for next.
func (l *openLog) probe() int32 {
	floor := max(l.answer.Log.MinEpoch, 0)
	return floor + (l.search.ceiling-floor)/2
}

// searching reports whether another Fetch can narrow the range.
func (l *openLog) searching() bool {
	return !l.search.abandoned && max(l.answer.Log.MinEpoch, 0) <= l.search.ceiling
}

// searchEpochs narrows the ranges of the open logs, with one Fetch for a step of all searches.
func (q *inquiry) searchEpochs() {
	for {
		searching := slices.DeleteFunc(slices.Clone(q.open), func(l *openLog) bool { return !l.searching() })
		if len(searching) == 0 {
			return
		}

		responses, err := q.fetchEpochs(searching)
		if errors.Is(err, transport.ErrNotAsked) {
			return
		}
		for _, l := range searching {
			switch response := responses[l.at]; {
			case err != nil:
				l.failure = fmt.Errorf("cannot fetch the leader epochs of broker %d: %w", q.Broker, err)
				l.search.abandoned = true
			case response == nil:
				l.failure = leftOutError(q.Broker)
				l.search.abandoned = true
			default:
				q.narrow(l, response)
			}
		}
		q.reportClosed()
		if err == nil {
			q.reportResponse()
		}
	}
}

// narrow applies the response to a probe. Each response ends the search or rules out the probe with all epochs on one side
// of it, so no broker can keep a search going.
func (q *inquiry) narrow(l *openLog, response *kmsg.FetchResponseTopicPartition) {
	log := &l.answer.Log
	probe := l.probe()
	// This is the log's latest epoch up to the probe, with the offset at which the next one begins.
	found := response.DivergingEpoch

	switch {
	case response.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		// A range that the denial leaves open must not count as the last word, or the default candidate would truncate a better log.
		l.failure = transport.RefusalError{Err: deniedError(q.Broker)}
		l.search.abandoned = true
	case response.ErrorCode == kerr.OffsetOutOfRange.Code:
		// The broker knows no epoch this late. That is no evidence, since it may have lost its list of epochs.
		l.search.ceiling = probe - 1
	case response.ErrorCode != 0:
		l.close(unknownLog(failedPosition(q.Broker, response.ErrorCode)))
	case found.Epoch < 0 || found.Epoch > probe || found.EndOffset < 0:
		l.search.abandoned = true
	case found.EndOffset > log.End:
		l.close(q.contradiction())
	case response.LogStartOffset >= log.End:
		// A broker forgets the epochs of deleted records. With all of them gone, even epoch 0 seems to reach the end.
		l.closeAsDeleted()
	case found.EndOffset < log.End:
		log.MinEpoch = probe + 1
		l.answer.TailStart = found.EndOffset
	default:
		log.MinEpoch = max(log.MinEpoch, 0)
		log.MaxEpoch = found.Epoch
		l.search.ceiling = found.Epoch - 1
		l.search.echoed = l.search.echoed || (probe > 0 && found.Epoch == probe)
	}

	switch {
	case l.closed:
	case log.MinEpoch > log.MaxEpoch:
		l.close(q.contradiction())
	case log.MinEpoch == log.MaxEpoch:
		l.answer.Newest = log.End - 1
		l.search.abandoned = true
		needsConfirmation := log.MaxEpoch == 0 && l.search.echoed
		l.closed = !needsConfirmation
	}
}

// maxThrottledFetches limits the attempts at one step of the search. A later query begins it anew.
const maxThrottledFetches = 3

// errThrottled is no refusal, so an election goes on waiting for the epochs.
var errThrottled = errors.New("a request quota throttles the controller, and a throttled Fetch has no result")

// fetch sends a Fetch. A broker leaves all partitions out of a response that it throttles, so fetch then tries again.
func (q *inquiry) fetch(req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	b, _ := q.Image.Broker(q.Broker)
	for range maxThrottledFetches {
		ctx, cancel := q.tasks.WithTimeout(q.ctx, q.Timeout)
		resp, err := q.client.FetchEpochs(ctx, b, req)
		cancel()
		if err != nil || resp.ThrottleMillis <= 0 || len(resp.Topics) > 0 {
			return resp, err
		}
	}
	return nil, errThrottled
}

// fetchEpochs sends the next probe for each of some logs, and returns the responses.
func (q *inquiry) fetchEpochs(logs []*openLog) (map[image.PartitionKey]*kmsg.FetchResponseTopicPartition, error) {
	probes := make([]fetchProbe, len(logs))
	for i, l := range logs {
		probes[i] = fetchProbe{Subject: l.Subject, lastEpoch: l.probe(), offset: beyondAnyEnd}
	}
	return q.sendProbes(probes)
}

// beyondAnyEnd is the offset of a Fetch that asks where an epoch ends.
const beyondAnyEnd = math.MaxInt64

// fetchProbe is the position that a Fetch claims to have reached in one log.
type fetchProbe struct {
	*Subject
	lastEpoch int32
	offset    int64
}

// sendProbes sends one Fetch, and returns the responses.
func (q *inquiry) sendProbes(probes []fetchProbe) (map[image.PartitionKey]*kmsg.FetchResponseTopicPartition, error) {
	resp, err := q.fetch(probesRequest(probes))
	if err != nil {
		return nil, err
	}

	all := make(map[image.PartitionKey]*kmsg.FetchResponseTopicPartition, len(probes))
	for _, topic := range resp.Topics {
		for i, p := range topic.Partitions {
			all[image.PartitionKey{Topic: topic.TopicID, ID: p.Partition}] = &topic.Partitions[i]
		}
	}
	return all, kerr.ErrorForCode(resp.ErrorCode)
}

// probesRequest returns the Fetch of a consumer that opens no session, and does not wait.
func probesRequest(probes []fetchProbe) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Topics = make([]kmsg.FetchRequestTopic, 0, len(probes))

	indexOfTopic := make(map[records.UUID]int, len(probes))
	for _, probe := range probes {
		if _, listed := indexOfTopic[probe.at.Topic]; !listed {
			indexOfTopic[probe.at.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: probe.topicName, TopicID: probe.at.Topic})
		}

		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = probe.at.ID
		p.CurrentLeaderEpoch = probe.leaderEpoch
		p.LastFetchedEpoch = probe.lastEpoch
		p.FetchOffset = probe.offset

		topic := &req.Topics[indexOfTopic[probe.at.Topic]]
		topic.Partitions = append(topic.Partitions, p)
	}
	return req
}
