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
						all[log] = positionOf(broker, p)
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

func positionOf(broker int32, p kmsg.ListOffsetsResponseTopicPartition) position {
	switch err := kerr.ErrorForCode(p.ErrorCode); err {
	case nil:
		return position{offset: p.Offset, epoch: p.LeaderEpoch}
	case kerr.TopicAuthorizationFailed:
		return position{mute: true, err: fmt.Errorf(
			"broker %d refuses ListOffsets; allow Describe on all topics for the user that asks for sizes", broker)}
	default:
		return position{err: fmt.Errorf("broker %d answers %s", broker, kerr.TypedErrorForCode(p.ErrorCode).Message)}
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
		return *resp, position{err: fmt.Errorf("broker %d leaves it out of its answer", broker)}
	}
	missing = position{err: fmt.Errorf("broker %d does not tell its offsets: %w", broker, err), mute: failed || ctx.Err() == nil}
	last = muteBroker{err: missing.err}
	if missing.mute {
		last.until = now.Add(muteFor)
	}
	goals.Put(&c.mute, broker, last)
	return kmsg.ListOffsetsResponse{}, missing
}
