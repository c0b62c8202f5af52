package workplan

// This file completes the min.insync.replicas in the metadata with what the brokers have said about their files.

import (
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
)

// MinISROf returns the min.insync.replicas of a topic's partition that any of some brokers may lead. For a file that is not
// known, the controller's own setting is the guess.
func (c *Cluster) MinISROf(t *image.Topic, brokers ...int32) minisr.Value {
	return minisr.Resolver{Image: c.Image, Static: c.staticMinISR, Guess: c.MinISR}.Partition(t.Name, brokers)
}

// staticMinISR returns the value in a broker's file, or 0 if that is unknown. The controller's own setting is trusted where
// no answer could ever come, or no automatic move would start.
func (c *Cluster) staticMinISR(broker int32) int {
	b, registered := c.Image.Broker(broker)
	if c.Configs == nil || (registered && b.Manual()) {
		return max(c.MinISR, 1)
	}
	return c.Configs.KnownStaticMinISR(c.Image, broker)
}

// WhyUnknown says why a result of MinISROf is not known, as a part of a sentence.
func (c *Cluster) WhyUnknown(minimum minisr.Value) string {
	return c.Configs.WhyNoMinISR(c.Image, minimum.UnknownAt)
}

// WouldStall reports whether a partition takes no writes with acks=all while it gets a new replica. Brokers lower
// min.insync.replicas to the number of replicas, and a move raises that number at once. The controller makes up for that
// only if nobody has chosen the value.
func (c *Cluster) WouldStall(t *image.Topic, p *image.Partition) bool {
	replicas := len(p.Replicas)
	return replicas < c.MinISROf(t, p.Replicas...).Needed && replicas >= minisr.HoldsBelow(c.Image, t)
}
