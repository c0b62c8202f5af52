package history

// This file makes the events of brokers. Two things about a broker are in no record: that it has shut down uncleanly,
// and that it was fenced as crashed. For those the history looks at its own earlier events.

import (
	"iter"
	"slices"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// The sentences of package events recognize these two values.
var (
	// uncleanShutdown is the last value of a registration that follows an unclean shutdown.
	uncleanShutdown = events.Value{Name: "previousShutdown", After: new("unclean")}
	// notCrashed is the value of an unfencing that shows that the process, which was fenced as crashed, still runs.
	notCrashed = events.Value{Name: "crashed", Before: new("true"), After: new("false")}
)

// lifeOfBroker has the events that begin or end the service of a broker's process.
var lifeOfBroker = []events.Type{
	events.BrokerRegistered, events.BrokerUnfenced, events.BrokerStopping, events.BrokerFenced,
}

// storedEvents returns the newest stored event of lifeOfBroker that a broker has before an offset, if that is known.
type storedEvents func(broker int32, before int64) (events.Event, bool)

// brokerEvent adds an event of a broker. The first one of an operation also stands for its changes of partitions.
func (op *operation) brokerEvent(kind events.Type, id int32, cause events.Cause, values ...events.Value) {
	op.add(events.Event{Type: kind, Broker: &id, Cause: cause, Values: values})
	if op.brokerRow == 0 {
		op.brokerRow = len(op.rows)
	}
}

// eventOfBroker returns the first event that brokerEvent has added, or nil. It is valid until the next event is added.
func (op *operation) eventOfBroker() *row {
	if op.brokerRow == 0 {
		return nil
	}
	return &op.rows[op.brokerRow-1]
}

// registration adds the event for the registration of a broker, unless the same process has only repeated its request.
func (op *operation) registration(r *records.RegisterBroker) {
	old, known := op.state.brokers.Broker(r.BrokerID)
	if !known {
		old = new(image.Broker)
	}

	values := appendChange(nil, "listeners", listeners(old.EndPoints), listeners(r.EndPoints))
	values = appendChange(values, "rack", old.Rack, r.Rack)
	if hasOtherDirectories(r, old) {
		values = appendChange(values, "logDirs", directories(old.LogDirs), directories(r.LogDirs))
	}

	sameProcess := known && old.Epoch == r.BrokerEpoch && old.IncarnationID == r.IncarnationID
	if sameProcess && old.Fenced == r.Fenced && values == nil {
		return
	}

	if op.by.Unclean {
		values = append(values, uncleanShutdown)
	}
	op.brokerEvent(events.BrokerRegistered, r.BrokerID, events.Registered, values...)
}

// hasOtherDirectories reports whether a broker registers without a log directory that it had, or with
// one that it did not have.
func hasOtherDirectories(r *records.RegisterBroker, old *image.Broker) bool {
	if len(old.LogDirs) == 0 {
		return false // The broker is new, or metadata.version had no directories yet.
	}
	gone := func(dir records.UUID) bool { return !slices.Contains(r.LogDirs, dir) }
	return len(r.LogDirs) != len(old.LogDirs) || slices.ContainsFunc(old.LogDirs, gone)
}

// brokerChange adds an event for the most important thing that a record changes in a broker, if it changes any.
func (op *operation) brokerChange(r *records.BrokerRegistrationChange) {
	// In the record, 1 sets a flag, -1 clears it, and 0 leaves it as it is.
	b, _ := op.state.brokers.Broker(r.BrokerID)
	fences := r.Fenced > 0 && !b.Fenced
	unfences := r.Fenced < 0 && b.Fenced
	beginsShutdown := r.InControlledShutdown > 0 && !b.InControlledShutdown
	losesDirectory := len(r.LogDirs) > 0 && len(r.LogDirs) < len(b.LogDirs)

	switch {
	case fences:
		op.brokerEvent(events.BrokerFenced, b.ID, op.causeOfFencing(b))

	case unfences:
		var values []events.Value
		if op.wasTakenForCrashed(b.ID) {
			values = append(values, notCrashed)
		}
		op.brokerEvent(events.BrokerUnfenced, b.ID, events.Unfenced, values...)

	case beginsShutdown:
		op.brokerEvent(events.BrokerStopping, b.ID, events.Shutdown)

	case losesDirectory:
		values := appendChange(nil, "logDirs", directories(b.LogDirs), directories(r.LogDirs))
		op.brokerEvent(events.BrokerChanged, b.ID, events.DirectoryFailed, values...)

	case r.CordonedLogDirs != nil:
		// Cordoning changes no partition, so this event must not stand for those of the operation.
		values := appendChange(nil, "cordonedLogDirs", directories(b.CordonedLogDirs), directories(r.CordonedLogDirs))
		if values != nil {
			op.add(events.Event{Type: events.BrokerChanged, Broker: new(b.ID), Values: values})
		}
	}
}

// causeOfFencing says why the operation fences a broker. b is that broker before the record.
func (op *operation) causeOfFencing(b *image.Broker) events.Cause {
	cause := brokerCauses[op.by.API]
	switch {
	case cause == events.SessionExpired || cause == events.Crashed:
		return cause
	case b.InControlledShutdown:
		return events.Shutdown
	}
	return events.Fenced
}

// earlierEvents yields the events of lifeOfBroker that a broker has had, the newest first, as far as they are known. The
// history itself is the memory, so the result outlasts a restart and a change of the active controller.
func (op *operation) earlierEvents(broker int32) iter.Seq[*events.Event] {
	return func(yield func(*events.Event) bool) {
		// The newest events are not stored yet.
		before := op.base
		for i := len(op.rows) - 1; i >= 0; i-- {
			e := &op.rows[i].Event
			before = min(before, e.Offset)

			ofBroker := slices.Contains(lifeOfBroker, e.Type) && *e.Broker == broker
			if ofBroker && !yield(e) {
				return
			}
		}

		for {
			e, found := op.state.lastOfBroker(broker, before)
			if !found || !yield(&e) {
				return
			}
			before = e.Offset
		}
	}
}

// wasTakenForCrashed reports whether the last event of a broker's life says that its process has crashed.
func (op *operation) wasTakenForCrashed(broker int32) bool {
	for newest := range op.earlierEvents(broker) {
		return newest.Type == events.BrokerFenced && newest.Cause == events.Crashed
	}
	return false
}

// restarted reports whether a broker has registered after an unclean shutdown, and has not been fenced or begun to stop
// since, or has awaited its election all that time. Such a broker may have lost records although it is still in an ISR,
// which events.RiskOf needs to know.
func (op *operation) restarted(broker int32) bool {
	if unclean, cached := op.restarts[broker]; cached {
		return unclean
	}

	saysUnclean := func(v events.Value) bool { return v.Name == uncleanShutdown.Name }
	unclean := false
	for e := range op.earlierEvents(broker) {
		unclean = slices.ContainsFunc(e.Values, saysUnclean)
		if unclean || e.Type == events.BrokerFenced || e.Type == events.BrokerStopping {
			break
		}
	}
	unclean = unclean || report.IsCrashedLastMember(op.before(), broker)
	collections.Put(&op.restarts, broker, unclean)
	return unclean
}
