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
	const day = 24 * time.Hour
	fencedAgo := func(age time.Duration) past {
		return past{&events.Event{Time: now.Add(-age), Type: events.PartitionsChanged}}
	}
	lostAgo := func(age time.Duration, topic string) events.Event {
		return events.Event{Time: now.Add(-age), Type: events.PartitionsUnclean, Topic: topic, Count: 1}
	}

	for name, test := range map[string]struct {
		history         History
		inWhy, inStatus bool
	}{
		"no history":                    {nil, false, false},
		"no loss":                       {fencedAgo(time.Hour), false, false},
		"a loss since the fencing":      {pastWithLoss{fencedAgo(time.Hour), lostAgo(time.Minute, "t")}, true, true},
		"a loss during the fencing":     {pastWithLoss{fencedAgo(3 * day), lostAgo(3*day+time.Second, "t")}, true, true},
		"a loss in a long outage":       {pastWithLoss{fencedAgo(3 * day), lostAgo(2*day, "t")}, true, true},
		"a fencing before the history":  {pastWithLoss{past{}, lostAgo(2*day, "t")}, true, true},
		"a loss in many topics":         {pastWithLoss{fencedAgo(time.Hour), lostAgo(time.Minute, "")}, true, true},
		"a loss in another topic":       {pastWithLoss{fencedAgo(time.Hour), lostAgo(time.Minute, "other")}, false, true},
		"a loss long before the outage": {pastWithLoss{fencedAgo(time.Hour), lostAgo(2*day, "t")}, false, false},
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

			// A warning that follows the step comes too late for an operator who works from top to bottom.
			if strings.HasPrefix(why.Remedy, truncationWarning) != test.inWhy {
				t.Errorf("the remedy of the partition is: %s", why.Remedy)
			}
			if strings.HasPrefix(fenced.Remedy, truncationWarning) != test.inStatus {
				t.Errorf("the remedy of the fenced broker is: %s", fenced.Remedy)
			}
		})
	}
}
