package writer

// This file warns in the controller's log of planned changes that may lose messages which were acknowledged with
// acks=all: unclean elections, and brokers that return after an unclean shutdown. It prevents none of them.
// An ELR is a partition's list of eligible leader replicas (KIP-966).

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// maxNamedPartitions limits the partitions that one warning names. The history has all of them.
	maxNamedPartitions = 10

	// versionWithPreviousEpoch is the first version of BrokerRegistration in which a broker says how it has
	// stopped. It names its previous epoch only after a clean shutdown (KIP-966).
	versionWithPreviousEpoch = 3
)

// partitionsAtRisk counts the partitions that may lose records for one cause, and names the first ones.
type partitionsAtRisk struct {
	cause events.Cause
	count int
	names []string
}

func (a *partitionsAtRisk) add(topic *image.Topic, partitionID int32) {
	a.count++
	if a.count <= maxNamedPartitions {
		a.names = append(a.names, fmt.Sprintf("%s-%d", topic.Name, partitionID))
	}
}

// stepRisks has the changes of one step that may lose records.
type stepRisks struct {
	// elections has the partitions with an unclean election, grouped by cause.
	elections []partitionsAtRisk
	// restart is nil unless the step registers a broker after an unclean shutdown.
	restart *uncleanRestart
}

// uncleanRestart describes a broker that is back from an unclean shutdown.
type uncleanRestart struct {
	broker int32
	// lastInISR has the partitions whose only in-sync replica is on the broker, if the cluster has no ELR.
	lastInISR partitionsAtRisk
}

// risksOf returns the changes of a step that may lose records. before is the image without the step.
func (op *Operation) risksOf(step plan.Result, before *image.Image) stepRisks {
	risks := stepRisks{elections: uncleanElections(step.Records, before)}
	if broker, ok := op.afterUncleanShutdown(step, before); ok {
		risks.restart = &uncleanRestart{broker: broker, lastInISR: withLastMember(broker, before)}
	}
	return risks
}

// warnOfLosses logs the risks of a step, with one line for each cause.
func (w *Writer) warnOfLosses(op *Operation, risks stepRisks) {
	for _, risk := range risks.elections {
		w.cfg.Logger.Warn("unclean election; acknowledged records may be lost",
			"cause", risk.cause, "count", risk.count, "partitions", risk.names, "operation", op)
	}

	if risks.restart != nil {
		w.warnOfShutdown(risks.restart)
	}
}

// uncleanElections returns the partitions that may lose records by the changes in recs, grouped by cause.
func uncleanElections(recs []records.Record, before *image.Image) []partitionsAtRisk {
	// The writer does not remember which brokers are back from an unclean shutdown. warnOfShutdown covers them.
	noneRestarted := func(int32) bool { return false }

	var risks []partitionsAtRisk
	for _, r := range recs {
		change, ok := r.(*records.PartitionChange)
		if !ok || !mayBeUnclean(change) {
			continue
		}
		topic, ok := before.Topic(change.TopicID)
		if !ok {
			continue
		}

		partition, _ := topic.Partition(change.PartitionID)
		cause := events.RiskOf(before, &partition, change, noneRestarted)
		if cause == "" {
			continue
		}

		i := slices.IndexFunc(risks, func(risk partitionsAtRisk) bool { return risk.cause == cause })
		if i < 0 {
			i = len(risks)
			risks = append(risks, partitionsAtRisk{cause: cause})
		}
		risks[i].add(topic, change.PartitionID)
	}
	return risks
}

// mayBeUnclean reports whether a change sets an ISR of one replica, or sets the log directories. Any other
// change keeps two replicas in sync, or the same one. This check spares most changes of a failover the
// search for their topic.
func mayBeUnclean(change *records.PartitionChange) bool {
	return len(change.ISR) == 1 || change.Directories != nil
}

// withLastMember returns the partitions that a broker will lead again after an unclean shutdown, because without ELR
// it stays the last member of their ISRs. Its election will then look clean, perhaps to another active controller, so
// the warning about these partitions comes with its registration.
func withLastMember(broker int32, before *image.Image) partitionsAtRisk {
	var lastInISR partitionsAtRisk
	if !before.ELREnabled() {
		before.EachPartitionOfBroker(broker, func(topic *image.Topic, id int32, p *image.Partition) bool {
			if len(p.ISR) == 1 && p.ISR[0] == broker {
				lastInISR.add(topic, id)
			}
			return true
		})
	}
	return lastInISR
}

// warnOfShutdown logs that a broker is back from an unclean shutdown.
func (w *Writer) warnOfShutdown(restart *uncleanRestart) {
	if restart.lastInISR.count == 0 {
		w.cfg.Logger.Warn("broker is back from an unclean shutdown", "broker", restart.broker)
		return
	}
	w.cfg.Logger.Warn("last in-sync replica is back from an unclean shutdown; acknowledged records may be lost",
		"broker", restart.broker, "count", restart.lastInISR.count, "partitions", restart.lastInISR.names)
}

// afterUncleanShutdown reports whether a step completes the registration of a broker whose new process
// may lack records that the previous one had. If so, it also returns the broker.
func (op *Operation) afterUncleanShutdown(step plan.Result, before *image.Image) (broker int32, unclean bool) {
	req, ok := op.Request.(*kmsg.BrokerRegistrationRequest)
	if !ok {
		return 0, false
	}

	registers := step.Rest == nil && len(step.Records) > 0
	if !registers {
		return 0, false
	}
	return req.BrokerID, stoppedUncleanly(req, before)
}

// stoppedUncleanly reports whether a registration follows an unclean shutdown of the broker.
func stoppedUncleanly(req *kmsg.BrokerRegistrationRequest, before *image.Image) bool {
	old, registered := before.Broker(req.BrokerID)
	switch {
	case !registered:
		// An id that was unregistered can still be the last member of an ISR.
		return req.PreviousBrokerEpoch < 0 && isInAnyISR(before, req.BrokerID)
	case old.Manual():
		return false // A manual registration had no process.
	case old.IncarnationID == records.UUID(req.IncarnationID):
		return false // The same process repeats its request.
	case req.Version < versionWithPreviousEpoch:
		return !old.InControlledShutdown
	default:
		return req.PreviousBrokerEpoch != old.Epoch
	}
}

// isInAnyISR reports whether a broker is an in-sync replica of some partition.
func isInAnyISR(img *image.Image, broker int32) bool {
	found := false
	img.EachPartitionOfBroker(broker, func(_ *image.Topic, _ int32, p *image.Partition) bool {
		found = p.InISR(broker)
		return !found
	})
	return found
}
