package brokerinfo

// This file finds the start and the end of a log with Fetch alone, which needs only Read on the topic. Brokers after Kafka 4.4
// demand ClusterAction for a ListOffsets that any replica answers, and that permission lets its holder act as any user.
//
// A Fetch beyond the end of a log tells where an epoch ends (epochs.go). The latest epoch that the broker knows for the log ends
// where the log does, and any later one is out of range. A binary search finds that epoch.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/transport"
)

// endSearch is the state of the search in one log.
type endSearch struct {
	*Subject
	// result is where the position goes once the search has ended.
	result *Position
	// known is the highest epoch that the broker has described, or NoEpoch, and ceiling is the highest that it may know.
	known, ceiling int32
	// offset is the answer if known is the latest epoch.
	offset int64
	// startsAtOne says that the broker knows no epoch, and that the log starts at offset 1.
	startsAtOne bool
	ended       bool
}

// fetchDenied replaces those positions that ListOffsets has denied. what is LogEnd or LogStart. The positions are in the order of
// the subjects. An error is about the whole broker.
func (q *inquiry) fetchDenied(what int64, subjects []Subject, positions []Position) error {
	var searches []*endSearch
	for i, position := range positions {
		if position.isDenied() {
			s := &subjects[i]
			searches = append(searches, &endSearch{Subject: s, result: &positions[i], known: bestlog.NoEpoch, ceiling: s.leaderEpoch})
		}
	}

	for len(searches) > 0 {
		probes := make([]fetchProbe, len(searches))
		for i, s := range searches {
			probes[i] = s.probe()
		}
		responses, err := q.sendProbes(probes)
		if errors.Is(err, transport.ErrNotAsked) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot fetch the leader epochs of broker %d: %w", q.Broker, err)
		}

		for _, s := range searches {
			s.narrow(q.Broker, what, responses[s.at])
		}
		searches = slices.DeleteFunc(searches, func(s *endSearch) bool { return s.ended })
	}
	return nil
}

// probe returns what to ask next.
func (s *endSearch) probe() fetchProbe {
	switch {
	case s.startsAtOne:
		return fetchProbe{Subject: s.Subject, lastEpoch: bestlog.NoEpoch, offset: 2}
	case s.ceiling == bestlog.NoEpoch:
		// The broker knows no epoch. It refuses this offset unless it has records all the same, and has only lost its list of epochs.
		return fetchProbe{Subject: s.Subject, lastEpoch: bestlog.NoEpoch, offset: 1}
	case s.known == bestlog.NoEpoch && s.ceiling == s.leaderEpoch:
		// One request is enough for a leader, and for a follower that has a record from it.
		return fetchProbe{Subject: s.Subject, lastEpoch: s.leaderEpoch, offset: beyondAnyEnd}
	}
	return fetchProbe{Subject: s.Subject, lastEpoch: s.ceiling - (s.ceiling-s.known-1)/2, offset: beyondAnyEnd}
}

// narrow applies the response to a probe, which may be nil. Each response ends the search or rules out the probe.
func (s *endSearch) narrow(broker int32, what int64, response *kmsg.FetchResponseTopicPartition) {
	probe := s.probe().lastEpoch
	switch {
	case response == nil:
		s.end(Position{Responded: true, Err: leftOutError(broker)})
	case response.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		s.ended = true // The denial stands.
	case response.ErrorCode == kerr.OffsetOutOfRange.Code && probe == bestlog.NoEpoch:
		err := fmt.Errorf("the log of broker %d has no records, and only ListOffsets would tell its offsets", broker)
		s.end(Position{Responded: true, Unreachable: true, NoRecords: true, Err: err})
	case response.ErrorCode == kerr.OffsetOutOfRange.Code:
		s.ceiling = probe - 1
	case response.ErrorCode != 0:
		s.end(failedPosition(broker, response.ErrorCode))
	case probe == bestlog.NoEpoch && response.LogStartOffset == 1 && !s.startsAtOne:
		s.startsAtOne = true // The offset 1 may be the end of this log, and not that of a record.
	case probe == bestlog.NoEpoch || response.DivergingEpoch.EndOffset < 0:
		err := fmt.Errorf("broker %d denies ListOffsets, and Fetch does not show where its log ends; "+
			"allow ClusterAction for the user in yakt.broker.client.config until the partition has a leader", broker)
		s.end(Position{Responded: true, Unreachable: true, Err: err})
	case what == LogStart:
		s.end(Position{Responded: true, Offset: response.LogStartOffset})
	default:
		s.known, s.offset = probe, response.DivergingEpoch.EndOffset
	}

	if !s.ended && s.known == s.ceiling && s.known != bestlog.NoEpoch {
		s.end(Position{Responded: true, Offset: s.offset})
	}
}

func (s *endSearch) end(result Position) {
	*s.result = result
	s.ended = true
}
