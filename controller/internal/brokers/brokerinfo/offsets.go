package brokerinfo

// This file asks brokers where their logs start and end, with Kafka's ListOffsets. Elections rest on these answers, so
// a log that a broker has not described always has an error, and never looks empty. The error also says whether the
// broker cannot be asked at all, since only then may a caller fall back on weaker evidence. fetchedends.go takes over if a
// broker denies that request.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/transport"
)

// What ListOffsets can ask for, in place of a timestamp.
const (
	// LogEnd asks for the offset after the last record.
	LogEnd = -1
	// LogStart asks for the offset of the first record.
	LogStart = -2
	// NewestRecord asks for the record with the highest timestamp (KIP-734).
	NewestRecord = -3
)

const (
	// MaxLogEndAge is how old a leader's log end may be when a change that rests on it is written.
	MaxLogEndAge = 2 * time.Second
	// offsetsTimeout limits a ListOffsets for which its caller waits.
	offsetsTimeout = time.Second
	// anyReplica is the replica id with which followers answer too, and leaders beyond their high watermark.
	anyReplica = -2
)

// Position is a broker's answer about one log.
type Position struct {
	// Offset is the offset that was asked for. It means nothing if Err is set.
	Offset int64
	// Epoch is the leader epoch of the record, if the request was NewestRecord.
	Epoch int32
	// Err says why the offset is unknown, as a part of a sentence.
	Err error
	// Unreachable is set if the broker cannot be asked, or refuses the request. Any other error is expected to pass.
	Unreachable bool
	// Responded is set if the broker has sent a response, even one with an error. That shows that it runs.
	Responded bool
	// NoLog is set if the broker has answered that it has no such log, or that its disk has failed.
	NoLog bool
	// DiskFailed is set if it is the latter.
	DiskFailed bool
	// NoRecords is set with Err if the log has no records, and the broker does not reveal where it ends (fetchedends.go).
	NoRecords bool
	// OtherMetadata is set if the broker has the replica in another leader epoch, or does not know the partition at all.
	OtherMetadata bool
}

// offsetsCall says how one broker is asked for offsets.
type offsetsCall struct {
	client  Client
	img     *image.Image
	broker  int32
	timeout time.Duration
	// obeysBackoff says that a broker which has just failed is not asked again.
	obeysBackoff bool
}

// Positions asks brokers about some of their logs, all at once, and waits for them for up to a second. what is LogEnd, LogStart or
// NewestRecord. The result has a position for each log. The image must have their partitions.
func (c *Collector) Positions(img *image.Image, now time.Time, what int64, logs []Replica) map[Replica]Position {
	return c.positions(img, now, what, logs, func(broker int32) offsetsCall {
		return offsetsCall{client: c.Client, img: img, broker: broker, timeout: offsetsTimeout, obeysBackoff: true}
	})
}

// OfflineLogEnds is Positions for an operator's election in offline partitions. It gives a slow broker more time, as far as the
// operator's request allows. It also asks those that have just failed to answer, since they may have opened their listeners meanwhile.
func (c *Collector) OfflineLogEnds(img *image.Image, now time.Time, logs []Replica) map[Replica]Position {
	return c.positions(img, now, LogEnd, logs, func(broker int32) offsetsCall {
		timeout := min(offsetsTimeout+c.ReachabilityIn(img, broker).Allowance(), LogsTimeout)
		return offsetsCall{client: c.forRecovery(), img: img, broker: broker, timeout: timeout}
	})
}

func (c *Collector) positions(
	img *image.Image, now time.Time, what int64, logs []Replica, callTo func(broker int32) offsetsCall,
) map[Replica]Position {
	byBroker := map[int32][]Subject{}
	for _, log := range logs {
		byBroker[log.Broker] = append(byBroker[log.Broker], SubjectsIn(img, log.PartitionKey)...)
	}

	all := make(map[Replica]Position, len(logs))
	var adding sync.Mutex
	scheduler.ForEach(c.Tasks(), slices.Sorted(maps.Keys(byBroker)), func(broker int32) {
		subjects := byBroker[broker]
		positions := c.listOffsets(c.Runner.Context(), callTo(broker), now, what, subjects)

		adding.Lock()
		defer adding.Unlock()
		for i, position := range positions {
			all[ReplicaOf(subjects[i].at, broker)] = position
		}
	})
	return all
}

// Subject is a partition about which a broker is asked. It has all that the requests need, because finding a topic in
// a large image costs more than the rest of a request.
type Subject struct {
	at           image.PartitionKey
	topicName    string
	leaderEpoch  int32
	lastLedEpoch int32
}

// NewSubject returns the subject for a partition in some state.
func NewSubject(t *image.Topic, id int32, p *image.Partition) Subject {
	at := image.PartitionKey{Topic: t.ID, ID: id}
	return Subject{at: at, topicName: t.Name, leaderEpoch: p.LeaderEpoch, lastLedEpoch: bestlog.LastLedEpoch(p)}
}

// SubjectsIn returns the subjects for some partitions, which the image must have.
func SubjectsIn(img *image.Image, partitions ...image.PartitionKey) []Subject {
	subjects := make([]Subject, len(partitions))
	for i, at := range partitions {
		t, p := at.Lookup(img)
		subjects[i] = NewSubject(t, at.ID, p)
	}
	return subjects
}

// offsetsRequest returns the request for some logs of one broker.
func offsetsRequest(what int64, subjects []Subject) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = anyReplica
	req.Topics = make([]kmsg.ListOffsetsRequestTopic, 0, len(subjects))

	indexOfTopic := make(map[string]int, len(subjects))
	for _, s := range subjects {
		index, listed := indexOfTopic[s.topicName]
		if !listed {
			index = len(req.Topics)
			indexOfTopic[s.topicName] = index
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: s.topicName})
		}

		topic := &req.Topics[index]
		topic.Partitions = append(topic.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: s.at.ID, CurrentLeaderEpoch: s.leaderEpoch, Timestamp: what})
	}
	return req
}

// readResponse returns the positions in a broker's response, in the order of the subjects.
func readResponse(broker int32, what int64, subjects []Subject, resp *kmsg.ListOffsetsResponse, ifMissing Position) []Position {
	told := make(map[image.Place]*kmsg.ListOffsetsResponseTopicPartition, len(subjects))
	for _, topic := range resp.Topics {
		for i, p := range topic.Partitions {
			told[image.Place{Topic: topic.Topic, Partition: p.Partition}] = &topic.Partitions[i]
		}
	}

	positions := make([]Position, len(subjects))
	for i, s := range subjects {
		positions[i] = ifMissing
		if p := told[image.Place{Topic: s.topicName, Partition: s.at.ID}]; p != nil {
			positions[i] = positionOf(broker, what, *p)
		}
	}
	return positions
}

// positionOf reads what a broker has answered about one log.
func positionOf(broker int32, what int64, p kmsg.ListOffsetsResponseTopicPartition) Position {
	answer := Position{Responded: true}
	switch {
	case p.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		answer.Unreachable = true
		answer.Err = deniedError(broker)
	case p.ErrorCode != 0:
		return failedPosition(broker, p.ErrorCode)
	case p.Offset < 0 && what != NewestRecord:
		// Even an empty log has a start and an end. Taken for an offset, this would be shorter than any other log.
		answer.Err = fmt.Errorf("broker %d reports no offset for the partition", broker)
	default:
		answer.Offset = p.Offset
		answer.Epoch = p.LeaderEpoch
	}
	return answer
}

// failedPosition returns the position of a log about which a broker answers with an error code.
func failedPosition(broker int32, code int16) Position {
	hasOtherEpoch := code == kerr.UnknownLeaderEpoch.Code || code == kerr.FencedLeaderEpoch.Code
	return Position{
		Responded:     true,
		NoLog:         code == kerr.KafkaStorageError.Code || code == kerr.NotLeaderForPartition.Code,
		DiskFailed:    code == kerr.KafkaStorageError.Code,
		OtherMetadata: hasOtherEpoch || code == kerr.UnknownTopicOrPartition.Code,
		Err:           fmt.Errorf("broker %d answers %s", broker, kerr.TypedErrorForCode(code).Message),
	}
}

// deniedError returns the error for a topic that a broker denies. Read implies Describe, and is enough for a broker of any version.
func deniedError(broker int32) error {
	return fmt.Errorf("broker %d denies the topic's logs; allow Read on all topics for the user in yakt.broker.client.config", broker)
}

// isDenied reports whether the broker has answered that the controller lacks a permission.
func (p Position) isDenied() bool { return p.Responded && p.Unreachable }

// leftOutError returns the error for a log that a response lacks.
func leftOutError(broker int32) error {
	return fmt.Errorf("broker %d omits the partition from its response", broker)
}

// listOffsets asks one broker, and returns a position for each subject.
func (c *Collector) listOffsets(ctx context.Context, call offsetsCall, now time.Time, what int64, subjects []Subject) []Position {
	if earlier := c.ReachabilityIn(call.img, call.broker); call.obeysBackoff && earlier.isInBackoff(now) {
		return slices.Repeat([]Position{c.unanswered(call, earlier.LastErr)}, len(subjects))
	}

	ctx, cancel := c.Tasks().WithTimeout(ctx, call.timeout)
	defer cancel()
	resp, err := sendListOffsets(ctx, call.client, call.img, call.broker, offsetsRequest(what, subjects))
	if err != nil {
		return slices.Repeat([]Position{c.unanswered(call, err)}, len(subjects))
	}
	positions := readResponse(call.broker, what, subjects, resp, Position{Responded: true, Err: leftOutError(call.broker)})
	if what != NewestRecord {
		q := inquiry{LogsQuery: LogsQuery{Image: call.img, Broker: call.broker, Timeout: call.timeout}, ctx: ctx, tasks: c.Tasks(), client: call.client}
		_ = q.fetchDenied(what, subjects, positions) // After an error, the denials stand.
	}
	return positions
}

// unanswered returns the position of each log after a request has ended with an error.
func (c *Collector) unanswered(call offsetsCall, err error) Position {
	if IsPending(err) {
		return Position{Err: fmt.Errorf("the offsets of broker %d are not known yet: %w", call.broker, err)}
	}
	return Position{
		Err:         fmt.Errorf("the controller cannot fetch the offsets of broker %d: %w", call.broker, err),
		Unreachable: c.ReachabilityIn(call.img, call.broker).RulesOutAnswers(err),
	}
}

// sendListOffsets sends a request to a broker, if that is registered.
func sendListOffsets(
	ctx context.Context, client Client, img *image.Image, broker int32, req *kmsg.ListOffsetsRequest,
) (*kmsg.ListOffsetsResponse, error) {
	b, registered := img.Broker(broker)
	if !registered {
		return nil, transport.ErrNotAsked
	}
	return client.ListOffsets(ctx, b, req)
}
