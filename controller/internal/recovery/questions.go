package recovery

// This file asks the brokers for their logs. Each process has one goroutine at most, so a silent one hardly delays another.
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
	// The longer one is for the waits without a deadline, which can last for days.
	retryDivisor      = 10
	minRetryPause     = 200 * time.Millisecond
	maxRetryPause     = 2 * time.Second
	maxIdleRetryPause = 30 * time.Second

	// maxRequestTimeout is the longest time that a request gets.
	maxRequestTimeout = 20 * time.Second

	// refusalPeriod is how long a broker must keep refusing a question before the election does without its answer.
	// A single login can fail while the broker loads its credentials.
	refusalPeriod = 10 * time.Second
)

// process is one registration of a broker.
type process struct {
	broker int32
	epoch  int64
}

func processOf(b *image.Broker) process { return process{b.ID, b.Epoch} }

// question says when a process was asked about a partition, and has not described its log.
type question struct {
	process
	first, last time.Time
	// refusedSince is the time of the first refusal since which there was nothing else, or zero.
	refusedSince time.Time
}

// subject is a partition about which a broker is asked.
type subject struct {
	brokerinfo.Subject
	// wait may have ended when the reply comes. The answer then goes nowhere, and not to the next outage.
	wait *wait
	// partitionEpoch is the state for which the answer counts.
	partitionEpoch int32
	// inVain is how long ago the process was first asked about it.
	inVain time.Duration
}

// dueQuestions has the partitions about which a round asks each broker.
type dueQuestions map[int32][]subject

// reply is a part of what a broker has answered. The next round calls it.
type reply func(now time.Time)

// collectQuestions adds a partition to the questions for each unfenced broker whose log is not fully known.
func (r *Recovery) collectQuestions(v *plan.View, w *wait, p bestlog.Contested, longestPause time.Duration, due dueQuestions) {
	for _, replica := range p.Contest.Replicas {
		if replica.Log != nil && !replica.Unfinished {
			continue
		}
		b, registered := v.Image.Broker(replica.Broker)
		if !registered || !r.mayAsk(b) {
			continue
		}

		q := w.questionTo(b, v.Now)
		pause := min(max(q.last.Sub(q.first)/retryDivisor, minRetryPause), longestPause)
		sinceLast := v.Now.Sub(q.last).Abs()
		if sinceLast < pause {
			continue
		}
		if sinceLast > pause+refusalPeriod/2 {
			q.refusedSince = time.Time{} // A time in which nobody has asked does not show that the broker keeps refusing.
		}

		q.last = v.Now
		s := subject{brokerinfo.NewSubject(p.Topic, p.At.ID, p.State), w, p.State.PartitionEpoch, v.Now.Sub(q.first)}
		due[b.ID] = append(due[b.ID], s)
	}
}

// mayAsk reports whether a broker has a process that may be listening, and has replied to all earlier questions.
func (r *Recovery) mayAsk(b *image.Broker) bool {
	return !b.Fenced && !b.Manual() && !r.asking[processOf(b)]
}

// questionTo returns the open question to a process of a broker. If there is none, it opens one.
func (w *wait) questionTo(b *image.Broker, now time.Time) *question {
	for i := range w.questions {
		if w.questions[i].process == processOf(b) {
			return &w.questions[i]
		}
	}
	w.forgetQuestion(b.ID)
	w.questions = append(w.questions, question{process: processOf(b), first: now})
	return &w.questions[len(w.questions)-1]
}

func (w *wait) forgetQuestion(broker int32) {
	w.questions = slices.DeleteFunc(w.questions, func(q question) bool { return q.broker == broker })
}

// ask sends the questions of a round, and then the checks of access that are due.
func (r *Recovery) ask(v *plan.View, due dueQuestions) {
	img := v.Image
	for _, id := range slices.Sorted(maps.Keys(due)) { // A simulation must be repeatable.
		b, _ := img.Broker(id)
		r.inBackground(b, func() { r.askForLogs(img, b, due[id]) })
	}

	if img.NumBrokers() < 2 {
		return // No logs will ever be compared.
	}
	for b := range img.Brokers() {
		if !r.mayAsk(b) || !r.access[b.ID].isCheckDue(v.Now) || r.cfg.CanAsk(b) != nil {
			continue
		}
		img.EachPartitionOfBroker(b.ID, func(t *image.Topic, id int32, _ *image.Partition) bool {
			r.updateAccess(b, func(a *access) { a.noteCheck(v.Now) })
			timeout := requestTimeout(r.access[b.ID].failingFor(v.Now))
			r.inBackground(b, func() { r.checkAccess(img, b, goals.Partition{Topic: t.ID, ID: id}, timeout) })
			return false // Any partition will do.
		})
	}
}

// inBackground runs some requests to a broker, which gets no others until a round has read all their replies.
func (r *Recovery) inBackground(b *image.Broker, requests func()) {
	r.asking[processOf(b)] = true
	r.cfg.Collector.Runner.Go(func() {
		requests()
		r.deliver(func(time.Time) { delete(r.asking, processOf(b)) })
	})
}

// askForLogs asks a broker, and waits for it. It delivers each answer as soon as that is final.
func (r *Recovery) askForLogs(img *image.Image, b *image.Broker, subjects []subject) {
	r.turns <- struct{}{}
	endTurn := sync.OnceFunc(func() { <-r.turns })
	timer := time.AfterFunc(time.Duration(len(subjects))*turnPerPartition, endTurn)
	defer timer.Stop()
	defer endTurn()

	for len(subjects) > 0 {
		some := subjects[:min(len(subjects), maxPartitionsPerRequest)]
		if _, err := r.cfg.Collector.Logs(r.queryFor(img, b, some)); err != nil {
			r.deliver(func(now time.Time) { r.readFailure(b, subjects, err, now) })
			return
		}
		subjects = subjects[len(some):]
	}
}

// queryFor returns the query about some partitions, which delivers its answers.
func (r *Recovery) queryFor(img *image.Image, b *image.Broker, subjects []subject) brokerinfo.LogsQuery {
	query := brokerinfo.LogsQuery{Image: img, Broker: b.ID}
	query.Subjects = make([]brokerinfo.Subject, len(subjects))
	for i, s := range subjects {
		query.Subjects[i] = s.Subject
		query.Timeout = max(query.Timeout, requestTimeout(s.inVain))
	}

	query.Progress = func(indexes []int, answers []brokerinfo.LogAnswer) {
		r.deliver(func(now time.Time) {
			r.updateAccess(b, (*access).noteAnswer)
			for _, i := range indexes {
				subjects[i].read(b, &answers[i], now)
			}
		})
	}
	return query
}

// requestTimeout returns the limit of a request whose earlier attempts have been in vain for some time. It grows, so that
// a slow broker is heard in the end.
func requestTimeout(inVain time.Duration) time.Duration {
	return min(max(inVain.Truncate(time.Second), brokerinfo.LogsTimeout), maxRequestTimeout)
}

// readFailure notes that a broker has not answered about some partitions at all.
func (r *Recovery) readFailure(b *image.Broker, subjects []subject, err error, now time.Time) {
	r.updateAccess(b, func(a *access) { a.noteFailure(err, now) })
	failure := brokerinfo.LogAnswer{Err: err, Refused: brokerinfo.IsRefusal(err)}
	for _, s := range subjects {
		s.read(b, &failure, now)
	}
}

// checkAccess asks a broker about a partition only to see whether it answers, and waits for it.
func (r *Recovery) checkAccess(img *image.Image, b *image.Broker, at goals.Partition, timeout time.Duration) {
	answer, err := r.cfg.Collector.CheckAccess(img, b.ID, at, timeout)
	r.deliver(func(now time.Time) {
		if err != nil {
			r.updateAccess(b, func(a *access) { a.noteFailure(err, now) })
		} else {
			r.updateAccess(b, func(a *access) { a.noteCheckAnswer(answer, now) })
		}
	})
}

// updateAccess changes what is known about the way to a broker, unless another process has replaced it.
func (r *Recovery) updateAccess(b *image.Broker, update func(*access)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.access[b.ID]; a != nil && a.epoch == b.Epoch {
		update(a)
	}
}

// deliver leaves a reply for the next round.
func (r *Recovery) deliver(result reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replies = append(r.replies, result)
}

// readReplies turns the replies since the last round into evidence.
func (r *Recovery) readReplies(now time.Time) {
	r.mu.Lock()
	replies := r.replies
	r.replies = nil
	r.mu.Unlock()

	for _, read := range replies {
		read(now)
	}
}

// read turns what a process has told about the partition into evidence.
func (s *subject) read(b *image.Broker, told *brokerinfo.LogAnswer, now time.Time) {
	w := s.wait
	i := slices.IndexFunc(w.questions, func(q question) bool { return q.process == processOf(b) })
	if i < 0 {
		return // A later process of the broker has been asked meanwhile.
	}
	keepsRefusing := w.questions[i].noteRefusal(told.Refused, now)
	if told.Err == nil {
		w.forgetQuestion(b.ID)
	}

	answer := bestlog.Answer{NoLog: told.NoLog}
	switch {
	case told.Err == nil || told.Unfinished:
		answer.SetLog(told.Log)
		answer.TailStart = told.TailStart
		answer.Unfinished = told.Unfinished
	case !told.NoLog:
		// A failed attempt must not cost an unfinished answer, which an election at the end of the wait would use.
		answer = *w.evidence.AnswerOf(b, s.partitionEpoch)
		if answer.Refused == keepsRefusing {
			return
		}
	}

	answer.Refused = keepsRefusing
	answer.Unfinished = answer.Unfinished && !keepsRefusing
	answer.Broker, answer.BrokerEpoch, answer.PartitionEpoch = b.ID, b.Epoch, s.partitionEpoch
	w.setAnswer(answer)
}

// noteRefusal notes whether the latest attempt was refused, and reports whether that has lasted for the refusalPeriod.
func (q *question) noteRefusal(refused bool, now time.Time) (keepsRefusing bool) {
	switch {
	case !refused:
		q.refusedSince = time.Time{}
	case q.refusedSince.IsZero():
		q.refusedSince = now
	}
	return refused && now.Sub(q.refusedSince) >= refusalPeriod
}

// setAnswer replaces the answer of a broker, in a new list. The writer or a Report may be reading the old one.
func (w *wait) setAnswer(answer bestlog.Answer) {
	answers := make([]bestlog.Answer, 0, len(w.evidence.Answers)+1)
	for _, other := range w.evidence.Answers {
		if other.Broker != answer.Broker {
			answers = append(answers, other)
		}
	}
	w.evidence.Answers = append(answers, answer)
}
