// Package recovery gathers the evidence for the elections without a clean claim, which KIP-966 calls unclean recovery.
// It finds the partitions whose elections the plans have put off, asks their replicas for their logs, and keeps the time
// of each wait. Package bestlog has the rule that decides, and decision 38 the reasons.
//
// All that happens in rounds beside the writer, on the published image. No round waits for a broker.
//
//	recovery.go   the rounds
//	brokers.go    whether an election waits for a broker; access.go, absences.go and startups.go gather the evidence
//	limits.go     how long it waits
//	cohorts.go    stores when each wait began, so that a failover does not prolong it
//	questions.go  asks the brokers, and asks again
//	requests.go   holds an unclean ElectLeaders request until the replicas have answered
package recovery

import (
	"maps"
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

// maxListed limits the partitions in a Report, which travels between controllers.
const maxListed = 500

// Config has what a Recovery needs of the controller. Any goroutine may call its functions.
type Config struct {
	Limits
	Collector *brokerinfo.Collector
	// Condition says whether a broker serves.
	Condition func(*image.Broker, time.Time) query.Condition
	// CanAsk returns an error if the settings allow no question to a broker.
	CanAsk func(*image.Broker) error
}

// Recovery has the waits of one term of the active controller. Calls of Round must not overlap. Any goroutine may call the
// other methods.
type Recovery struct {
	cfg Config
	// turns has an element for each broker whose turn it is to be asked.
	turns chan struct{}

	// Only Round uses the next fields.

	// waits has the partitions that have had a contest since they lost their leader.
	waits    map[goals.Partition]*wait
	cohorts  cohorts
	absences absences
	// asking has the processes whose last reply is outstanding.
	asking map[process]bool
	// rounds counts the calls of Round.
	rounds int

	// mu guards the fields below. Only Round changes access and startups, so it may read them without mu.
	mu       sync.Mutex
	access   map[int32]*access
	startups startups
	// replies has those that no round has read yet.
	replies []reply
	// requests has the ElectLeaders requests that are held.
	requests []*request
	// closed says that the term has ended.
	closed bool
	// undecided has the first contests that the latest round has left without a leader, and numUndecided counts all.
	undecided    []undecided
	numUndecided int
}

// wait is the state of one partition's election.
type wait struct {
	outage outage
	// seenInRound is the latest round that has found the outage to last.
	seenInRound int
	evidence    bestlog.Evidence
	questions   []question
	clock
}

// undecided is a contest without a winner, for a Report.
type undecided struct {
	at       goals.Partition
	contest  *bestlog.Contest
	outcome  bestlog.Outcome
	deadline time.Time
}

// New returns the state of a term that begins with an image. It goes on with the waits that are stored there.
func New(cfg Config, img *image.Image, now time.Time) *Recovery {
	r := &Recovery{
		cfg:      cfg,
		turns:    make(chan struct{}, maxTurns),
		waits:    map[goals.Partition]*wait{},
		cohorts:  readCohorts(img),
		absences: absences{},
		asking:   map[process]bool{},
		access:   map[int32]*access{},
		startups: readStartups(img, now),
	}
	for _, c := range r.cohorts {
		for _, m := range c.members {
			if !m.lasts(img) {
				continue
			}
			// The earliest cohort of an outage has the start of its wait. Each later one stands for a last call.
			if w := r.waitOf(m); w.began.IsZero() {
				w.began = c.began
			} else {
				w.lastCalls++
			}
		}
	}
	return r
}

// waitOf returns the wait of an outage. Each outage of a partition gets a new one, and so has its whole time.
func (r *Recovery) waitOf(o outage) *wait {
	w := r.waits[o.Partition]
	if w == nil || w.outage != o {
		w = &wait{outage: o}
		r.waits[o.Partition] = w
	}
	w.seenInRound = r.rounds
	return w
}

// eachContest is plan.EachContest with the evidence of the waits. Each partition with a contest has a wait from now on.
func (r *Recovery) eachContest(v *plan.View, requested func(image.Place) bool, yield func(*wait, bestlog.Contested)) {
	var current *wait // The plan asks for the evidence of a partition just before it yields its contest.
	evidenceOf := func(at goals.Partition, p *image.Partition) bestlog.Evidence {
		current = r.waitOf(outage{at, p.LeaderEpoch})
		current.evidence.LongGone = r.absences.before(current.outage, p.Replicas)
		return current.evidence
	}
	plan.EachContest(withEvidence(v, evidenceOf), requested, func(p bestlog.Contested) { yield(current, p) })
}

// Round reads the brokers' replies and sends the questions that are due. It returns the plan that elects the winners and
// stores the new waits, or nil if there is nothing to write. The next round must see the outcome of that plan.
func (r *Recovery) Round(v *plan.View) func(*plan.View) plan.Result {
	r.rounds++
	r.observeBrokers(v.Image, v.Now)
	r.readReplies(v.Now)

	due := dueQuestions{}
	winners, evidence := r.judge(v, due)
	r.judgeRequests(v, due)
	r.ask(v, due)
	r.forgetEndedWaits(v.Image)

	stored := r.cohorts.records(v.Image, v.Now)
	if record := r.startups.record(v.Image, r.cohorts.anyToStore(v.Now)); record != nil {
		stored = append(stored, record)
	}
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
	var listed []undecided
	total := 0
	r.eachContest(v, nil, func(w *wait, p bestlog.Contested) {
		var outcome bestlog.Outcome
		var deadline time.Time
		if p.Contest.Favorite == records.NoLeader {
			outcome = p.Contest.Decide()
		} else {
			outcome, deadline = r.decideInTime(w, p, v.Now)
			if w.evidence.FirstFavorite == nil {
				w.evidence.FirstFavorite = new(p.Contest.Favorite)
			}
		}

		if outcome.Leader != records.NoLeader {
			winners = append(winners, image.Place{Topic: p.Topic.Name, Partition: p.At.ID})
			evidence[p.At] = w.evidence
			return
		}

		longestPause := maxRetryPause
		if outcome.Indefinite {
			deadline = time.Time{}
			longestPause = maxIdleRetryPause
		}
		r.collectQuestions(v, w, p, longestPause, due)
		total++
		if len(listed) < maxListed {
			listed = append(listed, undecided{at: p.At, contest: p.Contest.Clone(), outcome: outcome, deadline: deadline})
		}
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	r.undecided = listed
	r.numUndecided = total
	return winners, evidence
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
	r.mu.Lock()
	report := &query.Recoveries{Total: r.numUndecided, Unaskable: r.obstacles(img)}
	listed := r.undecided
	r.mu.Unlock()

	for _, u := range listed {
		report.Partitions = append(report.Partitions, u.describe())
	}
	return report
}

// describe says what an election waits for.
func (u undecided) describe() query.Recovery {
	described := query.Recovery{
		TopicID: u.at.Topic, Partition: u.at.ID, Awaited: u.outcome.Awaited, Until: u.deadline, Logs: u.contest.DescribeLogs(),
	}
	described.ForStartup = u.outcome.LastStage == bestlog.ForStarting
	for _, replica := range u.contest.Replicas {
		if replica.Log == nil && !replica.Expected {
			described.Skipped = append(described.Skipped, replica.Broker)
		}
	}
	return described
}
