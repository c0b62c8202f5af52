package brokerinfo

// This file asks a broker for what an election must know about its logs: where each one ends, and from which leader
// epoch its last record is. No request asks for that epoch, so the answer is a range. It starts with all epochs that
// have had a leader, and only evidence narrows it. The requests that a broker answers from memory come first: the
// Fetch requests of epochs.go, and the start of the log. Only then is it asked for the record with the highest timestamp,
// for which it opens the time index of every segment.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/transport"
)

// LogsTimeout is the usual limit of one request about logs, apart from the time for its bytes. A broker that has just
// started is slow.
const LogsTimeout = 5 * time.Second

// LogAnswer is what a broker has told about one log.
type LogAnswer struct {
	// Log means nothing if Err is set, unless Unfinished is too.
	Log bestlog.Log
	// TailStart is an offset from which on all records are from Log.MinEpoch or later. It is the lowest one that is proved.
	TailStart int64
	// Newest is the offset of the last record if its epoch is known, or else of the one with the highest timestamp, or 0.
	Newest int64
	// Err says why the log is unknown, as a part of a sentence.
	Err error
	// Refused is set if Err is an explicit refusal: of the controller's login, or for lack of a permission for the topic.
	Refused bool
	// NoLog is set if the broker has answered that it has no such log, or that its disk has failed.
	NoLog bool
	// DiskFailed and OtherMetadata are those of Position.
	DiskFailed, OtherMetadata bool
	// Unfinished is set if Err has only interrupted the search for the epoch. Log is true, but another attempt may narrow it.
	Unfinished bool
}

// LogsQuery asks one broker about its logs of some partitions.
type LogsQuery struct {
	Image    *image.Image
	Broker   int32
	Subjects []Subject
	// Timeout limits each request.
	Timeout time.Duration
	// Progress, which may be nil, is told each answer once, as soon as no further request of this query will change it.
	// answers is in the order of Subjects. Progress may keep both lists, but only read the answers with these indexes.
	Progress func(indexes []int, answers []LogAnswer)
	// Responded, which may be nil, is called after each response that leaves some answer incomplete.
	Responded func()
}

// Logs sends the requests of a query, and waits for them. The answers are in the order of the subjects, and an
// error is about the whole broker.
//
// The responses describe the same log as long as the partition has no leader, since each request names
// the leader epoch, and a broker that is in another one refuses it.
func (c *Collector) Logs(query LogsQuery) ([]LogAnswer, error) {
	q := &inquiry{LogsQuery: query, ctx: c.Runner.Context(), tasks: c.Tasks(), client: c.forRecovery()}
	if err := q.askEnds(); err != nil {
		return nil, err
	}
	q.searchEpochs()
	for _, l := range q.open {
		if l.answersOnlyFetch {
			l.giveUp()
		}
	}
	q.reportClosed()

	q.askOpenLogs(LogStart, (*openLog).applyStart)
	q.askOpenLogs(NewestRecord, (*openLog).applyNewestRecord)

	for _, l := range q.open {
		l.giveUp()
	}
	q.reportClosed()
	return q.answers, nil
}

// inquiry is a series of requests to one broker about the same logs.
type inquiry struct {
	LogsQuery
	ctx    context.Context
	tasks  scheduler.Scheduler
	client Client
	// answers has what is known so far, in the order of Subjects.
	answers []LogAnswer
	// open has the logs whose answers have not been reported yet.
	open []*openLog
}

// openLog is a log about which a broker may be asked more.
type openLog struct {
	*Subject
	// index is its place in the query, and answer has what is proved so far.
	index  int
	answer *LogAnswer
	search epochSearch
	// answersOnlyFetch says that the broker has denied ListOffsets.
	answersOnlyFetch bool
	// failure is the error of a request that another attempt may get through, or nil.
	failure error
	// closed says that no further request is needed.
	closed bool
}

// close makes an answer the last word on the log.
func (l *openLog) close(answer LogAnswer) {
	*l.answer = answer
	l.closed = true
}

// closeAsDeleted records that the log has no records, so no request can tell the epoch of its last one.
func (l *openLog) closeAsDeleted() {
	l.close(LogAnswer{Log: bestlog.Log{End: l.answer.Log.End, MinEpoch: bestlog.NoEpoch, MaxEpoch: l.lastLedEpoch, AllDeleted: true}})
}

// giveUp ends the requests about a log. After a failure the answer is unfinished. Otherwise the caller would take a wide
// range for the last word, or miss a fork, and elect a worse log than another attempt finds.
func (l *openLog) giveUp() {
	l.closed = true
	log := l.answer.Log
	cannotHaveForked := log.MinEpoch == 0 || log.MinEpoch >= l.lastLedEpoch
	if l.failure == nil || (log.MinEpoch == log.MaxEpoch && cannotHaveForked) {
		return
	}
	l.answer.Err = l.failure
	l.answer.Refused = transport.IsRefusal(l.failure)
	l.answer.Unfinished = true
}

// reportClosed passes on the answers that are final, so that a slow request about one log delays no other's election.
func (q *inquiry) reportClosed() {
	var indexes []int
	q.open = slices.DeleteFunc(q.open, func(l *openLog) bool {
		if l.closed {
			indexes = append(indexes, l.index)
		}
		return l.closed
	})
	if q.Progress != nil && len(indexes) > 0 {
		q.Progress(indexes, q.answers)
	}
}

// reportResponse tells the caller that the broker is still at work on some logs. It must follow reportClosed.
func (q *inquiry) reportResponse() {
	if q.Responded != nil && len(q.open) > 0 {
		q.Responded()
	}
}

// askEnds gives each log its first answer: its end, and the widest range of epochs.
func (q *inquiry) askEnds() error {
	ends, err := q.positions(LogEnd, q.Subjects)
	if err != nil {
		return err
	}

	answers := make([]LogAnswer, len(ends))
	logs := make([]openLog, len(ends))
	for i, end := range ends {
		logs[i] = openLog{Subject: &q.Subjects[i], index: i, answer: &answers[i], answersOnlyFetch: end.isDenied()}
	}
	if err := q.fetchDenied(LogEnd, q.Subjects, ends); err != nil {
		return err
	}

	q.answers = answers
	q.open = make([]*openLog, len(ends))
	restore := q.Image.Restore()
	for i, end := range ends {
		l := &logs[i]
		q.open[i] = l

		switch {
		case end.Err != nil && !end.NoRecords:
			l.close(unknownLog(end))
		case end.Offset == 0:
			l.close(LogAnswer{Log: bestlog.Log{MinEpoch: bestlog.NoEpoch, MaxEpoch: bestlog.NoEpoch}})
		default:
			highest := l.lastLedEpoch
			if _, p := l.at.Lookup(q.Image); p != nil && restore.AwaitsLogs(p) {
				// The lost history may have had higher epochs than the restore has skipped. A leader below them could not write.
				highest = math.MaxInt32
			}
			l.answer.Log = bestlog.Log{End: end.Offset, MinEpoch: bestlog.NoEpoch, MaxEpoch: highest}
			l.answer.TailStart = end.Offset - 1
			l.search.ceiling = highest
		}
	}
	q.reportClosed()
	q.reportResponse()
	return nil
}

// askOpenLogs sends one ListOffsets for the logs that are still open, and applies each position that it returns.
func (q *inquiry) askOpenLogs(what int64, apply func(*openLog, Position)) {
	subjects := make([]Subject, len(q.open))
	for i, l := range q.open {
		subjects[i] = *l.Subject
	}

	positions, err := q.positions(what, subjects)
	for i, l := range q.open {
		switch {
		case err != nil:
			l.failure = err
		case positions[i].Err != nil:
			l.close(unknownLog(positions[i]))
		case what == NewestRecord && positions[i].Offset >= l.answer.Log.End:
			l.close(q.contradiction())
		default:
			apply(l, positions[i])
		}
	}
	q.reportClosed()
	if err == nil {
		q.reportResponse()
	}
}

// applyStart notices a log without records. Fetch shows that only if the broker still knows an epoch of it.
func (l *openLog) applyStart(start Position) {
	if start.Offset >= l.answer.Log.End {
		l.closeAsDeleted()
	}
}

// applyNewestRecord narrows the range by the record with the highest timestamp. Producers choose the timestamps, so that
// record can be anywhere in the log, and the rest can be from any later epoch.
func (l *openLog) applyNewestRecord(newest Position) {
	if newest.Offset < 0 || newest.Epoch < 0 {
		return // The records have no timestamps.
	}

	log := &l.answer.Log
	isLast := newest.Offset == log.End-1
	l.answer.Newest = newest.Offset
	if isLast || newest.Epoch > log.MinEpoch {
		log.MinEpoch = newest.Epoch
		l.answer.TailStart = log.End - 1
	}
	switch {
	case isLast:
		log.MaxEpoch = newest.Epoch
	case newest.Epoch > log.MaxEpoch:
		// A record counts for more than the broker's list of epochs, which must be incomplete.
		log.MaxEpoch = max(newest.Epoch, l.lastLedEpoch)
	}
}

// positions sends one ListOffsets, unless there are no subjects. The result is in their order.
func (q *inquiry) positions(what int64, subjects []Subject) ([]Position, error) {
	if len(subjects) == 0 {
		return nil, nil
	}

	ctx, cancel := q.tasks.WithTimeout(q.ctx, q.Timeout)
	defer cancel()
	resp, err := sendListOffsets(ctx, q.client, q.Image, q.Broker, offsetsRequest(what, subjects))
	if err != nil {
		return nil, fmt.Errorf("cannot fetch the offsets of broker %d: %w", q.Broker, err)
	}
	return readResponse(q.Broker, what, subjects, resp, Position{Err: leftOutError(q.Broker)}), nil
}

// unknownLog returns the answer for a log about which a response has an error.
func unknownLog(p Position) LogAnswer {
	return LogAnswer{Err: p.Err, Refused: p.Unreachable, NoLog: p.NoLog, DiskFailed: p.DiskFailed, OtherMetadata: p.OtherMetadata}
}

// contradiction returns the answer for a log about which two responses disagree. A follower may still append what it
// has fetched from the last leader.
func (q *inquiry) contradiction() LogAnswer {
	return LogAnswer{Err: fmt.Errorf("the log of broker %d changed while it was being inspected", q.Broker)}
}
