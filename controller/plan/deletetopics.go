package plan

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// DeleteTopics (v1–6) deletes topics by name or, from version 6 (KIP-516), by id.
//
// A repeated entry deletes nothing. Neither does a name together with the id of the same topic. The
// answers never tell a caller whether a topic exists that it may not describe.
func DeleteTopics(v *View, req *kmsg.DeleteTopicsRequest) Result {
	asked := req.Topics
	if req.Version < 6 {
		asked = nil
		for _, name := range req.TopicNames {
			asked = append(asked, kmsg.DeleteTopicsRequestTopic{Topic: &name})
		}
	}
	d := &topicDeletion{
		view:  v,
		resp:  req.ResponseKind().(*kmsg.DeleteTopicsResponse),
		names: map[string]int{},
		ids:   map[records.UUID]int{},
		all:   v.allowed(access.Delete, access.Cluster),
		quota: v.newMutationQuota(req.Version >= 5),

		protection: newProtection(goals.Protections(v.Image)),
	}
	refused := v.checkDeletionEnabled(req.Version)
	if refused == nil {
		d.deleteAll(asked)
		refused = checkRecordCount(d.recs)
	}
	if refused != nil {
		d.resp.Topics = nil
		for _, t := range asked {
			d.answer(t.Topic, t.TopicID, refused)
		}
		return Result{Response: d.resp}
	}
	d.resp.ThrottleMillis = d.quota.throttleMillis()
	return Result{Response: d.resp, Records: d.recs, Bucket: d.quota.finishBucket()}
}

// topicDeletion collects the answers and records of one DeleteTopics request.
type topicDeletion struct {
	view *View
	resp *kmsg.DeleteTopicsResponse
	recs []records.Record
	all  bool // the caller may delete every topic

	quota      *mutationQuota
	protection protection

	// How often the request contains a name or an id, or answered after a repeated one.
	names map[string]int
	ids   map[records.UUID]int
}

const answered = -1

// deleteAll plans all entries of the request.
func (d *topicDeletion) deleteAll(asked []kmsg.DeleteTopicsRequestTopic) {
	for _, t := range asked {
		switch {
		case t.Topic == nil:
			d.ids[t.TopicID]++
		case t.TopicID == records.ZeroUUID:
			d.names[*t.Topic]++
		}
	}
	for _, t := range asked {
		hasID := t.TopicID != records.ZeroUUID
		switch {
		case t.Topic != nil && hasID:
			d.answer(t.Topic, t.TopicID,
				refuse(kerr.InvalidRequest, "The entry has both a topic name and a topic id; send only one of them."))
		case t.Topic != nil:
			d.deleteByName(*t.Topic)
		case hasID:
			d.deleteByID(t.TopicID)
		default:
			d.answer(nil, t.TopicID,
				refuse(kerr.InvalidRequest, "The entry has neither a topic name nor a topic id; add one of them."))
		}
	}
}

func (d *topicDeletion) deleteByName(name string) {
	switch {
	case d.names[name] == answered:
		return
	case d.names[name] > 1:
		d.names[name] = answered
		d.answer(&name, records.ZeroUUID, repeated("topic"))
		return
	}
	topic, ok := d.view.Image.TopicByName(name)
	denied := d.denied(access.Describe, name)
	if ok && denied == nil {
		denied = d.denied(access.Delete, name)
	}
	switch {
	case denied != nil:
		d.answer(&name, records.ZeroUUID, denied)
	case !ok:
		refused := unknownTopic(name)
		refused.Message += " This server does not host this topic-partition." // tools take it for "already deleted"
		d.answer(&name, records.ZeroUUID, refused)
	case d.ids[topic.ID] != 0:
		d.answer(&name, topic.ID,
			refuse(kerr.InvalidRequest, "The request contains this topic by name and by id; send only one of them."))
	default:
		d.delete(topic)
	}
}

func (d *topicDeletion) deleteByID(id records.UUID) {
	switch {
	case d.ids[id] == answered:
		return
	case d.ids[id] > 1:
		d.ids[id] = answered
		d.answer(nil, id, repeated("topic id"))
		return
	}
	topic, ok := d.view.Image.Topic(id)
	if !ok {
		d.answer(nil, id, unknownTopicID(id))
		return
	}
	denied := d.denied(access.Delete, topic.Name)
	switch {
	case denied != nil && d.view.allowed(access.Describe, access.Topic(topic.Name)):
		d.answer(&topic.Name, id, denied)
	case denied != nil:
		denied.Message = "You do not have permission to delete this topic; ask an administrator for an ACL." // without its name
		d.answer(nil, id, denied)
	case d.names[topic.Name] == 1: // deleteByName answers for both
	default:
		d.delete(topic)
	}
}

// denied refuses an operation on a topic, unless the caller may delete every topic.
func (d *topicDeletion) denied(op access.Operation, name string) *Refusal {
	if d.all {
		return nil
	}
	return d.view.needs(op, access.Topic(name))
}

func (d *topicDeletion) delete(t *image.Topic) {
	refused := d.protection.check(t.Name)
	if refused == nil {
		refused = d.quota.take(t.NumPartitions())
	}
	if refused == nil {
		d.recs = append(d.recs, &records.RemoveTopic{TopicID: t.ID})
	}
	d.answer(&t.Name, t.ID, refused)
}

// answer adds the answer for one topic. r is nil if the request deletes it.
func (d *topicDeletion) answer(name *string, id records.UUID, r *Refusal) {
	out := kmsg.NewDeleteTopicsResponseTopic()
	out.Topic, out.TopicID = name, id
	out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
	d.resp.Topics = append(d.resp.Topics, out)
}

// checkDeletionEnabled refuses all deletions if the controller's properties disable them.
func (v *View) checkDeletionEnabled(version int16) *Refusal {
	on, ok := configs.ParseBool(v.Settings.Properties[configs.PropertyDeleteTopics])
	if on || !ok {
		return nil
	}
	e := kerr.TopicDeletionDisabled
	if version < 3 { // clients of these versions do not know the error
		e = kerr.InvalidRequest
	}
	return refuse(e, "Topic deletion is disabled; set %s=true on the controllers.", configs.PropertyDeleteTopics)
}
