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
		if id == c.moving.returning || !v.Awaited(id) {
			continue
		}
		if b, ok := v.Image.Broker(id); ok && (b.Fenced || v.crashed(b) || id == c.moving.leaving) {
			return id
		}
	}
	return records.NoLeader
}

// refuseWhileAwaited refuses a request for an unclean election.
func refuseWhileAwaited(err *kerr.Error, broker int32) *Refusal {
	return refuse(err, "Broker %d may return with all records; try again after broker.session.timeout.ms.", broker)
}
