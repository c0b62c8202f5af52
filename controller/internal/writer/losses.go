package writer

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// maxNamedPartitions limits the partitions that one warning names. The history has all of them.
const maxNamedPartitions = 10

// partitionsAtRisk counts partitions that may lose records, and names the first ones.
type partitionsAtRisk struct {
	cause events.Cause
	count int
	names []string
}

func (a *partitionsAtRisk) add(t *image.Topic, id int32) {
	if a.count++; a.count <= maxNamedPartitions {
		a.names = append(a.names, fmt.Sprintf("%s-%d", t.Name, id))
	}
}

// warnOfLosses logs the changes of a step that may lose records, with one line for each cause.
func (w *Writer) warnOfLosses(op *Operation, step plan.Result, before *image.Image) {
	var all []partitionsAtRisk
	for _, r := range step.Records {
		// Any other change keeps two replicas in sync, or the same one. That spares most changes
		// of a failover the search for their topic.
		c, ok := r.(*records.PartitionChange)
		if !ok || len(c.ISR) != 1 && c.Directories == nil {
			continue
		}
		t, ok := before.Topic(c.TopicID)
		if !ok {
			continue
		}
		p, _ := t.Partition(c.PartitionID)
		cause := events.RiskOf(&p, c, func(int32) bool { return false }) // see warnOfShutdown
		if cause == "" {
			continue
		}
		i := slices.IndexFunc(all, func(a partitionsAtRisk) bool { return a.cause == cause })
		if i < 0 {
			i, all = len(all), append(all, partitionsAtRisk{cause: cause})
		}
		all[i].add(t, c.PartitionID)
	}
	for _, a := range all {
		w.cfg.Logger.Warn("unclean election; acknowledged records may be lost",
			"cause", a.cause, "count", a.count, "partitions", a.names, "operation", op)
	}
	if id, ok := op.afterUncleanShutdown(step, before); ok {
		w.warnOfShutdown(id, before)
	}
}

// warnOfShutdown logs that a broker is back from an unclean shutdown. Without ELR it stays the last
// member of its ISRs. Its election will then look clean, perhaps to another active controller, so
// the warning about those partitions comes now.
func (w *Writer) warnOfShutdown(broker int32, before *image.Image) {
	var alone partitionsAtRisk
	if !before.ELREnabled() {
		before.EachPartitionOfBroker(broker, func(t *image.Topic, id int32, p *image.Partition) bool {
			if len(p.ISR) == 1 && p.ISR[0] == broker {
				alone.add(t, id)
			}
			return true
		})
	}
	if alone.count == 0 {
		w.cfg.Logger.Warn("broker is back from an unclean shutdown", "broker", broker)
		return
	}
	w.cfg.Logger.Warn("last in-sync replica is back from an unclean shutdown; acknowledged records may be lost",
		"broker", broker, "count", alone.count, "partitions", alone.names)
}

// afterUncleanShutdown returns the broker that a step registers, if the new process may lack
// records that the previous one had.
func (op *Operation) afterUncleanShutdown(step plan.Result, before *image.Image) (broker int32, unclean bool) {
	req, ok := op.Request.(*kmsg.BrokerRegistrationRequest)
	if !ok || step.Rest != nil || len(step.Records) == 0 {
		return 0, false
	}
	old, known := before.Broker(req.BrokerID)
	switch {
	case !known: // an id that was unregistered can still be the last member of an ISR
		before.EachPartitionOfBroker(req.BrokerID, func(_ *image.Topic, _ int32, p *image.Partition) bool {
			unclean = p.InISR(req.BrokerID) && req.PreviousBrokerEpoch < 0
			return !unclean
		})
	case old.Manual(), old.IncarnationID == records.UUID(req.IncarnationID):
	case req.Version < 3: // such a broker does not say how it has stopped
		unclean = !old.InControlledShutdown
	default:
		unclean = req.PreviousBrokerEpoch != old.Epoch
	}
	return req.BrokerID, unclean
}
