package sim

import (
	"cmp"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// An election by the logs must wait long enough, and no longer. The checks in this file take both limits from the
// manual, and apply them to what the brokers really do:
//
//   - A broker that is down gets one timeout.
//   - One that runs gets two.
//   - With unclean elections off, one that has registered and is recovering its logs gets the longer timeout for that.
//     Within it, the broker has one timeout to answer after its recovery.
//   - All count from when the metadata first allowed an election. If one becomes possible later than that, running
//     brokers get a last call of a few seconds, a bounded number of times.

const (
	// lastCall is the most that an election may take beyond its limit under one controller.
	lastCall = 7 * time.Second
	// allLastCalls is the most that it may take beyond its limit in all, while a controller could hold it.
	allLastCalls = 5 * lastCall
	// promptAnswer is the time in which a healthy broker answers a controller that has just begun to ask.
	promptAnswer = 2 * time.Second
	// repeatedQuestion is the time in which a controller asks again. Its last request may have been lost, and must time out first.
	repeatedQuestion = 25 * time.Second
	// requestsPerLog is the most requests that it takes to learn about one of the short logs here.
	requestsPerLog = 8
)

// electionWait is the time for which a partition without a leader could have had one. A time of 0 has not come yet.
type electionWait struct {
	// offlineSince is when the partition lost its leader.
	offlineSince time.Duration
	// firstDue is when the metadata first allowed an election.
	firstDue time.Duration
	// stored is the latest time from which the limits count. It is set once a controller has had the time to store one.
	stored time.Duration
	// dueSince is since when the election has been possible without a break, for the controller of one term.
	dueSince time.Duration
	term     int32
	// lateStarts counts how often dueSince was set after the first timeout.
	lateStarts int
	// justified is the latest time at which some replica was within its limit.
	justified time.Duration
	// overdue is for how long a controller could have held the election since then.
	overdue time.Duration
}

// availability has the latest rounds in which a broker could not have told a controller about its logs at once.
type availability struct {
	deaf     time.Duration // it could not have answered at all
	sluggish time.Duration // it ran, but was deaf or slow
	starting time.Duration // it had registered, and had not opened its listener yet
}

// noteAvailability runs in each round.
func (b *broker) noteAvailability() {
	now := b.w.now
	deaf := !b.listens() || b.rejectsLogins() || b.fenced || b.starved || now < b.cutUntil
	if deaf {
		b.last.deaf = now
	}
	if b.state == brokerRunning && (deaf || b.handicaps.overload+b.handicaps.coldDisk > 0) {
		b.last.sluggish = now
	}
	if b.state == brokerRunning && !b.opened() {
		b.last.starting = now
	}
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
	limit := w.longestWait(img, p, rules)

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
		if w.now-wait.firstDue > w.recoveryTimeout-lastCall {
			wait.lateStarts++
		}
	}
	if wait.stored == 0 && w.now-wait.dueSince >= 2*time.Second {
		wait.stored = wait.dueSince
	}
	if wait.stored == 0 || w.now <= wait.stored+limit {
		wait.justified = w.now
		wait.overdue = 0
		return
	}

	wait.overdue += round
	if w.now-max(wait.dueSince, wait.justified) > lastCall || wait.overdue > allLastCalls {
		violate("waits-for-logs-end", "%s could have had a leader at %v, and has none at %v; expected a wait of at most %v",
			w.describePartition(key), wait.firstDue, w.now, limit)
	}
}

// longestWait returns the limit that applies to a partition now. A controller needs some time to notice a change.
func (w *world) longestWait(img *image.Image, p *image.Partition, rules topicRules) time.Duration {
	limit := w.recoveryTimeout
	for _, id := range p.Replicas {
		b := w.broker(id)
		// A dead broker seems to run until its session ends, and none ends while controllers crash more often than that.
		registered, found := img.Broker(id)
		seemsToRun := found && !registered.Fenced && !b.runsAsRegistered(img)

		switch {
		case w.now-b.last.starting <= w.recoveryTimeout+w.pace.session && !rules.unclean:
			limit = max(limit, w.logRecoveryTimeout)
		case w.now-b.last.sluggish <= repeatedQuestion || seemsToRun:
			limit = max(limit, 2*w.recoveryTimeout)
		}
	}
	return limit
}

// missedTheWait reports whether an election may go ahead now without knowing the broker's log.
func (b *broker) missedTheWait(wait *electionWait) bool {
	w := b.w
	waited := w.now - wait.firstDue + time.Second
	if wait.firstDue == 0 || waited < w.recoveryTimeout {
		return false
	}

	work := requestsPerLog * b.handicaps.overload
	if w.obstacles.noFetch {
		work += b.handicaps.coldDisk // No other request shows an epoch.
	}
	asked := w.now - cmp.Or(wait.dueSince, w.now)
	couldHaveAnswered := min(asked, w.now-b.last.deaf) >= repeatedQuestion+work

	untroubled := b.state == brokerRunning && w.now > b.troubledUntil && w.now-b.registeredAt > promptAnswer
	answersAtOnce := untroubled && work == 0 && !b.lacksRoute() && !b.rejectsLogins()
	deniedSecondTimeout := untroubled && !b.fenced && waited+lastCall < 2*w.recoveryTimeout
	deniedLastCall := answersAtOnce && !b.fenced && asked < promptAnswer && wait.lateStarts <= 1

	// The end of its recovery must not end the wait for a broker, since it opens its listener only afterwards.
	justRecovered := b.recoversUntil > 0 && answersAtOnce && (!b.opened() || w.now-b.listensFrom < promptAnswer)
	recovers := untroubled && b.recoversLogs() || justRecovered
	deniedRecovery := recovers && waited+lastCall < w.logRecoveryTimeout

	return !couldHaveAnswered && !deniedSecondTimeout && !deniedLastCall && !deniedRecovery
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
