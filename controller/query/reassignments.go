package query

// This file answers ListPartitionReassignments. A partition is being reassigned while it has replicas to add or to remove.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
)

// ListPartitionReassignments (v0, KIP-455) returns the reassignments in progress, of all
// partitions or of those that the request names.
func ListPartitionReassignments(q *Context, req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	list := reassignmentList{size: q.startSizeCount()}

	// A null list of topics asks for all of them, and an empty one for none.
	if req.Topics == nil {
		list.addAll(q.Image)
	} else {
		list.addNamed(q.Image, req.Topics)
	}

	if list.size.exceeded() {
		message := list.size.tooLargeMessage("name fewer partitions in each request")
		resp.ErrorCode = errTooLarge.Code
		resp.ErrorMessage = &message
		return resp
	}
	resp.Topics = list.topics
	return resp
}

// IsBalancerMove reports whether the balancer has started the running reassignment of a partition.
func IsBalancerMove(img *image.Image, t *image.Topic, partition int32) bool {
	p, exists := t.Partition(partition)
	move, hasMove := goals.MoveOf(img, image.PartitionKey{Topic: t.ID, ID: partition})
	return exists && hasMove && p.Reassigning() && move.Stage(&p) == stored.Copying
}

// reassignmentList collects the topics of a response. It takes no more partitions once the size is exceeded.
type reassignmentList struct {
	size   *responseSize
	topics []kmsg.ListPartitionReassignmentsResponseTopic
}

// addAll adds all partitions that are being reassigned.
func (l *reassignmentList) addAll(img *image.Image) {
	img.EachReassigning(image.Place{}, func(t *image.Topic, id int32, p *image.Partition) bool {
		l.add(t.Name, id, p)
		return !l.size.exceeded()
	})
}

// addNamed adds those of the requested partitions that are being reassigned. One that does not exist is no error.
func (l *reassignmentList) addNamed(img *image.Image, requested []kmsg.ListPartitionReassignmentsRequestTopic) {
	for _, asked := range requested {
		t, ok := img.TopicByName(asked.Topic)
		if !ok {
			continue
		}

		for _, id := range asked.Partitions {
			if l.size.exceeded() {
				return
			}
			p, exists := t.Partition(id)
			if exists && p.Reassigning() {
				l.add(t.Name, id, &p)
			}
		}
	}
}

// add adds a partition to the last topic of the list, or to a new one if that has another name.
func (l *reassignmentList) add(topic string, id int32, p *image.Partition) {
	beginsTopic := len(l.topics) == 0 || l.topics[len(l.topics)-1].Topic != topic
	if beginsTopic {
		l.size.add(stringBytes(topic) + lengthBytes)
		l.topics = append(l.topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: topic})
	}

	const fixedBytes = int32Bytes + 1 // the id, and the number of tagged fields
	l.size.add(fixedBytes + int32sBytes(p.Replicas) + int32sBytes(p.Adding) + int32sBytes(p.Removing))

	last := &l.topics[len(l.topics)-1]
	last.Partitions = append(last.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
		Partition: id, Replicas: p.Replicas, AddingReplicas: p.Adding, RemovingReplicas: p.Removing,
	})
}
