package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/events"
	"yakt/controller/report"
	"yakt/records"
)

const (
	week   = 7 * 24 * time.Hour
	copyOf = "{copy-logs broker [101]}"
)

// lossHistory is a history with one loss, and with the last fencing and unfencing of broker 101. A zero age means no event.
type lossHistory struct {
	past
	loss                   events.Event
	fencedAgo, unfencedAgo time.Duration
	// inSyncAgo is the age of the last change in whose ISR that broker was.
	inSyncAgo time.Duration
	whole     bool
	// searchesLeft limits the searches for losses, as if they used up the time for the history.
	searchesLeft int
}

func (h *lossHistory) UncleanElections(since time.Time) []events.Event {
	if h.searchesLeft == 0 {
		return nil
	}
	h.searchesLeft--
	return past{&h.loss}.UncleanElections(since)
}

func (h *lossHistory) eventAgo(age time.Duration) events.Found[int32] {
	if age == 0 {
		return events.Found[int32]{Whole: h.whole}
	}
	return events.Found[int32]{Events: map[int32]events.Event{101: {Time: now.Add(-age)}}}
}

func (h *lossHistory) LastFencings([]int32) events.Found[int32] { return h.eventAgo(h.fencedAgo) }

func (h *lossHistory) LastChanges(_ string, ids []int32, _ func(events.Partition) bool) events.Found[int32] {
	if h.inSyncAgo == 0 {
		return events.Found[int32]{}
	}
	return found(past{&events.Event{Time: now.Add(-h.inSyncAgo)}}, ids)
}

// worldAfterLoss has a partition that went on without broker 101 a week ago. That broker has been fenced for two weeks.
func worldAfterLoss() (*world, *lossHistory) {
	w := newWorld(true)
	w.add(allThree, []int32{103})
	w.fence(true, 101)

	h := &lossHistory{fencedAgo: 2 * week, unfencedAgo: 3 * week, searchesLeft: 1}
	h.loss = events.Event{Time: now.Add(-week), Type: events.PartitionsUnclean, Topic: "t", Count: 1, Partitions: []events.Partition{{
		Before: events.PartitionState{Replicas: allThree},
		After:  events.PartitionState{Replicas: allThree, ISR: []int32{103}},
	}}}
	w.History = h
	w.LastUnfencings = func([]int32) events.Found[int32] { return h.eventAgo(h.unfencedAgo) }
	return w, h
}

func TestCautionPrecedesEachStepThatWouldTruncateTheLastCopy(t *testing.T) {
	const ruleOut = "{rule-out-loss broker [101]}"
	failDisk := func(w *world) {
		w.fence(false, 101)
		w.replay(&records.BrokerRegistrationChange{BrokerID: 101, LogDirs: dirsOf(101)[1:]})
	}
	for name, test := range map[string]struct {
		change func(*world, *lossHistory)
		want   string
	}{
		"down since an old loss": {func(*world, *lossHistory) {}, copyOf},
		"in a shadow":            {func(w *world, _ *lossHistory) { w.Shadow = true }, copyOf},
		"a loss in many topics":  {func(_ *world, h *lossHistory) { h.loss.Topic, h.loss.Partitions = "", nil }, copyOf},
		"fenced just after it":   {func(_ *world, h *lossHistory) { h.fencedAgo = week - time.Second }, copyOf},
		"its slow shutdown caused it": {func(_ *world, h *lossHistory) {
			h.fencedAgo, h.loss.Broker = week-time.Hour, new(int32(101))
		}, copyOf},
		"starting": {func(w *world, _ *lossHistory) {
			w.Members[0].Node.Brokers[101] = report.BrokerStatus{Condition: report.Starting, Fetching: true}
		}, copyOf + " {interrupt-start broker [101]}"},
		"a failed disk":             {func(w *world, h *lossHistory) { failDisk(w); h.unfencedAgo = time.Hour }, copyOf},
		"a hung disk":               {func(w *world, _ *lossHistory) { w.fence(false, 101); w.seen(report.Lagging, 101) }, copyOf},
		"unregistered":              {func(w *world, _ *lossHistory) { w.replay(&records.UnregisterBroker{BrokerID: 101}) }, copyOf},
		"stopped after a long hang": {func(_ *world, h *lossHistory) { h.fencedAgo, h.inSyncAgo = time.Hour, 2*week }, copyOf},

		"down for longer than the history": {func(_ *world, h *lossHistory) { h.loss.Count, h.fencedAgo = 0, 0 }, ruleOut},
		"the history is off":               {func(w *world, _ *lossHistory) { w.History, w.HistoryOff = nil, true }, ruleOut},

		"no loss":                {func(_ *world, h *lossHistory) { h.loss.Count = 0 }, ""},
		"it has never served":    {func(_ *world, h *lossHistory) { h.loss.Count, h.fencedAgo, h.whole = 0, 0, true }, ""},
		"it ran on after it":     {func(_ *world, h *lossHistory) { h.fencedAgo, h.inSyncAgo = time.Hour, time.Hour }, ""},
		"it returned in between": {func(_ *world, h *lossHistory) { h.unfencedAgo, h.fencedAgo = week-time.Second, week-2*time.Second }, ""},
		"it was in sync before its disk hung": {func(w *world, h *lossHistory) {
			w.fence(false, 101)
			w.seen(report.Hung, 101)
			h.inSyncAgo = time.Hour
		}, ""},
		"it restarted before its disk hung": {func(w *world, h *lossHistory) {
			w.fence(false, 101)
			w.seen(report.Hung, 101)
			h.unfencedAgo = time.Hour
		}, ""},
		"it has returned":      {func(w *world, _ *lossHistory) { w.fence(false, 101) }, ""},
		"it had no replica":    {func(_ *world, h *lossHistory) { h.loss.Partitions[0].Before.Replicas = allThree[1:] }, ""},
		"it won the election":  {func(_ *world, h *lossHistory) { h.loss.Partitions[0].After.ISR = allThree[:1] }, ""},
		"the topic is deleted": {func(_ *world, h *lossHistory) { h.loss.Topic = "deleted" }, ""},
		"it caused the loss, but is back in sync": {func(w *world, h *lossHistory) {
			w.fence(false, 101)
			w.replay(&records.PartitionChange{TopicID: topicID, Leader: records.LeaderUnchanged, LeaderRecoveryState: -1, ISR: allThree})
			w.add(allThree, allThree[1:])
			w.seen(report.Silent, 101)
			h.loss.Broker = new(int32(101))
		}, ""},
		"a failed disk without that partition": {func(w *world, h *lossHistory) {
			w.add(allThree, allThree[1:])
			w.replay(&records.PartitionChange{
				TopicID: topicID, PartitionID: 1, Leader: records.LeaderUnchanged, LeaderRecoveryState: -1,
				Directories: []records.UUID{dirsOf(101)[1], dirsOf(102)[0], dirsOf(103)[0]},
			})
			failDisk(w)
			h.loss.Partitions[0].ID = 1
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w, h := worldAfterLoss()
			test.change(w, h)
			report := w.Status(w.img)
			h.searchesLeft = 1
			why := w.Why(w.img, w.topic(), 0)

			remedies := []Check{{Code: "why", Steps: why.Partitions[0].Steps}}
			for _, check := range report.Checks {
				concerns101 := func(s Step) bool { return s.Kind == kindBroker && slices.Contains(s.IDs, 101) }
				if check.Code != recordsMayBeLostCheck.code && slices.ContainsFunc(check.Steps, concerns101) {
					remedies = append(remedies, check)
				}
			}
			for _, check := range remedies {
				end := slices.IndexFunc(check.Steps, func(s Step) bool { return !s.isCaution() })
				if got := fmt.Sprint(check.Steps[:end]); got != "["+test.want+"]" {
					t.Errorf("expected the steps of %s to begin with [%s], got %v", check.Code, test.want, check.Steps)
				}
			}

			caution := describeCautions(why.Partitions)
			line := slices.Index(report.Overview.Headline, caution)
			if want := map[string]int{"": -1, ruleOut: 1}[test.want]; line != want || !strings.HasSuffix(why.Summary, caution) {
				t.Errorf("expected %q in line %d of %q, and in %q", caution, want, report.Overview.Headline, why.Summary)
			}
			if want := strings.TrimSpace(report.Checks[0].Summary + " " + caution); report.Verdict != OK && report.Summary != want {
				t.Errorf("the summary is %q, expected %q", report.Summary, want)
			}
			if reported := describeLoss(report.Checks) != ""; reported != strings.HasPrefix(test.want, copyOf) {
				t.Errorf("the checks are %s", codes(report.Checks))
			}
		})
	}
}

func TestCautionOutlastsTheReassignmentOfTheReplica(t *testing.T) {
	w, _ := worldAfterLoss()
	w.replay(&records.PartitionChange{
		TopicID: topicID, Leader: records.LeaderUnchanged, LeaderRecoveryState: -1,
		Replicas: []int32{103}, Directories: dirsOf(103)[:1],
	})
	if steps := firstSteps(w.Status(w.img).Checks); steps != "["+copyOf+" {start broker [101]}]" {
		t.Errorf("the steps are %s", steps)
	}
}

func TestCautionOutlastsTheReassignmentOffAFailedDisk(t *testing.T) {
	w, h := worldAfterLoss()
	w.fence(false, 101)
	h.unfencedAgo = time.Hour
	w.failDisk(101)
	w.replay(&records.PartitionChange{
		TopicID: topicID, Leader: records.LeaderUnchanged, LeaderRecoveryState: -1,
		Replicas: []int32{103}, Directories: dirsOf(103)[:1],
	})
	if steps := firstSteps(w.Status(w.img).Checks); !strings.HasPrefix(steps, "["+copyOf) {
		t.Errorf("the steps are %s", steps)
	}
}

func TestCautionPrecedesAHintToStartAllReplicas(t *testing.T) {
	w, _ := worldAfterLoss()
	w.fence(true, 103)
	if steps := fmt.Sprint(w.why().Steps); steps != "["+copyOf+" {start broker [103]}]" {
		t.Errorf("the steps are %s", steps)
	}
}

func TestBrokerInTheELRNeedsNoHistory(t *testing.T) {
	w := newWorld(true)
	w.add(allThree[:2], allThree[:2])
	w.fence(true, 101)
	w.HistoryOff = true
	if steps := fmt.Sprint(w.why().Steps); steps != "[{start broker [101]}]" {
		t.Errorf("the steps are %s", steps)
	}
}

func TestHeadlineNamesALossThatIsBeyondHelp(t *testing.T) {
	for _, isr := range [][]int32{allThree, allThree[:2]} {
		w := newWorld(true)
		w.add(allThree, isr)
		w.History = past{&events.Event{Time: now, Type: events.PartitionsUnclean, Count: 1}}
		if headline := w.Status(w.img).Overview.Headline; strings.Count(fmt.Sprint(headline), "may have been lost") != 1 {
			t.Errorf("with the ISR %v, the headline is %q", isr, headline)
		}
	}
}
