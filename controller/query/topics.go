package query

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
)

// maxDescribedPartitions limits the partitions of one response. It is the default of
// max.request.partition.size.limit.
const maxDescribedPartitions = 2000

// DescribeTopicPartitions (v0, KIP-966) returns topics page by page, in the order of their names.
// It returns all topics, or those that the request names. No other API has the eligible leader
// replicas.
func DescribeTopicPartitions(q *Context, req *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
	var from string
	var first int32
	if req.Cursor != nil {
		from, first = req.Cursor.Topic, req.Cursor.Partition
	}
	names := make([]string, 0, len(req.Topics))
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	start, asked := slices.BinarySearch(names, from)
	if first < 0 || req.Cursor != nil && len(names) > 0 && !asked {
		for _, t := range req.Topics {
			out := describedErrorTopic(t.Topic, kerr.InvalidRequest)
			out.AuthorizedOperations = q.authorizedOperations(true, access.Topic(t.Topic))
			resp.Topics = append(resp.Topics, out)
		}
		return resp
	}

	page := describedPage{query: q, size: q.startSizeCount()}
	page.partitionsLeft = int(max(1, min(req.ResponsePartitionLimit, maxDescribedPartitions)))
	// add adds a topic and reports whether there may be room for another one.
	add := func(name string, t *image.Topic) bool {
		if page.partitionsLeft == 0 || page.size.exceeded() {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name}
			return false
		}
		if denied := q.authorize(access.Describe, access.Topic(name)); denied != nil {
			page.append(page.encode(describedErrorTopic(name, denied)), noOperations)
			return true
		}
		if t == nil {
			page.append(page.encode(describedErrorTopic(name, unknownTopicError(name))), q.authorizedOperations(true, access.Topic(name)))
			return true
		}
		var begin int32
		if name == from {
			begin = first
		}
		if next := page.add(t, begin); next >= 0 {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: next}
			return false
		}
		return true
	}
	if len(req.Topics) == 0 {
		for t := range q.Image.TopicsFrom(from) {
			if q.allowed(access.Describe, access.Topic(t.Name)) && !add(t.Name, t) {
				break
			}
		}
	}
	for _, name := range names[start:] {
		t, _ := q.Image.TopicByName(name)
		if !add(name, t) {
			break
		}
	}
	return &describedResponse{resp, page.topics}
}

// describedErrorTopic returns the entry of a topic with an error.
func describedErrorTopic(name string, err *kerr.Error) kmsg.DescribeTopicPartitionsResponseTopic {
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.ErrorCode, out.Topic, out.IsInternal = err.Code, &name, image.InternalTopic(name)
	return out
}

// describedResponse is a response whose topics are already encoded.
type describedResponse struct {
	*kmsg.DescribeTopicPartitionsResponse // without topics
	topics                                encodedTopics
}

// EachErrorCode calls f with the error codes of the topics.
func (r *describedResponse) EachErrorCode(f func(code int16)) { r.topics.eachErrorCode(f) }

// Bytes around the topics of a response without a cursor.
const (
	beforeDescribed = 4 + 1 // the throttle time and the number of topics
	afterDescribed  = 1 + 1 // the cursor and the tags
)

// AppendTo implements kmsg.Response.
func (r *describedResponse) AppendTo(dst []byte) []byte {
	at := len(dst) + beforeDescribed
	return r.topics.insert(r.DescribeTopicPartitionsResponse.AppendTo(dst), at, true, true)
}

// describedPage collects the encoded topics of a response.
type describedPage struct {
	query          *Context
	size           *responseSize
	partitionsLeft int // how many more partitions the page may have
	topics         encodedTopics

	// The next topic uses these again.
	partitions []kmsg.DescribeTopicPartitionsResponseTopicPartition
	buf        []byte
}

// describedLayout is the layout of the topics. Metadata uses its versions.
const describedLayout int16 = -1

// add adds the partitions of a topic from the given one on. It returns the partition to continue
// with on the next page, or -1 after the last one.
func (d *describedPage) add(t *image.Topic, from int32) (next int32) {
	operations := d.query.authorizedOperations(true, access.Topic(t.Name))
	whole := from == 0 && t.NumPartitions() <= d.partitionsLeft
	if whole {
		encoded := d.query.cachedTopic(t, describedLayout)
		if encoded != nil && d.size.bytes+len(encoded) <= d.size.limit {
			d.append(encoded, operations)
			d.partitionsLeft -= t.NumPartitions()
			return unknownNode
		}
	}
	topic, next := d.topic(t, from)
	encoded := d.encode(topic)
	if whole && next < 0 {
		d.query.cacheTopic(t, describedLayout, encoded)
	}
	d.append(encoded, operations)
	d.partitionsLeft -= len(topic.Partitions)
	return next
}

func (d *describedPage) append(encoded []byte, operations int32) {
	d.size.fits(len(encoded))
	d.topics = append(d.topics, encodedTopic{encoded, operations})
}

// encode returns an encoded topic, or nil if its name is too long. It cuts the topic out of a response
// without anything else.
func (d *describedPage) encode(topic kmsg.DescribeTopicPartitionsResponseTopic) []byte {
	resp := kmsg.DescribeTopicPartitionsResponse{Topics: []kmsg.DescribeTopicPartitionsResponseTopic{topic}}
	d.buf = resp.AppendTo(slices.Grow(d.buf[:0], 1<<10))
	if d.buf == nil {
		return nil
	}
	return bytes.Clone(d.buf[beforeDescribed : len(d.buf)-afterDescribed])
}

// topic describes the partitions of a topic from the given one on, as far as the page has room. It
// returns the partition to continue with, or -1. The entry is valid until the next call.
func (d *describedPage) topic(
	t *image.Topic, from int32,
) (out kmsg.DescribeTopicPartitionsResponseTopic, next int32) {
	out = kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = &t.Name, t.ID, image.InternalTopic(t.Name)
	d.partitions = slices.Grow(d.partitions[:0], min(t.NumPartitions(), d.partitionsLeft))
	next = unknownNode
	before := d.size.bytes
	for id, p := range t.PartitionsFrom(from) {
		if len(d.partitions) == d.partitionsLeft || d.size.exceeded() {
			next = id
			break
		}
		one := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		one.Partition, one.LeaderEpoch = id, p.LeaderEpoch
		one.LeaderID, _ = d.query.leader(&p)
		one.Replicas, one.ISR, one.OfflineReplicas = p.Replicas, p.ISR, d.query.offlineReplicas(&p)
		one.EligibleLeaderReplicas, one.LastKnownELR = p.ELR, p.LastKnownELR
		d.partitions = append(d.partitions, one)
		d.size.fits(minPartitionBytes + replicasBytes(p.Replicas, p.ISR, p.ELR, p.LastKnownELR))
	}
	d.size.bytes = before // append counts the exact size
	out.Partitions = d.partitions
	return out, next
}

// ListPartitionReassignments (v0, KIP-455) returns the reassignments in progress, of all
// partitions or of those that the request names.
func ListPartitionReassignments(q *Context, req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	size := q.startSizeCount()
	// list adds a partition and reports whether the response may still grow.
	list := func(name string, id int32, p *image.Partition) bool {
		bytes := 5 + int32sBytes(p.Replicas) + int32sBytes(p.Adding) + int32sBytes(p.Removing)
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != name {
			bytes += stringBytes(name) + lengthBytes
			resp.Topics = append(resp.Topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: name})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
			Partition: id, Replicas: p.Replicas, AddingReplicas: p.Adding, RemovingReplicas: p.Removing,
		})
		return size.fits(bytes)
	}
	if req.Topics == nil {
		q.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
			return !p.Reassigning() || list(t.Name, id, p)
		})
	}
	for _, rt := range req.Topics {
		t, ok := q.Image.TopicByName(rt.Topic)
		if !ok {
			continue
		}
		for _, id := range rt.Partitions {
			if p, ok := t.Partition(id); ok && p.Reassigning() && !size.exceeded() {
				list(t.Name, id, &p)
			}
		}
	}
	if size.exceeded() {
		message := size.tooLargeMessage("name fewer partitions in each request")
		resp.ErrorCode, resp.ErrorMessage, resp.Topics = errTooLarge.Code, &message, nil
	}
	return resp
}
