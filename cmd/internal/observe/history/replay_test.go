package history

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// TestBrokerEventsFollowAbortedTransactions derives all events in one pass. The batch with the aborted transaction has a
// record before it, which counts, as it can in the log of Apache's controllers.
func TestBrokerEventsFollowAbortedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(1, 1)
		l.read(events.Query{})
		synctest.Wait() // The follower now pauses between two passes.

		aborted := []records.Record{
			fencing(1, 1), new(records.BeginTransaction),
			setISR("t0", records.LeaderUnchanged, 1, 3), fencing(2, 1), new(records.AbortTransaction),
		}
		l.by("Any", "", aborted...)
		from := l.image.Load().EndOffset()
		l.by("BrokerSessionExpiry", "", fencing(1, 1))
		l.by("BrokerSessionExpiry", "", setISR("t0", records.LeaderUnchanged, 1, 3), fencing(2, 1))
		l.by("BrokerHeartbeat", "", fencing(2, -1))
		l.by("AlterPartition", "", setISR("t0", records.LeaderUnchanged, 1, 2, 3))

		var got []string
		for _, e := range l.read(events.Query{}).Events {
			if e.Offset >= from {
				got = append(got, fmt.Sprintf("%s, broker %d, %d changed, %d grew", e.Type, *e.Broker, e.Count, e.Grew))
			}
		}
		want := []string{
			fmt.Sprint(events.BrokerFenced, ", broker 2, 1 changed, 0 grew"),
			fmt.Sprint(events.BrokerUnfenced, ", broker 2, 0 changed, 0 grew"),
			fmt.Sprint(events.PartitionsChanged, ", broker 1, 1 changed, 1 grew"),
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q\nwant %q", got, want)
		}
	})
}
