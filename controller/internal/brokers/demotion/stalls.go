package demotion

// This file measures for how long one broker alone has stopped working: it applies no metadata, or leaves the requests about
// its logs unanswered. Package liveness has both kinds of evidence, and the health checks page for the same.

import (
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/records/collections"
)

// stall is one period in which a broker does not work.
type stall struct {
	// offset is the last one that it has applied.
	offset int64
	// aloneFor counts only the time in which all other brokers were further, and well. During a change of very many
	// partitions they all pause, and the one that finishes last is not sick.
	aloneFor time.Duration
	// isAbnormal says that no change of the broker's own replicas can explain the stall any more.
	isAbnormal bool
	// acted says that the policy has asked for the broker's demotion.
	acted bool
}

// measureStalls adds some elapsed time to the stalls that go on, and drops those that have ended.
func (p *Policy) measureStalls(c *cluster, elapsed time.Duration) {
	earlier := p.stalls
	p.stalls = nil
	for _, b := range c.stalledBrokers(0) {
		offset := c.liveness.MetadataOffset(b.ID, b.Epoch)
		s, known := earlier[b.ID]
		goesOn := known && (s.offset == offset || c.status(b).Hangs())
		switch {
		case !goesOn:
			s = stall{}
		case c.whyStallIsShared(b) == "" && c.otherSickBroker(b.ID) == "":
			s.aloneFor += elapsed
		}

		s.offset = offset
		s.isAbnormal = c.status(b).Stalled()
		collections.Put(&p.stalls, b.ID, s)
	}
}

// stalledBrokers returns the brokers that hang, or have applied no metadata for longer than some time.
func (c *cluster) stalledBrokers(longerThan time.Duration) (stalled []*image.Broker) {
	for b := range c.img.Brokers() {
		status := c.status(b)
		if isWatched(b) && (status.Hangs() || status.Paused > longerThan) {
			stalled = append(stalled, b)
		}
	}
	return stalled
}

// whyItMayServe returns "" if a stalled broker serves no client any more. Until then a demotion would do harm: the broker would
// not learn of it, keep its consumers waiting, and acknowledge acks=1 records that its successors never get.
//
// A disk that hangs under a follower stalls the metadata, but not the leaders on other disks. One that hangs under a leader
// ends all service, because each write blocks another request handler.
func (c *cluster) whyItMayServe(id int32) string {
	const harm = " A stalled broker does not learn of a demotion, and would strand them."
	if b, registered := c.img.Broker(id); !registered || !c.status(b).AnswersNothing {
		return "It is not known to have stopped answering, so it may still serve its clients." + harm
	}
	// A broker at its connection limit answers nothing on new connections either.
	if c.followersCopyFrom(id) {
		return "Its followers still copy new records from it, so it serves some clients." + harm
	}
	return ""
}

// followersCopyFrom reports whether any follower has lately been seen to copy records from a leader.
func (c *cluster) followersCopyFrom(leader int32) bool {
	return c.now.Sub(c.links.advancedUnder[leader]).Abs() <= maxAdvanceAge
}

// takesWrites reports whether followers still copy new records from a broker that applies no metadata.
func (c *cluster) takesWrites(id int32) bool {
	b, registered := c.img.Broker(id)
	onlyMetadataIsStuck := registered && c.status(b).Paused > 0 && !c.status(b).Hangs()
	return onlyMetadataIsStuck && c.followersCopyFrom(id)
}

// whyStallIsShared returns "" if other brokers run, and have all applied the record at which a broker has stopped. That shows
// that neither the controller nor the record is the cause.
func (c *cluster) whyStallIsShared(suspect *image.Broker) string {
	offset := c.liveness.MetadataOffset(suspect.ID, suspect.Epoch)
	restsOnMetadata := !c.status(suspect).Hangs()
	hasWitness := false
	for b := range c.img.Brokers() {
		if b.ID == suspect.ID || !isWatched(b) {
			continue
		}
		if restsOnMetadata && c.liveness.MetadataOffset(b.ID, b.Epoch) <= offset {
			return fmt.Sprintf("Broker %d is no further in the metadata log, so the cause may be the controller or a large change.", b.ID)
		}
		hasWitness = true
	}

	if !hasWitness {
		return "No other broker is running that could take over."
	}
	return ""
}
