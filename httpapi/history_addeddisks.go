package httpapi

// This file recognizes the elections that only look unclean because a broker has got another disk.
//
// A broker reports a clean shutdown only if each log directory has the mark of one, and a new directory has none. The
// controller then treats it as after a crash, which is the safe side, and the history says so. But if the previous
// process has completed a controlled shutdown and no directory has gone, `yakt status` raises no alarm.

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"yakt/controller/events"
)

// lifeEvents is how many of a broker's events are read before an election. They have to reach back over the present
// process to the registration of the previous one.
const lifeEvents = 16

// addedDisks remembers the answers of followsAddedDisk for the elections of the latest report, by their ids. After a crash of
// all brokers, each report would otherwise search the history a thousand times, for hours.
type addedDisks struct {
	answers atomic.Pointer[map[string]bool]
}

// withoutHarmless removes the elections that follow an added disk. Any goroutine may call it.
func (a *addedDisks) withoutHarmless(ctx context.Context, history events.History, elections []events.Event) []events.Event {
	if len(elections) == 0 {
		return elections // Their search may have timed out, so the answers stay.
	}
	var known map[string]bool
	if latest := a.answers.Load(); latest != nil {
		known = *latest
	}

	answers := map[string]bool{}
	for _, election := range elections {
		if harmless, isKnown := known[election.ID]; isKnown {
			answers[election.ID] = harmless
		} else if harmless, certain := followsAddedDisk(ctx, history, election); certain {
			answers[election.ID] = harmless
		}
	}
	a.answers.Store(&answers)
	return slices.DeleteFunc(elections, func(e events.Event) bool { return answers[e.ID] })
}

// followsAddedDisk reports whether an unclean election is only the return of a broker that has stopped in order, and
// has started with more log directories. It is false whenever the history does not show that. certain is false if
// a later call may know more.
func followsAddedDisk(ctx context.Context, history events.History, election events.Event) (follows, certain bool) {
	lastLeaderReturns := election.Cause == events.LastKnownLeader || election.Cause == events.UncleanShutdown
	if !lastLeaderReturns || election.Broker == nil {
		return false, true
	}

	position, err := events.ParsePosition(election.ID)
	if err != nil {
		return false, true
	}
	page, err := history.Read(ctx, events.Query{
		Broker: election.Broker,
		Types:  []events.Type{events.BrokerRegistered, events.BrokerFenced, events.BrokerChanged},
		Before: &position,
		Limit:  lifeEvents,
		Hurry:  true,
	})
	if err != nil {
		return false, false
	}

	// The query also finds the events of other brokers that have changed a role of this one.
	life := slices.DeleteFunc(page.Events, func(e events.Event) bool {
		return e.Broker != nil && *e.Broker != *election.Broker
	})
	slices.Reverse(life)
	follows = restartedWithAddedDisk(life)
	hasGap := slices.ContainsFunc(life, func(e events.Event) bool { return e.Type == events.Gap })
	return follows, follows || !hasGap
}

// restartedWithAddedDisk takes the events of one broker, the newest first. It reports whether the latest registration
// adds log directories, and follows a controlled shutdown.
func restartedWithAddedDisk(life []events.Event) bool {
	// A new process may report its cordons before it is unfenced.
	life = slices.DeleteFunc(life, func(e events.Event) bool {
		return e.Type == events.BrokerChanged && e.Cause != events.DirectoryFailed
	})
	if len(life) < 2 {
		return false
	}

	registration := life[0]
	fencing := life[1]
	stoppedInOrder := fencing.Type == events.BrokerFenced && fencing.Cause == events.Shutdown
	if !stoppedInOrder || registration.Type != events.BrokerRegistered || !onlyAddsDirectories(registration) {
		return false
	}

	// A disk that had failed looks like an added one when it returns, but it may have lost records.
	for _, earlier := range life[2:] {
		if earlier.Type == events.BrokerRegistered {
			break
		}
		if earlier.Type != events.BrokerFenced {
			return false
		}
	}
	return true
}

// onlyAddsDirectories reports whether a registration has all log directories of the previous one, and more.
func onlyAddsDirectories(registration events.Event) bool {
	for _, value := range registration.Values {
		if value.Name != "logDirs" || value.Before == nil || value.After == nil {
			continue
		}
		isGone := func(dir string) bool { return !strings.Contains(*value.After, dir) }
		return !slices.ContainsFunc(strings.Split(*value.Before, ","), isGone)
	}
	return false
}
