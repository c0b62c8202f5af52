package workplan

// This file completes the min.insync.replicas in the metadata with what the brokers have said about their files.

import (
	"yakt/controller/image"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/minisr"
)

// MinISROf returns the min.insync.replicas of a topic's partition that any of some brokers may lead. For a file that is not
// known, the controller's own setting is the guess. sizes is nil if the brokers have yet to be asked.
func (c *Cluster) MinISROf(t *image.Topic, sizes *brokerinfo.Sizes, brokers ...int32) minisr.Value {
	return minisr.Of(minisr.OfTopic(c.Image, t.Name), brokers, func(id int32) (int, bool) {
		if stored := minisr.OfBroker(c.Image, id); stored != 0 {
			return stored, true
		}
		if sizes == nil {
			return c.MinISR, false
		}
		return sizes.MinISR(id, c.MinISR)
	})
}

// WouldStall reports whether a partition takes no writes with acks=all while it gets a new replica. Brokers lower
// min.insync.replicas to the number of replicas, and a move raises that number at once.
func (c *Cluster) WouldStall(t *image.Topic, p *image.Partition, sizes *brokerinfo.Sizes) bool {
	return len(p.Replicas) < c.MinISROf(t, sizes, p.Replicas...).Needed
}
