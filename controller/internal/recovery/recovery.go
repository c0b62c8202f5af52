// Package recovery gathers the evidence for the elections without a clean claim, which KIP-966 calls unclean recovery.
// It finds the partitions whose elections the plans have put off, asks their replicas for their logs, and keeps the time
// of each wait. Package bestlog has the rule that decides, and decision 38 the reasons.
//
// All that happens in rounds beside the writer, on the published image. No round waits for a broker.
//
//	recovery.go   the rounds
//	questions.go  asks the brokers, and asks again
//	access.go     which brokers can be asked at all
//	absences.go   which brokers have been fenced for too long to be waited for
//	cohorts.go    stores when each wait began, so that a failover does not prolong it
//	requests.go   holds an unclean ElectLeaders request until the replicas have answered
package recovery

import (
	"maps"
	"slices"
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/bestlog"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

const (
	// lastCall is the time that running brokers get to answer when an election becomes due again after its wait has ended.
	// The wait may have passed while the favorite or the controllers were down, so that nobody was asked.
	lastCall = 5 * time.Second
	// maxLastCalls keeps a favorite that crashes every few seconds from renewing that time for ever.
	maxLastCalls = 3
	// maxListed limits the partitions in a Report, which travels between controllers.
	maxListed = 500
)

// Recovery has the waits of one term of the active controller. Calls of Round must not overlap. Any goroutine may call the
// other methods.
type Recovery struct {
	timeout   time.Duration
	collector *brokerinfo.Collector
	access    *Access
	// turns has an element for each broker whose turn it is to be asked.
	turns chan struct{}

	// Only Round uses the next fields.

	// waits has the partitions that have had a contest since they lost their leader.
	waits    map[goals.Partition]*wait
	cohorts  cohorts
	absences absences
	// asking has the brokers whose reply is outstanding.
	asking map[int32]bool
	// rounds counts the calls of Round.
	rounds int

	// mu guards the fields below.
	mu sync.Mutex
	// replies has those that no round has read yet.
	replies []reply
	// requests has the ElectLeaders requests that are held.
	requests []*request
	// closed says that the term has ended.
	closed bool
	// undecided describes the first contests that the latest round has left without a leader, and numUndecided counts all.
	undecided    []query.Recovery
	numUndecided int
}

// wait is the state of one partition's election.
type wait struct {
	outage outage
	// seenInRound is the latest round that has found the outage to last.
	seenInRound int
	evidence    bestlog.Evidence
	questions   []question
	// cohort says when the wait began. It is nil until the metadata alone would have elected a leader.
	cohort *cohort
	// dueSince is since when that has been so in each round, for the same state of the partition.
	// dueInRound is the latest such round.
	dueSince   time.Time
	dueInRound int
	// lastCalls counts how often the election has become due after the end of the wait.
	lastCalls int
}

// New returns the state of a term that begins with an image. It goes on with the waits that are stored there.
func New(img *image.Image, timeout time.Duration, collector *brokerinfo.Collector, access *Access) *Recovery {
	r := &Recovery{
		timeout:   timeout,
		collector: collector,
		access:    access,
		turns:     make(chan struct{}, maxTurns),
		waits:     map[goals.Partition]*wait{},
		cohorts:   readCohorts(img),
		absences:  absences{},
		asking:    map[int32]bool{},
	}
	for _, c := range r.cohorts {
		for _, m := range c.members {
			// An outage is listed twice if a clock was ahead. The earlier time comes first.
			if m.lasts(img) && r.waits[m.Partition] == nil {
				_, p := m.Lookup(img)
				r.waitOf(m.Partition, p).cohort = c
			}
		}
	}
	return r
}

// waitOf returns the wait of a partition without a leader. Each outage gets a new one, and so has its whole time.
func (r *Recovery) waitOf(at goals.Partition, p *image.Partition) *wait {
	present := outage{at, p.LeaderEpoch}
	w := r.waits[at]
	if w == nil || w.outage != present {
		w = &wait{outage: present}
		r.waits[at] = w
	}
	w.seenInRound = r.rounds
	return w
}

// evidenceOf returns what is known about the logs of a partition with a contest, which has a wait from now on.
func (r *Recovery) evidenceOf(at goals.Partition, p *image.Partition) bestlog.Evidence {
	w := r.waitOf(at, p)
	w.evidence.LongGone = r.absences.before(w.outage, p.Replicas)
	return w.evidence
}

// Round reads the brokers' replies and sends the questions that are due. It returns the plan that elects the winners and
// stores the new waits, or nil if there is nothing to write. The next round must see the outcome of that plan.
func (r *Recovery) Round(published *plan.View) func(*plan.View) plan.Result {
	r.rounds++
	r.absences.update(published.Image, published.Now)
	r.readReplies(published)

	v := withEvidence(published, r.evidenceOf)
	due := dueQuestions{}
	winners, evidence := r.judge(v, due)
	r.judgeRequests(v, due)
	r.ask(v, due)
	r.forgetEndedWaits(v.Image)

	stored := r.cohorts.records(v.Image, v.Now)
	if len(winners) == 0 && len(stored) == 0 {
		return nil
	}

	elections := func(head *plan.View) plan.Result {
		result := plan.ElectByLogs(head, winners)
		result.Records = append(result.Records, stored...)
		return result
	}
	return informed(elections, evidence)
}

// forgetEndedWaits drops the waits whose outage is over.
func (r *Recovery) forgetEndedWaits(img *image.Image) {
	maps.DeleteFunc(r.waits, func(_ goals.Partition, w *wait) bool {
		return w.seenInRound != r.rounds && !w.outage.lasts(img)
	})
}

// judge returns the partitions whose contests have a winner, with their evidence. It collects the questions for the others.
func (r *Recovery) judge(v *plan.View, due dueQuestions) (winners []image.Place, evidence evidenceCopy) {
	evidence = evidenceCopy{}
	var listed []query.Recovery
	total := 0
	plan.EachContest(v, nil, func(p bestlog.Contested) {
		w := r.waits[p.At] // EachContest has called evidenceOf through the view.
		contest := p.Contest

		var deadline time.Time
		if contest.Favorite != records.NoLeader {
			if w.evidence.FirstFavorite == nil {
				w.evidence.FirstFavorite = new(contest.Favorite)
			}
			deadline = r.keepTime(w, p.State, v.Now)

			// A controller that is overloaded must not take its own delay for the silence of a broker.
			if w.evidence.Patience == bestlog.ForNone && w.lastCalls < maxLastCalls && w.owesAttempt(v.Image, contest) {
				w.evidence.Patience = bestlog.ForRunning
				deadline = v.Now.Add(lastCall) // An estimate, for the report.
			}
			contest.Patience = w.evidence.Patience
		}
		verdict := contest.Decide()
		if verdict.Leader != records.NoLeader {
			winners = append(winners, image.Place{Topic: p.Topic.Name, Partition: p.At.ID})
			evidence[p.At] = w.evidence
			return
		}

		r.collectQuestions(v, w, p, due)
		total++
		if len(listed) < maxListed {
			listed = append(listed, describe(p, verdict, deadline))
		}
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	r.undecided = listed
	r.numUndecided = total
	return winners, evidence
}

// describe says for a Report what an election waits for.
func describe(p bestlog.Contested, verdict bestlog.Verdict, deadline time.Time) query.Recovery {
	described := query.Recovery{TopicID: p.At.Topic, Partition: p.At.ID, Awaited: verdict.Awaited, Logs: p.Contest.DescribeLogs()}
	if !verdict.Indefinite {
		described.Until = deadline
	}
	return described
}

// keepTime notes that the metadata alone would elect a leader now. It sets the patience of the wait, and returns its end.
// The wait begins once for each outage, so a favorite that keeps crashing does not prolong it.
func (r *Recovery) keepTime(w *wait, p *image.Partition, now time.Time) (deadline time.Time) {
	// A time in the future comes from a clock that is or was wrong, and must not prolong the wait either.
	if w.cohort == nil || w.cohort.began.After(now) {
		w.cohort = r.cohorts.join(w.outage, now)
	}
	deadline = w.cohort.began.Add(r.timeout)

	wasDue := w.dueInRound > 0 && w.dueInRound == r.rounds-1 && w.evidence.PartitionEpoch == p.PartitionEpoch
	if (!wasDue && w.lastCalls < maxLastCalls) || w.dueSince.After(now) {
		w.dueSince = now
		if now.After(deadline) {
			w.lastCalls++
		}
	}
	w.dueInRound = r.rounds
	w.evidence.PartitionEpoch = p.PartitionEpoch

	endOfLastCall := w.dueSince.Add(min(lastCall, r.timeout))
	switch {
	case now.Before(deadline):
		w.evidence.Patience = bestlog.ForAll
	case now.Before(endOfLastCall):
		w.evidence.Patience = bestlog.ForRunning
		deadline = endOfLastCall
	default:
		w.evidence.Patience = bestlog.ForNone
	}
	return deadline
}

// evidenceCopy has the evidence about some partitions for the writer. Later rounds replace its lists, and never change them.
// The key has the topic's id, so that the answers do not count for a new topic with the same name and the same epochs.
type evidenceCopy map[goals.Partition]bestlog.Evidence

func (copies evidenceCopy) of(at goals.Partition, _ *image.Partition) bestlog.Evidence {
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
func withEvidence(v *plan.View, evidence func(goals.Partition, *image.Partition) bestlog.Evidence) *plan.View {
	copied := *v
	copied.Inquiry = &bestlog.Inquiry{Standing: v.Inquiry.Standing, Evidence: evidence}
	return &copied
}

// Report returns what the elections wait for, and which brokers of an image cannot be asked.
// The caller must not change the lists of awaited brokers.
func (r *Recovery) Report(img *image.Image) *query.Recoveries {
	report := &query.Recoveries{Unaskable: r.access.obstacles(img)}

	r.mu.Lock()
	defer r.mu.Unlock()
	report.Total = r.numUndecided
	report.Partitions = slices.Clone(r.undecided)
	return report
}
