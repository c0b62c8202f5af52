package balance

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// window is the time over which the pace of a move is measured. A throttled follower fetches about
// every eleven seconds, however low its rate is.
const window = 30 * time.Second

// watch is what the balancer has seen of a move that copies.
type watch struct {
	served time.Time // when its target last did, with the replica's directory online
	alone  bool      // it has fallen behind at the rate, so its target gets no other move

	began     time.Time // the present window
	first     sample    // of that window
	rate      int64     // in that window
	throttles string    // of others, in that window
	wasAlone  bool      // since before that window

	last *pace // of the window before; nil: none
}

// pace is how a move has done in one window.
type pace struct {
	gained, written int64 // bytes a second, by the new replica and by its leader
	closing         bool  // it has come closer to its leader
	alone           bool  // all the time
}

// observe notes whether the target of a move serves, and what it gains. w is nil at first.
func (r *round) observe(w *watch, at goals.Partition, p *image.Partition, m goals.Move) *watch {
	if w == nil {
		w = &watch{served: r.Now}
	}
	dir, _ := p.Directory(m.Add)
	serves := r.serves(m.Add) && r.online(m.Add, dir)
	if serves {
		w.served = r.Now
	}
	now, measured := r.sizes.sample(at, m.Add)
	rate, passed := r.state.BytesPerSecond(), r.sizes.at.Sub(w.began)
	t, _ := r.Image.Topic(at.Topic)
	throttles := r.throttles(t, at.ID, p.Leader, m.Add)
	switch {
	case !measured || !serves || !r.live(p.Leader):
		w.began, w.last = time.Time{}, nil
		return w
	case w.began.IsZero() || rate != w.rate || throttles != w.throttles || passed < 0 || !now.follows(w.first):
		w.last = nil
	case passed < window:
		return w
	default:
		gained, written := now.since(w.first)
		seconds := int64(passed / time.Second)
		w.last = &pace{(gained + seconds - 1) / seconds, written / seconds, gained > written, w.wasAlone}
		w.alone = w.alone && 2*written >= gained // otherwise it can share the rate again
	}
	w.began, w.first, w.wasAlone = r.sizes.at, now, w.alone
	w.rate, w.throttles = rate, throttles
	return w
}

// intake returns the bytes a second that a broker has gained in all its moves. known is false while one
// of them has no pace yet.
func (r *round) intake(broker int32) (bytes int64, known bool) {
	for log, w := range r.balancer.watches {
		if log.broker == broker && w.last == nil {
			return 0, false
		} else if log.broker == broker {
			bytes += w.last.gained
		}
	}
	return bytes, true
}

// diagnose says why a move is slow, or "" if it is not. Only one that falls behind at the rate gets
// the advice to raise it.
func (r *round) diagnose(t *image.Topic, at goals.Partition, p *image.Partition, m goals.Move, w *watch) string {
	if w.last == nil {
		return ""
	}
	rate, throttles := r.state.BytesPerSecond(), w.throttles
	_, ownRate := r.Image.Config(image.ConfigBroker, strconv.Itoa(int(m.Add)), goals.RateConfig)
	intake, known := r.intake(m.Add)
	// A leader shares its throttle among all that copy from it, so only a move that runs alone shows what is left.
	leaderLimits := w.last.alone && intake < rate*3/4 && r.leaderThrottle(t, at.ID, p.Leader) != ""
	switch {
	case w.last.gained == 0:
		return fmt.Sprintf("Its new replica on broker %d gains nothing from broker %d; check that the first can "+
			"connect to the second, and read its log.%s", m.Add, p.Leader, throttles)
	case !known:
	case intake < rate/4 || (ownRate || leaderLimits) && !w.last.closing:
		return fmt.Sprintf("Its new replica on broker %d gains only %s/s from broker %d; check their disks and "+
			"their network.%s", m.Add, query.BytesText(w.last.gained), p.Leader, throttles)
	case !w.last.closing && !w.last.alone:
		w.alone = true
	case !w.last.closing:
		needs := max(w.last.written, rate) * 3 / 2 // a move reaches only four fifths of its rate
		r.progress.RateNeeded = max(r.progress.RateNeeded, needs)
		return fmt.Sprintf("Its replica on broker %d does not catch up at this rate; run `yakt goals --rate %dMiB`.%s",
			m.Add, needs>>20+1, throttles)
	}
	return ""
}

// The throttle on the leader's side, which the balancer never sets.
const (
	leaderRate = "leader.replication.throttled.rate"
	leaderList = "leader.replication.throttled.replicas"
)

// throttles names the throttles of others that apply to a move, after a space.
func (r *round) throttles(t *image.Topic, partition, leader, target int32) string {
	var all []string
	if rate := r.leaderThrottle(t, partition, leader); rate != "" {
		all = append(all, fmt.Sprintf("the topic's %s, with the %s of %s on broker %d", leaderList, leaderRate, rate, leader))
	}
	own, hasOwn := r.Image.Config(image.ConfigBroker, strconv.Itoa(int(target)), goals.RateConfig)
	shared, _ := r.Image.Config(image.ConfigBroker, "", goals.RateConfig)
	if hasOwn {
		all = append(all, fmt.Sprintf("its own %s of %s on broker %d", goals.RateConfig, own, target))
	} else if shared != r.state.Throttle.Ours {
		all = append(all, fmt.Sprintf("the %s of %s that somebody has set for all brokers", goals.RateConfig, shared))
	}
	if r.balancer.survey.foreignLists > 0 {
		all = append(all, "entries of others in "+goals.ListConfig+", whose replicas share the rate")
	}
	if all == nil {
		return ""
	}
	return " These throttles apply; delete those that are left over: " + strings.Join(all, "; ") + "."
}

// leaderThrottle returns the rate at which a leader sends a partition to new replicas, or "" without a limit.
func (c *Cluster) leaderThrottle(t *image.Topic, partition, leader int32) string {
	list := goals.Listed(c.Image, t.Name, leaderList)
	if !slices.Contains(list, "*") && !slices.Contains(list, goals.Entry(partition, leader)) {
		return ""
	}
	rate, own := c.Image.Config(image.ConfigBroker, strconv.Itoa(int(leader)), leaderRate)
	if !own {
		rate, _ = c.Image.Config(image.ConfigBroker, "", leaderRate)
	}
	return rate
}

// sample is the state of a new replica and its leader at one time.
type sample struct {
	leaderSize, size int64
	span             *span // nil without offsets
}

// span has the offsets of a move.
type span struct{ start, end, reached int64 } // of the leader's log, and the end of the new replica

// bytes estimates the size of some offsets of the leader's log.
func (s sample) bytes(offsets int64) int64 {
	return int64(min(float64(max(offsets, 0))*float64(s.leaderSize)/float64(max(s.span.end-s.span.start, 1)), maxBytes))
}

// left returns the bytes that remain to be copied. Retention shortens the two logs at different times, so
// their sizes alone can be far off.
func (s sample) left() int64 {
	if s.span == nil {
		return max(s.leaderSize-s.size, 0)
	}
	return s.bytes(s.span.end - max(s.span.reached, s.span.start))
}

// follows reports whether two samples can be compared. Without offsets, retention at the new replica
// hides what it has gained.
func (s sample) follows(first sample) bool {
	if s.span == nil || first.span == nil {
		return s.span == first.span && s.size >= first.size
	}
	return s.span.reached >= first.span.reached
}

// since returns the bytes that the new replica and its leader have gained. The offsets of a compacted log
// are sparse, so the growth of the replica counts if it is larger.
func (s sample) since(first sample) (gained, written int64) {
	gained = s.size - first.size
	if s.span == nil {
		return gained, max(s.leaderSize-first.leaderSize, 0)
	}
	offsets, added := s.span.reached-first.span.reached, max(s.span.end-first.span.end, 0)
	if offsets == 0 {
		return 0, s.bytes(added)
	}
	gained = max(gained, s.bytes(offsets), 1)
	return gained, int64(min(float64(gained)*float64(added)/float64(offsets), maxBytes))
}
