package history

import (
	"fmt"
	"testing"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
	"yakt/records/collections"
)

// createReplicated creates topics t0, t1, … on the brokers 1 to 3, and registers those.
func (l *fakeLog) createReplicated(topics int, partitions int32) {
	var all []records.Record
	for id := range int32(3) {
		all = append(all, &records.RegisterBroker{BrokerID: id + 1, IncarnationID: records.UUID{1}})
	}
	for i := range topics {
		t := topic(fmt.Sprint("t", i))
		all = append(all, t)
		for id := range partitions {
			replicas := []int32{1, 2, 3, 1, 2}[(i+int(id))%3:][:3]
			all = append(all, &records.Partition{
				TopicID: t.TopicID, PartitionID: id, Replicas: replicas, ISR: replicas, Leader: replicas[0],
			})
		}
		if len(all) >= 10_000 || i == topics-1 {
			l.commit(l.batch(all...), "")
			all = nil
		}
	}
}

// toggle returns the change that takes a broker out of a partition's ISR, or puts it back.
func toggle(t *image.Topic, id int32, p *image.Partition, broker int32) *records.PartitionChange {
	r := records.NewPartitionChange(t.ID, id)
	if r.ISR = collections.Without(p.ISR, broker); !p.InISR(broker) {
		r.ISR = p.Replicas
	} else if p.Leader == broker {
		r.Leader = r.ISR[0]
	}
	return r
}

// toggleAll takes broker 3 out of all ISRs, or puts it back, in requests of one size. last follows
// in a step of its own.
func (l *fakeLog) toggleAll(api string, size int, last ...records.Record) {
	var all []records.Record
	changed := 0
	commit := func() {
		l.commit(l.batch(all...), fmt.Sprintf(`[{"n":%d,"api":%q,"more":%t}]`, len(all), api, last != nil))
		all, changed = nil, changed+len(all)
	}
	l.image.Load().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if all = append(all, toggle(t, id, p, 3)); len(all) == size {
			commit()
		}
		return true
	})
	if all != nil {
		commit()
	}
	if last != nil {
		l.commit(l.batch(last...), fmt.Sprintf(`[{"n":%d,"api":%q,"earlier":[%d,0,0]}]`, len(last), api, changed))
	}
	l.catchUp()
}

// bounce fences broker 3, unfences it, and lets the leaders add it to their ISRs again.
func (l *fakeLog) bounce(perRequest int) {
	l.toggleAll("BrokerSessionExpiry", 10_000, &records.BrokerRegistrationChange{BrokerID: 3, Fenced: 1})
	l.commit(l.batch(&records.BrokerRegistrationChange{BrokerID: 3, Fenced: -1}), "")
	l.toggleAll("AlterPartition", perRequest)
}

func (l *fakeLog) catchUp() {
	signal(l.urgent)
	for v := l.store.view.Load(); v.end().to < l.image.Load().EndOffset(); v = l.store.view.Load() {
		<-v.changed
	}
}

// BenchmarkNewestAfterFencings reads the newest 50 events of 100,000 topics after twenty fencings.
// After each, the broker returns to the ISRs in requests of 1,000 partitions.
func BenchmarkNewestAfterFencings(b *testing.B) {
	dir := b.TempDir()
	l := open(b, dir, new(image.Image))
	l.createReplicated(tier.BenchmarkSize(100_000, 1000), 1)
	l.catchUp()
	before := l.store.size()
	for range 20 {
		l.bounce(1000)
	}
	read := func(l *fakeLog) {
		if page, err := l.Read(b.Context(), events.Query{Limit: 50}); err != nil || len(page.Events) != 50 {
			b.Fatal(len(page.Events), err)
		}
	}
	b.Run("running", func(b *testing.B) {
		for b.Loop() {
			read(l)
		}
		b.ReportMetric(float64(l.store.size()-before)/40e6, "MB/pass")
	})
	l.Close()
	b.Run("first after a start", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			again := open(b, dir, l.image.Load())
			again.catchUp()
			b.StartTimer()
			read(again)
			b.StopTimer()
			again.Close()
			b.StartTimer()
		}
	})
}

// BenchmarkAlterPartition is the history's work for 100 requests with 100 partitions each.
func BenchmarkAlterPartition(b *testing.B) {
	for _, partitions := range []int32{1, 100} {
		b.Run(fmt.Sprint(partitions, " in a topic"), func(b *testing.B) {
			l := open(b, b.TempDir(), new(image.Image))
			l.createReplicated(10_000/int(partitions), partitions)
			img := l.image.Load()
			var all []records.Record
			var entries []entry
			img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
				if all = append(all, toggle(t, id, p, p.Replicas[2])); len(all) == 100 {
					e := entry{batch: l.batch(all...), authors: []byte(`[{"n":100,"api":"AlterPartition"}]`)}
					l.commit(e.batch, "")
					entries, all = append(entries, e), nil
				}
				return true
			})
			l.Close()
			entries[0].before = img
			for b.Loop() {
				l.store.segments = nil
				l.store.limits.readOnly = true
				l.store.publish()
				l.record(entries)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/10_000, "ns/partition")
			b.ReportMetric(float64(l.store.size())/10_000, "B/partition")
		})
	}
}
