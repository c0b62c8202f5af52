package health

import (
	"fmt"
	"slices"
)

// isNewReplica reports whether a broker has started its replica again in another log directory. Such a
// replica may be empty, so no election relies on it.
func (c *cluster) isNewReplica(p *partition, id int32) bool {
	return c.active.Brokers[id].NewDirectory && c.inMissingDirectory(p, id)
}

// onFailedDisk reports whether a replica is in a directory that its broker has lost and not replaced.
func (c *cluster) onFailedDisk(p *partition, id int32) bool {
	return c.inMissingDirectory(p, id) && !c.isNewReplica(p, id)
}

// waitsFor returns the brokers that have to return or catch up, in the memory of scratch. An offline
// partition does not wait for a new replica, whatever its ISR says.
func (c *cluster) waitsFor(p *partition, scratch []int32) []int32 {
	ids := p.missing(scratch[:0])
	if p.state != Offline {
		return ids
	}
	return slices.DeleteFunc(ids, func(id int32) bool { return c.isNewReplica(p, id) })
}

// describeNew returns a sentence for each new replica of a partition, each after a space.
func (c *cluster) describeNew(p *partition) string {
	text := ""
	for _, id := range p.Replicas {
		if !c.isNewReplica(p, id) {
			continue
		}
		b, _ := c.img.Broker(id)
		var dirs []string
		for _, dir := range b.LogDirs[:min(len(b.LogDirs), maxNamed)] {
			dirs = append(dirs, dir.String())
		}
		old, _ := p.Directory(id)
		text += fmt.Sprintf(" Broker %d no longer has log directory %v, and its replica in the new directory %s may be empty. "+
			"If the old disk still exists, restart the broker with it.",
			id, old, joined(dirs, "or"))
	}
	return text
}
