package balance

// This file measures how fast each move copies, and says why one is slow. A move ends only if its new replica gains
// faster than producers write to the leader. If it does not, the cause may be the network, a throttle of somebody else
// (KIP-73), another move to the same broker, or the operator's rate. Only the last one is a reason to raise the rate.

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/text/printed"
)

// paceWindow is the time over which the pace of a move is measured. A throttled follower fetches about
// every eleven seconds, however low its rate is.
const paceWindow = 30 * time.Second

// maxTrailTime is how long a new replica may be nearly as large as its leader, and outside the ISR, before the operator is told.
// A full disk may be waiting for that move, but after retention even a healthy one can look like that for minutes.
const maxTrailTime = 4 * time.Minute

// The configs of the throttle on the leader's side, which the balancer never sets.
const (
	leaderRate = "leader.replication.throttled.rate"
	leaderList = "leader.replication.throttled.replicas"
)

// moveProgress is what the balancer has seen of a move that copies.
type moveProgress struct {
	// firstSeen is when the move was first seen to copy.
	firstSeen time.Time
	// isSecondChoice says that another move to its target had lately failed by then.
	isSecondChoice bool
	// targetServedAt is when the target last served with the new replica's directory online, or else when the move was
	// first seen.
	targetServedAt time.Time
	// needsFullRate says that the move has fallen behind while it shared the rate. Its target then gets no other move.
	needsFullRate bool
	// lacksLeader says that the partition has no live leader, so the move copies nothing.
	lacksLeader bool
	// trailsSince is since when the rate could have closed the gap between the sizes within a window. It is zero while the gap is
	// larger, or the offsets are known.
	trailsSince time.Time
	// stuckSince is since when an automatic move has been known not to get on. It is zero for any other.
	stuckSince time.Time

	// window is the measurement that is running. Its start is zero if none is.
	window measurement
	// lastPace is the result of the window before. It is nil if there was none, or if the conditions have changed since.
	lastPace *pace
}

// measurement is the beginning of a window, with the conditions that must stay the same until its end.
type measurement struct {
	start time.Time
	// first is the sample at the start.
	first brokerinfo.Sample
	// rate is the balancer's rate.
	rate int64
	// otherThrottles describes the throttles of others that apply to the move.
	otherThrottles string
	// hadFullRate says that the move had its target to itself from the start.
	hadFullRate bool
}

// pace is how a move has done in one window.
type pace struct {
	// gained is the bytes a second that the new replica has copied.
	gained int64
	// written is the bytes a second that producers have added to its leader.
	written int64
	// catchesUp says that the new replica has come closer to its leader.
	catchesUp bool
	// hadFullRate says that the move had its target to itself all the time.
	hadFullRate bool
}

// measureMoves renews the progress of each move that copies, and forgets that of all others.
func (r *round) measureMoves() {
	copying := map[brokerinfo.Replica]*moveProgress{}
	for at, m := range r.state.Moves {
		p, exists := r.lookUp(at)
		if !exists {
			continue
		}
		m = m.InEffect(p.Partition)
		if m.Stage(p.Partition) != stored.Copying {
			continue
		}

		newReplica := brokerinfo.ReplicaOf(at, m.Add)
		progress := r.balancer.copying[newReplica]
		if progress == nil {
			progress = &moveProgress{firstSeen: r.cluster.Now, isSecondChoice: r.failedTargets[m.Add], targetServedAt: r.cluster.Now}
		}
		r.measure(p, m, progress)
		copying[newReplica] = progress
	}
	r.balancer.copying = copying
}

// measure records whether the target of a move serves, and what it gains.
func (r *round) measure(p partition, m stored.Move, progress *moveProgress) {
	targetServes := r.cluster.Serves(m.Add) && r.cluster.DirectoryOnline(p.Partition, m.Add)
	if targetServes {
		progress.targetServedAt = r.cluster.Now
	}

	// A time in which nothing could be copied says nothing about the pace.
	progress.lacksLeader = !r.cluster.Live(p.Leader)
	sample, sampled := r.sizes.Sample(p.at, m.Add)
	if !sampled || !targetServes || progress.lacksLeader {
		progress.window.start = time.Time{}
		progress.lastPace = nil
		progress.trailsSince = time.Time{}
		return
	}

	isNearlyDone := (sample.LeaderSize-sample.Size)/int64(paceWindow/time.Second) <= r.state.BytesPerSecond()
	if sample.HasOffsets() || !isNearlyDone {
		progress.trailsSince = time.Time{}
	} else if progress.trailsSince.IsZero() {
		progress.trailsSince = r.cluster.Now
	}

	next := measurement{
		start:          r.sizes.CollectedAt(),
		first:          sample,
		rate:           r.state.BytesPerSecond(),
		otherThrottles: r.describeOtherThrottles(p, m.Add),
	}
	elapsed := next.start.Sub(progress.window.start)
	switch {
	case !progress.window.isComparable(next):
		progress.lastPace = nil
	case elapsed < paceWindow:
		return
	default:
		progress.endWindow(sample, elapsed)
	}

	next.hadFullRate = progress.needsFullRate
	progress.window = next
}

// isComparable reports whether a window is running, and can be ended by the first sample of the next one.
func (w measurement) isComparable(next measurement) bool {
	if w.start.IsZero() || next.start.Before(w.start) {
		return false
	}
	sameThrottles := next.rate == w.rate && next.otherThrottles == w.otherThrottles
	return sameThrottles && next.first.Follows(w.first)
}

// endWindow computes the pace from the first sample of the window and its last one.
func (m *moveProgress) endWindow(last brokerinfo.Sample, elapsed time.Duration) {
	gained, written := last.Since(m.window.first)
	seconds := int64(elapsed / time.Second)
	m.lastPace = &pace{
		gained:      (gained + seconds - 1) / seconds, // rounded up, so that 0 means nothing at all
		written:     written / seconds,
		catchesUp:   gained > written,
		hadFullRate: m.window.hadFullRate,
	}

	// A move that gains more than twice of what is written can share the rate again.
	if gained > 2*written {
		m.needsFullRate = false
	}
}

// intake returns the bytes a second that a broker has gained in all its moves. known is false while one
// of them has no pace yet. A move without a leader may never get one, and must not hide that the others are stuck.
func (r *round) intake(broker int32) (bytes int64, known bool) {
	for newReplica, progress := range r.balancer.copying {
		if newReplica.Broker != broker || progress.lacksLeader {
			continue
		}
		if progress.lastPace == nil {
			return 0, false
		}
		bytes += progress.lastPace.gained
	}
	return bytes, true
}

// diagnosis says what is wrong with the pace of a move. In the zero value nothing is, or nothing is known yet.
type diagnosis struct {
	// problem is the text for operators.
	problem string
	// needsFullRate says that the move should have its target to itself, before the rate is blamed.
	needsFullRate bool
	// rateNeeded is the bytes a second with which the move would catch up. It is 0 unless the rate is the cause.
	rateNeeded int64
}

// diagnose says why a move is slow. Only one that falls behind while it has the whole rate gets the advice to raise that.
func (r *round) diagnose(p partition, m stored.Move, progress *moveProgress) diagnosis {
	last := progress.lastPace
	if last == nil {
		return diagnosis{}
	}
	throttles := progress.window.otherThrottles
	if last.gained == 0 {
		return diagnosis{problem: fmt.Sprintf("The new replica on broker %d is not catching up with leader %d; check that broker %[1]d "+
			"can connect to broker %[2]d, and read the log of broker %[1]d.%[3]s", m.Add, p.Leader, throttles)}
	}

	intake, known := r.intake(m.Add)
	if !known {
		return diagnosis{}
	}
	if r.isSlowedByOthers(p, m, last, intake) {
		return diagnosis{problem: fmt.Sprintf("The new replica on broker %d is catching up at only %s/s with leader %d; check both "+
			"brokers' disks and network.%s", m.Add, printed.Bytes(last.gained), p.Leader, throttles)}
	}

	if last.catchesUp {
		return diagnosis{}
	}
	if !last.hadFullRate {
		return diagnosis{needsFullRate: true}
	}

	// The advice is half as much again as is written, because a move reaches only four fifths of its rate.
	rateNeeded := max(last.written, r.state.BytesPerSecond()) * 3 / 2
	mebibytes := (rateNeeded >> 20) + 1
	command := fmt.Sprintf("yakt goals --rate %dMiB", mebibytes)
	if m.Automatic && r.state.Rate == 0 {
		command = fmt.Sprintf("yakt policy set %s=%dMiB", goals.MoveRate, mebibytes)
	}
	problem := fmt.Sprintf("The replica on broker %d cannot catch up at this throttle rate; run `%s`.%s", m.Add, command, throttles)
	return diagnosis{problem: problem, rateNeeded: rateNeeded}
}

// whyPaceIsUnknown explains a move that has long looked nearly done, or returns "". Without offsets, retention can make one that
// catches up slowly look like one that never will. So this is only reported: a cancellation could throw a good copy away.
func (r *round) whyPaceIsUnknown(m stored.Move, progress *moveProgress) string {
	if progress.trailsSince.IsZero() || r.cluster.Now.Sub(progress.trailsSince) < maxTrailTime {
		return ""
	}
	return fmt.Sprintf("The new replica on broker %d has long been nearly as large as its leader, but is not in sync. Without the "+
		"brokers' log end offsets, it is unknown whether it catches up; if this lasts, raise the rate with `yakt goals --rate RATE`.", m.Add)
}

// isSlowedByOthers reports whether something else than the balancer's rate limits a move, so that a higher rate would not
// help. intake is what its target gains in all moves.
func (r *round) isSlowedByOthers(p partition, m stored.Move, last *pace, intake int64) bool {
	rate := r.state.BytesPerSecond()

	// A move that only the rate limits reaches about four fifths of it. Below a quarter, something else is the limit.
	farBelowRate := intake < rate/4
	if farBelowRate {
		return true
	}
	if last.catchesUp {
		return false
	}

	// The rate of a single broker wins over the one that the balancer sets for all.
	if _, ok := brokerConfig(r.cluster.Image, m.Add, goals.RateConfig); ok {
		return true
	}

	// A leader shares its throttle among all that copy from it, so only a move that runs alone shows what is left.
	// That throttle is blamed if the move stays below three quarters of the rate.
	belowRate := intake < rate*3/4
	return last.hadFullRate && belowRate && leaderThrottle(r.cluster.Image, p) != ""
}

// describeOtherThrottles names the throttles of others that apply to a move to a target, or returns "". The text begins
// with a space, so that it can follow another sentence.
func (r *round) describeOtherThrottles(p partition, target int32) string {
	img := r.cluster.Image
	var all []string
	if rate := leaderThrottle(img, p); rate != "" {
		all = append(all, fmt.Sprintf("the topic's %s, which applies %s=%s of broker %d", leaderList, leaderRate, rate, p.Leader))
	}

	ownRate, hasOwnRate := brokerConfig(img, target, goals.RateConfig)
	defaultRate, _ := img.Config(image.ConfigBroker, "", goals.RateConfig)
	if hasOwnRate {
		all = append(all, fmt.Sprintf("the broker-specific %s of %s on broker %d", goals.RateConfig, ownRate, target))
	} else if defaultRate != r.state.Throttle.Ours {
		all = append(all, fmt.Sprintf("the %s of %s that is set for all brokers", goals.RateConfig, defaultRate))
	}

	if r.scan.ForeignThrottles > 0 {
		all = append(all, "entries in "+goals.ListConfig+" that the balancer did not add, whose replicas share the rate")
	}

	if len(all) == 0 {
		return ""
	}
	return " These throttles also apply; delete any that are no longer needed: " + strings.Join(all, "; ") + "."
}

// leaderThrottle returns the rate at which the leader of a partition sends it to new replicas, or "" without a limit.
func leaderThrottle(img *image.Image, p partition) string {
	list := goals.Listed(img, p.topic.Name, leaderList)
	if !goals.Covers(list, goals.Entry(p.at.ID, p.Leader)) {
		return ""
	}

	if ownRate, ok := brokerConfig(img, p.Leader, leaderRate); ok {
		return ownRate
	}
	defaultRate, _ := img.Config(image.ConfigBroker, "", leaderRate)
	return defaultRate
}

// brokerConfig returns a config that is set for one broker, and not as the default of all.
func brokerConfig(img *image.Image, broker int32, key string) (value string, ok bool) {
	return img.Config(image.ConfigBroker, strconv.Itoa(int(broker)), key)
}
