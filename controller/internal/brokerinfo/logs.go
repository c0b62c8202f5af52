package brokerinfo

// This file asks a broker for what an election must know about its logs: where each one ends, and from which leader
// epoch its last record is. No request asks for that epoch, so the answer is a range. It starts with all epochs that
// have had a leader, and only evidence narrows it: first the record with the highest timestamp, then epochs.go.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/bestlog"
	"yakt/controller/internal/goals"
)

// logsTimeout limits one request of Logs. A broker that has just started is slow, and must read from each log.
const logsTimeout = 5 * time.Second

// LogAnswer is what a broker has told about one log.
type LogAnswer struct {
	// Log means nothing if Err is set, unless Unfinished is too.
	Log bestlog.Log
	// TailStart is an offset from which on all records are from Log.MinEpoch or later. It is the lowest one that is proved.
	TailStart int64
	// Newest is the offset of the record with the highest timestamp, or 0 if the broker has not told it.
	Newest int64
	// Err says why the log is unknown, as a part of a sentence.
	Err error
	// Refused is set if the controller has no permission for the topic.
	Refused bool
	// NoLog is set if the broker has answered that it has no such log, or that its disk has failed.
	NoLog bool
	// Unfinished is set if Err has only interrupted the search for the epoch. Log is true, but another attempt may narrow it.
	Unfinished bool
}

// loose reports whether the log is known, but its last record could be from several epochs.
func (a LogAnswer) loose() bool { return a.Err == nil && a.Log.MinEpoch < a.Log.MaxEpoch }

// interrupt ends the questions about a log after a failure that may pass. Without an error, the caller would take the wide range for
// the last word, and elect a worse log than another attempt finds.
func (a *LogAnswer) interrupt(err error) {
	a.Err = err
	a.Unfinished = true
}

// IsRefusal reports whether a broker cannot be asked until an operator acts, unlike one whose port is closed or that is
// slow. A Client says so with ErrNotAsked, or with an error whose method Refused returns true.
func IsRefusal(err error) bool {
	var refusal interface{ Refused() bool }
	if errors.As(err, &refusal) {
		return refusal.Refused()
	}
	return errors.Is(err, ErrNotAsked)
}

// Logs asks a broker about its logs of some partitions, and waits for it. The answers are in their order, and an
// error is about the whole broker.
//
// It takes several requests. They describe the same log as long as the partition has no leader, since each one names
// the leader epoch, and a broker that is in another one refuses it.
func (c *Collector) Logs(img *image.Image, broker int32, subjects []Subject) ([]LogAnswer, error) {
	q := &inquiry{collector: c, img: img, broker: broker, subjects: subjects}
	if err := q.askEnds(); err != nil {
		return nil, err
	}
	q.askNewestRecords()
	q.searchEpochs()
	q.askTailStarts()
	return q.answers, nil
}

// CheckAccess shows whether Logs would be answered in full, by asking about one log. The partition may have a leader.
func (c *Collector) CheckAccess(img *image.Image, broker int32, partition goals.Partition) (LogAnswer, error) {
	q := &inquiry{collector: c, img: img, broker: broker, subjects: SubjectsIn(img, partition)}
	if err := q.askEnds(); err != nil {
		return LogAnswer{}, err
	}

	answer := q.answers[0]
	if answer.Err == nil && q.refusesFetch(q.subjects[0]) {
		answer.Refused = true
		answer.Err = fmt.Errorf("broker %d refuses Fetch, so the epochs of its logs may stay in doubt; "+
			"allow Read on all topics for the user that asks for sizes", broker)
	}
	return answer, nil
}

// inquiry is a series of requests to one broker about the same logs.
type inquiry struct {
	collector *Collector
	img       *image.Image
	broker    int32
	subjects  []Subject
	// answers has what is known so far, in the order of subjects.
	answers []LogAnswer
}

// askEnds gives each log its first answer: its end, and the widest range of epochs.
func (q *inquiry) askEnds() error {
	ends, err := q.positions(LogEnd, q.subjects)
	if err != nil {
		return err
	}

	q.answers = make([]LogAnswer, len(ends))
	for i, end := range ends {
		if end.Err != nil {
			q.answers[i] = unknownLog(end)
			continue
		}

		log := bestlog.Log{End: end.Offset, MinEpoch: bestlog.NoEpoch, MaxEpoch: bestlog.NoEpoch}
		if log.End > 0 {
			log.MaxEpoch = q.subjects[i].lastLedEpoch
		}
		q.answers[i].Log = log
		q.answers[i].TailStart = max(log.End-1, 0)
	}
	return nil
}

// askNewestRecords narrows each range by the record with the highest timestamp. Producers choose the timestamps, so that
// record can be anywhere in the log, and the rest can be from any later epoch.
func (q *inquiry) askNewestRecords() {
	subjects := make([]Subject, 0, len(q.subjects))
	loose := make([]*LogAnswer, 0, len(q.subjects))
	for i, s := range q.subjects {
		if q.answers[i].loose() {
			subjects = append(subjects, s)
			loose = append(loose, &q.answers[i])
		}
	}

	// This request reads from each log, so a cold disk may be too slow for it. The ends are true all the same.
	positions, err := q.positions(NewestRecord, subjects)
	if err != nil {
		for _, answer := range loose {
			answer.interrupt(err)
		}
		return
	}

	for i, newest := range positions {
		answer := loose[i]
		log := &answer.Log
		switch {
		case newest.Err != nil:
			*answer = unknownLog(newest)
		case newest.Offset < 0 || newest.Epoch < 0:
			// Retention has deleted all records, or they have no timestamps.
		case newest.Offset >= log.End:
			*answer = q.contradiction()
		default:
			answer.Newest = newest.Offset
			log.MinEpoch = newest.Epoch
			if newest.Offset == log.End-1 || newest.Epoch > log.MaxEpoch {
				log.MaxEpoch = newest.Epoch
			}
		}
	}
}

// positions sends one ListOffsets, unless there are no subjects. The result is in their order.
func (q *inquiry) positions(what int64, subjects []Subject) ([]Position, error) {
	if len(subjects) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(q.collector.Runner.Context(), logsTimeout)
	defer cancel()
	resp, err := q.collector.sendListOffsets(ctx, q.img, q.broker, offsetsRequest(what, subjects))
	if err != nil {
		return nil, fmt.Errorf("broker %d does not tell its offsets: %w", q.broker, err)
	}
	return readResponse(q.broker, what, subjects, resp, Position{Err: leftOutError(q.broker)}), nil
}

// unknownLog returns the answer for a log about which a response has an error.
func unknownLog(p Position) LogAnswer {
	return LogAnswer{Err: p.Err, Refused: p.Unreachable, NoLog: p.NoLog}
}

// contradiction returns the answer for a log about which two responses disagree. A follower may still append what it
// has fetched from the last leader.
func (q *inquiry) contradiction() LogAnswer {
	return LogAnswer{Err: fmt.Errorf("the log of broker %d has changed between two answers", q.broker)}
}
