package link

// A network link that drops large packets lets heartbeats pass, but no entries. A leader behind such a link would keep
// its followers for ever, and commit nothing. So it stops its heartbeats while its entries reach no majority, provided
// that the voters which answer can elect a leader without it.
//
// A link that is only slow is no reason, because the next leader would need as long. A probe of a few packets tells
// the two apart. See docs/design/raft-quorum.md#a-lost-leader-is-replaced-quickly.

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// probeBytes is the payload of a probe: several packets, but so few that a slow link delivers them in time.
const probeBytes = 16 << 10

// errUndelivered tells raft why a heartbeat was not sent.
var errUndelivered = errors.New("raftlog: this leader cannot replicate to a majority")

// A deliveryWatch measures a stall: the time for which a majority has lacked the same entry of this leader.
type deliveryWatch struct {
	// failing is set while the leader must send no heartbeats.
	failing atomic.Bool

	// Only the goroutine of WatchLeader uses the fields below.

	// majorityIndex is the last entry that a majority has.
	majorityIndex uint64
	// stalledFor is the length of the stall. It is a sum of ticks, so a pause of this process adds nothing.
	stalledFor time.Duration
	// halfway is when the stall reached half of its limit. Until then it is the time of the latest tick. Only a
	// follower that has answered since then counts as up.
	halfway time.Time
	// probesAnswered counts the responses to the probes that were sent at that time. It is nil until they are sent.
	probesAnswered *atomic.Int32
}

// votingFollowers is what a leader knows about the other voters at one tick.
type votingFollowers struct {
	ids []raft.ServerID
	// matches has the last entry that each of them is known to have, in ascending order.
	matches []uint64
	// up counts those that have answered lately.
	up int
	// requestDelay is the RequestDelay of the farthest one.
	requestDelay time.Duration
}

// neededWithLeader returns how many of the followers make a majority together with the leader.
func (f votingFollowers) neededWithLeader() int { return (len(f.ids) + 1) / 2 }

// canElectAlone reports whether the followers that are up make a majority without the leader.
func (f votingFollowers) canElectAlone() bool { return f.up > f.neededWithLeader() }

// checkDelivery adds a tick to the stall, or ends it, and decides whether this leader stops its heartbeats.
func (t *Transport) checkDelivery(tick time.Duration) {
	watch := &t.delivery
	followers := t.votingFollowers(watch.halfway)
	t.measureStall(followers, tick)

	// The probes leave when the stall has reached half of its limit. That gives them the other half to be answered.
	limit := t.leaderTimeout / 2
	if watch.stalledFor <= limit/2 {
		watch.halfway = time.Now()
	} else if watch.probesAnswered == nil {
		watch.probesAnswered = t.probeLinks(followers.ids)
	}

	// Entries and probes may need new connections, as after an election. That is no sign of a broken link.
	failing := watch.stalledFor > limit+followers.requestDelay && followers.canElectAlone()
	wasFailing := watch.failing.Swap(failing)
	if failing && !wasFailing {
		t.logger.Warn("raftlog: entries do not reach the followers; another node may be elected",
			"after", watch.majorityIndex, "advice", "check the network's MTU")
	}
}

// votingFollowers returns the other voters, or none unless this node leads. Those that have answered after a time
// count as up.
func (t *Transport) votingFollowers(answeredAfter time.Time) votingFollowers {
	var followers votingFollowers
	if _, leads := t.node.Leading(); !leads {
		return followers
	}

	for _, server := range t.node.Servers() {
		if server.Suffrage != raft.Voter || server.ID == t.node.ID() {
			continue
		}

		progress, _ := t.Progress(server.ID)
		followers.ids = append(followers.ids, server.ID)
		followers.matches = append(followers.matches, progress.Match)
		followers.requestDelay = max(followers.requestDelay, t.RequestDelay(t.Address(server.ID)))
		if progress.Answered.After(answeredAfter) {
			followers.up++
		}
	}
	slices.Sort(followers.matches)
	return followers
}

// measureStall adds a tick to the stall. It begins anew if a majority has got further, lacks nothing, or has answered
// the probes.
func (t *Transport) measureStall(followers votingFollowers, tick time.Duration) {
	watch := &t.delivery

	majorityIndex := t.node.LastIndex() // A node without followers waits for nobody.
	if len(followers.matches) > 0 {
		// The followers from the middle upwards make a majority together with the leader.
		majorityIndex = followers.matches[len(followers.matches)/2]
	}

	linksAreOnlySlow := false
	if watch.probesAnswered != nil {
		linksAreOnlySlow = int(watch.probesAnswered.Load()) >= followers.neededWithLeader()
	}

	stillLacksSameEntry := majorityIndex == watch.majorityIndex && majorityIndex < t.node.LastIndex()
	if stillLacksSameEntry && !linksAreOnlySlow {
		watch.stalledFor += tick
		return
	}

	watch.majorityIndex = majorityIndex
	watch.stalledFor = 0
	watch.probesAnswered = nil
}

// probeLinks sends each follower a large request, and returns a counter that grows with each response. The request has
// term 0, so raft of any release refuses it and changes nothing.
func (t *Transport) probeLinks(followers []raft.ServerID) *atomic.Int32 {
	req := &raft.AppendEntriesRequest{
		RPCHeader: t.rpcHeader(),
		Entries:   []*raft.Log{{Data: make([]byte, probeBytes)}},
	}

	answered := new(atomic.Int32)
	for _, id := range followers {
		send := func() error { return t.inner.AppendEntries(id, "", req, new(raft.AppendEntriesResponse)) }
		t.goroutines.Go(func() {
			if err := t.sendWithRetries(id, send); err == nil {
				answered.Add(1)
			}
		})
	}
	return answered
}
