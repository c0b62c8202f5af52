//go:build linux

package hunt

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// change is an acknowledged change of the ledger. The ledger has pages, which are topics. A writer
// creates a page, and then appends lines to one of its configs. Nothing is overwritten, so a lost
// change is missing for good.
type change struct {
	page        string
	line        string // empty: the creation of the page
	by          *machine
	sent, acked time.Duration
}

func (c change) String() string {
	what := "topic " + c.page
	if c.line != "" {
		what = fmt.Sprintf("line %s of %s", c.line, what)
	}
	return fmt.Sprintf("%s, which %v acknowledged at %.2f", what, c.by, c.acked.Seconds())
}

// pages is a part of the ledger as a server shows it: the lines of each page that exists.
type pages map[string][]string

func (p pages) has(c change) bool {
	lines, ok := p[c.page]
	return ok && (c.line == "" || slices.Contains(lines, c.line))
}

// ledger compares what servers have acknowledged with what they show. Any goroutine may use it.
type ledger struct {
	// writing is read-locked by each writer while its change is on the way.
	writing sync.RWMutex

	mu      sync.Mutex
	changes []change           // in the order of their acknowledgements
	longest map[string]version // of each page
	views   map[*machine]*view
	// A voter has forgotten what it acknowledged after this time. 0: none has.
	doubtfulFrom time.Duration
}

type version struct {
	lines []string
	by    *machine
}

// view is what one server has shown.
type view struct {
	next    int           // index of the first change that it has not shown
	upTo    time.Duration // it has shown all changes that were acknowledged until then
	horizon time.Duration // on its present connection, it has shown a change that was sent then
	again   bool          // the next read starts from the beginning
}

func newLedger() *ledger {
	return &ledger{longest: map[string]version{}, views: map[*machine]*view{}}
}

// pauseWriters returns when no change is on its way, and holds back further ones.
func (l *ledger) pauseWriters() (resume func()) {
	l.writing.Lock()
	return l.writing.Unlock
}

func (l *ledger) add(c change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changes = append(l.changes, c)
}

// latest returns the latest change that one of the servers has acknowledged, or the zero value.
func (l *ledger) latest(servers []*machine) change {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range slices.Backward(l.changes) {
		if slices.Contains(servers, c.by) {
			return c
		}
	}
	return change{}
}

// firstSentAfter returns the first acknowledged change among those that were sent after a time.
func (l *ledger) firstSentAfter(at time.Duration) (first change, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.changes, func(c change) bool { return c.sent > at })
	if i < 0 {
		return change{}, false
	}
	return l.changes[i], true
}

// forgive gives up the promises for changes after a time.
func (l *ledger) forgive(from time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.doubtfulFrom == 0 {
		l.doubtfulFrom = from
	}
}

// doubtful reports whether the cluster may have lost changes through no fault of its own.
func (l *ledger) doubtful() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doubtfulFrom > 0
}

// view returns the view of a server. The caller holds the lock.
func (l *ledger) view(m *machine) *view {
	if l.views[m] == nil {
		l.views[m] = &view{}
	}
	return l.views[m]
}

// reconnected records that another process of the server may answer, which may be further behind.
func (l *ledger) reconnected(m *machine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view(m).horizon = 0
}

// reread asks all servers to show the whole ledger once more.
func (l *ledger) reread() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range l.views {
		v.again, v.upTo = true, 0
	}
}

// upTo returns the time until which a server has shown all acknowledged changes.
func (l *ledger) upTo(m *machine) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.view(m).upTo
}

// unseen returns the changes that a server has yet to show. Pass them to compare.
func (l *ledger) unseen(m *machine) []change {
	l.mu.Lock()
	defer l.mu.Unlock()
	v := l.view(m)
	if v.again {
		v.next, v.again = 0, false
	}
	return slices.Clone(l.changes[v.next:])
}

// compare judges what a server has shown of the changes that were unseen at a time. A server may be
// behind. But it has lost a change if it lacks it after it has shown one that began later. And two
// servers differ if neither's version of a page continues the other's.
func (l *ledger) compare(m *machine, unseen []change, at time.Duration, shown pages) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for page, lines := range shown {
		other := l.longest[page]
		common := min(len(lines), len(other.lines))
		if !slices.Equal(lines[:common], other.lines[:common]) && l.doubtfulFrom == 0 {
			return votersAgree.broken("topic %s has %v at %v, but %v at %v", page, lines, m, other.lines, other.by)
		}
		if len(lines) > common {
			l.longest[page] = version{lines, m}
		}
	}
	v := l.view(m)
	if i := slices.IndexFunc(unseen, func(c change) bool { return !shown.has(c) }); i < 0 {
		v.next += len(unseen)
	} else {
		missing := unseen[i]
		if missing.acked < v.horizon && (l.doubtfulFrom == 0 || missing.acked < l.doubtfulFrom) {
			return nothingIsLost.broken("%v shows later changes, but not %v", m, missing)
		}
		v.next, at = v.next+i, missing.acked-1
	}
	if !v.again {
		v.upTo = at
	}
	for _, c := range unseen {
		if shown.has(c) {
			v.horizon = max(v.horizon, c.sent)
		}
	}
	return nil
}

// outage returns the longest time between from and to in which none of the servers acknowledged a
// change. It is open if it lasts until the end.
func (l *ledger) outage(servers []*machine, from, to time.Duration) outage {
	l.mu.Lock()
	defer l.mu.Unlock()
	var longest time.Duration
	for _, c := range l.changes {
		if c.acked > from && c.acked <= to && slices.Contains(servers, c.by) {
			longest, from = max(longest, c.acked-from), c.acked
		}
	}
	return outage{length: max(longest, to-from), open: to-from > max(longest, waitTimeout)}
}
