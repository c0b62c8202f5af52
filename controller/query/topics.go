package query

// This file answers DescribeTopicPartitions. A response is one page of at most 2,000 partitions. If more follow, it ends
// with a cursor, which the client sends in its next request. The topics of a page are encoded one by one, so that responses
// can share them, see encoded.go.

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/wire/reply"
)

// maxDescribedPartitions limits the partitions of one response. It is the default of
// max.request.partition.size.limit.
const maxDescribedPartitions = 2000

// DescribeTopicPartitions (v0, KIP-966) returns topics page by page, in the order of their names.
// It returns all topics, or those that the request names. No other API has the eligible leader
// replicas.
func DescribeTopicPartitions(q *Context, req *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
	names := sortedTopicNames(req)
	if !validCursor(req.Cursor, names) {
		resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
		for _, t := range req.Topics {
			entry := describedErrorTopic(t.Topic, kerr.InvalidRequest)
			entry.AuthorizedOperations = q.authorizedOperations(true, access.Topic(t.Topic))
			resp.Topics = append(resp.Topics, entry)
		}
		return resp
	}

	page := describedPage{query: q, size: q.startSizeCount(), partitionsLeft: pageLimit(req)}
	if req.Cursor != nil {
		page.start = image.Place{Topic: req.Cursor.Topic, Partition: req.Cursor.Partition}
	}
	if len(names) == 0 {
		page.addAll()
	} else {
		page.addNamed(names)
	}

	resp.NextCursor = page.next
	return reply.Encoded{Body: &describedResponse{DescribeTopicPartitionsResponse: resp, topics: page.topics}}
}

// sortedTopicNames returns the topics that a request names, in order and each once.
func sortedTopicNames(req *kmsg.DescribeTopicPartitionsRequest) []string {
	names := make([]string, 0, len(req.Topics))
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// validCursor reports whether a page can start at a cursor, which may be nil. Its partition must not be negative. If the
// request names topics, the cursor's topic must be one of them.
func validCursor(cursor *kmsg.DescribeTopicPartitionsRequestCursor, names []string) bool {
	if cursor == nil {
		return true
	}
	if cursor.Partition < 0 {
		return false
	}
	return len(names) == 0 || slices.Contains(names, cursor.Topic)
}

// pageLimit returns how many partitions the page may have. That is at least one, so that each page makes progress.
func pageLimit(req *kmsg.DescribeTopicPartitionsRequest) int {
	limit := min(req.ResponsePartitionLimit, maxDescribedPartitions)
	return int(max(1, limit))
}

// describedErrorTopic returns the entry of a topic with an error.
func describedErrorTopic(name string, err *kerr.Error) kmsg.DescribeTopicPartitionsResponseTopic {
	entry := kmsg.NewDescribeTopicPartitionsResponseTopic()
	entry.ErrorCode = err.Code
	entry.Topic = &name
	entry.IsInternal = image.InternalTopic(name)
	return entry
}

// describedResponse is a response whose topics are already encoded.
type describedResponse struct {
	// DescribeTopicPartitionsResponse has all fields except the topics.
	*kmsg.DescribeTopicPartitionsResponse
	topics encodedTopics
}

// EachErrorCode calls f with the error codes of the topics.
func (r *describedResponse) EachErrorCode(f func(code int16)) { r.topics.eachErrorCode(f) }

const (
	// beforeDescribed is the number of bytes before the first topic of a response with at most one topic. They are the
	// throttle time and the number of topics.
	beforeDescribed = 4 + 1
	// afterDescribed is the number of bytes after the last topic of a response without a cursor. They are the null cursor
	// and the number of tagged fields.
	afterDescribed = 1 + 1
)

// AppendTo implements kmsg.Response.
func (r *describedResponse) AppendTo(dst []byte) []byte {
	// Each version of this API is flexible, and has the authorized operations.
	const flexible = true
	const withOperations = true

	listEnd := len(dst) + beforeDescribed
	dst = r.DescribeTopicPartitionsResponse.AppendTo(dst)
	return r.topics.insert(dst, listEnd, flexible, withOperations)
}

// describedPage collects the encoded topics of a response.
type describedPage struct {
	query *Context
	size  *responseSize
	// start is where the page begins: the cursor of the request, or the zero value.
	start image.Place
	// partitionsLeft is how many more partitions the page may have.
	partitionsLeft int
	// topics has the topics so far.
	topics encodedTopics
	// next is where the next page begins. It is set once something has not fitted, and ends this page.
	next *kmsg.DescribeTopicPartitionsResponseNextCursor

	// partitions and buf are scratch space for one topic. The next topic uses them again.
	partitions []kmsg.DescribeTopicPartitionsResponseTopicPartition
	buf        []byte
}

const (
	// describedLayout is the layout under which these topics are cached. It is negative, because Metadata uses its versions.
	describedLayout int16 = -1
	// noNextPartition says that a page has the last partition of a topic.
	noNextPartition int32 = -1
)

// addAll fills the page from all topics. It leaves out those that the caller may not describe.
func (d *describedPage) addAll() {
	for t := range d.query.Image.TopicsFrom(d.start.Topic) {
		if !d.query.allowed(access.Describe, access.Topic(t.Name)) {
			continue
		}
		d.add(t.Name, t)
		if d.next != nil {
			return
		}
	}
}

// addNamed fills the page from the topics with these names, which are sorted.
func (d *describedPage) addNamed(names []string) {
	first, _ := slices.BinarySearch(names, d.start.Topic)
	for _, name := range names[first:] {
		t, _ := d.query.Image.TopicByName(name)
		d.add(name, t)
		if d.next != nil {
			return
		}
	}
}

// add adds a topic, or an error for it. t is nil if there is no topic with the name. If the page has no room for the topic
// or a part of it, add sets the cursor for the next page.
func (d *describedPage) add(name string, t *image.Topic) {
	if d.partitionsLeft == 0 || d.size.exceeded() {
		d.next = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name}
		return
	}

	// The permission comes first, so that a caller without it cannot find out whether the topic exists.
	if denied := d.query.authorize(access.Describe, access.Topic(name)); denied != nil {
		d.addError(name, denied, noOperations)
		return
	}
	operations := d.query.authorizedOperations(true, access.Topic(name))
	if t == nil {
		d.addError(name, unknownTopicError(name), operations)
		return
	}

	var firstPartition int32
	if name == d.start.Topic {
		firstPartition = d.start.Partition
	}
	nextPartition := d.addPartitions(t, firstPartition, operations)
	if nextPartition != noNextPartition {
		d.next = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: nextPartition}
	}
}

// addError adds the entry of a topic with an error.
func (d *describedPage) addError(name string, err *kerr.Error, operations int32) {
	encoded := d.encode(describedErrorTopic(name, err))
	d.addEncoded(encoded, operations)
}

// addPartitions adds a topic with its partitions from the given one on. It returns the partition to continue with on the
// next page, or noNextPartition.
func (d *describedPage) addPartitions(t *image.Topic, from, operations int32) int32 {
	// The cache has only whole topics.
	wantsWholeTopic := from == 0 && t.NumPartitions() <= d.partitionsLeft
	if wantsWholeTopic {
		cached := d.query.cachedTopic(t, describedLayout)
		if cached != nil && d.size.hasRoom(len(cached)) {
			d.addEncoded(cached, operations)
			d.partitionsLeft -= t.NumPartitions()
			return noNextPartition
		}
	}

	topic, next := d.topic(t, from)
	encoded := d.encode(topic)
	// The size limit may have cut the topic off. In the cache, later responses would take that part for all of it.
	if wantsWholeTopic && next == noNextPartition {
		d.query.cacheTopic(t, describedLayout, encoded)
	}

	d.addEncoded(encoded, operations)
	d.partitionsLeft -= len(topic.Partitions)
	return next
}

// addEncoded adds an encoded topic to the page, and counts its size.
func (d *describedPage) addEncoded(encoded []byte, operations int32) {
	d.size.add(len(encoded))
	d.topics = append(d.topics, encodedTopic{bytes: encoded, operations: operations})
}

// encode returns an encoded topic, or nil if its name is too long. kmsg encodes only whole responses, so encode cuts the
// topic out of a response without anything else.
func (d *describedPage) encode(topic kmsg.DescribeTopicPartitionsResponseTopic) []byte {
	resp := kmsg.DescribeTopicPartitionsResponse{Topics: []kmsg.DescribeTopicPartitionsResponseTopic{topic}}
	d.buf = resp.AppendTo(slices.Grow(d.buf[:0], encodeBufferSize))
	if d.buf == nil {
		return nil
	}
	return bytes.Clone(d.buf[beforeDescribed : len(d.buf)-afterDescribed])
}

// topic builds the entry of a topic with its partitions from the given one on, as far as the page has room. It also returns
// the partition to continue with, or noNextPartition. The entry is valid until the next call.
func (d *describedPage) topic(t *image.Topic, from int32) (kmsg.DescribeTopicPartitionsResponseTopic, int32) {
	entry := kmsg.NewDescribeTopicPartitionsResponseTopic()
	entry.Topic = &t.Name
	entry.TopicID = t.ID
	entry.IsInternal = image.InternalTopic(t.Name)

	// Each partition counts with an estimate, so that the loop can end at the size limit.
	bytesBefore := d.size.bytes
	next := noNextPartition
	d.partitions = slices.Grow(d.partitions[:0], min(t.NumPartitions(), d.partitionsLeft))
	for id, p := range t.PartitionsFrom(from) {
		if len(d.partitions) == d.partitionsLeft || d.size.exceeded() {
			next = id
			break
		}

		partition := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		partition.Partition = id
		partition.LeaderEpoch = p.LeaderEpoch
		partition.LeaderID, _ = d.query.leader(&p) // A leader that clients cannot reach is -1 here, without an error.
		partition.Replicas = p.Replicas
		partition.ISR = p.ISR
		partition.OfflineReplicas = d.query.offlineReplicas(&p)
		partition.EligibleLeaderReplicas = p.ELR
		partition.LastKnownELR = p.LastKnownELR

		d.partitions = append(d.partitions, partition)
		d.size.add(minPartitionBytes + replicasBytes(p.Replicas, p.ISR, p.ELR, p.LastKnownELR))
	}

	// The estimate is taken back, because addEncoded counts the exact size.
	d.size.bytes = bytesBefore
	entry.Partitions = d.partitions
	return entry, next
}
