package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// An election by the logs must be no worse than one by the metadata alone, as Apache's controller holds it: its winner
// has no worse log, and it comes at most the recovery timeout later.

// recoveryAPI is the name of the operation that elects by the logs.
const recoveryAPI = "UncleanRecovery"

// lastChance is what an election may take after the timeout, if it becomes possible anew or another controller takes
// over. Running brokers then get five seconds to answer.
const lastChance = 7 * time.Second

// electionWait is the time for which a partition without a leader could have had one. A time of 0 has not come yet.
type electionWait struct {
	// firstDue is when the metadata first allowed an election.
	firstDue time.Duration
	// deadline is set once a controller has had the time to store the start of the wait.
	deadline time.Duration
	// dueSince is since when the election has been possible without a break, for the controller of one term.
	dueSince time.Duration
	term     int32
}

// leaderByMetadata returns the replica that would win an election without a clean claim, if nobody looked at the logs.
func leaderByMetadata(img *image.Image, p *image.Partition, rules topicRules) int32 {
	for _, id := range slices.Concat(candidates(img, p, topicRules{}), candidates(img, p, rules)) {
		if replicaOnline(img, p, id) {
			return id
		}
	}
	return records.NoLeader
}

// watchOfflinePartitions counts the partitions without a leader in a round, and checks that their waits end.
func (w *world) watchOfflinePartitions() {
	img := w.oracle.head.Stable()
	img.EachPartitionOfBroker(records.NoLeader, func(t *image.Topic, id int32, p *image.Partition) bool {
		w.count("rounds of offline partitions")
		w.checkWait(img, partitionKey{t.ID, id}, p, w.oracle.rulesOf(img, t.Name))
		return true
	})
}

func (w *world) checkWait(img *image.Image, key partitionKey, p *image.Partition, rules topicRules) {
	wait := &w.pastOf(key).wait
	n := w.leader()
	working := n != nil && n.ctl.Active() && w.now >= n.pausedUntil

	// Unclean elections also wait for a broker that seems to have crashed, and pass over copies of the balancer.
	rules.unclean = rules.unclean && working && n.guesses.awaitsUntil == 0 && w.moves == nil
	due := leaderByMetadata(img, p, rules) != records.NoLeader
	if due {
		wait.firstDue = cmp.Or(wait.firstDue, w.now)
	}
	if !due || !working {
		wait.dueSince = 0
		return
	}

	if wait.dueSince == 0 || wait.term != n.term {
		wait.dueSince = w.now
		wait.term = n.term
	}
	if wait.deadline == 0 && w.now-wait.dueSince >= 2*time.Second {
		wait.deadline = wait.dueSince + w.recoveryTimeout
	}
	if w.now-wait.dueSince > lastChance && w.now > wait.deadline+lastChance {
		violate("waits-for-logs-end", "%s could have had a leader at %v, and has none at %v", w.describePartition(key), wait.firstDue, w.now)
	}
}

// endWait counts the wait that an election ends.
func (c *changeCheck) endWait() {
	w := c.o.w
	wait := &w.pastOf(c.key()).wait
	if c.api == recoveryAPI {
		waited := w.now - cmp.Or(wait.firstDue, w.now)
		w.count("elections by the logs")
		w.stats["rounds waited for logs"] += int(waited / round)
		if waited >= w.recoveryTimeout-time.Second {
			w.count("waits that ran out")
		}
	}
	*wait = electionWait{}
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
	if c.client == electCommand && (displaced.hidesLastEpoch(c.key()) || winner.hidesLastEpoch(c.key())) {
		return // That command then takes the likeliest log, and tells the operator so.
	}

	w.count("leaders displaced by better logs")
	was, is := displaced.storage.replica(c.key()), winner.storage.replica(c.key())
	if was != nil && (is == nil || compareLogs(is, was) < 0) {
		c.fail("no-worse-log-wins", fmt.Sprintf("broker %d, with %d records up to epoch %d", id, len(was.log), was.lastEpoch()))
	}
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
