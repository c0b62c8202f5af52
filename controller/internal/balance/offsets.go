package balance

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
)

// What ListOffsets can ask for, in place of a timestamp.
const (
	logEnd       = -1
	logStart     = -2
	newestRecord = -3 // the one with the highest timestamp
)

const (
	// anyReplica is the replica id with which followers answer too, and leaders beyond their high watermark.
	anyReplica = -2
	// offsetsTimeout lets two questions in a row end while the first answer is fresh.
	offsetsTimeout = fresh / 2
	// muteFor is how long a broker that cannot be asked is left alone.
	muteFor = 5 * time.Second
)

// position is a broker's answer about one log.
type position struct {
	offset int64
	epoch  int32 // of the record, for newestRecord
	err    error
	mute   bool // the broker cannot be asked, or refuses; any other error passes
	// responded is set if the broker has sent a response, even one with an error. That shows that it runs.
	responded bool
	// noLog is set if the broker has answered that it has no such log, or that its disk has failed.
	noLog bool
}

// muteBroker is why the latest question to a broker has failed.
type muteBroker struct {
	err   error
	until time.Time
}

var errNotAsked = errors.New("this controller asks no brokers")

// positions asks brokers about some of their logs, all at once.
func (c *Collector) positions(img *image.Image, now time.Time, what int64, logs []replica) map[replica]position {
	byBroker := map[int32][]replica{}
	for _, log := range logs {
		byBroker[log.broker] = append(byBroker[log.broker], log)
	}
	all := make(map[replica]position, len(logs))
	var asking sync.WaitGroup
	var adding sync.Mutex
	for broker, logs := range byBroker {
		asking.Go(func() {
			resp, failure := c.listOffsets(img, now, broker, offsetsRequest(img, what, logs))
			adding.Lock()
			defer adding.Unlock()
			for _, log := range logs {
				all[log] = failure
			}
			for _, topic := range resp.Topics {
				t, known := img.TopicByName(topic.Topic)
				for i := 0; known && i < len(topic.Partitions); i++ {
					p, log := topic.Partitions[i], replica{broker: broker}
					log.Topic, log.ID = t.ID, p.Partition
					if _, asked := all[log]; asked {
						all[log] = positionOf(broker, what, p)
					}
				}
			}
		})
	}
	asking.Wait()
	return all
}

func offsetsRequest(img *image.Image, what int64, logs []replica) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = anyReplica
	index := map[string]int{}
	for _, log := range logs {
		t, _ := img.Topic(log.Topic)
		p, _ := t.Partition(log.ID)
		if _, listed := index[t.Name]; !listed {
			index[t.Name], req.Topics = len(req.Topics), append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: t.Name})
		}
		topic := &req.Topics[index[t.Name]]
		topic.Partitions = append(topic.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: log.ID, CurrentLeaderEpoch: p.LeaderEpoch, Timestamp: what})
	}
	return req
}

// positionOf reads what a broker has answered about one log.
func positionOf(broker int32, what int64, p kmsg.ListOffsetsResponseTopicPartition) position {
	answer := position{responded: true}
	switch {
	case p.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		answer.mute = true
		answer.err = fmt.Errorf("broker %d refuses ListOffsets; allow Describe on all topics for the user that asks for sizes", broker)
	case p.ErrorCode != 0:
		answer.noLog = p.ErrorCode == kerr.KafkaStorageError.Code || p.ErrorCode == kerr.NotLeaderForPartition.Code
		answer.err = fmt.Errorf("broker %d answers %s", broker, kerr.TypedErrorForCode(p.ErrorCode).Message)
	case p.Offset < 0 && what != newestRecord:
		// Even an empty log has a start and an end. Taken for an offset, this would be shorter than any other log.
		answer.err = fmt.Errorf("broker %d knows no offset of it", broker)
	default:
		answer.offset = p.Offset
		answer.epoch = p.LeaderEpoch
	}
	return answer
}

// endBackoff lets the next question reach the brokers of some logs, even if they have just failed to answer.
func (c *Collector) endBackoff(logs []replica) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, log := range logs {
		if last, failed := c.mute[log.broker]; failed {
			c.mute[log.broker] = muteBroker{err: last.err}
		}
	}
}

// listOffsets returns a broker's response, and what counts for each log that is missing in it. One timeout
// shows nothing, since a stall of either side causes it.
func (c *Collector) listOffsets(
	img *image.Image, now time.Time, broker int32, req *kmsg.ListOffsetsRequest,
) (_ kmsg.ListOffsetsResponse, missing position) {
	c.mu.Lock()
	last, failed := c.mute[broker]
	c.mu.Unlock()
	if wait := last.until.Sub(now); wait > 0 && wait <= muteFor {
		return kmsg.ListOffsetsResponse{}, position{err: last.err, mute: true}
	}
	ctx, cancel := context.WithTimeout(c.Life, offsetsTimeout)
	defer cancel()
	resp, err := new(kmsg.ListOffsetsResponse), errNotAsked
	if b, registered := img.Broker(broker); registered && c.AskOffsets != nil {
		resp, err = c.AskOffsets(ctx, b, req)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		delete(c.mute, broker)
		return *resp, position{responded: true, err: fmt.Errorf("broker %d leaves it out of its answer", broker)}
	}
	missing = position{err: fmt.Errorf("broker %d does not tell its offsets: %w", broker, err), mute: failed || ctx.Err() == nil}
	last = muteBroker{err: missing.err}
	if missing.mute {
		last.until = now.Add(muteFor)
	}
	goals.Put(&c.mute, broker, last)
	return kmsg.ListOffsetsResponse{}, missing
}
