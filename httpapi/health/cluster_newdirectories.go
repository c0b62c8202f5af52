package health

// This file is about replicas whose log directory, as the metadata names it, is no longer one of their broker's
// (KIP-858). There are two cases, with different remedies:
//
//   - The disk has failed, and the replica is offline until the disk is repaired.
//   - The broker has started the replica again in another directory, as after the replacement of the disk. Such a
//     new replica may be empty. If it were elected, the other replicas would truncate their logs to match it, so no
//     election relies on it. See docs/design/elections.md#a-replica-in-a-new-directory-cannot-lead.

import (
	"fmt"

	"github.com/dustin/go-humanize/english"
)

// inMissingDirectory reports whether a replica is in a directory that its broker no longer has. It is false if the
// broker is not registered.
func (c *cluster) inMissingDirectory(p *partition, broker int32) bool {
	b := c.hosts.at(broker).registration
	if b == nil {
		return false
	}

	dir, assigned := p.Directory(broker)
	return !assigned || !b.HasOnlineDir(dir)
}

// isNewReplica reports whether a broker has started its replica again in another log directory. The partition still
// names the old directory then. The active controller tells this from a failed disk, which only heartbeats report.
func (c *cluster) isNewReplica(p *partition, broker int32) bool {
	return c.hosts.at(broker).hasNewDirectory && c.inMissingDirectory(p, broker)
}

// newReplicas returns the brokers that have started their replica of a partition again in another log directory.
func (c *cluster) newReplicas(p *partition) []int32 {
	return filter(p.Replicas, func(broker int32) bool { return c.isNewReplica(p, broker) })
}

// onFailedDisk reports whether a replica is in a directory that its broker has lost and not replaced.
func (c *cluster) onFailedDisk(p *partition, broker int32) bool {
	return c.inMissingDirectory(p, broker) && !c.isNewReplica(p, broker)
}

// describeNewReplicas explains each new replica of a partition. Each explanation begins with a space, so the result
// can be appended to a sentence.
func (c *cluster) describeNewReplicas(p *partition) string {
	text := ""
	for _, broker := range c.newReplicas(p) {
		// The metadata does not say which of the broker's directories has the replica now.
		b, _ := c.img.Broker(broker)
		var newDirs []string
		for _, dir := range atMost(maxNamed, b.LogDirs) {
			newDirs = append(newDirs, dir.String())
		}

		oldDir, _ := p.Directory(broker)
		text += fmt.Sprintf(" Broker %d no longer has log directory %v, and its replica in the new directory %s may be empty. "+
			"If the old disk still exists, restart the broker with it.",
			broker, oldDir, english.WordSeries(newDirs, "or"))
	}
	return text
}
