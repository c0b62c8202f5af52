package plan

// Apache's controller fences a dead broker when its session ends. YAKt can fence it early, as soon as its process seems
// to have ended (docs/design/broker-liveness.md#a-crashed-broker-is-fenced-early), and it can be wrong. The rules in
// this file keep such a mistake from costing records, or the broker its id:
//   - A crashed broker leaves a partition early only if enough survivors take it over (broker_earlyfencing.go). A survivor has
//     proved that it was alive after the crash.
//   - An unclean election, which may lose records, waits until the crashed broker's session would have ended.
//   - Until then, another process gets the broker's id only if it has the same log directories.
//
// The ISR is the set of in-sync replicas. The ELR is the set of eligible leader replicas (KIP-966), which have left the
// ISR, but still have every acknowledged record.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// crashed reports whether the controller takes the broker's registered process for crashed.
func (v *View) crashed(b *image.Broker) bool { return v.Crashed != nil && v.Crashed(b.ID, b.Epoch) }

// afterCrash returns the view for a plan that takes a broker out of its partitions. If that broker has crashed, the
// result is a copy that knows the survivors of the crash, and whose elections prefer them.
func (v *View) afterCrash(b *image.Broker) *View {
	if v.Survivors == nil || !v.crashed(b) {
		return v
	}
	return v.withSurvivors(v.Survivors(b.ID, b.Epoch))
}

// withSurvivors returns a copy of the view that knows the survivors of a crash.
func (v *View) withSurvivors(survivors map[int32]int64) *View {
	after := *v
	after.survivors = survivors
	return &after
}

// survived reports whether a broker has proved that it was alive after the crash that afterCrash was called for. The
// proof counts only for the process that gave it, so the broker must still have the same epoch.
func (v *View) survived(broker int32) bool {
	provenEpoch, hasProof := v.survivors[broker]
	b, registered := v.Image.Broker(broker)
	return hasProof && registered && b.Epoch == provenEpoch
}

// hasDirectoriesOf reports whether a new process has all log directories of the registered one. A
// broker locks its directories before it registers, so the two cannot run side by side.
func hasDirectoriesOf(req *kmsg.BrokerRegistrationRequest, old *image.Broker) bool {
	if len(old.LogDirs) == 0 {
		return false // The old directories are unknown, so nothing can be shown.
	}

	has := make(map[records.UUID]bool, len(req.LogDirs))
	for _, dir := range req.LogDirs {
		has[dir] = true
	}
	for _, dir := range old.LogDirs {
		if !has[dir] {
			return false
		}
	}
	return true
}

// awaitedReplica returns a replica that an unclean election must wait for, or NoLeader. Its broker may only seem to
// have crashed. It may have records that the others lack, and it has until the end of its session to return.
func (c *partitionChange) awaitedReplica() int32 {
	v := c.view
	if v.Awaited == nil {
		return records.NoLeader
	}

	for _, id := range c.old.Replicas {
		if id == c.transition.returning || !v.Awaited(id) {
			continue
		}
		b, registered := v.Image.Broker(id)
		if !registered {
			continue
		}

		// A broker that is back in service need not be waited for.
		outOfService := b.Fenced || v.crashed(b) || id == c.transition.leaving
		if outOfService {
			return id
		}
	}
	return records.NoLeader
}

// refuseWhileAwaited refuses a request that needs an unclean election, while that has to wait for a broker.
func refuseWhileAwaited(err *kerr.Error, broker int32) *Refusal {
	return refuse(err, "The unclean election waits for broker %d, which may return with all records; "+
		"try again after broker.session.timeout.ms.", broker)
}
