package sim

import (
	"fmt"
	"time"

	"yakt/controller"
	"yakt/controller/image"
	"yakt/integration/linear/model"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// This file is a model of raft with terms, votes, log replication and commitment by a majority. It
// can pass to the log above it exactly those histories that hashicorp/raft can pass. A request and
// its response are one event. The network can only delay or lose that event as a whole.

// entry is one entry of raft's log.
type entry struct {
	serial   uint64
	term     int32
	kind     entryKind
	batch    records.Batch
	authors  []byte
	proposal *proposal // only for the process that made it
	members  *membership
}

type entryKind int8

const (
	entryNoop entryKind = iota // the first of every leader
	entryBarrier
	entryBatch
	entryMembers
)

// node is one controller: its directory and its process.
type node struct {
	w  *world
	id int32

	disk
	space

	up          bool
	incarnation int
	skew        time.Duration // of the wall clock
	impostor    *node         // runs a second cluster at this address, while the node is down
	lastLedTerm int32
	process
}

// disk is the directory of a node.
type disk struct {
	directory      int32 // number of directories that the node has lost
	term           int32
	voted          int32 // node that got the vote of this term; 0 is none
	log            []*entry
	snapshots      []snapshot
	startOffset    int64       // the metadata log on this node begins here
	memberEntries  []int       // indexes of the membership changes in log
	initialMembers *membership // before the first change
	removed        bool        // the node is not a member and must not start
}

// process is the state that a node loses when its process ends.
type process struct {
	pausedUntil    time.Duration // the whole process stands still
	busyUntil      time.Duration // the controller's run loop stands still, and raft goes on
	noSignalsUntil time.Duration // every signal to the controller is lost
	slowDiskUntil  time.Duration

	leading         bool
	transferring    bool           // this leader transfers its leadership
	leader          leaderAndEpoch // as published to the controller
	leaderSeen      time.Duration  // time of the last message from a leader
	electionTimeout time.Duration

	// Of a leader.
	firstOwnEntry int                     // index of its first entry
	match         map[int32]int           // length of the log that each follower shares with the leader
	lastResponse  map[int32]time.Duration // of each follower
	replicating   map[int32]bool          // followers with a scheduled message

	committed      int // number of entries known to be committed
	applied        int // number of entries applied
	appliedBatches int // number of batches of the oracle applied
	endOffset      int64
	seq            records.Sequence
	held           []*entry // the batches that seq holds back

	proposals  []*proposal     // not yet passed to raft
	unreported []*proposal     // the controller has no result yet, in the order of Append
	pending    map[string]bool // events scheduled by once

	waitingFetches []func() // each answers one

	nextSurvey time.Duration // see learnServedBrokers

	verifying int // calls of Verify without a result
	retry     retry
	guesses   guesses
	reported  []int32 // brokers that know lost records, by the controller's log
	// answersOtherProcess is set while the node answers a clone, or a process that knew lost records and has ended since.
	answersOtherProcess bool
	witnessed           witnessed

	ctl      *controller.Controller
	tasks    *scheduler
	notify   func()
	sessions brokerSessions
	compared *image.Image // the published image that was checked last
	reads    model.Reads
}

type leaderAndEpoch struct{ id, epoch int32 }

func newNode(w *world, id int32) *node {
	n := &node{w: w, id: id, disk: disk{initialMembers: founders}}
	n.leader.id = -1
	n.announce()
	return n
}

// after schedules an event of this process. A paused process runs it later, and an ended one never.
func (n *node) after(d time.Duration, run func()) {
	incarnation := n.incarnation
	n.w.serial++
	serial := n.w.serial
	var fire func()
	fire = func() {
		switch {
		case !n.up || n.incarnation != incarnation:
		case n.paused():
			n.w.schedule(n.pausedUntil, serial, fire) // with the old serial, to keep the order of events
		default:
			run()
		}
	}
	n.w.schedule(n.w.now+d, serial, fire)
}

// afterPause is after for raft's timers. When a paused process continues, they may run later than
// the requests that have waited.
func (n *node) afterPause(d time.Duration, run func()) {
	n.after(d, func() {
		if n.w.now == n.pausedUntil {
			n.after(n.w.between(0, 20*time.Millisecond), run)
			return
		}
		run()
	})
}

// once schedules an event unless one of the same name is already scheduled.
func (n *node) once(name string, d time.Duration, run func()) {
	if n.pending[name] {
		return
	}
	n.pending[name] = true
	n.after(d, func() {
		delete(n.pending, name)
		run()
	})
}

func (n *node) paused() bool { return n.w.now < n.pausedUntil }

// link is the connection from one node to another, in one direction.
type link struct{ from, to int32 }

// receives reports whether a message from m arrives at n now.
func (n *node) receives(m *node) bool {
	return n.up && m.up && !n.paused() && !m.paused() && !n.w.cut[link{m.id, n.id}]
}

// connected reports whether messages arrive in both directions now.
func (n *node) connected(m *node) bool { return n.receives(m) && m.receives(n) }

// startRaft starts a follower and its timers.
func (n *node) startRaft() {
	n.leader = leaderAndEpoch{-1, n.term}
	n.leaderSeen = n.w.now
	n.replicating = map[int32]bool{}
	n.electionTimeout = n.w.between(n.w.pace.election, 2*n.w.pace.election)
	n.electionTimer()
}

func (n *node) electionTimer() {
	n.afterPause(n.w.around(n.w.pace.election/4), func() {
		switch {
		case n.leading:
			n.checkLease()
		case n.w.now-n.leaderSeen > n.electionTimeout && n.members().votes(n):
			n.campaign(n.w.inject(campaignForced))
		}
		n.electionTimer()
	})
}

// checkLease makes a leader step down when it has not heard from a majority for a while.
func (n *node) checkLease() {
	lease := n.w.pace.election * 4 / 5
	if !n.Confirmed(lease) {
		n.w.tracef("node %d: lease of term %d ran out", n.id, n.term)
		n.w.count("leases lost")
		n.stepDown()
	}
}

// logUpToDate reports whether n's log allows n to lead m.
func (n *node) logUpToDate(m *node) bool {
	a, b := n.lastTerm(), m.lastTerm()
	return a > b || a == b && len(n.log) >= len(m.log)
}

func (n *node) lastTerm() int32 {
	if len(n.log) == 0 {
		return 0
	}
	return n.log[len(n.log)-1].term
}

// campaign asks for votes. Unless forced, it asks for pre-votes first, so that it does not disturb
// a leader.
func (n *node) campaign(forced bool) {
	n.leaderSeen = n.w.now
	n.electionTimeout = n.w.between(n.w.pace.election, 2*n.w.pace.election)
	if !n.members().votes(n) || !forced && !n.majority(n.getsPreVote) {
		return
	}
	term := n.term + 1
	if n.w.inject(termsSkipped) {
		term += int32(n.w.rand.IntN(3))
	}
	n.adoptTerm(term)
	n.voted = n.id
	votes, ok := n.requestVotes()
	if !ok {
		return
	}
	if !n.majority(func(m *node) bool { return votes[m] }) {
		n.w.tracef("node %d: not elected in term %d", n.id, n.term)
		return
	}
	n.lead()
}

// getsPreVote reports whether m would vote for n.
func (n *node) getsPreVote(m *node) bool {
	silent := n.w.now-m.leaderSeen > n.w.pace.election/2
	return n.connected(m) && n.logUpToDate(m) && !m.leading && silent && m.members().votes(n)
}

// requestVotes returns the voters whose vote reaches the candidate. It returns false if the
// candidate learns of a higher term.
func (n *node) requestVotes() (votes map[*node]bool, ok bool) {
	votes = map[*node]bool{}
	for _, m := range n.peers() {
		// A voter ignores even the term of a candidate that is not a voter.
		if !m.receives(n) || !n.members().votes(m) || !m.members().votes(n) {
			continue
		}
		if m.term > n.term {
			if n.receives(m) {
				n.adoptTerm(m.term)
				return nil, false
			}
			continue
		}
		m.adoptTerm(n.term)
		if (m.voted == 0 || m.voted == n.id) && n.logUpToDate(m) {
			m.voted = n.id
			votes[m] = n.receives(m) && !n.w.inject(voteLost)
		}
	}
	return votes, true
}

// election is the time at which a node won a term.
type election struct {
	term int32
	at   time.Duration
}

// lead makes an elected candidate the leader.
func (n *node) lead() {
	n.w.tracef("node %d: elected in term %d, log %d, committed %d", n.id, n.term, len(n.log), n.committed)
	n.w.count("elections")
	if other, ok := n.w.leaders[n.term]; ok {
		violate(invariant.OneLeaderPerEpoch, "node %d wins term %d, which node %d has already won", n.id, n.term, other)
	}
	n.w.leaders[n.term] = n.id
	n.w.elections = append(n.w.elections, election{n.term, n.w.now})
	n.leading, n.transferring, n.lastLedTerm = true, false, n.term
	n.match, n.lastResponse = map[int32]int{}, map[int32]time.Duration{}
	for _, m := range n.peers() {
		n.lastResponse[m.id] = n.w.now
	}
	n.firstOwnEntry = len(n.log)
	n.appendEntry(&entry{kind: entryNoop})
	n.signal()
}

// adoptTerm takes over a higher term and deposes a leader.
func (n *node) adoptTerm(term int32) {
	if term <= n.term {
		return
	}
	n.term, n.voted = term, 0
	n.leader = leaderAndEpoch{-1, term}
	if n.leading {
		n.stepDown()
	}
	n.signal()
}

// stepDown ends the leadership of this node. It reports an error for each own entry that is not
// committed, although the next leader may still commit it.
func (n *node) stepDown() {
	n.leading, n.transferring = false, false
	n.leaderSeen = n.w.now
	if n.leader.id == n.id {
		n.leader.id = -1
	}
	n.w.tracef("node %d: steps down in term %d", n.id, n.term)
	n.w.count("leaders deposed")
	for i, e := range n.log[n.applied:] {
		if n.isOwn(e) && (n.applied+i >= n.committed || n.w.inject(resultUnknown)) {
			n.resolve(e.proposal, errLeadershipLost)
		}
	}
	n.signal()
}

// isOwn reports whether the running process has proposed the entry.
func (n *node) isOwn(e *entry) bool {
	return e.proposal != nil && e.proposal.node == n && e.proposal.incarnation == n.incarnation
}

// appendEntry adds an entry to a leader's log and sends it to the followers.
func (n *node) appendEntry(e *entry) {
	n.w.serial++
	e.serial, e.term = n.w.serial, n.term
	n.extend(e)
	if len(n.members().voters) == 1 {
		n.once("commit", n.w.between(500*time.Microsecond, 3*time.Millisecond), func() {
			if n.leading {
				n.advanceCommit()
			}
		})
	}
	for _, m := range n.peers() {
		d := n.w.between(500*time.Microsecond, 6*time.Millisecond)
		n.replicateSoon(m, d)
		if n.w.steady { // the entry does not wait for a heartbeat that is already scheduled
			n.once(fmt.Sprint("replicate ", m.id), d, func() {
				if n.leading {
					n.replicate(m)
				}
			})
		}
	}
}

// replicateSoon schedules the next message to a follower unless one is scheduled.
func (n *node) replicateSoon(m *node, d time.Duration) {
	if n.replicating[m.id] || !n.members().contains(m) {
		return
	}
	n.replicating[m.id] = true
	n.afterPause(d, func() {
		n.replicating[m.id] = false
		if !n.leading {
			return
		}
		if n.w.inject(messageLate) || n.w.now < m.slowDiskUntil {
			n.replicateLate(m)
		} else {
			n.replicate(m)
		}
		if !n.leading {
			return
		}
		if len(m.log) < len(n.log) || m.committed < n.committed {
			n.replicateSoon(m, n.w.between(time.Millisecond, n.w.pace.election/6))
		} else {
			n.replicateSoon(m, n.w.around(n.w.pace.election/4))
		}
	})
}

// replicateLate sends the present log in a message that arrives late, perhaps after newer ones. By
// then the leader may be deposed, and the follower may have restarted.
func (n *node) replicateLate(m *node) {
	n.w.count("messages late")
	term, log, committed := n.term, n.log[:len(n.log):len(n.log)], n.committed
	n.after(n.w.between(0, n.w.pace.election), func() {
		if m.receives(n) && m.acceptLeader(n, term, log) {
			matching := m.matchingPrefix(log)
			n.acknowledge(m, term, matching)
			m.setCommitted(min(committed, matching))
		}
	})
}

// trailingEntries is the number of entries that raft keeps behind a snapshot. A follower that lacks
// more gets the snapshot.
const trailingEntries = 2000

// replicate sends entries or a checkpoint to a follower and handles the response.
func (n *node) replicate(m *node) {
	if !m.receives(n) || n.w.inject(messageLost) || !m.acceptLeader(n, n.term, n.log) {
		return
	}
	matching := m.matchingPrefix(n.log)
	newest := 0 // entries in the newest checkpoint
	if k := len(n.snapshots); k > 0 {
		newest = n.snapshots[k-1].applied
	}
	if newest > matching && (n.w.inject(checkpointSent) || len(n.log)-matching > trailingEntries) {
		n.installCheckpoint(m)
		matching = max(matching, newest)
	} else if count := len(n.log) - matching; count > 0 {
		if n.w.inject(entriesSplit) {
			count = 1 + n.w.rand.IntN(count)
		}
		m.extend(n.log[matching : matching+count]...)
		matching += count
	}
	n.acknowledge(m, n.term, matching)
	m.setCommitted(min(n.committed, matching))
}

// acceptLeader reports whether a follower accepts entries of a leader. It removes the entries that
// contradict the leader's log.
func (n *node) acceptLeader(leader *node, term int32, log []*entry) bool {
	if n.term > term {
		if leader.receives(n) {
			leader.adoptTerm(n.term)
		}
		return false
	}
	n.adoptTerm(term)
	n.leaderSeen = n.w.now
	if n.leader != (leaderAndEpoch{leader.id, term}) {
		n.leader = leaderAndEpoch{leader.id, term}
		n.signal()
	}
	if matching := n.matchingPrefix(log); matching < len(n.log) && matching < len(log) {
		lost := len(n.log) - matching
		n.w.tracef("node %d: node %d overwrites %d entries", n.id, leader.id, lost)
		n.w.stats["entries lost"] += lost
		n.truncate(matching)
	}
	return true
}

// matchingPrefix returns the number of entries that the node's log shares with a leader's.
func (n *node) matchingPrefix(log []*entry) int {
	i := min(n.committed, len(log))
	for i < len(n.log) && i < len(log) && n.log[i].term == log[i].term {
		if n.log[i].serial != log[i].serial {
			panic(fmt.Sprintf("model: entry %d of term %d on node %d is not its leader's", i, n.log[i].term, n.id))
		}
		i++
	}
	return i
}

// acknowledge handles the response of follower m to a message of the given term.
func (n *node) acknowledge(m *node, term int32, matching int) {
	if !n.leading || n.term != term || !n.receives(m) {
		return
	}
	n.match[m.id] = max(n.match[m.id], matching)
	n.lastResponse[m.id] = n.w.now
	n.advanceCommit()
}

// advanceCommit commits the entries that a majority has. The last of them must be of the leader's
// own term.
func (n *node) advanceCommit() {
	for length := len(n.log); length > n.committed; length-- {
		if n.log[length-1].term != n.term {
			return
		}
		if !n.majority(func(m *node) bool { return n.match[m.id] >= length }) {
			continue
		}
		before := n.committed
		n.w.commitEntries(n.log[:length])
		n.setCommitted(length)
		if k := len(n.memberEntries); k > 0 && n.memberEntries[k-1] >= before && n.memberEntries[k-1] < length {
			n.membersCommitted(n.members())
		}
		return
	}
}

// setCommitted raises the number of entries known to be committed.
func (n *node) setCommitted(committed int) {
	if committed <= n.committed {
		return
	}
	n.committed = committed
	n.applySoon()
}

// commitEntries extends the list of committed entries.
func (w *world) commitEntries(log []*entry) {
	last := min(len(log), len(w.committed)) - 1
	if last >= 0 && w.committed[last] != log[last] {
		violate(invariant.AcknowledgedSurvives,
			"a quorum commits an entry of term %d at index %d, expected the one of term %d committed before",
			log[last].term, last, w.committed[last].term)
	}
	for i := len(w.committed); i < len(log); i++ {
		w.committed = append(w.committed, log[i])
		w.oracle.commitEntry(log[i])
		if w.rewinds != nil {
			w.rewinds.recordCommit(w, log[i])
		}
	}
}
