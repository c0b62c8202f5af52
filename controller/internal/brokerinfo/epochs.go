package brokerinfo

// This file searches for the leader epoch of a log's last record, where ListOffsets has left it open.
//
// Each replica knows at which offset each epoch of its log begins, but only a leader answers OffsetForLeaderEpoch. Any
// replica answers a consumer's Fetch, though. If that claims to have read beyond the end of an epoch, the response has
// no records, and says where the epoch ends (the diverging epoch of KIP-595). The last record is from the first epoch
// that ends where the log does.

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/goals"
	"yakt/records"
)

// epochSearch is the binary search in one log.
type epochSearch struct {
	Subject
	// answer has the range that is proved so far.
	answer *LogAnswer
	// probe is the epoch to ask for next.
	probe int32
	// ceiling is the highest epoch that is still worth asking for. Unlike MaxEpoch, it proves nothing.
	ceiling int32
	// abandoned is set if the broker cannot tell more.
	abandoned bool
}

func (s *epochSearch) done() bool { return s.abandoned || !s.answer.loose() || s.probe > s.ceiling }

// searchEpochs narrows the loose ranges, with one Fetch for a step of all searches. If the broker refuses that, they
// stay as they are.
func (q *inquiry) searchEpochs() {
	var searches []*epochSearch
	for i, s := range q.subjects {
		if answer := &q.answers[i]; answer.loose() {
			// The newest record is usually near the end, so its epoch is the best guess.
			first := max(answer.Log.MinEpoch, 0)
			searches = append(searches, &epochSearch{Subject: s, answer: answer, probe: first, ceiling: answer.Log.MaxEpoch})
		}
	}

	for len(searches) > 0 {
		responses, err := q.fetchEpochs(searches)
		if IsRefusal(err) {
			return
		}
		for _, s := range searches {
			switch response := responses[s.at]; {
			case err != nil:
				s.answer.interrupt(fmt.Errorf("broker %d does not tell its epochs: %w", q.broker, err))
			case response == nil:
				s.answer.interrupt(leftOutError(q.broker))
			default:
				q.narrow(s, response)
			}
		}
		searches = slices.DeleteFunc(searches, (*epochSearch).done)
	}
}

// narrow applies the response to a probe, and chooses the next one. Each response ends the search or rules out the
// probe with all epochs on one side of it, so no broker can keep a search going.
func (q *inquiry) narrow(s *epochSearch, response *kmsg.FetchResponseTopicPartition) {
	log := &s.answer.Log
	// This is the log's latest epoch up to the probe, with the offset at which the next one begins.
	found := response.DivergingEpoch

	switch {
	case response.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		s.abandoned = true
	case response.ErrorCode == kerr.OffsetOutOfRange.Code:
		// The broker knows no epoch this late. That is no evidence, since it may have lost its list of epochs.
		s.ceiling = s.probe - 1
	case response.ErrorCode != 0:
		*s.answer = unknownLog(failedPosition(q.broker, response.ErrorCode))
	case found.Epoch < 0 || found.Epoch > s.probe || found.EndOffset < 0:
		s.abandoned = true
	case found.EndOffset > log.End:
		*s.answer = q.contradiction()
	case response.LogStartOffset >= log.End:
		// A broker forgets the epochs of deleted records. With all of them gone, even epoch 0 seems to reach the end.
		s.abandoned = true
	case found.EndOffset < log.End:
		log.MinEpoch = s.probe + 1
	default:
		log.MaxEpoch = found.Epoch
		s.ceiling = found.Epoch - 1
	}

	if log.MinEpoch > log.MaxEpoch {
		*s.answer = q.contradiction()
	}
	floor := max(log.MinEpoch, 0)
	s.probe = floor + max(s.ceiling-floor, 0)/2
}

// askTailStarts asks where the last epoch of each log begins, which can show that the log has forked from the last leader's.
// One that ends in that leader's own epoch cannot have.
func (q *inquiry) askTailStarts() {
	var searches []*epochSearch
	for i, s := range q.subjects {
		answer := &q.answers[i]
		epoch := answer.Log.MinEpoch
		isExact := answer.Err == nil && !answer.loose()
		if isExact && answer.TailStart > 0 && epoch > 0 && epoch < s.lastLedEpoch {
			searches = append(searches, &epochSearch{Subject: s, answer: answer, probe: epoch - 1})
		}
	}
	if len(searches) == 0 {
		return
	}

	responses, err := q.fetchEpochs(searches)
	if IsRefusal(err) {
		return
	}
	for _, s := range searches {
		switch r := responses[s.at]; {
		case err != nil:
			s.answer.interrupt(fmt.Errorf("broker %d does not tell where its last epoch begins: %w", q.broker, err))
		case r != nil && r.ErrorCode == 0 && r.DivergingEpoch.EndOffset >= 0:
			s.answer.TailStart = min(s.answer.TailStart, r.DivergingEpoch.EndOffset)
		}
	}
}

// refusesFetch reports whether the broker says that the controller may not read a partition.
func (q *inquiry) refusesFetch(s Subject) bool {
	responses, _ := q.fetchEpochs([]*epochSearch{{Subject: s}})
	return responses[s.at] != nil && responses[s.at].ErrorCode == kerr.TopicAuthorizationFailed.Code
}

// fetchEpochs sends the next probe of each search, and returns the responses.
func (q *inquiry) fetchEpochs(searches []*epochSearch) (map[goals.Partition]*kmsg.FetchResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(q.collector.Runner.Context(), logsTimeout)
	defer cancel()
	b, _ := q.img.Broker(q.broker)
	resp, err := q.collector.Client.FetchEpochs(ctx, b, epochsRequest(searches))
	if err != nil {
		return nil, err
	}

	all := make(map[goals.Partition]*kmsg.FetchResponseTopicPartition, len(searches))
	for _, topic := range resp.Topics {
		for i, p := range topic.Partitions {
			all[goals.Partition{Topic: topic.TopicID, ID: p.Partition}] = &topic.Partitions[i]
		}
	}
	return all, kerr.ErrorForCode(resp.ErrorCode)
}

// epochsRequest returns the Fetch of a consumer that opens no session, does not wait, and is beyond the end of each log.
func epochsRequest(searches []*epochSearch) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Topics = make([]kmsg.FetchRequestTopic, 0, len(searches))

	indexOfTopic := make(map[records.UUID]int, len(searches))
	for _, s := range searches {
		if _, listed := indexOfTopic[s.at.Topic]; !listed {
			indexOfTopic[s.at.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: s.topicName, TopicID: s.at.Topic})
		}

		probe := kmsg.NewFetchRequestTopicPartition()
		probe.Partition = s.at.ID
		probe.CurrentLeaderEpoch = s.leaderEpoch
		probe.LastFetchedEpoch = s.probe
		probe.FetchOffset = math.MaxInt64

		topic := &req.Topics[indexOfTopic[s.at.Topic]]
		topic.Partitions = append(topic.Partitions, probe)
	}
	return req
}
