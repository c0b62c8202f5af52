package elections

// This file asks the brokers for their logs. Each process has one goroutine at most, so a silent one hardly delays another.
// A broker opens its listeners only some time after it is unfenced, so the first requests often fail.

import (
	"maps"
	"slices"
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/plan"
	"yakt/controller/transport"
)

const (
	// maxPartitionsPerRequest keeps the work of a broker for one request well below its timeout.
	maxPartitionsPerRequest = 2000

	// maxTurns is the number of brokers that are asked at once. The requests and responses of hundreds would take the
	// processors from the quorum. A turn lasts at most twice what its requests cost the controller, even if its broker has
	// yet to answer. A fixed time would let slow brokers with a few requests each delay all elections by seconds.
	maxTurns         = 2
	turnPerPartition = 10 * time.Microsecond

	// The backoff before a request is repeated is a tenth of the time for which it has been failing, within these limits.
	// The longer one is for the waits without a deadline, which can last for days.
	backoffDivisor  = 10
	minBackoff      = 200 * time.Millisecond
	maxTimedBackoff = 2 * time.Second
	maxIdleBackoff  = 30 * time.Second

	// maxRequestTimeout is the longest time that a request gets, apart from the allowance for a broker that is known to be slow.
	maxRequestTimeout = 20 * time.Second

	// refusalPeriod is how long a broker must keep refusing a request before an election does without a log that is not required.
	// A single login can fail while the broker loads its credentials.
	refusalPeriod = 10 * time.Second
)

// process is one registration of a broker.
type process struct {
	broker int32
	epoch  int64
}

func processOf(b *image.Broker) process { return process{b.ID, b.Epoch} }

// logRequest says when a process was asked about a partition, and has not described its log.
type logRequest struct {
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
	// failingFor is how long ago the process was first asked about it.
	failingFor time.Duration
}

// dueRequests has the partitions about which a round asks each broker.
type dueRequests map[int32][]subject

// reply is a part of what a broker has answered. The next round calls it.
type reply func(now time.Time)

// collectRequests adds a partition to the requests for each unfenced broker whose log is not fully known.
func (r *Recovery) collectRequests(v *plan.View, w *wait, p bestlog.PendingElection, maxBackoff time.Duration, due dueRequests) {
	for _, replica := range p.Election.Replicas {
		if replica.Log != nil && !replica.Unfinished && !p.Election.NeedsEpochOf(replica) {
			continue
		}
		b, registered := v.Image.Broker(replica.Broker)
		if !registered || !r.mayAsk(b) {
			continue
		}

		req := w.requestTo(b, v.Now)
		backoff := min(max(req.last.Sub(req.first)/backoffDivisor, minBackoff), maxBackoff)
		sinceLast := v.Now.Sub(req.last).Abs()
		if sinceLast < backoff {
			continue
		}
		if sinceLast > backoff+refusalPeriod/2 {
			req.refusedSince = time.Time{} // A time in which nobody has asked does not show that the broker keeps refusing.
		}

		req.last = v.Now
		s := subject{brokerinfo.NewSubject(p.Topic, p.At.ID, p.State), w, p.State.PartitionEpoch, v.Now.Sub(req.first)}
		due[b.ID] = append(due[b.ID], s)
	}
}

// mayAsk reports whether a broker has a process that may be listening, and has replied to all earlier requests.
func (r *Recovery) mayAsk(b *image.Broker) bool {
	return !b.Fenced && !b.Manual() && !r.asking[processOf(b)]
}

// requestTo returns the open request to a process of a broker. If there is none, it opens one.
func (w *wait) requestTo(b *image.Broker, now time.Time) *logRequest {
	for i := range w.logRequests {
		if w.logRequests[i].process == processOf(b) {
			return &w.logRequests[i]
		}
	}
	w.forgetRequest(b.ID)
	w.logRequests = append(w.logRequests, logRequest{process: processOf(b), first: now})
	return &w.logRequests[len(w.logRequests)-1]
}

func (w *wait) forgetRequest(broker int32) {
	w.logRequests = slices.DeleteFunc(w.logRequests, func(req logRequest) bool { return req.broker == broker })
}

// ask sends the requests of a round.
func (r *Recovery) ask(v *plan.View, due dueRequests) {
	img := v.Image
	for _, id := range slices.Sorted(maps.Keys(due)) { // A simulation must be repeatable.
		b, _ := img.Broker(id)
		r.inBackground(b, func() { r.askForLogs(img, b, due[id]) })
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
			r.deliver(func(now time.Time) { readFailure(b, subjects, err, now) })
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
		query.Timeout = max(query.Timeout, requestTimeout(s.failingFor))
	}
	query.Timeout += r.cfg.Collector.ReachabilityIn(img, b.ID).Allowance()

	restore := img.Restore()
	query.Progress = func(indexes []int, answers []brokerinfo.LogAnswer) {
		r.deliver(func(now time.Time) {
			describesLog := false
			for _, i := range indexes {
				subjects[i].read(b, &answers[i], now)
				subjects[i].wait.recordInPlace(b, &answers[i], restore)
				describesLog = describesLog || answers[i].Err == nil
			}
			if describesLog {
				r.updateAccess(b, func(a *reachability) { a.recordDescription(r.uptime) })
			}
		})
	}

	responses := 0
	query.Responded = func() {
		responses++
		beginsAttempt := responses == 1
		r.deliver(func(time.Time) {
			r.updateAccess(b, func(a *reachability) { a.recordPartialResponse(beginsAttempt, r.uptime) })
		})
	}
	return query
}

// requestTimeout returns the limit of a request whose earlier attempts have been failing for some time. It grows, so that
// a slow broker is heard in the end.
func requestTimeout(failingFor time.Duration) time.Duration {
	return min(max(failingFor.Truncate(time.Second), brokerinfo.LogsTimeout), maxRequestTimeout)
}

// readFailure records that a broker has not answered about some partitions at all.
func readFailure(b *image.Broker, subjects []subject, err error, now time.Time) {
	failure := brokerinfo.LogAnswer{Err: err, Refused: transport.IsRefusal(err)}
	for _, s := range subjects {
		s.read(b, &failure, now)
	}
}

// updateAccess changes what is known about the way to a broker, unless another process has replaced it.
func (r *Recovery) updateAccess(b *image.Broker, update func(*reachability)) {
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

// read turns what a process has said about the partition into evidence.
func (s *subject) read(b *image.Broker, response *brokerinfo.LogAnswer, now time.Time) {
	w := s.wait
	i := slices.IndexFunc(w.logRequests, func(req logRequest) bool { return req.process == processOf(b) })
	if i < 0 {
		return // A later process of the broker has been asked meanwhile.
	}
	keepsRefusing := w.logRequests[i].recordRefusal(response.Refused, now)
	refusesTheRest := response.Refused && response.Unfinished // A broker that has begun to answer has its credentials.
	refused := keepsRefusing || refusesTheRest
	if response.Err == nil && !response.Log.InDoubt() { // A log without its epoch may be asked for again, after the backoff.
		w.forgetRequest(b.ID)
	}

	answer := bestlog.Answer{NoLog: response.NoLog, DiskFailed: response.DiskFailed}
	switch {
	case response.Err == nil || response.Unfinished:
		answer.SetLog(response.Log)
		answer.TailStart = response.TailStart
		answer.Unfinished = response.Unfinished
	case !response.NoLog:
		// A failed attempt must not cost an unfinished answer, which an election at the end of the wait would use.
		answer = *w.evidence.AnswerOf(b, s.partitionEpoch)
		if answer.Refused == refused {
			return
		}
	}

	answer.Refused = refused
	answer.Broker, answer.BrokerEpoch, answer.PartitionEpoch = b.ID, b.Epoch, s.partitionEpoch
	w.setAnswer(answer)
}

// recordRefusal records whether the latest attempt was refused, and reports whether that has lasted for the refusalPeriod.
func (req *logRequest) recordRefusal(refused bool, now time.Time) (keepsRefusing bool) {
	switch {
	case !refused:
		req.refusedSince = time.Time{}
	case req.refusedSince.IsZero():
		req.refusedSince = now
	}
	return refused && now.Sub(req.refusedSince) >= refusalPeriod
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
