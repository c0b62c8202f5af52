package plan

// This file compares the topics of an Apply. No difference ever deletes a topic that is listed.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/query"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
	"yakt/records/text/printed"
)

// TopicSpec is the state that a topic is to have.
type TopicSpec struct {
	Name string
	// Partitions and Factor are 0 if a new topic is to get the default, and an existing one to keep its own.
	Partitions int32
	Factor     int16
	Configs    map[string]string
	// Unmanaged ends the ownership, and leaves the topic as it is.
	Unmanaged bool
}

func (s TopicSpec) object() Object { return Object{Kind: TopicKind, Name: s.Name} }

// request returns the topic as an entry of CreateTopics.
func (s TopicSpec) request() *kmsg.CreateTopicsRequestTopic {
	requested := &kmsg.CreateTopicsRequestTopic{Topic: s.Name, NumPartitions: countUnspecified, ReplicationFactor: countUnspecified}
	if s.Partitions != 0 {
		requested.NumPartitions = s.Partitions
	}
	if s.Factor != 0 {
		requested.ReplicationFactor = s.Factor
	}
	for name, value := range s.Configs {
		requested.Configs = append(requested.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return requested
}

// topicApplier has what the topics of one apply share.
type topicApplier struct {
	*applier
	creation topicCreation
	factors  report.Factors
	// configRecs change the configs of existing topics, and partitionRecs create topics and partitions.
	configRecs, partitionRecs []records.Record
}

// planTopics returns the records that prune, change and create topics, or the refusal of all.
func (a *applier) planTopics() ([]records.Record, *Refusal) {
	specs := sortedSpecs(a, a.op.Topics)

	// The deletions come first, so that the new topics can take their room under the policies.
	deletions := a.pruneTopics(specs)
	a.view = a.view.afterRecords(deletions)

	v := a.view
	t := &topicApplier{applier: a, factors: report.FactorsIn(v.Image)}
	t.creation = topicCreation{view: v, mayCreateAny: v.allowedOnAllTopics(access.Create), previewed: map[string]string{}}
	// A refusal would tell a policy's value to a caller that may neither read it nor run into it.
	if !a.op.ComparesOnly || v.allowed(access.Describe, access.Cluster) {
		t.creation.limits = v.newPartitionLimits()
	}
	for _, spec := range specs {
		t.planTopic(spec)
		if tooLarge := a.checkSize(len(t.partitionRecs)); tooLarge != nil {
			return nil, tooLarge
		}
	}

	configRecs, refusal := v.withEffectsOnELR(t.configRecs)
	return slices.Concat(deletions, configRecs, t.partitionRecs, t.creation.autoFactors), refusal
}

func (t *topicApplier) planTopic(spec TopicSpec) {
	if t.refuse(spec.object(), t.view.needs(access.Describe, access.Topic(spec.Name))) {
		return
	}

	topic, exists := t.view.Image.TopicByName(spec.Name)
	listed := listing{toOwn: access.Permission{Operation: access.AlterConfigs, Resource: access.Topic(spec.Name)}}
	if exists {
		listed.id = topic.ID
	}
	if spec.Unmanaged {
		t.release(t.topics, listed, ObjectChange{Object: spec.object(), Action: Update})
		return
	}

	listed.parts = slices.Sorted(maps.Keys(spec.Configs))
	t.witness(spec.Name, listed.id)
	if exists {
		t.changeTopic(spec, topic, listed)
	} else {
		t.createTopic(spec, listed)
	}
}

// publicConfigs returns the configs of a topic without their secrets.
func publicConfigs(all map[string]string) map[string]string {
	public := make(map[string]string, len(all))
	for name, value := range all {
		public[name] = query.PublicConfig(image.ConfigTopic, name, value)
	}
	return public
}

func (t *topicApplier) createTopic(spec TopicSpec, listed listing) {
	requested := spec.request()
	if t.refuse(spec.object(), checkNewPartitions(t.view.countRequestedPartitions([]*kmsg.CreateTopicsRequestTopic{requested}))) {
		return
	}
	answer, recs := t.creation.create(requested)
	if t.refuse(spec.object(), refusalIn(answer.ErrorCode, answer.ErrorMessage)) {
		return
	}
	t.creation.previewed[nameInMetrics(spec.Name)] = spec.Name
	t.partitionRecs = append(t.partitionRecs, recs...)
	t.mutations += int(answer.NumPartitions)

	change := ObjectChange{Object: spec.object(), Action: Create, Factor: int(spec.Factor)}
	// As in CreateTopics, the cluster's defaults are only for a caller that may read the topic's configs.
	if t.view.allowed(access.DescribeConfigs, access.Topic(spec.Name)) {
		spec.Partitions = answer.NumPartitions
		change.Factor = int(answer.ReplicationFactor)
	}
	if spec.Partitions != 0 {
		change.set(partitionsField, nil, fieldText(spec.Partitions))
	}
	if change.Factor != 0 {
		change.set(factorField, nil, fieldText(change.Factor))
	}
	for _, name := range listed.parts {
		change.setConfig(name, nil, lookUp(spec.Configs, name))
	}

	listed.id = answer.TopicID
	t.claim(t.topics, listed, change)
}

// setConfig notes the change of a topic's config.
func (c *ObjectChange) setConfig(name string, before, after *string) {
	public := func(value *string) *string {
		if value == nil {
			return nil
		}
		return new(query.PublicConfig(image.ConfigTopic, name, *value))
	}
	c.set(name, public(before), public(after))
	collections.Put(&c.Topic.Configs, name, after)
}

func (t *topicApplier) changeTopic(spec TopicSpec, topic *image.Topic, listed listing) {
	if t.refuse(spec.object(), t.view.needs(access.DescribeConfigs, access.Topic(spec.Name))) {
		return
	}

	change := ObjectChange{Object: spec.object(), Action: Update, Topic: TopicChange{Name: spec.Name}}
	t.refuse(change.Object, t.changePartitions(&change, spec, topic))
	t.changeFactor(&change, spec, topic)
	t.refuse(change.Object, t.changeConfigs(&change, spec, topic, listed.parts))
	t.claim(t.topics, listed, change)
}

func (t *topicApplier) changePartitions(change *ObjectChange, spec TopicSpec, topic *image.Topic) *Refusal {
	existing := topic.NumPartitions()
	t.witness(existing)
	if spec.Partitions == 0 || int(spec.Partitions) == existing {
		return nil
	}
	change.set(partitionsField, fieldText(existing), fieldText(spec.Partitions))
	change.Topic.NumPartitions = &spec.Partitions

	added := int(spec.Partitions) - existing
	if tooMany := checkNewPartitions(int64(added)); tooMany != nil {
		return tooMany
	}
	if denied := t.view.needs(access.Alter, access.Topic(spec.Name)); denied != nil {
		return denied
	}
	recs, refusal := t.view.growTopic(&kmsg.CreatePartitionsRequestTopic{Topic: spec.Name, Count: spec.Partitions}, nil, t.creation.limits)
	t.partitionRecs = append(t.partitionRecs, recs...)
	t.mutations += len(recs)
	return refusal
}

// changeFactor only notes another replication factor. The balancer has to check it, which a plan cannot wait for.
func (t *topicApplier) changeFactor(change *ObjectChange, spec TopicSpec, topic *image.Topic) {
	if spec.Factor == 0 {
		return
	}
	fewest, most := t.factors.Target(topic)
	before := fmt.Sprint(fewest)
	if most != fewest {
		before = fmt.Sprintf("%d to %d", fewest, most)
	}
	// Even the present number is a choice then. Without it, the topic would grow when brokers join.
	if t.factors.IsAutomatic(topic) {
		before += " (automatic)"
	}
	t.witness(before)

	if after := fieldText(spec.Factor); *after != before {
		change.set(factorField, &before, after)
		change.Factor = int(spec.Factor)
	}
}

// changeConfigs sets the listed configs, and removes those that only the owner's earlier list has.
func (t *topicApplier) changeConfigs(change *ObjectChange, spec TopicSpec, topic *image.Topic, listedNames []string) *Refusal {
	v := t.view
	current := report.ChosenConfigs(v.Image, topic)
	t.witness(publicConfigs(current))

	var changes []configChange
	for _, name := range listedNames {
		switch {
		case report.IsThrottle(name):
			t.note(change.Object, "keeps its %s, because throttles belong to the moves of replicas", name)
		case !query.IsPublicConfig(image.ConfigTopic, name) && !t.seesSecrets(access.AlterConfigs, access.Topic(spec.Name)):
			t.note(change.Object, "%s was not compared, because it may be secret, and you lack ALTER_CONFIGS on the topic", name)
		default:
			changes = append(changes, configChange{name, lookUp(spec.Configs, name)})
		}
	}
	var foreign []string
	for _, name := range slices.Sorted(maps.Keys(current)) {
		switch {
		case slices.Contains(listedNames, name):
		case slices.Contains(t.topics.before[topic.ID], name):
			changes = append(changes, configChange{name, nil})
		default:
			foreign = append(foreign, name)
		}
	}
	if len(foreign) > 0 {
		t.note(change.Object, "keeps the configs that somebody else has set: %s", strings.Join(foreign, ", "))
	}

	changes = slices.DeleteFunc(changes, func(c configChange) bool { return !c.differsFrom(current) })
	if len(changes) == 0 {
		return nil
	}
	for _, c := range changes {
		change.setConfig(c.key, lookUp(current, c.key), c.value)
	}
	recs, refusal := v.alterResource(configResource{image.ConfigTopic, spec.Name}, func() ([]configChange, *Refusal) { return changes, nil })
	t.configRecs = append(t.configRecs, recs...)
	return refusal
}

// pruneTopics returns the records that delete the owner's topics which are not listed, if the apply prunes.
func (a *applier) pruneTopics(specs []TopicSpec) []records.Record {
	v := a.view
	protected := newProtection(goals.Protections(v.Image))
	req := &kmsg.DeleteTopicsRequest{Version: deleteTopicsQuotaVersion - 1} // The apply charges the quota once, for all changes.
	for _, topic := range a.leftoverTopics(specs) {
		o := Object{Kind: TopicKind, Name: topic.Name}
		switch {
		case !a.prunes:
			a.noteLeftover(o)
		case image.BrokersOwnTopic(topic.Name):
			a.note(o, "is no longer listed, but stays because it is an internal topic")
		case protected.check(topic.Name) != nil:
			a.note(o, "is no longer listed, but stays because it is protected against deletion")
		default:
			req.TopicNames = append(req.TopicNames, topic.Name)
			a.mutations += topic.NumPartitions()
			a.witness(topic.Name, topic.ID, topic.NumPartitions(), "pruned")
			a.report(ObjectChange{Object: o, Action: Delete, Fields: []ConfigDiff{{Name: partitionsField, Before: fieldText(topic.NumPartitions())}}})
			continue
		}
		a.topics.keep(topic.ID)
	}

	if len(req.TopicNames) == 0 {
		return nil
	}
	if len(req.TopicNames) > maxRecords {
		a.refuse(Object{Kind: TopicKind, Name: req.TopicNames[maxRecords]}, refuse(kerr.PolicyViolation,
			"One apply deletes at most %s; prune in several steps.", printed.Amount(maxRecords, "topic")))
		return nil
	}
	result := DeleteTopics(v, req)
	for _, answer := range result.Response.(*kmsg.DeleteTopicsResponse).Topics {
		a.refuse(Object{Kind: TopicKind, Name: *answer.Topic}, refusalIn(answer.ErrorCode, answer.ErrorMessage))
	}
	return result.Records
}

// leftoverTopics returns the owner's topics that are not among some sorted specs, by name. It also counts all of its topics.
// One that the caller may not describe stays the owner's, and counts for nothing.
func (a *applier) leftoverTopics(specs []TopicSpec) (leftovers []*image.Topic) {
	byName := func(spec TopicSpec, name string) int { return strings.Compare(spec.Name, name) }
	for id := range a.topics.before {
		topic, exists := a.view.Image.Topic(id)
		if !exists {
			continue
		}
		_, isListed := slices.BinarySearchFunc(specs, topic.Name, byName)
		switch {
		case isListed:
			a.diff.OwnedTopics++
		case a.view.seesTopic(topic.Name):
			a.diff.OwnedTopics++
			leftovers = append(leftovers, topic)
		default:
			a.topics.keep(id)
		}
	}
	slices.SortFunc(leftovers, func(x, y *image.Topic) int { return strings.Compare(x.Name, y.Name) })
	return leftovers
}
