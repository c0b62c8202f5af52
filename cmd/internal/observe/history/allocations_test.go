package history

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"yakt/controller/image"
	"yakt/integration/harness/allocations"
	"yakt/records"
)

// TestAllocationsOfHistory measures one pass over the queue. The budgets are for one new topic or one changed partition.
func TestAllocationsOfHistory(t *testing.T) {
	allocations.SkipIfInstrumented(t)
	synctest.Test(t, testAllocationsOfHistory)
}

func testAllocationsOfHistory(t *testing.T) {
	const topics = 5000

	// The history has no goroutines here and the clock stands still, so each run stores the same bytes.
	l := &fakeLog{t: t, epoch: 1}
	l.image.Store(new(image.Image))
	l.History = New(Config{
		DataDir: t.TempDir(), MaxAge: 1 << 60, MaxBytes: 1 << 30, Image: l.image.Load, Logger: slog.New(slog.DiscardHandler),
	})
	l.store.load(true)
	defer l.store.close()
	l.createReplicated(topics, 1)
	l.processQueue()

	commitInSteps := func(recs []records.Record, size int, authors string) {
		for step := range slices.Chunk(recs, size) {
			l.commit(l.batch(step...), fmt.Sprintf(authors, len(step)))
		}
	}
	toggleBroker3 := func() (changes []records.Record) {
		l.image.Load().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
			changes = append(changes, toggle(t, id, p, 3))
			return true
		})
		return changes
	}
	check := func(name string, budget allocations.Budget) {
		t.Log(name)
		sizeBefore := l.store.size()
		allocations.Check(t, budget, topics, l.processQueue)
		if stored := l.store.size() - sizeBefore; stored < topics {
			t.Errorf("the history has stored only %d bytes", stored)
		}
	}

	commitInSteps(toggleBroker3(), 1000, `[{"n":%d,"api":"BrokerSessionExpiry","more":true}]`)
	l.commit(l.batch(&records.BrokerRegistrationChange{BrokerID: 3, Fenced: 1}), `[{"n":1,"api":"BrokerSessionExpiry"}]`)
	check("fencing", allocations.Budget{Bytes: 952, Objects: 2.67})

	commitInSteps(toggleBroker3(), 100, `[{"n":%d,"api":"AlterPartition"}]`)
	check("ISR changes", allocations.Budget{Bytes: 584, Objects: 2.13})

	var creations []records.Record
	for i := range topics {
		created := topic(fmt.Sprint("new", i))
		replicas := []int32{1, 2, 3}
		creations = append(creations, created,
			&records.Partition{TopicID: created.TopicID, Replicas: replicas, ISR: replicas, Leader: 1})
	}
	commitInSteps(creations, 100, `[{"n":%d,"api":"CreateTopics"}]`)
	check("new topics", allocations.Budget{Bytes: 611, Objects: 5.25})
}
