package httpapi

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"yakt/controller/events"
)

func TestOnlyAnAddedDiskAfterAControlledShutdownIsNoLoss(t *testing.T) {
	broker := new(int32(101))
	registered := func(before, after string) events.Event {
		dirs := events.Value{Name: "logDirs", Before: &before, After: &after}
		return events.Event{Type: events.BrokerRegistered, Broker: broker, Values: []events.Value{dirs}}
	}
	started := events.Event{Type: events.BrokerRegistered, Broker: broker}
	stopped := events.Event{Type: events.BrokerFenced, Broker: broker, Cause: events.Shutdown}
	crashed := events.Event{Type: events.BrokerFenced, Broker: broker, Cause: events.Crashed}
	diskFailed := events.Event{Type: events.BrokerChanged, Broker: broker, Cause: events.DirectoryFailed}
	otherCrashed := events.Event{Type: events.BrokerFenced, Broker: new(int32(102)), Cause: events.Crashed}
	added := registered("a,b", "c,a,b")

	for name, test := range map[string]struct {
		before   fixedHistory
		cause    events.Cause
		reported bool
	}{
		"a disk is added":          {fixedHistory{started, stopped, otherCrashed, added}, events.LastKnownLeader, false},
		"the same without ELR":     {fixedHistory{started, stopped, added}, events.UncleanShutdown, false},
		"it was out of sync":       {fixedHistory{started, stopped, added}, events.OutOfSync, true},
		"after a crash":            {fixedHistory{started, crashed, added}, events.LastKnownLeader, true},
		"no disk is added":         {fixedHistory{started, stopped, started}, events.LastKnownLeader, true},
		"another one is replaced":  {fixedHistory{started, stopped, registered("a,b", "a,c,d")}, events.LastKnownLeader, true},
		"a failed disk returns":    {fixedHistory{started, diskFailed, stopped, added}, events.LastKnownLeader, true},
		"a start has failed since": {fixedHistory{started, stopped, started, added}, events.LastKnownLeader, true},
		"the history is too short": {fixedHistory{added}, events.LastKnownLeader, true},
	} {
		election := events.Event{Type: events.PartitionsUnclean, Broker: broker, Cause: test.cause, Count: 1}
		s := guarded(t)
		s.config.History = append(test.before, election)

		found := s.historyLookupFor(httptest.NewRequest("GET", "/", nil)).UncleanElections(time.Time{})
		if reported := len(found) > 0; reported != test.reported {
			t.Errorf("%s: reported is %t, want %t", name, reported, test.reported)
		}
	}
}

// countedHistory has no events, and counts its searches.
type countedHistory struct {
	reads int
	err   error
}

func (h *countedHistory) Read(context.Context, events.Query) (events.Page, error) {
	h.reads++
	return events.Page{}, h.err
}

func TestElectionIsLookedUpUntilTheHistoryHasAnswered(t *testing.T) {
	election := events.Event{ID: events.Position{Epoch: 1, Offset: 9}.String(), Cause: events.LastKnownLeader, Broker: new(int32(1))}
	history := &countedHistory{err: context.DeadlineExceeded}
	var disks addedDisks
	for _, wantReads := range []int{1, 2, 2, 2} {
		left := disks.withoutHarmless(t.Context(), history, []events.Event{election})
		if len(left) != 1 || history.reads != wantReads {
			t.Fatalf("%d elections are left after %d searches, want 1 after %d", len(left), history.reads, wantReads)
		}
		history.err = nil
	}
}
