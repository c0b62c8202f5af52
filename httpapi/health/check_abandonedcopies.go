package health

// This file checks for abandoned copies: the folders of moves between a broker's disks that can no longer end. Only an operator can
// remove one, and must do so before the broker's next start.

import (
	"fmt"
	"slices"
)

// checkAbandonedCopies warns of the abandoned copies of all brokers.
func (c *cluster) checkAbandonedCopies(checks *checkList) {
	found := c.findAbandonedCopies(func(int32) bool { return true })
	checks.add("BROKER_COPY_ABANDONED", Warning, found, summarizeAbandonedCopies(found), found.remedyForAll(RemoveCopy))
}

// checkStopWithAbandonedCopy fails if a broker that stops has an abandoned copy. A rolling restart would not remove it.
func (c *cluster) checkStopWithAbandonedCopy(checks *checkList, stopping []int32) {
	found := c.findAbandonedCopies(func(broker int32) bool { return slices.Contains(stopping, broker) })
	fix := found.remedyForAll(RemoveCopy).withHint("If no other check objects, it is safe to stop for that.")
	checks.add("COPY_BLOCKS_RESTART", Failure, found, summarizeAbandonedCopies(found), fix)
}

// findAbandonedCopies returns the folders on some brokers. No response has the random id in a folder's name.
func (c *cluster) findAbandonedCopies(includes func(broker int32) bool) (found finding) {
	if c.active.Watch == nil {
		return found
	}
	for _, abandoned := range c.active.Watch.AbandonedCopies {
		if !includes(abandoned.Broker) {
			continue
		}
		detail := fmt.Sprintf("a folder in %.255s, of a topic that you may not describe", abandoned.Path)
		if c.sight.Topic(abandoned.Topic) {
			detail = fmt.Sprintf("%.255s/%s-%d.*-future", abandoned.Path, abandoned.Topic, abandoned.Partition)
		}
		found.addNode(kindBroker, abandoned.Broker, detail)
	}
	return found
}

func summarizeAbandonedCopies(found finding) string {
	return found.subjectWith("has", "have") + " the folder of an abandoned move between disks, which must be removed before the next start."
}
