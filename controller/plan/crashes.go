package plan

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// The controller can take a broker for crashed before its session ends, and it can be wrong. These
// rules keep such a mistake from costing records, or the broker its id.

func (v *View) crashed(b *image.Broker) bool { return v.Crashed != nil && v.Crashed(b.ID, b.Epoch) }

// afterCrash returns the view for a plan that takes a broker out of its partitions. If that broker
// has crashed, the elections of this view prefer its survivors.
func (v *View) afterCrash(b *image.Broker) *View {
	if v.Survivors == nil || !v.crashed(b) {
		return v
	}
	after := *v
	after.survivors = v.Survivors(b.ID, b.Epoch)
	return &after
}

func (v *View) survived(broker int32) bool {
	epoch, alive := v.survivors[broker]
	b, ok := v.Image.Broker(broker)
	return alive && ok && b.Epoch == epoch
}

// AwaitedSuccessors returns brokers that have yet to prove that they are alive, before a crashed
// broker may leave its partitions ahead of its session. It returns nil if no partition lacks a proof.
//
// The last member of an ISR is trusted to have all records. Sessions end in about the order in which
// brokers have died, so the one that died last stays. An early fencing must keep that order: a
// replica that died unnoticed before may have lost its page cache.
func AwaitedSuccessors(v *View, crashed int32) (awaited []int32) {
	b, ok := v.Image.Broker(crashed)
	if !ok {
		return nil
	}
	v = v.afterCrash(b)
	v.eachChange(brokerLeaving(crashed), v.partitionsOf(crashed, inSyncOrEligible(crashed)),
		func(_ *image.Topic, c *partitionChange) bool {
			awaited = c.awaitedSuccessors()
			return awaited == nil
		})
	return awaited
}

// awaitedSuccessors is AwaitedSuccessors for one partition. Any member that stays in the ISR could
// become its last one. If none stays, one member of the ELR is elected, and a survivor comes first.
func (c *partitionChange) awaitedSuccessors() (awaited []int32) {
	for _, id := range c.isr {
		if !c.isProvenSuccessor(id) {
			awaited = append(awaited, id)
		}
	}
	if len(c.isr) > 0 || slices.ContainsFunc(c.elr, c.isProvenSuccessor) {
		return awaited
	}
	for _, id := range c.elr {
		if c.canLead(id) {
			awaited = append(awaited, id)
		}
	}
	return awaited
}

// isProvenSuccessor reports whether a broker has outlived the crash, and its replica works. A heartbeat that
// reports a failed directory may still be in the writer's queue.
func (c *partitionChange) isProvenSuccessor(broker int32) bool {
	v := c.view
	if !v.survived(broker) || !c.canLead(broker) {
		return false
	}
	dir, _ := c.old.Directory(broker)
	return v.DirectoryFailed == nil || !v.DirectoryFailed(broker, v.survivors[broker], dir)
}

// hasDirectoriesOf reports whether a new process has all log directories of the registered one. A
// broker locks its directories before it registers, so the two cannot run side by side.
func hasDirectoriesOf(req *kmsg.BrokerRegistrationRequest, old *image.Broker) bool {
	has := make(map[records.UUID]bool, len(req.LogDirs))
	for _, dir := range req.LogDirs {
		has[dir] = true
	}
	return len(old.LogDirs) > 0 && !slices.ContainsFunc(old.LogDirs, func(dir records.UUID) bool { return !has[dir] })
}

// awaitedReplica returns a replica that an unclean election must wait for, or NoLeader. It may have
// records that the others lack, and it has until the end of its session to return.
func (c *partitionChange) awaitedReplica() int32 {
	v := c.view
	if v.Awaited == nil {
		return records.NoLeader
	}
	for _, id := range c.old.Replicas {
		if id == c.transition.returning || !v.Awaited(id) {
			continue
		}
		if b, ok := v.Image.Broker(id); ok && (b.Fenced || v.crashed(b) || id == c.transition.leaving) {
			return id
		}
	}
	return records.NoLeader
}

// refuseWhileAwaited refuses a request for an unclean election.
func refuseWhileAwaited(err *kerr.Error, broker int32) *Refusal {
	return refuse(err, "Broker %d may return with all records; try again after broker.session.timeout.ms.", broker)
}
