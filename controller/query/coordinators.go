package query

// This file answers FindCoordinator as a broker does. Clients may send it to any node that they know, and a controller may
// be one of these.

import (
	"fmt"
	"math"
	"strings"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records/text/errortext"
)

// The types of keys that have coordinators, with their numbers in the request.
const (
	// groupKey is the id of a group.
	groupKey int8 = 0
	// transactionKey is a transactional id.
	transactionKey int8 = 1
	// shareKey is a share partition, written as group:topicId:partition (KIP-932). Version 6 added it.
	shareKey int8 = 2
)

// coordinatorTopics has the internal topic for each type of key. The leaders of its partitions are
// the coordinators.
var coordinatorTopics = map[int8]string{
	groupKey:       image.OffsetsTopic,
	transactionKey: image.TransactionsTopic,
	shareKey:       image.ShareGroupsTopic,
}

// noCoordinator is the node in an answer with an error.
var noCoordinator = node{id: unknownNode, port: -1}

// FindCoordinator (v0-6) returns the coordinator of a group, a transactional id or a share
// partition. It is the leader of one partition of an internal topic. The hash of the key picks the
// partition.
//
// Version 4 accepts several keys (KIP-699). If the topic or the leader is missing, clients retry.
// Only a broker creates the topic. Apache's controllers do not support this API.
func FindCoordinator(q *Context, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	kind := req.CoordinatorType
	if req.Version < 1 {
		kind = groupKey
	}

	if req.Version >= 4 {
		resp.Coordinators = q.coordinators(kind, req.CoordinatorKeys, req.Version)
		return resp
	}

	broker, err, message := q.coordinator(kind, req.CoordinatorKey, req.Version)
	resp.NodeID = broker.id
	resp.Host = broker.host
	resp.Port = broker.port
	if err != nil {
		resp.ErrorCode = err.Code
		resp.ErrorMessage = &message
	}
	return resp
}

// NoCoordinator answers FindCoordinator with an error after which a client retries.
func NoCoordinator(req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	resp.NodeID = noCoordinator.id
	resp.Port = noCoordinator.port
	resp.ErrorCode = kerr.CoordinatorNotAvailable.Code

	// Since version 4, the response has only this list.
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, coordinatorEntry(key, noCoordinator, kerr.CoordinatorNotAvailable, nil))
	}
	return resp
}

// coordinators answers a request with several keys. Each key gets one entry, even if the request repeats it.
func (q *Context) coordinators(kind int8, keys []string, version int16) []kmsg.FindCoordinatorResponseCoordinator {
	size := q.startSizeCount()
	tooLarge := size.tooLargeMessage("name fewer keys in each request")

	distinct := make([]string, 0, len(keys))
	seen := make(map[string]bool, len(keys))
	for _, key := range keys {
		if !seen[key] {
			seen[key] = true
			distinct = append(distinct, key)
			size.reserveEntry(key, tooLarge)
		}
	}

	var messages errortext.Budget
	entries := make([]kmsg.FindCoordinatorResponseCoordinator, 0, len(distinct))
	for _, key := range distinct {
		broker, err, message := noCoordinator, errTooLarge, &tooLarge
		if !size.exceeded() {
			message = new(string)
			broker, err, *message = q.coordinator(kind, key, version)
		}

		entry := coordinatorEntry(key, broker, err, message)
		entry.ErrorMessage = messages.Keep(entry.ErrorMessage)
		size.add(broker.bytes() + nullableBytes(entry.ErrorMessage))
		entries = append(entries, entry)
	}
	return entries
}

// coordinatorEntry returns the entry for one key. The message counts only if there is an error.
func coordinatorEntry(key string, broker node, err *kerr.Error, message *string) kmsg.FindCoordinatorResponseCoordinator {
	entry := kmsg.NewFindCoordinatorResponseCoordinator()
	entry.Key = key
	entry.NodeID = broker.id
	entry.Host = broker.host
	entry.Port = broker.port
	if err != nil {
		entry.ErrorCode = err.Code
		entry.ErrorMessage = message
	}
	return entry
}

// coordinator checks one key and the caller's permission for it. It returns the key's broker, or an error with a message.
func (q *Context) coordinator(kind int8, key string, version int16) (node, *kerr.Error, string) {
	topic, known := coordinatorTopics[kind]
	tooNewForVersion := kind == shareKey && version < 6
	if !known || tooNewForVersion {
		return noCoordinator, kerr.InvalidRequest, fmt.Sprintf(
			"FindCoordinator version %d does not support key type %d; use another type.", version, kind)
	}
	if kind == shareKey && strings.Count(key, ":") < 2 {
		return noCoordinator, kerr.InvalidRequest, "The key of a share partition must have the form group:topicId:partition."
	}

	operation, resource := coordinatorPermission(kind, key)
	if denied := q.authorize(operation, resource); denied != nil {
		return noCoordinator, denied, "You need permission to use this group, transactional id or share partition."
	}

	if dummy, onlyDummies := q.place().Coordinator(q.Image); onlyDummies {
		e, _ := q.brokerEndpoint(dummy)
		return node{id: dummy.ID, host: e.Host, port: int32(e.Port)}, nil, ""
	}
	return q.leaderForKey(topic, key)
}

// leaderForKey returns the broker that leads the key's partition of an internal topic, or an error with a message.
func (q *Context) leaderForKey(topic, key string) (node, *kerr.Error, string) {
	// No controller creates a topic without partitions, but replay accepts a log that has one. It counts as missing,
	// since the hash cannot be divided by zero.
	t, ok := q.Image.TopicByName(topic)
	if !ok || t.NumPartitions() == 0 {
		return noCoordinator, kerr.CoordinatorNotAvailable, fmt.Sprintf(
			"The topic %s does not exist yet; ask a broker, which creates it.", topic)
	}

	partitionID := int32(javaHash(key) % int64(t.NumPartitions()))
	p, ok := t.Partition(partitionID)
	if !ok || !p.HasLeader() {
		return noCoordinator, kerr.CoordinatorNotAvailable, fmt.Sprintf(
			"The partition of %s for this key has no leader; try again.", topic)
	}

	leader, ok := q.Image.Broker(p.Leader)
	if !ok {
		return noCoordinator, kerr.CoordinatorNotAvailable, fmt.Sprintf(
			"The coordinator, broker %d, is no longer registered; try again.", p.Leader)
	}
	e, ok := q.brokerEndpoint(leader)
	if !ok {
		return noCoordinator, kerr.CoordinatorNotAvailable, fmt.Sprintf(
			"Broker %d has no endpoint; add a listener.", p.Leader)
	}
	return node{id: leader.ID, host: e.Host, port: int32(e.Port)}, nil, ""
}

// coordinatorPermission returns the permission needed to ask for the coordinator of a key.
func coordinatorPermission(kind int8, key string) (access.Operation, access.Resource) {
	switch kind {
	case groupKey:
		return access.Describe, access.Group(key)
	case transactionKey:
		return access.Describe, access.Resource{Type: access.TransactionalIDType, Name: key}
	}
	return access.ClusterAction, access.Cluster // Only brokers ask for share partitions.
}

// javaHash returns the absolute value of Java's String.hashCode. The smallest int has none, and
// gives 0. The result must be that of the brokers, or a client would go to the wrong coordinator.
func javaHash(s string) int64 {
	var h int32
	for _, unit := range utf16.Encode([]rune(s)) {
		h = 31*h + int32(unit)
	}

	switch {
	case h == math.MinInt32:
		return 0
	case h < 0:
		return int64(-h)
	}
	return int64(h)
}
