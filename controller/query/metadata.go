package query

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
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
		for _, t := range req.Topics {
			resp.Topics = append(resp.Topics, metadataErrorTopic(t.Topic, t.TopicID, kerr.InvalidRequest))
		}
		return resp
	}
	nodes, controller := q.clientNodes(false)
	size := q.startSizeCount()
	resp.Brokers = make([]kmsg.MetadataResponseBroker, len(nodes))
	for i, n := range nodes {
		size.fits(n.bytes())
		b := &resp.Brokers[i]
		b.NodeID, b.Host, b.Port, b.Rack = n.id, n.host, n.port, n.rack
	}
	resp.ClusterID, resp.ControllerID = &q.ClusterID, controller
	withOperations := req.Version >= 8
	resp.AuthorizedOperations = q.authorizedOperations(withOperations && req.IncludeClusterAuthorizedOperations, access.Cluster)
	topics := metadataTopics{
		query: q, version: req.Version, size: size,
		withOperations: withOperations && req.IncludeTopicAuthorizedOperations,
	}
	switch {
	case req.Topics == nil, len(req.Topics) == 0 && req.Version == 0:
		if q.OnlyComplete {
			expected := q.Image.NumPartitions() * usualPartitionBytes
			if !size.fits(expected) {
				return resp
			}
			size.bytes -= expected // the topics count themselves
		}
		topics.list = make(encodedTopics, 0, q.Image.NumTopics())
		for t := range q.Image.Topics() {
			if q.allowed(access.Describe, access.Topic(t.Name)) {
				topics.add(t)
			}
		}
	case slices.ContainsFunc(req.Topics, hasTopicID):
		// If one topic has an id, all topics without an id are left out.
		seen := map[records.UUID]bool{{}: true}
		for _, asked := range req.Topics {
			if id := records.UUID(asked.TopicID); !seen[id] {
				seen[id] = true
				t, ok := q.Image.Topic(id)
				if !ok {
					topics.addError(nil, id, kerr.UnknownTopicID)
				} else if denied := q.authorize(access.Describe, access.Topic(t.Name)); denied != nil {
					topics.addError(nil, id, denied)
				} else {
					topics.add(t)
				}
			}
		}
	default:
		seen := map[string]bool{}
		for _, asked := range req.Topics {
			if asked.Topic == nil || seen[*asked.Topic] {
				continue
			}
			seen[*asked.Topic] = true
			if denied := q.authorize(access.Describe, access.Topic(*asked.Topic)); denied != nil {
				topics.addError(asked.Topic, records.ZeroUUID, denied)
				continue
			}
			if t, ok := q.Image.TopicByName(*asked.Topic); ok {
				topics.add(t)
			} else {
				topics.addError(asked.Topic, records.ZeroUUID, unknownTopicError(*asked.Topic))
			}
		}
	}
	return &metadataResponse{resp, topics.list}
}

// metadataResponse is a response whose topics are already encoded.
type metadataResponse struct {
	*kmsg.MetadataResponse // without topics
	topics                 encodedTopics
}

// EachErrorCode calls f with the error codes of the response and of its topics.
func (r *metadataResponse) EachErrorCode(f func(code int16)) {
	f(r.ErrorCode)
	r.topics.eachErrorCode(f)
}

// AppendTo implements kmsg.Response.
func (r *metadataResponse) AppendTo(dst []byte) []byte {
	dst = r.MetadataResponse.AppendTo(dst)
	return r.topics.insert(dst, len(dst)-afterMetadataTopics(r.Version), r.IsFlexible(), r.Version >= 8)
}

// afterMetadataTopics returns the number of bytes after the topics of a response.
func afterMetadataTopics(version int16) int {
	n := 0
	if version >= 8 && version <= 10 {
		n += 4 // the authorized operations
	}
	if version >= 9 {
		n++ // the tags
	}
	if version >= 13 {
		n += 2 // the error
	}
	return n
}

func hasTopicID(t kmsg.MetadataRequestTopic) bool { return t.TopicID != [16]byte{} }

// validMetadataTopics reports whether the request names topics in a way that its version allows.
func validMetadataTopics(req *kmsg.MetadataRequest) bool {
	return req.Version >= 12 || !slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return t.Topic == nil || hasTopicID(t)
	})
}

// unknownTopicError returns the error for a name without a topic.
func unknownTopicError(name string) *kerr.Error {
	if image.CheckTopicName(name) != nil {
		return kerr.InvalidTopicException
	}
	return kerr.UnknownTopicOrPartition
}

// metadataErrorTopic returns the entry of a topic with an error.
func metadataErrorTopic(name *string, id records.UUID, err *kerr.Error) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.ErrorCode, out.Topic, out.TopicID = err.Code, name, id
	out.IsInternal = name != nil && image.InternalTopic(*name)
	return out
}

// metadataTopics collects the encoded topics of a response.
type metadataTopics struct {
	query          *Context
	version        int16
	size           *responseSize
	withOperations bool
	list           encodedTopics

	// The next topic uses these again.
	partitions []kmsg.MetadataResponseTopicPartition
	buf        []byte
}

// add adds a topic, or an error if it does not fit.
func (m *metadataTopics) add(t *image.Topic) {
	layout := min(m.version, 10) // later versions have the same topics
	encoded := m.query.cachedTopic(t, layout)
	if encoded == nil {
		if topic, ok := m.topic(t); ok {
			encoded = m.encode(topic)
			m.query.cacheTopic(t, layout, encoded)
		}
	}
	if encoded == nil || !m.size.fits(len(encoded)) {
		m.addError(&t.Name, t.ID, errTooLarge)
		return
	}
	m.list = append(m.list, encodedTopic{encoded, m.query.authorizedOperations(m.withOperations, access.Topic(t.Name))})
}

// addError adds the entry of a topic with an error.
func (m *metadataTopics) addError(name *string, id records.UUID, err *kerr.Error) {
	operations := noOperations
	if name != nil && err != kerr.TopicAuthorizationFailed {
		operations = m.query.authorizedOperations(m.withOperations, access.Topic(*name))
	}
	m.list = append(m.list, encodedTopic{m.encode(metadataErrorTopic(name, id, err)), operations})
}

// encode returns an encoded topic, or nil if its name is too long. kmsg encodes only whole responses,
// so encode cuts the topic out of a response without anything else.
func (m *metadataTopics) encode(topic kmsg.MetadataResponseTopic) []byte {
	resp := kmsg.MetadataResponse{Version: m.version}
	after := afterMetadataTopics(m.version)
	m.buf = resp.AppendTo(slices.Grow(m.buf[:0], 1<<10))
	before := len(m.buf) - after
	resp.Topics = []kmsg.MetadataResponseTopic{topic}
	m.buf = resp.AppendTo(slices.Grow(m.buf[:0], 1<<10))
	if m.buf == nil {
		return nil
	}
	return bytes.Clone(m.buf[before : len(m.buf)-after])
}

// topic returns the entry of a topic, or false if it does not fit. The entry is valid until the
// next call.
func (m *metadataTopics) topic(t *image.Topic) (kmsg.MetadataResponseTopic, bool) {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = &t.Name, t.ID, image.InternalTopic(t.Name)
	m.partitions = slices.Grow(m.partitions[:0], min(t.NumPartitions(), maxDescribedPartitions))
	before := m.size.bytes
	for id, p := range t.Partitions() {
		one := m.query.metadataPartition(id, &p, m.version)
		if !m.size.fits(minPartitionBytes + replicasBytes(one.Replicas, one.ISR)) {
			return out, false
		}
		m.partitions = append(m.partitions, one)
	}
	m.size.bytes = before // add counts the exact size
	out.Partitions = m.partitions
	return out, true
}

func (q *Context) metadataPartition(id int32, p *image.Partition, version int16) kmsg.MetadataResponseTopicPartition {
	out := kmsg.NewMetadataResponseTopicPartition()
	out.Partition, out.LeaderEpoch = id, p.LeaderEpoch
	out.Replicas, out.ISR, out.OfflineReplicas = p.Replicas, p.ISR, q.offlineReplicas(p)
	if version == 0 { // these clients expect to reach each broker in the lists
		unreachable := func(id int32) bool {
			b, ok := q.Image.Broker(id)
			return !ok || !reachable(b)
		}
		out.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), unreachable)
		out.ISR = slices.DeleteFunc(slices.Clone(p.ISR), unreachable)
	}
	leader, err := q.leader(p)
	out.Leader = leader
	switch {
	case err != nil && version < 6: // LISTENER_NOT_FOUND is newer
		out.ErrorCode = kerr.LeaderNotAvailable.Code
	case err != nil:
		out.ErrorCode = err.Code
	case len(out.Replicas) < len(p.Replicas) || len(out.ISR) < len(p.ISR):
		out.ErrorCode = kerr.ReplicaNotAvailable.Code
	}
	return out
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

// offlineReplicas returns the replicas on unreachable brokers and in failed directories.
func (q *Context) offlineReplicas(p *image.Partition) []int32 {
	var out []int32
	for i, id := range p.Replicas {
		b, ok := q.Image.Broker(id)
		if !ok || !reachable(b) || !b.HasOnlineDir(p.Directories[i]) {
			out = append(out, id)
		}
	}
	return out
}
