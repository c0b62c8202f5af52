package health

// This file checks for abandoned copies: the folders of moves between a broker's disks that can no longer end. Only an operator can
// remove one, and must do so before the broker's next start.

import (
	"fmt"
	"slices"
)

var brokerCopyAbandonedCheck = definition{
	code: "BROKER_COPY_ABANDONED", severity: Warning,
	meaning: `A move between a broker's disks cannot end, because the replica's disk has failed during the copy. The unfinished copy
		remains in a folder whose name ends with {-future}. The check lists that folder, with {*} for the random id in its name.`,
	action: `Stop the broker, move the folder out of its log directory, and only then start the broker again. If the disk has yet to be
		replaced, do both in one stop. Keep the folder until all replicas of its partition are in sync.
		The check also clears if the replica moves to another broker.`,
}

func (c *cluster) checkAbandonedCopies(checks *checkList) {
	found := c.findAbandonedCopies(func(int32) bool { return true })
	checks.add(brokerCopyAbandonedCheck, found, summarizeAbandonedCopies(found), found.remedyForAll(RemoveCopy))
}

var copyBlocksRestartCheck = definition{
	code: "COPY_BLOCKS_RESTART", severity: Failure,
	meaning: `A broker that would stop has {BROKER_COPY_ABANDONED}, so it must not simply be restarted.`,
	action:  `If no other check objects, stop the broker, move the listed folder out of its log directory, and start the broker.`,
}

// checkStopWithAbandonedCopy fails if a broker that stops has an abandoned copy. A rolling restart would not remove it.
func (c *cluster) checkStopWithAbandonedCopy(checks *checkList, stopping []int32) {
	found := c.findAbandonedCopies(func(broker int32) bool { return slices.Contains(stopping, broker) })
	fix := found.remedyForAll(RemoveCopy).withHint("If no other check objects, it is safe to stop for that.")
	checks.add(copyBlocksRestartCheck, found, summarizeAbandonedCopies(found), fix)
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
