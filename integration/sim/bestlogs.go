package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// An election by the logs must be no worse than one by the metadata alone, as Apache's controller holds it: its winner
// has no worse log. waits.go checks how much later it comes.

// recoveryAPI is the name of the operation that elects by the logs.
const recoveryAPI = "UncleanRecovery"

// leaderByMetadata returns the replica that would win an election without a clean claim, if nobody looked at the logs.
func leaderByMetadata(img *image.Image, p *image.Partition, rules topicRules) int32 {
	for _, id := range slices.Concat(candidates(img, p, topicRules{}), candidates(img, p, rules)) {
		if replicaOnline(img, p, id) {
			return id
		}
	}
	return records.NoLeader
}

// checkNoWorseLog compares the winner of an election without a clean claim with the choice by the metadata.
func (c *changeCheck) checkNoWorseLog(now *image.Image) {
	w := c.o.w
	id := leaderByMetadata(now, &c.before, topicRules{unclean: c.rules.unclean || c.uncleanRequested()})
	if id == records.NoLeader || id == c.record.Leader || c.api != recoveryAPI && c.api != "ElectLeaders" {
		return
	}

	displaced, winner := w.broker(id), w.broker(c.record.Leader)
	if !displaced.runsAsRegistered(now) || !winner.runsAsRegistered(now) {
		return // A log may have changed since its broker has answered.
	}
	hasClaim := slices.Contains(candidates(now, &c.before, topicRules{}), id)
	if !hasClaim && (w.moves != nil || w.now < displaced.troubledUntil) {
		return // Any unclean election may pass over a broker that is impaired or demoted.
	}
	returnedLater := displaced.listensFrom > max(winner.listensFrom, w.pastOf(c.key()).wait.offlineSince+listenDelay)
	if !hasClaim && returnedLater && c.api == recoveryAPI {
		return // By the metadata alone, the winner would have led before the other one was back. No operator elects that early.
	}
	if c.client == electCommand && (displaced.hidesLastEpoch(c.key()) || winner.hidesLastEpoch(c.key())) {
		return // That command then takes the likeliest log, and tells the operator so.
	}

	w.count("leaders displaced by better logs")
	was, is := displaced.storage.replica(c.key()), winner.storage.replica(c.key())
	if was != nil && (is == nil || isWorse(is, was)) {
		c.fail(invariant.NoWorseLogWins, fmt.Sprintf("broker %d, with %d records up to epoch %d", id, len(was.log), was.lastEpoch()))
	}
}

// isWorse reports whether log a is worse than b. A log without records has nothing to lose, so whatever its epoch, it is
// worse than one that ends later.
func isWorse(a, b *replica) bool {
	switch {
	case !a.retainsRecords() && len(a.log) < len(b.log):
		return true
	case !b.retainsRecords() && len(b.log) < len(a.log):
		return false
	}
	return compareLogs(a, b) < 0
}

// compareLogs orders logs by their last epochs, and then by their lengths.
func compareLogs(a, b *replica) int {
	return cmp.Or(cmp.Compare(a.lastEpoch(), b.lastEpoch()), cmp.Compare(len(a.log), len(b.log)))
}

// mayWaitForLogs reports whether the controller may hold a request while it asks replicas. Later ones then overtake it.
func (k *call) mayWaitForLogs() bool {
	req, elects := k.request.(*kmsg.ElectLeadersRequest)
	return elects && req.ElectionType == 1 && k.node.w.recoveryTimeout > 0
}
