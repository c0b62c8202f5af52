package link

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A link that drops large packets lets heartbeats pass, but no entries. Such a leader would keep its
// followers for ever and commit nothing. So it stops its heartbeats while its entries reach no
// majority, provided that the voters which answer can elect a leader without it. If they cannot, a slow
// transfer is the best that the quorum has.

var errUndelivered = errors.New("raftlog: the entries of this leader reach no majority")

// undelivered is the time for which a majority has lacked the same entry. Like silence, it is counted
// in ticks, so a pause of this process adds nothing.
type undelivered struct {
	tooLong atomic.Bool

	// Only the goroutine of WatchLeader uses these.
	match   uint64 // the last entry that a majority has
	waited  time.Duration
	halfway time.Time // of the limit; the answers since then count
}

func (u *undelivered) err() error {
	if u.tooLong.Load() {
		return errUndelivered
	}
	return nil
}

// watchEntries is called at each tick.
func (t *Transport) watchEntries(tick time.Duration) {
	u := &t.undelivered
	var matches []uint64
	answering := 0
	if _, leads := t.node.Leading(); leads {
		for _, s := range t.node.Servers() {
			if s.Suffrage != raft.Voter || s.ID == t.node.ID() {
				continue
			}
			p, _ := t.Progress(s.ID)
			matches = append(matches, p.Match)
			if p.Answered.After(u.halfway) {
				answering++
			}
		}
	}
	match := t.node.LastIndex()
	if len(matches) > 0 {
		slices.Sort(matches)
		match = matches[len(matches)/2]
	}
	if u.waited += tick; match != u.match || match >= t.node.LastIndex() {
		u.match, u.waited = match, 0
	}
	if u.waited <= t.patience/4 {
		u.halfway = time.Now()
	}
	tooLong := u.waited > t.patience/2 && answering > (len(matches)+1)/2
	if was := u.tooLong.Swap(tooLong); tooLong && !was {
		t.logger.Warn("raftlog: entries do not reach the followers; another node may be elected", "after", u.match)
	}
}
