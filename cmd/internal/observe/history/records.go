package history

// This file says which event each kind of metadata record becomes. Brokers, partitions and security have files of
// their own. Each function names the fields that it copies into an event, so no secret can get there by default.

import (
	"strconv"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
	"yakt/records/collections"
)

// record adds the event for the current record of an operation, which is no PartitionChange. Some records, such as
// NoOp, ProducerIDs and ClearELR, have none.
func (op *operation) record(r records.Record) {
	switch r := r.(type) {
	case *records.Topic:
		op.topicCreated(r)
	case *records.RemoveTopic:
		op.topicDeleted(r)
	case *records.Partition:
		op.partition(r)
	case *records.Config:
		op.config(r)
	case *records.FeatureLevel:
		op.feature(r)

	case *records.RegisterBroker:
		op.registration(r)
	case *records.UnregisterBroker:
		op.brokerEvent(events.BrokerUnregistered, r.BrokerID, events.Unregistered)
	case *records.FenceBroker:
		op.brokerChange(&records.BrokerRegistrationChange{BrokerID: r.ID, Fenced: 1})
	case *records.UnfenceBroker:
		op.brokerChange(&records.BrokerRegistrationChange{BrokerID: r.ID, Fenced: -1})
	case *records.BrokerRegistrationChange:
		op.brokerChange(r)

	case *records.RegisterController:
		op.controllerRegistered(r)
	case *records.UnregisterController:
		op.add(events.Event{Type: events.ControllerUnregistered, Name: decimal(r.ControllerID)})

	default:
		op.securityRecord(r)
	}
}

// topicCreated adds the event of a new topic. The records that follow add its partitions and configs to that event.
func (op *operation) topicCreated(r *records.Topic) {
	collections.Put(&op.rowOfGrowth, r.TopicID, len(op.rows))
	op.add(events.Event{Type: events.TopicCreated, Topic: r.Name})
}

// topicDeleted adds an event that has what it takes to create the topic again.
func (op *operation) topicDeleted(r *records.RemoveTopic) {
	img := op.before()
	t, _ := img.Topic(r.TopicID)
	op.add(events.Event{Type: events.TopicDeleted, Topic: t.Name, Count: t.NumPartitions(), Values: events.Definition(img, t)})
}

// controllerRegistered adds the event for the registration of a controller, with its listeners if those have changed.
func (op *operation) controllerRegistered(r *records.RegisterController) {
	var oldListeners *string
	if old, known := op.before().Controller(r.ControllerID); known {
		oldListeners = listeners(old.EndPoints)
	}
	values := appendChange(nil, "listeners", oldListeners, listeners(r.EndPoints))
	op.add(events.Event{Type: events.ControllerRegistered, Name: decimal(r.ControllerID), Values: values})
}

// feature adds an event if a record changes the level of a feature.
func (op *operation) feature(r *records.FeatureLevel) {
	before := featureLevel(r.Name, op.before().FeatureLevel(r.Name))
	after := featureLevel(r.Name, r.Level)
	if values := appendChange(nil, "level", before, after); values != nil {
		op.add(events.Event{Type: events.FeatureChanged, Name: r.Name, Values: values})
	}
}

// config adds a changed config to the event of its topic, broker or other resource.
func (op *operation) config(r *records.Config) {
	if created := op.createdTopic(r); created != nil {
		created.Values = append(created.Values, configValue(r, nil))
		return
	}

	// The balancer stores its goals as configs. They become events about goals, or none if they are only bookkeeping.
	later := op.records[op.current+1:]
	goalEvent, ofBalancer := events.OfBalancer(op.before(), r, later, op.by.API)
	if ofBalancer {
		if goalEvent != nil {
			op.add(*goalEvent)
		}
		return
	}

	var before *string
	if old, isSet := op.before().Config(r.ResourceType, r.ResourceName, r.Name); isSet {
		before = &old
	}
	if e, known := configEvent(r); known {
		e.Cause = events.CauseOfConfig(op.before(), r, later)
		op.collect(r.ResourceName, e, configValue(r, before))
	}
}

// createdTopic returns the event of the topic that a config belongs to, if this operation has just
// created it. Otherwise it returns nil.
func (op *operation) createdTopic(r *records.Config) *row {
	if len(op.rowOfGrowth) == 0 || r.ResourceType != image.ConfigTopic {
		return nil
	}

	last := &op.rows[len(op.rows)-1]
	if last.Type != events.TopicCreated || last.Topic != r.ResourceName {
		return nil
	}
	return last
}

// configValue describes the change of a config. Of a secret one it shows only whether it was set and is set.
func configValue(r *records.Config, before *string) events.Value {
	// PublicConfig returns a public value as it is, so it changes an empty one only if the config is secret.
	secret := query.PublicConfig(r.ResourceType, r.Name, "") != ""
	if secret {
		return events.Value{Name: r.Name, Before: blank(before), After: blank(r.Value), Secret: true}
	}
	return events.Value{Name: r.Name, Before: before, After: r.Value}
}

// configEvent returns the event, still without values, for the resource of a config. It returns false for a kind of
// resource that has no events.
func configEvent(r *records.Config) (e events.Event, known bool) {
	switch r.ResourceType {
	case image.ConfigTopic:
		return events.Event{Type: events.TopicConfigured, Topic: r.ResourceName}, true
	case image.ConfigGroup:
		return events.Event{Type: events.GroupConfigured, Name: r.ResourceName}, true
	case image.ConfigClientMetrics:
		return events.Event{Type: events.MetricsConfigured, Name: r.ResourceName}, true
	case image.ConfigBroker:
		// The defaults for all brokers have an empty name, and their event names no broker.
		e = events.Event{Type: events.BrokerConfigured}
		if id, err := strconv.ParseInt(r.ResourceName, 10, 32); err == nil {
			e.Broker = new(int32(id))
		}
		return e, true
	}
	return events.Event{}, false
}

// controlEvents returns the events of a control batch, which raft writes for a new leader or new voters.
func controlEvents(s *replayState, b records.Batch) []row {
	op := operation{batch: b, base: b.BaseOffset()}
	for i, record := range must(b.DecodeControl()) {
		op.current = i
		switch r := record.(type) {
		case *records.LeaderChange:
			kind := events.ControllerElected
			if r.Continues != nil {
				kind = events.ClusterContinued
			}
			op.add(events.Event{Type: kind, Name: decimal(r.LeaderID)})

		case *records.KRaftVoters:
			values := appendChange(nil, "voters", voters(s.image().Voters()), voters(r))
			if values != nil {
				op.add(events.Event{Type: events.VotersChanged, Values: values})
			}
		}
	}
	return op.rows
}
