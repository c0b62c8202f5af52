package query

import (
	"fmt"
	"math"
	"strings"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// coordinatorTopics has the internal topic for each type of key. The leaders of its partitions are
// the coordinators.
var coordinatorTopics = map[int8]string{
	0: "__consumer_offsets",  // groups
	1: "__transaction_state", // transactions
	2: "__share_group_state", // share partitions, as group:topicId:partition (KIP-932)
}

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
		kind = 0
	}
	if req.Version >= 4 {
		size := q.startSizeCount()
		tooLarge := size.tooLargeMessage("name fewer keys in each request")
		seen := make(map[string]bool, len(req.CoordinatorKeys))
		for _, key := range req.CoordinatorKeys {
			if seen[key] {
				continue
			}
			seen[key] = true
			c := kmsg.NewFindCoordinatorResponseCoordinator()
			c.Key = key
			if size.exceeded() {
				c.NodeID, c.Port, c.ErrorCode, c.ErrorMessage = unknownNode, -1, errTooLarge.Code, &tooLarge
				resp.Coordinators = append(resp.Coordinators, c)
				continue
			}
			n, e, message := q.coordinator(kind, key, req.Version)
			c.NodeID, c.Host, c.Port = n.id, n.host, n.port
			if e != nil {
				c.ErrorCode, c.ErrorMessage = e.Code, &message
			}
			size.fits(n.bytes() + stringBytes(key) + stringBytes(message))
			resp.Coordinators = append(resp.Coordinators, c)
		}
		return resp
	}
	n, e, message := q.coordinator(kind, req.CoordinatorKey, req.Version)
	resp.NodeID, resp.Host, resp.Port = n.id, n.host, n.port
	if e != nil {
		resp.ErrorCode, resp.ErrorMessage = e.Code, &message
	}
	return resp
}

// coordinator returns the broker for one key, or an error with a message.
func (q *Context) coordinator(kind int8, key string, version int16) (node, *kerr.Error, string) {
	none := node{id: unknownNode, port: -1}
	name, ok := coordinatorTopics[kind]
	switch {
	case !ok || kind == 2 && version < 6:
		return none, kerr.InvalidRequest, fmt.Sprintf(
			"Version %d of the request has no coordinators of type %d; use another type.", version, kind)
	case kind == 2 && strings.Count(key, ":") < 2:
		return none, kerr.InvalidRequest, "The key of a share partition must have the form group:topicId:partition."
	}
	if denied := q.authorize(coordinatorPermission(kind, key)); denied != nil {
		return none, denied, "You need permission to use this group, transactional id or share partition."
	}
	t, ok := q.Image.TopicByName(name)
	if !ok {
		return none, kerr.CoordinatorNotAvailable, fmt.Sprintf(
			"The topic %s does not exist yet; ask a broker, which creates it.", name)
	}
	p, ok := t.Partition(int32(javaHash(key) % int64(t.NumPartitions())))
	if !ok || !p.HasLeader() {
		return none, kerr.CoordinatorNotAvailable, fmt.Sprintf(
			"The partition of %s for this key has no leader; try again.", name)
	}
	b, ok := q.Image.Broker(p.Leader)
	if !ok {
		return none, kerr.CoordinatorNotAvailable, fmt.Sprintf("Broker %d is leaving the cluster; try again.", p.Leader)
	}
	e, ok := q.brokerEndpoint(b)
	if !ok {
		return none, kerr.CoordinatorNotAvailable, fmt.Sprintf("Broker %d has no endpoint; add a listener.", p.Leader)
	}
	return node{id: b.ID, host: e.Host, port: int32(e.Port)}, nil, ""
}

// coordinatorPermission returns the permission needed to ask for the coordinator of a key.
func coordinatorPermission(kind int8, key string) (access.Operation, access.Resource) {
	switch kind {
	case 0:
		return access.Describe, access.Group(key)
	case 1:
		return access.Describe, access.Resource{Type: access.TransactionalIDType, Name: key}
	}
	return access.ClusterAction, access.Cluster // only brokers ask for share partitions
}

// javaHash returns the absolute value of Java's String.hashCode. The smallest int has none, and
// gives 0.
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
