package plan

// This file plans DeleteTopics. A deletion cannot be undone, so a topic must pass several checks: deletion is enabled,
// the request names it in one way only, the caller has the permission, no policy protects it, and the quota allows it.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"slices"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/text/errortext"
)

const (
	// deleteTopicsDisabledVersion is the first version of DeleteTopics whose clients know TOPIC_DELETION_DISABLED.
	deleteTopicsDisabledVersion = 3
	// deleteTopicsQuotaVersion is the first version of DeleteTopics that a quota can refuse (KIP-599).
	deleteTopicsQuotaVersion = 5
	// deleteTopicsIDVersion is the first version of DeleteTopics that can name a topic by its id (KIP-516).
	deleteTopicsIDVersion = 6
)

// DeleteTopics (v1–6) deletes topics by name or, from version 6 (KIP-516), by id.
//
// A repeated entry deletes nothing. Neither does a name together with the id of the same topic. As in
// Apache Kafka, a repeated name does not count for that rule, so a single entry with the id still
// deletes the topic. The answers never tell a caller whether a topic exists that it may not describe.
func DeleteTopics(v *View, req *kmsg.DeleteTopicsRequest) Result {
	entries := deleteTopicsEntries(req)
	d := &topicDeletion{
		view:         v,
		resp:         req.ResponseKind().(*kmsg.DeleteTopicsResponse),
		mayDeleteAny: v.allowedOnAllTopics(access.Delete),
		quota:        v.newMutationQuota(req.Version >= deleteTopicsQuotaVersion),
		protection:   newProtection(goals.Protections(v.Image)),
		nameCounts:   map[string]int{},
		idCounts:     map[records.UUID]int{},
	}
	d.resp.Topics = slices.Grow(d.resp.Topics, len(entries))
	if disabled := v.checkDeletionEnabled(req.Version); disabled != nil {
		return d.refuseAll(entries, disabled)
	}

	d.countEntries(entries)
	for _, entry := range entries {
		d.deleteEntry(entry)
	}
	if tooLarge := checkRecordCount(d.recs); tooLarge != nil {
		return d.refuseAll(entries, tooLarge)
	}

	d.resp.ThrottleMillis = d.quota.throttleMillis()
	return Result{Response: d.resp, Records: d.recs, Bucket: d.quota.finishBucket()}
}

// deleteTopicsEntries returns the topics of a request in the form of version 6, whatever its own version.
func deleteTopicsEntries(req *kmsg.DeleteTopicsRequest) []kmsg.DeleteTopicsRequestTopic {
	if req.Version >= deleteTopicsIDVersion {
		return req.Topics
	}

	entries := make([]kmsg.DeleteTopicsRequestTopic, len(req.TopicNames))
	for i := range entries {
		entries[i].Topic = &req.TopicNames[i]
	}
	return entries
}

// checkDeletionEnabled refuses all deletions if the controller's properties disable them.
func (v *View) checkDeletionEnabled(version int16) *Refusal {
	enabled, isBoolean := configs.ParseBool(v.Settings.Properties[configs.PropertyDeleteTopics])
	if enabled || !isBoolean { // Deletion is enabled by default.
		return nil
	}

	err := kerr.TopicDeletionDisabled
	if version < deleteTopicsDisabledVersion {
		err = kerr.InvalidRequest
	}
	return refuse(err, "Topic deletion is disabled; set %s=true on the controllers.", configs.PropertyDeleteTopics)
}

// topicDeletion collects the answers and records of one DeleteTopics request.
type topicDeletion struct {
	view *View
	resp *kmsg.DeleteTopicsResponse
	recs []records.Record
	// messages counts the error messages in resp.
	messages errortext.Budget

	// mayDeleteAny says that the caller has the permission Delete on the cluster, and so needs none on a topic.
	mayDeleteAny bool
	// quota counts the deleted partitions against the sender's quota. It is nil without one.
	quota *mutationQuota
	// protection has the topics that an operator has protected against deletion.
	protection protection

	// nameCounts counts the entries that have only a name, by that name.
	nameCounts map[string]int
	// idCounts counts the entries that have no name, by their id.
	idCounts map[records.UUID]int
}

// repeatAnswered replaces the count of a repeated name or id once it has been refused, so that it gets one answer only.
const repeatAnswered = -1

// countEntries fills nameCounts and idCounts.
func (d *topicDeletion) countEntries(entries []kmsg.DeleteTopicsRequestTopic) {
	for _, entry := range entries {
		switch {
		case entry.Topic == nil:
			d.idCounts[entry.TopicID]++
		case entry.TopicID == records.ZeroUUID:
			d.nameCounts[*entry.Topic]++
		}
	}
}

// deleteEntry plans one entry of the request, which must have either a name or an id.
func (d *topicDeletion) deleteEntry(entry kmsg.DeleteTopicsRequestTopic) {
	hasName := entry.Topic != nil
	hasID := entry.TopicID != records.ZeroUUID
	switch {
	case hasName && hasID:
		refused := refuse(kerr.InvalidRequest, "The entry has both a topic name and a topic id; send only one of them.")
		d.answer(entry.Topic, entry.TopicID, refused)
	case hasName:
		d.deleteByName(*entry.Topic)
	case hasID:
		d.deleteByID(entry.TopicID)
	default:
		refused := refuse(kerr.InvalidRequest, "The entry has neither a topic name nor a topic id; add one of them.")
		d.answer(nil, entry.TopicID, refused)
	}
}

// deleteByName plans an entry that has only a name.
func (d *topicDeletion) deleteByName(name string) {
	if d.nameCounts[name] == repeatAnswered {
		return
	}
	if d.nameCounts[name] > 1 {
		d.nameCounts[name] = repeatAnswered
		d.answer(&name, records.ZeroUUID, repeated("topic"))
		return
	}

	// A caller that may not describe the topic gets the same answer whether it exists or not.
	if denied := d.needs(access.Describe, name); denied != nil {
		d.answer(&name, records.ZeroUUID, denied)
		return
	}
	topic, exists := d.view.Image.TopicByName(name)
	if !exists {
		refused := unknownTopic(name)
		// Some tools look for this sentence, and take it for "already deleted".
		refused.Message += " This server does not host this topic-partition."
		d.answer(&name, records.ZeroUUID, refused)
		return
	}
	if denied := d.needs(access.Delete, name); denied != nil {
		d.answer(&name, records.ZeroUUID, denied)
		return
	}

	alsoByID := d.idCounts[topic.ID] != 0
	if alsoByID {
		refused := refuse(kerr.InvalidRequest, "The request contains this topic by name and by id; send only one of them.")
		d.answer(&name, topic.ID, refused)
		return
	}
	d.delete(topic)
}

// deleteByID plans an entry that has only an id.
func (d *topicDeletion) deleteByID(id records.UUID) {
	if d.idCounts[id] == repeatAnswered {
		return
	}
	if d.idCounts[id] > 1 {
		d.idCounts[id] = repeatAnswered
		d.answer(nil, id, repeated("topic id"))
		return
	}

	topic, exists := d.view.Image.Topic(id)
	if !exists {
		d.answer(nil, id, unknownTopicID(id))
		return
	}

	if denied := d.needs(access.Delete, topic.Name); denied != nil {
		if d.view.seesTopic(topic.Name) {
			d.answer(&topic.Name, id, denied)
			return
		}
		// The caller must not learn the name of a topic that it may not describe, and the usual message has that name.
		denied.Message = "You do not have permission to delete this topic; ask an administrator for an ACL."
		d.answer(nil, id, denied)
		return
	}

	// A repeated name is refused by itself, and does not affect this entry. Apache Kafka does the same.
	alsoByName := d.nameCounts[topic.Name] == 1
	if alsoByName {
		return // deleteByName gives one answer for both entries.
	}
	d.delete(topic)
}

// needs refuses an operation on a topic for which the caller lacks the permission, unless it may delete every topic.
func (d *topicDeletion) needs(op access.Operation, topic string) *Refusal {
	if d.mayDeleteAny {
		return nil
	}
	return d.view.needs(op, access.Topic(topic))
}

// delete removes a topic that the caller may delete, unless a policy protects it or the quota is used up.
func (d *topicDeletion) delete(topic *image.Topic) {
	if refused := d.protection.check(topic.Name); refused != nil {
		d.answer(&topic.Name, topic.ID, refused)
		return
	}
	if refused := d.quota.take(topic.NumPartitions()); refused != nil {
		d.answer(&topic.Name, topic.ID, refused)
		return
	}

	d.recs = append(d.recs, &records.RemoveTopic{TopicID: topic.ID})
	d.answer(&topic.Name, topic.ID, nil)
}

// answer adds the answer for one topic. refused is nil if the request deletes it.
func (d *topicDeletion) answer(name *string, id records.UUID, refused *Refusal) {
	out := kmsg.NewDeleteTopicsResponseTopic()
	out.Topic = name
	out.TopicID = id
	out.ErrorCode, out.ErrorMessage = refused.codeAndMessageWithin(&d.messages)
	d.resp.Topics = append(d.resp.Topics, out)
}

// refuseAll replaces the answers so far by one refusal for each entry. The result has no records and uses no quota.
func (d *topicDeletion) refuseAll(entries []kmsg.DeleteTopicsRequestTopic, refused *Refusal) Result {
	d.resp.Topics = d.resp.Topics[:0]
	d.messages = errortext.Budget{}
	for _, entry := range entries {
		d.answer(entry.Topic, entry.TopicID, refused)
	}
	return Result{Response: d.resp}
}
