package liveness

// This file measures how regularly a broker sends heartbeats and fetches the metadata log, and whether it applies
// the log in time. condition.go turns that into the condition that operators and elections see. None of it fences
// a broker: only the end of its session or a crash does.

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

const (
	// maxSilence is the upper bound of silenceLimit, however long a session is.
	maxSilence = 5 * time.Second
	// longestFetch is more than the time for which a Fetch waits for records. A shorter gap between two
	// Fetches is normal.
	longestFetch = 2 * time.Second

	// intervalDecay lets one long gap between heartbeats fade: the estimate of the interval shrinks by at most
	// 1/intervalDecay with each heartbeat.
	intervalDecay = 8
	// intervalSlack allows a heartbeat to be late by 1/intervalSlack of that estimate.
	intervalSlack = 4
	// applyTimeFactor multiplies the time limit of a broker that has fetched the expected records, and only has to
	// apply them. Fetching takes milliseconds, but applying a change of many partitions may take seconds.
	applyTimeFactor = 2
)

// activity is how regularly a broker sends heartbeats and fetches, and whether it keeps up with the log.
type activity struct {
	// heartbeatSeen says that a heartbeat has arrived. A new active controller begins each session without one.
	heartbeatSeen bool
	// wantsShutdown says that the latest heartbeat asked for a controlled shutdown.
	wantsShutdown bool
	// interval is the longest recent time between two heartbeats. It is 0 while that is unknown.
	interval time.Duration

	// heartbeatConn is closed when the connection of the latest heartbeat ends.
	heartbeatConn <-chan struct{}
	// reconnected says that the latest heartbeat arrived after the connection of the one before had ended.
	reconnected bool

	// fetch is the latest Fetch that counts as a sign of this process.
	fetch lastFetch
	// unconfirmedFetch is the latest Fetch on another connection. A Fetch names no broker epoch, so that one may
	// come from the next process of the broker. It counts once a heartbeat has followed it.
	unconfirmedFetch lastFetch

	// expectedEnd is the end of the records that were committed at an earlier heartbeat. The broker is expected to
	// apply them. Measuring the time that this takes, and not the number of records, keeps a busy cluster from
	// looking like a slow one.
	expectedEnd int64
	// expectedSince is the time of that earlier heartbeat.
	expectedSince time.Time
	// appliesSlowly says that the broker has needed more than one interval between heartbeats for the expected
	// records. That alone is no lag, but it keeps a broker that is lagging from counting as recovered.
	appliesSlowly bool
	// followsLog says that the broker has applied the expected records at least once in this session.
	followsLog bool
	// lagging says that the broker has taken too long to apply them, or has stopped fetching.
	lagging bool
	// standstill measures the time in which it has applied nothing at all.
	standstill standstill
}

// lastFetch is the latest Fetch on a connection. The zero value means that there was none.
type lastFetch struct {
	at time.Time
	// conn is closed when the connection ends.
	conn <-chan struct{}
}

// logProgress is how far the log and a broker have come at the time of a heartbeat. An end is the offset after
// the last record.
type logProgress struct {
	// committedEnd is the end of the committed log.
	committedEnd int64
	// fetchedEnd is the end of what the broker has fetched, or -1 if that is unknown.
	fetchedEnd int64
	// applied is the offset of the last record that the broker has applied.
	applied int64
}

// hasApplied reports whether the broker has applied all records before an end offset.
func (p logProgress) hasApplied(end int64) bool { return p.applied >= end-1 }

// silenceLimit returns how long any broker may send nothing and still count as serving.
func (t *Tracker) silenceLimit() time.Duration { return min(t.cfg.SessionTimeout/2, maxSilence) }

// HeardAny reports whether this process has had a heartbeat as the active controller.
func (t *Tracker) HeardAny() bool { return t.heardAny.Load() }

// recordActivity records a heartbeat, whose connection ends with ctx. The session's lastContact must still be that of
// the heartbeat before. The caller holds mu.
func (t *Tracker) recordActivity(
	ctx context.Context, s *session, b *image.Broker, req *kmsg.BrokerHeartbeatRequest,
	progress logProgress, now time.Time,
) {
	a := &s.activity
	if b.Fenced {
		a.standstill = standstill{} // A broker that is starting applies nothing while it loads its logs.
	} else {
		a.standstill.observe(progress, t.overdueSilence(s, now), now)
	}

	isFirstHeartbeat := !a.heartbeatSeen
	a.heartbeatSeen = true
	if isFirstHeartbeat {
		t.heardAny.Store(true)
		a.expectRecords(progress.committedEnd, now)
	} else if !b.Fenced { // A broker that is starting sends heartbeats more often than it will later.
		a.updateInterval(now.Sub(s.lastContact))
	}

	a.reconnected = ended(a.heartbeatConn)
	a.heartbeatConn = ctx.Done()
	a.wantsShutdown = req.WantShutdown

	// The heartbeat shows that this process still runs, so the Fetch before it counts now.
	if a.unconfirmedFetch.at.After(a.fetch.at) {
		a.fetch = a.unconfirmedFetch
	}

	lagsAfterHeartbeat := a.measureLag(progress, t.silenceLimit(), isFirstHeartbeat, now)
	a.lagging = lagsAfterHeartbeat || t.stoppedFetching(a, now)
}

// updateInterval takes the gap between the last two heartbeats into the estimate of their interval. The estimate
// rises at once, and falls slowly.
func (a *activity) updateInterval(gap time.Duration) {
	decayed := a.interval - a.interval/intervalDecay
	a.interval = max(gap, decayed)
}

// expectRecords starts to measure how long the broker takes to apply the records before an end offset.
func (a *activity) expectRecords(end int64, now time.Time) {
	a.expectedEnd = end
	a.expectedSince = now
}

// measureLag advances the measurement at a heartbeat, and reports whether the broker lags. Lag begins when the expected
// records take longer than limit, or when stoppedFetching says so. It ends only when the broker keeps up: it has
// applied the expected records by the first heartbeat after they were set, or has applied all committed records.
func (a *activity) measureLag(progress logProgress, limit time.Duration, isFirstHeartbeat bool, now time.Time) bool {
	wasLagging := a.lagging
	if progress.hasApplied(a.expectedEnd) {
		tookOneInterval := !a.appliesSlowly
		keepsUp := tookOneInterval || progress.hasApplied(progress.committedEnd)
		a.appliesSlowly = false
		a.followsLog = true
		a.expectRecords(progress.committedEnd, now)
		return wasLagging && !keepsUp
	}

	// A whole interval has not been enough, unless the first heartbeat has only just set the expectation.
	a.appliesSlowly = !isFirstHeartbeat

	if progress.fetchedEnd >= a.expectedEnd {
		limit *= applyTimeFactor
	}
	return wasLagging || now.Sub(a.expectedSince) > limit
}

// recordFetch records a Fetch on a connection. On a new connection it does not count at once, or the next process of a
// broker that has lost power could make the old one look alive. The exception is the first Fetch to count in a
// session, if a heartbeat has come before it: no earlier connection exists then, so a new one is no sign of a restart.
func (a *activity) recordFetch(conn <-chan struct{}, now time.Time) {
	fetch := lastFetch{at: now, conn: conn}
	sameConnection := a.fetch.conn == conn
	isFirst := a.heartbeatSeen && a.fetch.at.IsZero()
	if sameConnection || isFirst {
		a.fetch = fetch
	} else {
		a.unconfirmedFetch = fetch
	}
}

// hasFetched reports whether a Fetch has counted in this session.
func (a *activity) hasFetched() bool { return !a.fetch.at.IsZero() }

// stoppedFetching reports whether a broker has fetched in this session, and its latest Fetch is too long ago.
func (t *Tracker) stoppedFetching(a *activity, now time.Time) bool {
	return a.hasFetched() && now.Sub(a.fetch.at) > t.fetchTimeout()
}

// fetchTimeout returns the longest gap between two Fetches of a broker that follows the log.
func (t *Tracker) fetchTimeout() time.Duration { return max(t.silenceLimit(), longestFetch) }

// silent reports whether a heartbeat is overdue.
func (t *Tracker) silent(s *session, now time.Time) bool {
	silence := now.Sub(s.lastContact)
	if silence <= t.silenceLimit() {
		return false
	}

	a := &s.activity
	if t.stoppedFetching(a, now) {
		return true
	}

	// The broker may send heartbeats rarely, so its own interval decides. While that is unknown (0), one that fetches
	// has its whole session, and any other is silent already.
	if a.interval == 0 && a.hasFetched() {
		return silence >= t.cfg.SessionTimeout
	}
	return silence > a.interval+a.interval/intervalSlack
}

// disconnected reports whether the connections of the latest heartbeat and of the latest Fetch have both ended.
func (a *activity) disconnected() bool {
	if !ended(a.heartbeatConn) {
		return false
	}
	if a.fetch.conn != nil {
		return ended(a.fetch.conn)
	}

	// Without a connection for Fetches, that of the heartbeat decides alone. But if the connection before
	// it has ended too and the broker came back, something may close them while it runs, such as a proxy that ends idle ones.
	// The end of another connection is then no sign that the broker has gone.
	return !a.reconnected
}
