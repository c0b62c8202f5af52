package judge

// This file rebuilds the registrations and heartbeats of brokers.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/shadow/oracle"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/collections"
)

// registrations returns the registration after an unclean shutdown, and the one after a clean shutdown unless the records
// rule that out.
func (rp *replay) registrations() []candidateRequest {
	r := rp.Records[len(rp.Records)-1].(*records.RegisterBroker)
	unclean := kmsg.BrokerRegistrationRequest{
		BrokerID: r.BrokerID, IncarnationID: r.IncarnationID, Rack: r.Rack, LogDirs: plainIDs(r.LogDirs),
		IsMigratingZkBroker: r.IsMigratingZkBroker, PreviousBrokerEpoch: -1,
	}
	for _, e := range r.EndPoints {
		unclean.Listeners = append(unclean.Listeners, kmsg.BrokerRegistrationRequestListener{
			Name: e.Name, Host: e.Host, Port: e.Port, SecurityProtocol: e.SecurityProtocol,
		})
	}
	for _, f := range r.Features {
		unclean.Features = append(unclean.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	candidates := []candidateRequest{candidateOf(plan.RegisterBroker, &unclean)}

	if old, known := rp.before.Broker(r.BrokerID); known && !rp.leavesELR() {
		clean := unclean
		clean.PreviousBrokerEpoch = old.Epoch
		candidates = append(candidates, candidateOf(plan.RegisterBroker, &clean))
	}
	return candidates
}

// leavesELR reports whether the operation takes its broker out of an ELR.
func (rp *replay) leavesELR() bool {
	return slices.ContainsFunc(all[*records.PartitionChange](rp.Records), func(r *records.PartitionChange) bool {
		change := rp.transitionOf(r)
		return slices.Contains(change.before.ELR, rp.Broker) && !slices.Contains(change.after.ELR, rp.Broker)
	})
}

// heartbeats returns the heartbeat that leads to a change of a registered broker.
func (rp *replay) heartbeats() []candidateRequest {
	b, _ := rp.before.Broker(rp.Broker) // The replay of the record has found it.
	req := &kmsg.BrokerHeartbeatRequest{
		BrokerID: b.ID, BrokerEpoch: b.Epoch, CurrentMetadataOffset: rp.before.EndOffset(), WantFence: b.Fenced,
	}
	r := candidateOf(plan.Heartbeat, req)
	last, _ := rp.Records[len(rp.Records)-1].(*records.BrokerRegistrationChange)

	switch rp.Kind {
	case Fencing:
		// The end of a session has the same effect as this heartbeat, but can also meet a broker that is fenced already.
		req.WantFence = true
		r.plan = func(v *plan.View) plan.Result { return plan.FenceBroker(v, b.ID) }
	case Unfencing:
		req.WantFence = false
	case Shutdown:
		req.WantShutdown = true
	case DirectoryFailure:
		req.OfflineLogDirs = plainIDs(collections.Without(b.LogDirs, last.LogDirs...))
	case Cordon:
		req.CordonedLogDirs = plainIDs(last.CordonedLogDirs)
	}
	return []candidateRequest{r}
}

// hasUnpermittedElection reports whether a replica without any claim wins an offline partition whose topic does not allow that.
func (rp *replay) hasUnpermittedElection(settings *plan.Settings) bool {
	return slices.ContainsFunc(all[*records.PartitionChange](rp.Records), func(r *records.PartitionChange) bool {
		old := partitionOf(rp.before, r)
		claimants := old.ISR
		lastMemberLeaves := rp.Kind != Unfencing && slices.Equal(old.ISR, list(rp.Broker))
		if len(claimants) == 0 || lastMemberLeaves {
			claimants = slices.Concat(old.ISR, old.ELR)
		}
		if len(claimants) == 0 && rp.before.ELREnabled() {
			claimants = old.LastKnownELR
		}
		unclean := !old.HasLeader() && r.Leader >= 0 && !slices.Contains(claimants, r.Leader)
		return unclean && !oracle.AllowsUnclean(rp.before, settings, rp.topicName(r.TopicID))
	})
}

// plainIDs converts ids to their type in kmsg. The result is never nil.
func plainIDs(ids []records.UUID) [][16]byte {
	plain := make([][16]byte, len(ids))
	for i, id := range ids {
		plain[i] = id
	}
	return plain
}
