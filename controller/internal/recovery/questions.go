package recovery

// This file asks the brokers for their logs. Each broker has one goroutine at most, so a silent one hardly delays another.
// A broker opens its listeners only some time after it is unfenced, so the first questions often fail.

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
)

const (
	// maxPartitionsPerRequest keeps the work of a broker for one request well below its timeout.
	maxPartitionsPerRequest = 2000

	// maxTurns is the number of brokers that are asked at once. The requests and responses of hundreds would take the
	// processors from the quorum. A turn lasts at most twice what its questions cost the controller, even if its broker has
	// yet to answer. A fixed time would let slow brokers with a few questions each delay all elections by seconds.
	maxTurns         = 2
	turnPerPartition = 10 * time.Microsecond

	// The pause before a question is repeated is a tenth of the time for which it has been in vain, within these limits.
	retryDivisor  = 10
	minRetryPause = 200 * time.Millisecond
	maxRetryPause = 30 * time.Second
)

// question says when one process of a broker was asked about a partition, and has not described its log.
type question struct {
	broker      int32
	brokerEpoch int64
	first, last time.Time
	// failed says that an attempt has ended.
	failed bool
}

// subject is a partition about which a broker is asked.
type subject struct {
	brokerinfo.Subject
	// wait may have ended when the reply comes. The answer then goes nowhere, and not to the next outage.
	wait *wait
	// partitionEpoch is the state for which the answer counts.
	partitionEpoch int32
}

// dueQuestions has the partitions about which a round asks each broker.
type dueQuestions map[int32][]subject

// reply is the result of asking a broker.
type reply struct {
	// broker is the process for which the answers count.
	broker *image.Broker
	// subjects is nil if the question only checks the access.
	subjects []subject
	// answers is in the order of subjects. After an error it has only the first ones.
	answers []brokerinfo.LogAnswer
	err     error
}

// collectQuestions adds a partition to the questions for each unfenced broker whose log is unknown.
func (r *Recovery) collectQuestions(v *plan.View, w *wait, p bestlog.Contested, due dueQuestions) {
	for _, replica := range p.Contest.Replicas {
		if replica.Log != nil {
			continue
		}
		b, registered := v.Image.Broker(replica.Broker)
		if registered && r.mayAsk(b) && w.noteQuestion(b, v.Now) {
			due[b.ID] = append(due[b.ID], subject{brokerinfo.NewSubject(p.Topic, p.At.ID, p.State), w, p.State.PartitionEpoch})
		}
	}
}

// mayAsk reports whether a broker has a process that may be listening, and has replied to all earlier questions.
func (r *Recovery) mayAsk(b *image.Broker) bool { return !b.Fenced && !b.Manual() && !r.asking[b.ID] }

// noteQuestion notes that a broker is asked now. It returns false instead if it is too early to ask again.
func (w *wait) noteQuestion(b *image.Broker, now time.Time) bool {
	q := w.questionTo(b)
	if q == nil {
		w.forgetQuestion(b.ID)
		w.questions = append(w.questions, question{broker: b.ID, brokerEpoch: b.Epoch, first: now, last: now})
		return true
	}

	pause := min(max(q.last.Sub(q.first)/retryDivisor, minRetryPause), maxRetryPause)
	if now.Sub(q.last).Abs() < pause {
		return false
	}
	q.last = now
	return true
}

// questionTo returns the open question to a process of a broker, or nil.
func (w *wait) questionTo(b *image.Broker) *question {
	for i, q := range w.questions {
		if q.broker == b.ID && q.brokerEpoch == b.Epoch {
			return &w.questions[i]
		}
	}
	return nil
}

// owesAttempt reports whether a log is unknown only because the controller has yet to finish its first attempt.
func (w *wait) owesAttempt(img *image.Image, contest *bestlog.Contest) bool {
	return slices.ContainsFunc(contest.Replicas, func(r bestlog.Replica) bool {
		if r.Log != nil || !r.Expected || !r.CanLead {
			return false
		}
		b, _ := img.Broker(r.Broker)
		q := w.questionTo(b)
		return q == nil || !q.failed
	})
}

func (w *wait) forgetQuestion(broker int32) {
	w.questions = slices.DeleteFunc(w.questions, func(q question) bool { return q.broker == broker })
}

// ask sends the questions of a round, and then the checks of access that are due.
func (r *Recovery) ask(v *plan.View, due dueQuestions) {
	img := v.Image
	for _, id := range slices.Sorted(maps.Keys(due)) { // A simulation must be repeatable.
		b, _ := img.Broker(id)
		r.asking[id] = true
		r.collector.Runner.Go(func() { r.deliver(r.askForLogs(img, b, due[id])) })
	}

	if img.NumBrokers() < 2 {
		return // No logs will ever be compared.
	}
	for b := range img.Brokers() {
		if !r.mayAsk(b) || !r.access.takeCheck(b, v.Now) {
			continue
		}
		img.EachPartitionOfBroker(b.ID, func(t *image.Topic, id int32, _ *image.Partition) bool {
			r.asking[b.ID] = true
			r.collector.Runner.Go(func() { r.deliver(r.checkAccess(img, b, goals.Partition{Topic: t.ID, ID: id})) })
			return false // Any partition will do.
		})
	}
}

// askForLogs asks a broker, and waits for it.
func (r *Recovery) askForLogs(img *image.Image, b *image.Broker, subjects []subject) reply {
	partitions := make([]brokerinfo.Subject, len(subjects))
	for i, s := range subjects {
		partitions[i] = s.Subject
	}

	r.turns <- struct{}{}
	endTurn := sync.OnceFunc(func() { <-r.turns })
	timer := time.AfterFunc(time.Duration(len(partitions))*turnPerPartition, endTurn)
	defer timer.Stop()
	defer endTurn()

	result := reply{broker: b, subjects: subjects}
	for some := range slices.Chunk(partitions, maxPartitionsPerRequest) {
		answers, err := r.collector.Logs(img, b.ID, some)
		if err != nil {
			result.err = err
			break
		}
		result.answers = append(result.answers, answers...)
	}
	return result
}

// checkAccess asks a broker about a partition only to see whether it answers, and waits for it.
func (r *Recovery) checkAccess(img *image.Image, b *image.Broker, at goals.Partition) reply {
	answer, err := r.collector.CheckAccess(img, b.ID, at)
	if err != nil {
		return reply{broker: b, err: err}
	}
	return reply{broker: b, answers: []brokerinfo.LogAnswer{answer}}
}

// deliver leaves a reply for the next round.
func (r *Recovery) deliver(result reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replies = append(r.replies, result)
}

// readReplies turns the replies since the last round into evidence.
func (r *Recovery) readReplies(v *plan.View) {
	r.mu.Lock()
	replies := r.replies
	r.replies = nil
	r.mu.Unlock()

	for _, result := range replies {
		delete(r.asking, result.broker.ID)
		r.access.note(v, result)

		for i, s := range result.subjects {
			if q := s.wait.questionTo(result.broker); q != nil {
				q.failed = true // An answer with the log removes the question.
			}
			if i < len(result.answers) {
				s.wait.addAnswer(result.broker, s.partitionEpoch, &result.answers[i])
			}
		}
	}
}

// addAnswer replaces the answer of a broker. b and partitionEpoch are the states for which it was asked.
func (w *wait) addAnswer(b *image.Broker, partitionEpoch int32, told *brokerinfo.LogAnswer) {
	answer := bestlog.Answer{
		Broker: b.ID, BrokerEpoch: b.Epoch, PartitionEpoch: partitionEpoch,
		TailStart: told.TailStart, Unfinished: told.Unfinished, Refused: told.Refused, NoLog: told.NoLog,
	}
	if told.Err == nil || told.Unfinished {
		answer.SetLog(told.Log)
	}
	if told.Err == nil {
		w.forgetQuestion(b.ID)
	}

	// A failed attempt to narrow the epochs must not cost the log, which an election at the end of the wait would use.
	describesSameLog := func(a bestlog.Answer) bool { return a.Holds(b, partitionEpoch) && a.Log() != nil }
	if answer.Log() == nil && !answer.NoLog && slices.ContainsFunc(w.evidence.Answers, describesSameLog) {
		return
	}

	// The writer may be reading the old list.
	answers := make([]bestlog.Answer, 0, len(w.evidence.Answers)+1)
	for _, other := range w.evidence.Answers {
		if other.Broker != b.ID {
			answers = append(answers, other)
		}
	}
	w.evidence.Answers = append(answers, answer)
}
