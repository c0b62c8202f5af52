package brokerinfo

// This file asks brokers where their logs start and end, with Kafka's ListOffsets. Elections rest on these answers, so
// a log that a broker has not described always has an error, and never looks empty. The error also says whether the
// broker cannot be asked at all, since only then may a caller fall back on weaker evidence.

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
	"yakt/controller/internal/bestlog"
	"yakt/controller/internal/collections"
	"yakt/controller/internal/scheduler"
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
	// offsetsTimeout limits one ListOffsets. It lets two requests in a row end before the first answer is too old.
	offsetsTimeout = MaxLogEndAge / 2
	// offsetsBackoff is how long a broker that is unreachable is not asked again.
	offsetsBackoff = 5 * time.Second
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
}

// offsetFailure is the failure of the latest request to a broker.
type offsetFailure struct {
	err error
	// retryAt is when the broker is asked again. With the zero value, the next request reaches it.
	retryAt time.Time
}

// Positions asks brokers about some of their logs, all at once, and waits for them. what is LogEnd, LogStart or
// NewestRecord. The result has a position for each log. The image must have their partitions.
func (c *Collector) Positions(img *image.Image, now time.Time, what int64, logs []Replica) map[Replica]Position {
	return c.positions(c.Client, img, now, what, logs)
}

// OfflineLogEnds is Positions for an operator's election in offline partitions. It also asks the brokers that have just failed to
// answer, since they may have opened their listeners meanwhile.
func (c *Collector) OfflineLogEnds(img *image.Image, now time.Time, logs []Replica) map[Replica]Position {
	c.endBackoff(logs)
	return c.positions(c.forRecovery(), img, now, LogEnd, logs)
}

func (c *Collector) positions(client Client, img *image.Image, now time.Time, what int64, logs []Replica) map[Replica]Position {
	byBroker := map[int32][]Subject{}
	for _, log := range logs {
		byBroker[log.Broker] = append(byBroker[log.Broker], SubjectsIn(img, log.PartitionKey)...)
	}

	all := make(map[Replica]Position, len(logs))
	var adding sync.Mutex
	scheduler.ForEach(c.Tasks(), slices.Sorted(maps.Keys(byBroker)), func(broker int32) {
		subjects := byBroker[broker]
		resp, ifMissing := c.listOffsets(client, img, now, broker, offsetsRequest(what, subjects))

		adding.Lock()
		defer adding.Unlock()
		for i, position := range readResponse(broker, what, subjects, &resp, ifMissing) {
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
		answer.Err = fmt.Errorf("broker %d refuses ListOffsets; allow Describe on all topics for the user in "+
			"yakt.broker.client.config", broker)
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
	return Position{
		Responded: true,
		NoLog:     code == kerr.KafkaStorageError.Code || code == kerr.NotLeaderForPartition.Code,
		Err:       fmt.Errorf("broker %d answers %s", broker, kerr.TypedErrorForCode(code).Message),
	}
}

// leftOutError returns the error for a log that a response lacks.
func leftOutError(broker int32) error {
	return fmt.Errorf("broker %d omits the partition from its response", broker)
}

// endBackoff lets the next request reach the brokers of some logs, even if they have just failed to answer.
func (c *Collector) endBackoff(logs []Replica) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, log := range logs {
		if last, failed := c.offsetFailures[log.Broker]; failed {
			c.offsetFailures[log.Broker] = offsetFailure{err: last.err}
		}
	}
}

// listOffsets asks one broker, unless it is in its back-off. It returns the response, which is empty after a failure,
// and the position that counts for each log that the response lacks.
func (c *Collector) listOffsets(
	client Client, img *image.Image, now time.Time, broker int32, req *kmsg.ListOffsetsRequest,
) (_ kmsg.ListOffsetsResponse, ifMissing Position) {
	c.mu.Lock()
	last, failedBefore := c.offsetFailures[broker]
	c.mu.Unlock()

	// A wait that is longer than the back-off comes from a clock that was set back.
	wait := last.retryAt.Sub(now)
	if wait > 0 && wait <= offsetsBackoff {
		return kmsg.ListOffsetsResponse{}, Position{Err: last.err, Unreachable: true}
	}

	ctx, cancel := c.Tasks().WithTimeout(c.Runner.Context(), offsetsTimeout)
	defer cancel()
	resp, err := sendListOffsets(ctx, client, img, broker, req)

	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		delete(c.offsetFailures, broker)
		return *resp, Position{Responded: true, Err: leftOutError(broker)}
	}

	if IsPending(err) {
		delete(c.offsetFailures, broker)
		return kmsg.ListOffsetsResponse{}, Position{Err: fmt.Errorf("the offsets of broker %d are not known yet: %w", broker, err)}
	}

	// One timeout does not show that the broker is unreachable, since a stall of either side causes it.
	timedOut := ctx.Err() != nil
	unreachable := failedBefore || !timedOut

	failure := offsetFailure{err: fmt.Errorf("the controller cannot fetch the offsets of broker %d: %w", broker, err)}
	if unreachable {
		failure.retryAt = now.Add(offsetsBackoff)
	}
	collections.Put(&c.offsetFailures, broker, failure)
	return kmsg.ListOffsetsResponse{}, Position{Err: failure.err, Unreachable: unreachable}
}

// sendListOffsets sends a request to a broker, if that is registered.
func sendListOffsets(
	ctx context.Context, client Client, img *image.Image, broker int32, req *kmsg.ListOffsetsRequest,
) (*kmsg.ListOffsetsResponse, error) {
	b, registered := img.Broker(broker)
	if !registered {
		return nil, ErrNotAsked
	}
	return client.ListOffsets(ctx, b, req)
}
