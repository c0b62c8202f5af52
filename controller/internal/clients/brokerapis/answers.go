package brokerapis

// This file answers the requests that are meant for a broker. A controller leads no partition and coordinates nothing, so it
// says what a broker says about those of others, and the client looks up the right node. A client that has come for a dummy
// broker at this address would only come back. It gets the answer of a broker without messages, or an error that ends its
// attempts.

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/records"
)

// notABroker is the message of an error that sends a client to a broker.
const notABroker = "This node is a controller; refresh the cluster metadata, and send this request to a broker."

// Asker has what the answer to a client depends on.
type Asker struct {
	Image *image.Image
	// Place is this controller as the client sees it.
	Place dummies.Place
	// MayDescribe reports whether the client may know of a topic.
	MayDescribe func(topic string) bool
	// OnRefusal is called if a dummy refuses a request because it needs a real broker. It is optional.
	OnRefusal func(key int16)
}

// Answer returns the response to a request for which Has is true.
func (a Asker) Answer(req kmsg.Request) (kmsg.Response, error) {
	if countItems(reflect.ValueOf(req)) > maxItems {
		return nil, errTooManyItems
	}

	row, _ := find(req)
	elsewhere := newFailure(row.elsewhere, notABroker)
	ofDummy := newFailure(row.ofDummy, dummies.NoMessages)

	// Beside real brokers, dummies still lead the partitions that they had. So these two decide for each partition.
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		resp := elsewhere.respondTo(req).(*kmsg.ProduceResponse)
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				if p := &topic.Partitions[i]; a.isLedHere(topic.Topic, topic.TopicID, p.Partition) {
					p.ErrorCode = ofDummy.code
					p.ErrorMessage = ofDummy.message
					a.reportRefusal(req)
				}
			}
		}
		return resp, nil

	case *kmsg.ListOffsetsRequest:
		resp := elsewhere.respondTo(req).(*kmsg.ListOffsetsResponse)
		for t, topic := range req.Topics {
			for i, asked := range topic.Partitions {
				if p := &resp.Topics[t].Partitions[i]; a.isLedHere(topic.Topic, records.ZeroUUID, p.Partition) {
					p.ErrorCode = 0
					p.Offset = offsetInEmptyLog(asked.Timestamp)
				}
			}
		}
		return resp, nil
	}

	if _, onlyDummies := a.Place.Coordinator(a.Image); onlyDummies {
		if row.ofDummy == impossible {
			a.reportRefusal(req)
		}
		return ofDummy.respondTo(req), nil
	}
	return elsewhere.respondTo(req), nil
}

// AnswerFetch returns the response to the Fetch of a consumer or a follower that has come for a dummy broker. For any other
// Fetch it returns false.
func (a Asker) AnswerFetch(req *kmsg.FetchRequest) (*kmsg.FetchResponse, bool) {
	forDummy := false
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			forDummy = forDummy || a.isLedHere(topic.Topic, topic.TopicID, p.Partition)
		}
	}
	if !forDummy || countItems(reflect.ValueOf(req)) > maxItems {
		return nil, false
	}

	a.reportRefusal(req)
	resp := newFailure(impossible, dummies.NoMessages).respondTo(req).(*kmsg.FetchResponse)
	resp.ErrorCode = 0 // Clients pass on the errors of partitions, and silently retry after this one.
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			topic.Partitions[i].RecordBatches = []byte{} // Older versions of librdkafka cannot read null here.
		}
	}
	return resp, true
}

func (a Asker) reportRefusal(req kmsg.Request) {
	if a.OnRefusal != nil {
		a.OnRefusal(req.Key())
	}
}

// isLedHere reports whether a dummy at this address leads a partition that the client may know of. Depending on its version,
// a request has the topic's name or its id.
func (a Asker) isLedHere(name string, id records.UUID, partition int32) bool {
	topic, exists := a.Image.TopicByName(name)
	if !exists {
		topic, exists = a.Image.Topic(id)
	}
	if !exists {
		return false
	}

	p, exists := topic.Partition(partition)
	return exists && a.Place.HasID(a.Image, p.Leader) && a.MayDescribe(topic.Name)
}

// offsetInEmptyLog returns what ListOffsets finds for a timestamp in a log that has never had a record. Negative timestamps
// ask for special places. The log has a start and an end, and nothing else.
func offsetInEmptyLog(timestamp int64) int64 {
	const latest, earliest, earliestLocal = -1, -2, -4
	if timestamp == latest || timestamp == earliest || timestamp == earliestLocal {
		return 0
	}
	return -1
}
