package store

// In Raft, a node adopts any higher term that it hears of, and a term never goes down. But brokers see the term as
// Kafka's leader epoch, which has 31 bits. So one message with a huge term could use up all the terms of a quorum.
// This file has the limit above which a node refuses a term.

import (
	"fmt"
	"time"
)

// termFloor is a term that a node always accepts. It leaves room for recoveries and wrong clocks.
const termFloor = 1 << 24

// firstElection is a time before the first leader of any KRaft quorum.
var firstElection = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// MaxTerm returns the highest term that an honest quorum can have reached by now.
//
// Elections take longer than a second, so MaxTerm rises by one each second. All nodes must use the
// same limit. Otherwise a voter could forever refuse a candidate with a forged term of its own.
// Leader epochs have 31 bits, which this limit reaches in the year 2087.
func MaxTerm(now time.Time) uint64 {
	seconds := int64(now.Sub(firstElection) / time.Second)
	if seconds < 0 {
		return termFloor // The clock is wrong.
	}
	return uint64(termFloor + seconds)
}

// CheckTerm returns an error if no quorum can have reached the term yet.
func CheckTerm(term uint64, now time.Time) error {
	limit := MaxTerm(now)
	if term > limit {
		return fmt.Errorf("raftlog: term %d is forged: by this machine's clock, no real leader epoch can be above %d yet", term, limit)
	}
	return nil
}
