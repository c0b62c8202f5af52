package elections

// This file decides when a broker is checked, and about which partition. A denial of that one topic must not make the broker
// count as unreadable, or its other topics would be reported as outside the guarantee.

import (
	"time"

	"yakt/controller/image"
)

// needsCheck reports whether a check of a broker is due.
func (r *Recovery) needsCheck(img *image.Image, b *image.Broker, now time.Time) bool {
	a := r.access[b.ID]
	if topic, exists := img.Topic(a.checkedTopic); exists && a.missingPermission != nil && r.mayRead(img, b, topic) != a.expectedPermission {
		return true // The topic may be read now, or has turned out to be a bad choice.
	}
	if r.cfg.ChecksOnce && a.wasChecked && r.cfg.Collector.ReachabilityIn(img, b.ID).Reached {
		return false
	}
	return a.isCheckDue(now)
}

// partitionToCheck returns a partition of a broker, if possible one that the controller may read. topic is nil if there is none.
func (r *Recovery) partitionToCheck(img *image.Image, b *image.Broker) (topic *image.Topic, id int32) {
	var denied *image.Topic
	img.EachPartitionOfBroker(b.ID, func(t *image.Topic, partition int32, _ *image.Partition) bool {
		mayRead := t != denied && r.mayRead(img, b, t)
		if topic == nil || mayRead {
			topic, id = t, partition
		}
		denied = t
		return !mayRead
	})
	return topic, id
}

func (r *Recovery) mayRead(img *image.Image, b *image.Broker, t *image.Topic) bool {
	return r.cfg.MayRead == nil || r.cfg.MayRead(img, b, t)
}
