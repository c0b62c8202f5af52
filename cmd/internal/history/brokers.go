package history

import (
	"iter"
	"slices"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// These values say what no record does. The sentences of package events know them.
var (
	uncleanShutdown = events.Value{Name: "previousShutdown", After: new("unclean")} // the last value
	notCrashed      = events.Value{Name: "crashed", Before: new("true"), After: new("false")}
)

// lifeOfBroker has the events that begin or end the service of a broker's process.
var lifeOfBroker = []events.Type{
	events.BrokerRegistered, events.BrokerUnfenced, events.BrokerStopping, events.BrokerFenced,
}

// storedEvents returns the newest stored event of lifeOfBroker before an offset.
type storedEvents func(broker int32, before int64) (events.Event, bool)

func (op *operation) brokerEvent(kind events.Type, id int32, cause events.Cause, values ...events.Value) {
	op.add(events.Event{Type: kind, Broker: &id, Cause: cause, Values: values})
	if op.brokerRow == 0 {
		op.brokerRow = len(op.rows)
	}
}

func (op *operation) registration(r *records.RegisterBroker) {
	var endpoints, rack *string
	b, known := op.before().Broker(r.BrokerID)
	if known {
		endpoints, rack = listeners(b.EndPoints), b.Rack
	}
	values := appendChange(appendChange(nil, "listeners", endpoints, listeners(r.EndPoints)), "rack", rack, r.Rack)
	if known && hasOtherDirectories(r, b) {
		values = appendChange(values, "logDirs", directories(b.LogDirs), directories(r.LogDirs))
	}
	if known && b.Epoch == r.BrokerEpoch && b.IncarnationID == r.IncarnationID && b.Fenced == r.Fenced && values == nil {
		return // the same process has repeated its request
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
		return false // metadata.version had no directories yet
	}
	gone := func(dir records.UUID) bool { return !slices.Contains(r.LogDirs, dir) }
	return len(r.LogDirs) != len(old.LogDirs) || slices.ContainsFunc(old.LogDirs, gone)
}

func (op *operation) brokerChange(r *records.BrokerRegistrationChange) {
	b, _ := op.before().Broker(r.BrokerID)
	switch {
	case r.Fenced > 0 && !b.Fenced:
		cause := events.Fenced
		if why := brokerCauses[op.by.API]; why == events.SessionExpired || why == events.Crashed {
			cause = why
		} else if b.InControlledShutdown {
			cause = events.Shutdown
		}
		op.brokerEvent(events.BrokerFenced, b.ID, cause)
	case r.Fenced < 0 && b.Fenced:
		op.brokerEvent(events.BrokerUnfenced, b.ID, events.Unfenced, op.correction(b.ID)...)
	case r.InControlledShutdown > 0 && !b.InControlledShutdown:
		op.brokerEvent(events.BrokerStopping, b.ID, events.Shutdown)
	case len(r.LogDirs) > 0 && len(r.LogDirs) < len(b.LogDirs):
		op.brokerEvent(events.BrokerChanged, b.ID, events.DirectoryFailed,
			appendChange(nil, "logDirs", directories(b.LogDirs), directories(r.LogDirs))...)
	case r.CordonedLogDirs != nil:
		values := appendChange(nil, "cordonedLogDirs", directories(b.CordonedLogDirs), directories(r.CordonedLogDirs))
		if values != nil {
			op.add(events.Event{Type: events.BrokerChanged, Broker: new(b.ID), Values: values})
		}
	}
}

// earlierEvents iterates backwards over the life of a broker. The history itself is the memory, so the
// result outlasts a restart and a change of the active controller.
func (op *operation) earlierEvents(broker int32) iter.Seq[*events.Event] {
	return func(yield func(*events.Event) bool) {
		before := op.base
		for i := len(op.rows) - 1; i >= 0; i-- {
			e := &op.rows[i].Event
			before = min(before, e.Offset)
			if slices.Contains(lifeOfBroker, e.Type) && *e.Broker == broker && !yield(e) {
				return
			}
		}
		for {
			e, ok := op.state.lastOfBroker(broker, before)
			if !ok || !yield(&e) {
				return
			}
			before = e.Offset
		}
	}
}

// correction returns notCrashed if the last word on a broker's present process is that it crashed.
func (op *operation) correction(broker int32) []events.Value {
	for e := range op.earlierEvents(broker) {
		if e.Type == events.BrokerFenced && e.Cause == events.Crashed {
			return []events.Value{notCrashed}
		}
		break
	}
	return nil
}

// restarted is the argument of events.RiskOf.
func (op *operation) restarted(broker int32) bool {
	unclean, known := op.restarts[broker]
	if known {
		return unclean
	}
	for e := range op.earlierEvents(broker) {
		unclean = slices.ContainsFunc(e.Values, func(v events.Value) bool { return v.Name == uncleanShutdown.Name })
		if unclean || e.Type == events.BrokerFenced || e.Type == events.BrokerStopping {
			break
		}
	}
	put(&op.restarts, broker, unclean)
	return unclean
}
