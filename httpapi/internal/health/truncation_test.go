package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/events"
)

// pastWithLoss is a history whose last change is a fencing, and in which a topic may have lost records.
type pastWithLoss struct {
	past
	loss events.Event
}

func (h pastWithLoss) UncleanElections(since time.Time) []events.Event {
	return past{&h.loss}.UncleanElections(since)
}

func TestRemedySavesTheLogsThatABrokerWouldTruncate(t *testing.T) {
	fencing := past{&events.Event{Time: now, Type: events.PartitionsChanged}}
	lostAgo := func(age time.Duration, topic string) events.Event {
		return events.Event{Time: now.Add(-age), Type: events.PartitionsUnclean, Topic: topic, Count: 1}
	}
	oldLoss := lostAgo(2*lossReportPeriod, "t")

	for name, test := range map[string]struct {
		history         History
		inWhy, inStatus bool
	}{
		"no history":               {nil, false, false},
		"no loss":                  {fencing, false, false},
		"a recent loss":            {pastWithLoss{fencing, lostAgo(time.Minute, "t")}, true, true},
		"a loss in many topics":    {pastWithLoss{fencing, lostAgo(time.Minute, "")}, true, true},
		"a loss in another topic":  {pastWithLoss{fencing, lostAgo(time.Minute, "other")}, false, true},
		"an old, unrelated loss":   {pastWithLoss{fencing, oldLoss}, false, false},
		"an old loss as the cause": {past{&oldLoss}, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(true)
			w.add(allThree, allThree)
			w.fence(true, 101)
			w.History = test.history

			why := w.why()
			checks := w.Status(w.img).Checks
			fenced := checks[slices.IndexFunc(checks, func(check Check) bool { return check.Code == "BROKER_FENCED" })]
			for _, steps := range [][]Step{why.Steps, fenced.Steps} {
				if fmt.Sprint(steps) != "[{start broker [101]}]" {
					t.Errorf("the steps are %v", steps)
				}
			}

			if strings.HasPrefix(why.Remedy, truncationWarning) != test.inWhy {
				t.Errorf("the remedy of the partition is: %s", why.Remedy)
			}
			if strings.HasPrefix(fenced.Remedy, truncationWarning) != test.inStatus {
				t.Errorf("the remedy of the fenced broker is: %s", fenced.Remedy)
			}
		})
	}
}

// pastThatTimesOut finds its loss only in the first search, as if that had used up the time for the history.
type pastThatTimesOut struct {
	past
	searches int
}

func (h *pastThatTimesOut) UncleanElections(since time.Time) []events.Event {
	h.searches++
	if h.searches > 1 {
		return nil
	}
	return h.past.UncleanElections(since)
}

func TestSlowHistoryDoesNotHideTheWarningOfAReportedLoss(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, 101)
	w.History = &pastThatTimesOut{past: past{&events.Event{Time: now, Type: events.PartitionsUnclean, Count: 1}}}

	checks := w.Status(w.img).Checks
	if !strings.Contains(codes(checks), "RECORDS_MAY_BE_LOST") || !strings.HasPrefix(checks[0].Remedy, truncationWarning) {
		t.Errorf("the checks are %s, and the first remedy is: %s", codes(checks), checks[0].Remedy)
	}
}
