package query

// This file answers Metadata, by which clients find the brokers and the leaders of partitions. Apache's controllers leave
// that to the brokers, and YAKt answers as these do. The topics of a response are encoded one by one, so that responses
// can share them, see encoded.go.

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire/reply"
)

// Metadata (v0-13) returns the nodes and topics for clients of brokers. Any node serves it from its
// image.
//
// In version 0, an empty list asks for all topics; in later versions, null does. Version 5 added
// offline replicas, version 7 leader epochs and version 10 topic ids (KIP-516). Version 12 can ask
// by topic id. Version 13 has an error for the whole response (KIP-1102).
//
// It never creates a topic, even if the request allows that. A topic that does not fit into the
// response has the error POLICY_VIOLATION; a request for fewer topics returns it.
func Metadata(q *Context, req *kmsg.MetadataRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.MetadataResponse)
	if !validMetadataTopics(req) {
		resp.ControllerID = unknownNode
		resp.ErrorCode = kerr.InvalidRequest.Code
		resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
		for _, t := range req.Topics {
			resp.Topics = append(resp.Topics, metadataErrorTopic(t.Topic, t.TopicID, kerr.InvalidRequest))
		}
		return resp
	}

	nodes, controllerID := q.encodedClientNodes(req.Version)
	size := q.startSizeCount()
	size.add(nodes.counted)
	resp.ClusterID = &q.ClusterID
	resp.ControllerID = controllerID

	hasOperations := req.Version >= metadataOperationsVersion
	resp.AuthorizedOperations = q.authorizedOperations(hasOperations && req.IncludeClusterAuthorizedOperations, access.Cluster)

	topics := metadataTopics{
		query:          q,
		version:        req.Version,
		size:           size,
		withOperations: hasOperations && req.IncludeTopicAuthorizedOperations,
	}
	switch {
	case asksForAllTopics(req):
		expectedBytes := q.Image.NumPartitions() * usualPartitionBytes
		if q.OnlyComplete && !size.hasRoom(expectedBytes) {
			// The caller would drop a response that is cut off, so none is built. The count lets Exceeded report that.
			size.add(expectedBytes)
			return resp
		}
		topics.addAll()
	case slices.ContainsFunc(req.Topics, hasTopicID):
		topics.addByID(req.Topics)
	default:
		topics.addByName(req.Topics)
	}
	return reply.Encoded{Body: &metadataResponse{MetadataResponse: resp, brokers: nodes.bytes, topics: topics.list}}
}

// EmptyMetadata returns a response with neither nodes nor topics.
func EmptyMetadata(q *Context, req *kmsg.MetadataRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.MetadataResponse)
	resp.ClusterID = &q.ClusterID
	resp.ControllerID = unknownNode
	return resp
}

const (
	// metadataOperationsVersion is the first version of Metadata with authorized operations (KIP-430).
	metadataOperationsVersion = 8
	// lastMetadataLayout is the last version of Metadata that encodes topics in a new way. The later ones share its layout.
	lastMetadataLayout = 10
)

// validMetadataTopics reports whether the request names topics in a way that its version allows. Before version 12, each
// must have a name and no id.
func validMetadataTopics(req *kmsg.MetadataRequest) bool {
	if req.Version >= 12 {
		return true
	}
	needsVersion12 := func(t kmsg.MetadataRequestTopic) bool { return t.Topic == nil || hasTopicID(t) }
	return !slices.ContainsFunc(req.Topics, needsVersion12)
}

// asksForAllTopics reports whether the list of topics is null. Version 0 has no null, so there an empty list means the same.
func asksForAllTopics(req *kmsg.MetadataRequest) bool {
	if req.Version == 0 {
		return len(req.Topics) == 0
	}
	return req.Topics == nil
}

func hasTopicID(t kmsg.MetadataRequestTopic) bool { return t.TopicID != [16]byte{} }

// metadataResponse is a response whose brokers and topics are already encoded.
type metadataResponse struct {
	// MetadataResponse has all fields except those.
	*kmsg.MetadataResponse
	brokers []byte
	topics  encodedTopics
}

// EachErrorCode calls f with the error codes of the response and of its topics.
func (r *metadataResponse) EachErrorCode(f func(code int16)) {
	f(r.ErrorCode)
	r.topics.eachErrorCode(f)
}

// AppendTo implements kmsg.Response.
func (r *metadataResponse) AppendTo(dst []byte) []byte {
	start := len(dst)
	dst = r.MetadataResponse.AppendTo(dst)
	if dst == nil || r.brokers == nil {
		return nil // kmsg could not encode a field.
	}
	begin, end := emptyBrokersAt(r.MetadataResponse)
	dst = slices.Replace(dst, start+begin, start+end, r.brokers...)

	listEnd := len(dst) - afterMetadataTopics(r.Version)
	return r.topics.insert(dst, listEnd, r.IsFlexible(), r.Version >= metadataOperationsVersion)
}

// afterMetadataTopics returns the number of bytes after the topics of a response.
func afterMetadataTopics(version int16) int {
	n := 0
	if version >= 8 && version <= 10 {
		n += 4 // the authorized operations of the cluster
	}
	if version >= 9 {
		n++ // the number of tagged fields
	}
	if version >= 13 {
		n += 2 // the error code
	}
	return n
}

// metadataTopics collects the encoded topics of a response.
type metadataTopics struct {
	query   *Context
	version int16
	size    *responseSize
	// withOperations is set if the client has asked for its authorized operations on each topic.
	withOperations bool
	// list has the topics so far.
	list encodedTopics

	// partitions and buf are scratch space for one topic. The next topic uses them again.
	partitions []kmsg.MetadataResponseTopicPartition
	buf        []byte
}

// addAll adds all topics that the caller may describe.
func (m *metadataTopics) addAll() {
	m.list = make(encodedTopics, 0, m.query.Image.NumTopics())
	for t := range m.query.Image.Topics() {
		if m.query.allowed(access.Describe, access.Topic(t.Name)) {
			m.add(t)
		}
	}
}

// addByID adds each topic that the request names by its id, once. It leaves out all topics without an id.
func (m *metadataTopics) addByID(requested []kmsg.MetadataRequestTopic) {
	seen := map[records.UUID]bool{}
	for _, asked := range requested {
		id := records.UUID(asked.TopicID)
		if !hasTopicID(asked) || seen[id] {
			continue
		}
		seen[id] = true

		t, ok := m.query.Image.Topic(id)
		if !ok {
			m.addError(nil, id, kerr.UnknownTopicID)
			continue
		}
		// The entry of a denial has no name, because the caller may not learn it.
		if denied := m.query.authorize(access.Describe, access.Topic(t.Name)); denied != nil {
			m.addError(nil, id, denied)
			continue
		}
		m.add(t)
	}
}

// addByName adds each topic that the request names, once.
func (m *metadataTopics) addByName(requested []kmsg.MetadataRequestTopic) {
	seen := map[string]bool{}
	for _, asked := range requested {
		if asked.Topic == nil || seen[*asked.Topic] {
			continue
		}
		name := *asked.Topic
		seen[name] = true

		// The permission comes first, so that a caller without it cannot find out whether the topic exists.
		if denied := m.query.authorize(access.Describe, access.Topic(name)); denied != nil {
			m.addError(asked.Topic, records.ZeroUUID, denied)
			continue
		}
		t, ok := m.query.Image.TopicByName(name)
		if !ok {
			m.addError(asked.Topic, records.ZeroUUID, unknownTopicError(name))
			continue
		}
		m.add(t)
	}
}

// unknownTopicError returns the error for a name without a topic.
func unknownTopicError(name string) *kerr.Error {
	if image.CheckTopicName(name) != nil {
		return kerr.InvalidTopicException
	}
	return kerr.UnknownTopicOrPartition
}

// add adds a topic, or an error if it does not fit.
func (m *metadataTopics) add(t *image.Topic) {
	layout := min(m.version, lastMetadataLayout)
	encoded := m.query.cachedTopic(t, layout)
	if encoded == nil {
		if topic, fits := m.topic(t); fits {
			encoded = m.encode(topic)
			m.query.cacheTopic(t, layout, encoded)
		}
	}

	m.size.add(len(encoded))
	if encoded == nil || m.size.exceeded() {
		m.addError(&t.Name, t.ID, errTooLarge)
		return
	}

	operations := m.query.authorizedOperations(m.withOperations, access.Topic(t.Name))
	m.list = append(m.list, encodedTopic{bytes: encoded, operations: operations})
}

// addError adds the entry of a topic with an error. The name is nil if the request has asked by id.
func (m *metadataTopics) addError(name *string, id records.UUID, err *kerr.Error) {
	operations := noOperations
	if name != nil && err != kerr.TopicAuthorizationFailed {
		operations = m.query.authorizedOperations(m.withOperations, access.Topic(*name))
	}

	encoded := m.encode(metadataErrorTopic(name, id, err))
	m.list = append(m.list, encodedTopic{bytes: encoded, operations: operations})
}

// metadataErrorTopic returns the entry of a topic with an error.
func metadataErrorTopic(name *string, id records.UUID, err *kerr.Error) kmsg.MetadataResponseTopic {
	entry := kmsg.NewMetadataResponseTopic()
	entry.ErrorCode = err.Code
	entry.Topic = name
	entry.TopicID = id
	entry.IsInternal = name != nil && image.InternalTopic(*name)
	return entry
}

// encode returns an encoded topic, or nil if its name is too long. kmsg encodes only whole responses,
// so encode cuts the topic out of a response without anything else.
func (m *metadataTopics) encode(topic kmsg.MetadataResponseTopic) []byte {
	// A response without topics shows how many bytes come before the first one.
	resp := kmsg.MetadataResponse{Version: m.version}
	m.buf = resp.AppendTo(slices.Grow(m.buf[:0], encodeBufferSize))
	bytesAfter := afterMetadataTopics(m.version)
	bytesBefore := len(m.buf) - bytesAfter

	resp.Topics = []kmsg.MetadataResponseTopic{topic}
	m.buf = resp.AppendTo(slices.Grow(m.buf[:0], encodeBufferSize))
	if m.buf == nil {
		return nil
	}
	return bytes.Clone(m.buf[bytesBefore : len(m.buf)-bytesAfter])
}

// topic builds the entry of a topic, which is valid until the next call. If the topic does not fit, it returns false, and
// the response counts as exceeded from then on.
func (m *metadataTopics) topic(t *image.Topic) (kmsg.MetadataResponseTopic, bool) {
	entry := kmsg.NewMetadataResponseTopic()
	entry.Topic = &t.Name
	entry.TopicID = t.ID
	entry.IsInternal = image.InternalTopic(t.Name)

	// Each partition counts with an estimate, so that a huge topic ends the loop before it has taken the memory.
	bytesBefore := m.size.bytes
	m.partitions = slices.Grow(m.partitions[:0], min(t.NumPartitions(), maxDescribedPartitions))
	for id, p := range t.Partitions() {
		partition := m.query.metadataPartition(id, &p, m.version)
		m.size.add(minPartitionBytes + replicasBytes(partition.Replicas, partition.ISR))
		if m.size.exceeded() {
			return entry, false
		}
		m.partitions = append(m.partitions, partition)
	}

	// The estimate is taken back, because add counts the exact size.
	m.size.bytes = bytesBefore
	entry.Partitions = m.partitions
	return entry, true
}

// metadataPartition returns the entry of a partition, as clients of a version expect it.
func (q *Context) metadataPartition(id int32, p *image.Partition, version int16) kmsg.MetadataResponseTopicPartition {
	entry := kmsg.NewMetadataResponseTopicPartition()
	entry.Partition = id
	entry.LeaderEpoch = p.LeaderEpoch
	entry.Replicas = p.Replicas
	entry.ISR = p.ISR
	entry.OfflineReplicas = q.offlineReplicas(p)

	// Clients of version 0 expect to reach each broker in the lists.
	if version == 0 {
		entry.Replicas = q.onlyReachable(p.Replicas)
		entry.ISR = q.onlyReachable(p.ISR)
	}
	brokersLeftOut := len(entry.Replicas) < len(p.Replicas) || len(entry.ISR) < len(p.ISR)

	leader, err := q.leader(p)
	entry.Leader = leader
	switch {
	case err != nil && version < 6:
		// These versions are older than the error LISTENER_NOT_FOUND.
		entry.ErrorCode = kerr.LeaderNotAvailable.Code
	case err != nil:
		entry.ErrorCode = err.Code
	case brokersLeftOut:
		entry.ErrorCode = kerr.ReplicaNotAvailable.Code
	}
	return entry
}

// leader returns the leader of a partition, or -1 and an error if clients cannot reach it.
func (q *Context) leader(p *image.Partition) (int32, *kerr.Error) {
	b, ok := q.Image.Broker(p.Leader)
	if !ok {
		return unknownNode, kerr.LeaderNotAvailable
	}
	if len(b.EndPoints) == 0 {
		return unknownNode, kerr.ListenerNotFound
	}
	return p.Leader, nil
}

// reachable reports whether a broker is unfenced and has an endpoint for clients.
func reachable(b *image.Broker) bool { return !b.Fenced && len(b.EndPoints) > 0 }

// onlyReachable returns a copy of a list of brokers, without those that clients cannot reach.
func (q *Context) onlyReachable(brokers []int32) []int32 {
	unreachable := func(id int32) bool {
		b, ok := q.Image.Broker(id)
		return !ok || !reachable(b)
	}
	return slices.DeleteFunc(slices.Clone(brokers), unreachable)
}

// offlineReplicas returns the replicas on unreachable brokers and in failed directories.
func (q *Context) offlineReplicas(p *image.Partition) []int32 {
	var offline []int32
	for i, id := range p.Replicas {
		b, registered := q.Image.Broker(id)
		online := registered && reachable(b) && b.HasOnlineDir(p.Directories[i])
		if !online {
			offline = append(offline, id)
		}
	}
	return offline
}
