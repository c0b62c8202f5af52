package elections

// This file and its family gather the evidence for the elections without a clean claim, which KIP-966 calls unclean recovery.
// They find the partitions whose elections the plans have put off, ask their replicas for their logs, and keep the time
// of each wait. Package bestlog has the rule that decides, and
// docs/design/elections.md#unclean-recovery-elects-the-best-log the reasons.
//
// All that happens in rounds beside the writer, on the published image. No round waits for a broker.
//
//	recovery_brokers.go       whether an election waits for a broker; recovery_reachability.go has its history in this term
//	recovery_departures.go    how long a broker counts as having just left an ISR
//	recovery_timeout.go       how long an election waits
//	recovery_logrequests.go   asks the brokers, and asks again
//	recovery_electleaders.go  holds an unclean ElectLeaders request until the replicas have answered or their sessions have ended
//	recovery_restored.go      what is added for the partitions that wait after a restore
//	recovery_report.go        tells operators what the elections wait for
//	recovery_obsolete.go      deletes what older releases have stored

import (
	"maps"
	"slices"
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/records"
)

// RecoveryConfig has what a Recovery needs of the controller. Any goroutine may call its functions.
type RecoveryConfig struct {
	// Timeout is how long an election waits for a replica that is not required.
	Timeout time.Duration
	// Limit is how long it waits for a required replica that is down, starting or unread. With 0 there is no limit.
	Limit time.Duration

	Collector *brokerinfo.Collector
	// Describe returns what the controller knows about a broker.
	Describe func(*image.Broker, time.Time) report.BrokerStatus
	// CanAsk returns an error if the settings allow no request to a broker.
	CanAsk func(*image.Broker) error
	// AccessTo returns the result of this controller's test of its access to a broker's logs.
	AccessTo func(broker int32) transport.Access
}

// Recovery has the waits of one term of the active controller. Calls of Round must not overlap. Any goroutine may call the
// other methods.
type Recovery struct {
	cfg RecoveryConfig
	// turns has an element for each broker whose turn it is to be asked.
	turns chan struct{}

	// Only Round uses the next fields.

	// waits has the partitions that have had an election since they lost their leader.
	waits map[image.PartitionKey]*wait
	// asking has the processes whose last reply is outstanding.
	asking map[process]bool
	// departures says since when the rounds have seen each mark of a broker that has left an ISR.
	departures map[stored.Departure]uptime
	// rounds counts the calls of Round, and lastRound is the time of the latest.
	rounds    int
	lastRound time.Time
	uptime    uptime
	// obsoleteGone says that a round has found no obsolete keys. Only an older release writes them, so none appear in this term.
	obsoleteGone bool

	// mu guards the fields below. Only Round changes access, so it may read that without mu.
	mu     sync.Mutex
	access map[int32]*reachability
	// replies has those that no round has read yet.
	replies []reply
	// held has the ElectLeaders requests that wait for the brokers' answers.
	held []*heldRequest
	// closed says that the term has ended.
	closed bool
	// undecided has the elections that the latest round has left without a leader.
	undecided undecidedElections
}

// outage is one time for which a partition has no leader.
type outage struct {
	image.PartitionKey
	leaderEpoch int32
}

// lasts reports whether an image shows the outage.
func (o outage) lasts(img *image.Image) bool {
	_, p := o.Lookup(img)
	return p != nil && !p.HasLeader() && p.LeaderEpoch == o.leaderEpoch
}

// wait is the state of one partition's election.
type wait struct {
	outage outage
	// seenInRound is the latest round that has found the outage to last.
	seenInRound int
	evidence    bestlog.Evidence
	logRequests []logRequest
	timers
}

// NewRecovery returns the state of a term that begins now.
func NewRecovery(cfg RecoveryConfig, now time.Time) *Recovery {
	return &Recovery{
		cfg:       cfg,
		turns:     make(chan struct{}, maxTurns),
		waits:     map[image.PartitionKey]*wait{},
		asking:    map[process]bool{},
		lastRound: now,
		access:    map[int32]*reachability{},
	}
}

// waitOf returns the wait of an outage. Each outage of a partition gets a new one, and so has its whole time.
func (r *Recovery) waitOf(o outage) *wait {
	w := r.waits[o.PartitionKey]
	if w == nil || w.outage != o {
		w = &wait{outage: o}
		r.waits[o.PartitionKey] = w
	}
	w.seenInRound = r.rounds
	return w
}

// eachElection is plan.EachContest with the evidence of the waits. Each partition with an election has a wait from now on.
func (r *Recovery) eachElection(v *plan.View, requested func(image.Place) bool, yield func(*wait, bestlog.PendingElection)) {
	var current *wait // The plan asks for the evidence of a partition just before it yields its election.
	evidenceOf := func(at image.PartitionKey, p *image.Partition) bestlog.Evidence {
		current = r.waitOf(outage{at, p.LeaderEpoch})
		return current.evidence
	}
	plan.EachContest(withEvidence(v, evidenceOf), requested, func(p bestlog.PendingElection) { yield(current, p) })
}

// Round reads the brokers' replies and sends the requests that are due. It returns the plan that elects the winners and
// updates the stored marks, or nil if there is nothing to write. The next round must see the outcome of that plan.
func (r *Recovery) Round(v *plan.View) func(*plan.View) plan.Result {
	r.advanceClock(v.Now)
	r.observeBrokers(v.Image, v.Now)
	r.observeDepartures(v)
	r.readReplies(v.Now)

	due := dueRequests{}
	winners, evidence := r.judge(v, due)
	r.judgeHeld(v, due)
	r.ask(v, due)
	r.forgetEndedWaits(v.Image)

	r.obsoleteGone = r.obsoleteGone || len(deleteObsolete(v.Image)) == 0
	expired := r.expiredDepartures(v)
	needsCleanUp := !r.obsoleteGone || len(pruneMarks(v, expired)) > 0
	if len(winners) == 0 && !needsCleanUp {
		return nil
	}

	elections := func(head *plan.View) plan.Result {
		result := plan.ElectByLogs(head, winners)
		if needsCleanUp {
			// A partition may have fallen below its minimum since this round, so only the head shows which marks can go.
			result.Records = slices.Concat(result.Records, pruneMarks(head, expired), deleteObsolete(head.Image))
		}
		return result
	}
	return informed(elections, evidence)
}

// pruneMarks returns the records that delete the marks which no election needs any more.
func pruneMarks(v *plan.View, expired []stored.Departure) []records.Record {
	return append(plan.PruneLastKnownELR(v).Records, plan.PruneRecentISR(v, expired).Records...)
}

// forgetEndedWaits drops the waits whose outage is over.
func (r *Recovery) forgetEndedWaits(img *image.Image) {
	maps.DeleteFunc(r.waits, func(_ image.PartitionKey, w *wait) bool {
		return w.seenInRound != r.rounds && !w.outage.lasts(img)
	})
}

// judge returns the partitions whose elections have a winner, with their evidence. It collects the requests for the others.
func (r *Recovery) judge(v *plan.View, due dueRequests) (winners []image.Place, evidence evidenceCopy) {
	evidence = evidenceCopy{}
	var undecided undecidedElections
	r.eachElection(v, nil, func(w *wait, p bestlog.PendingElection) {
		var outcome bestlog.Outcome
		var left time.Duration
		if p.Election.DefaultCandidate == records.NoLeader {
			outcome = p.Election.Decide()
		} else {
			outcome, left = r.decideInTime(w, p.Election)
			if w.evidence.FirstCandidate == nil {
				w.evidence.FirstCandidate = new(p.Election.DefaultCandidate)
			}
		}

		if outcome.Leader != records.NoLeader {
			winners = append(winners, image.Place{Topic: p.Topic.Name, Partition: p.At.ID})
			evidence[p.At] = w.evidence
			return
		}

		var deadline time.Time
		maxBackoff := maxIdleBackoff
		if left > 0 {
			deadline = v.Now.Add(left)
			maxBackoff = maxTimedBackoff
		}
		r.collectRequests(v, w, p, maxBackoff, due)
		undecided.add(p, outcome, deadline)
		undecided.restored.add(p, outcome, w.evidence)
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	r.undecided = undecided
	return winners, evidence
}

// evidenceCopy has the evidence about some partitions for the writer. Later rounds replace its lists, and never change them.
// The key has the topic's id, so that the answers do not count for a new topic with the same name and the same epochs.
type evidenceCopy map[image.PartitionKey]bestlog.Evidence

func (copies evidenceCopy) of(at image.PartitionKey, _ *image.Partition) bestlog.Evidence {
	return copies[at]
}

// informed returns a plan of which each step has some evidence in its view.
func informed(step func(*plan.View) plan.Result, evidence evidenceCopy) func(*plan.View) plan.Result {
	return func(v *plan.View) plan.Result {
		result := step(withEvidence(v, evidence.of))
		if result.Rest != nil {
			result.Rest = informed(result.Rest, evidence)
		}
		return result
	}
}

// withEvidence returns a copy of a view, with evidence about the logs.
func withEvidence(v *plan.View, evidence func(image.PartitionKey, *image.Partition) bestlog.Evidence) *plan.View {
	copied := *v
	copied.Inquiry = &bestlog.Inquiry{Status: v.Inquiry.Status, Evidence: evidence}
	return &copied
}
