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
// majority, provided that the voters which answer can elect a leader without it. A link that is only slow
// is no reason, because the next leader would need as long. A probe of a few packets tells them apart.

var errUndelivered = errors.New("raftlog: the entries of this leader reach no majority")

// undelivered is the time for which a majority has lacked the same entry. Like silence, it is counted
// in ticks, so a pause of this process adds nothing.
type undelivered struct {
	tooLong atomic.Bool

	// Only the goroutine of WatchLeader uses these.
	match   uint64 // the last entry that a majority has
	waited  time.Duration
	halfway time.Time     // of the limit; the answers since then count
	passed  *atomic.Int32 // the probes that were sent then, and have been answered; nil: none were sent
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
	var followers []raft.ServerID
	answering := 0
	if _, leads := t.node.Leading(); leads {
		for _, s := range t.node.Servers() {
			if s.Suffrage != raft.Voter || s.ID == t.node.ID() {
				continue
			}
			p, _ := t.Progress(s.ID)
			matches, followers = append(matches, p.Match), append(followers, s.ID)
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
	onlySlow := u.passed != nil && int(u.passed.Load()) >= (len(matches)+1)/2
	if u.waited += tick; match != u.match || match >= t.node.LastIndex() || onlySlow {
		u.match, u.waited, u.passed = match, 0, nil
	}
	if u.waited <= t.leaderTimeout/4 {
		u.halfway = time.Now()
	} else if u.passed == nil {
		u.passed = t.probeLinks(followers)
	}
	tooLong := u.waited > t.leaderTimeout/2 && answering > (len(matches)+1)/2
	if was := u.tooLong.Swap(tooLong); tooLong && !was {
		t.logger.Warn("raftlog: entries do not reach the followers; another node may be elected", "after", u.match)
	}
}

// probeLinks sends each follower a large request, and counts the answers. It has term 0, so raft of any
// release refuses it and changes nothing.
func (t *Transport) probeLinks(followers []raft.ServerID) *atomic.Int32 {
	passed := new(atomic.Int32)
	req := &raft.AppendEntriesRequest{RPCHeader: t.header(), Entries: []*raft.Log{{Data: make([]byte, 16<<10)}}}
	for _, id := range followers {
		t.stopped.Go(func() {
			if t.deliver(id, func() error { return t.inner.AppendEntries(id, "", req, new(raft.AppendEntriesResponse)) }) == nil {
				passed.Add(1)
			}
		})
	}
	return passed
}
