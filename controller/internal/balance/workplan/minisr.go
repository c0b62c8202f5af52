package workplan

// This file completes the min.insync.replicas in the metadata with what the brokers have said about their files.

import (
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
)

// WhyUnknown says why a result of MinISROf is not known, as a part of a sentence.
func (c *Cluster) WhyUnknown(minimum minisr.Value) string {
	return c.Configs.WhyNoMinISR(c.Image, minimum.UnknownAt)
}

// WouldStall reports whether a partition takes no writes with acks=all while it gets a new replica. Brokers lower
// min.insync.replicas to the number of replicas, and a move raises that number at once. The controller makes up for that
// only if nobody has chosen the value.
func (c *Cluster) WouldStall(t *image.Topic, p *image.Partition) bool {
	return c.WouldStallWith(c.MinISROf(t, p.Replicas...), t, p)
}

// WouldStallWith is WouldStall for a caller that has the partition's min.insync.replicas.
func (c *Cluster) WouldStallWith(minimum minisr.Value, t *image.Topic, p *image.Partition) bool {
	replicas := len(p.Replicas)
	return replicas < minimum.Needed && replicas >= minisr.HoldsBelow(c.Image, t)
}
