package history

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/raftlog"
	"yakt/records"
)

// fakeLog commits batches to a history without a node.
type fakeLog struct {
	*History
	t     testing.TB
	image atomic.Pointer[image.Image]
	free  atomic.Uint64
	epoch int32
}

func (l *fakeLog) ClusterID() string         { return "AAAAAAAAQACAAAAAAAAAYQ" }
func (l *fakeLog) FreeBytes() (uint64, bool) { return l.free.Load(), true }

// open starts a history in a directory, on a log that ends with an image. It gets the id of the
// cluster in testdata.
func open(t testing.TB, dir string, img *image.Image) *fakeLog {
	return openWith(t, dir, img, 1<<30, nil)
}

// openWith also takes the limit of the size, and the one peer if there is any.
func openWith(t testing.TB, dir string, img *image.Image, limit int64, peer func(net.Conn)) *fakeLog {
	l := &fakeLog{t: t, epoch: max(1, img.Epoch())}
	l.image.Store(img)
	l.free.Store(1 << 40)
	l.History = New(Config{
		DataDir: dir, MaxAge: 30 * 24 * time.Hour, MaxBytes: limit, Image: l.image.Load,
		Logger: slog.New(slog.DiscardHandler),
	})
	l.Start(l, peersOf(peer))
	t.Cleanup(l.Close)
	return l
}

func (l *fakeLog) commit(b records.Batch, authors string) {
	l.Committed(b, []byte(authors))
	edit := l.image.Load().Edit()
	edit.ReplayBatch(b)
	l.image.Store(edit.Image())
}

func (l *fakeLog) batch(all ...records.Record) records.Batch {
	b := records.NewBatchBuilder(l.image.Load().EndOffset(), l.epoch, time.Now().UnixMilli())
	for _, r := range all {
		version := int16(0)
		if r.APIKey() == records.KeyPartitionChange {
			version = 2 // with the ELR
		}
		if err := b.Add(r, version); err != nil {
			l.t.Fatal(err)
		}
	}
	return b.Batch()
}

func topic(name string) *records.Topic {
	r := &records.Topic{Name: name}
	copy(r.TopicID[:], name)
	return r
}

func (l *fakeLog) create(name string) { l.commit(l.batch(topic(name)), "") }

// want checks the topics of a query's events, and the types of those without one.
func (l *fakeLog) want(q events.Query, want ...string) events.Page {
	l.t.Helper()
	page, err := l.Read(l.t.Context(), q)
	var got []string
	for _, e := range page.Events {
		if got = append(got, e.Topic); e.Topic == "" {
			got[len(got)-1] = string(e.Type)
		}
	}
	if err != nil || !slices.Equal(got, want) {
		l.t.Errorf("got %q, %v; want %q", got, err, want)
	}
	return page
}

func (l *fakeLog) files() int {
	synctest.Wait()
	entries, _ := os.ReadDir(l.store.dir)
	return len(entries)
}

func TestOldEventsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		for _, age := range []time.Duration{31, 29, 0} {
			b := records.NewBatchBuilder(l.image.Load().EndOffset(), 1, time.Now().Add(-age*24*time.Hour).UnixMilli())
			if err := b.Add(topic(fmt.Sprint("t", int(age))), 0); err != nil {
				t.Fatal(err)
			}
			l.commit(b.Batch(), "")
			time.Sleep(time.Second)
		}
		if page := l.want(events.Query{}, "t29", "t0"); page.Whole || l.files() != 2 {
			t.Errorf("%d files have %+v", l.files(), page)
		}
	})
}

func TestFullDiskKeepsItsReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.free.Store(logReserve - 1)
		time.Sleep(2 * maintenanceInterval)
		l.create("a")
		if l.want(events.Query{}, "a"); l.files() != 0 {
			t.Error("the history has used the reserve")
		}
		l.free.Store(logReserve + 100<<20)
		if time.Sleep(2 * maintenanceInterval); l.files() != 1 || l.store.limits.bytes > 51<<20 {
			t.Errorf("with space again, there are %d files and %+v", l.files(), l.store.limits)
		}
	})
}

func TestBlockedHistoryDropsBatchesInsteadOfWaiting(t *testing.T) {
	l := open(t, t.TempDir(), new(image.Image))
	l.create("before")
	l.want(events.Query{}, "before")
	l.store.mu.Lock() // as a write that hangs does
	large := string(make([]byte, maxQueued/8))
	for range 20 {
		l.commit(l.batch(new(records.NoOp)), large)
	}
	l.store.mu.Unlock()
	end := l.image.Load().EndOffset()
	for v := l.store.view.Load(); v.end().to < end; v = l.store.view.Load() {
		<-v.changed
	}
	l.create("after")
	l.want(events.Query{}, "before", "gap", "after")
}

func TestTransactionHasOneAuthor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		first := l.batch(new(records.BeginTransaction), topic("a"))
		b := records.NewBatchBuilder(2, 1, first.Timestamp()+1)
		for _, r := range []records.Record{topic("b"), new(records.EndTransaction)} {
			if err := b.Add(r, 0); err != nil {
				t.Fatal(err)
			}
		}
		edit := l.image.Load().Edit()
		for _, part := range []records.Batch{first, b.Batch()} {
			l.Committed(part, []byte(`[{"n":2,"principal":"User:alice"}]`))
			edit.ReplayBatch(part)
		}
		l.image.Store(edit.Image())
		l.want(events.Query{Principal: "User:alice"}, "a", "b")
	})
}

func TestRestoredLogRepeatsOffsetsButNoIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l := open(t, dir, new(image.Image))
		l.create("kept")
		backup := l.image.Load()
		l.create("lost")
		l.create("lost too")
		seen, _ := events.ParsePosition(l.want(events.Query{}, "kept", "lost", "lost too").Next)
		l.Close()

		l = open(t, dir, backup)
		l.epoch = 50_000
		batches, err := records.Restoration{Time: time.Now(), LastEpoch: 1}.Batches(backup.EndOffset(), l.epoch, 1)
		if err != nil {
			t.Fatal(err)
		}
		l.commit(batches[0], "")
		l.create("new")
		time.Sleep(time.Second)
		l.want(events.Query{}, "kept", "cluster.continued", "new")
		l.want(events.Query{After: &seen}, "cluster.continued", "new")
	})
}

func TestOnlyControllersGetEvents(t *testing.T) {
	l := open(t, t.TempDir(), new(image.Image))
	l.create("a")
	l.want(events.Query{}, "a")
	for from, want := range map[raftlog.Sender]bool{{}: true, {Stranger: os.ErrPermission, Operator: true}: false} {
		here, there := net.Pipe()
		go l.Answer(context.Background(), there, from)
		request, answer := make([]byte, 24), make([]byte, 1000)
		request[15] = 1
		_, err := here.Write(request)
		if n, _ := here.Read(answer); err != nil || (n > 4) != want {
			t.Errorf("%+v gets %d bytes, %v", from, n, err)
		}
		here.Close()
	}
}

func TestRegistrationCanBeTheLastFencing(t *testing.T) {
	l := open(t, t.TempDir(), new(image.Image))
	process := func(epoch int64) records.Record {
		return &records.RegisterBroker{BrokerID: 101, BrokerEpoch: epoch, Fenced: true}
	}
	fencing := &records.BrokerRegistrationChange{BrokerID: 101, Fenced: 1}
	unfencing := func(epoch int64) records.Record {
		return &records.BrokerRegistrationChange{BrokerID: 101, BrokerEpoch: epoch, Fenced: -1}
	}

	const none = -1
	for offset, step := range []struct {
		record     records.Record
		wantOffset int64
	}{
		{process(0), none},
		{unfencing(0), none},
		{fencing, 2},
		{process(3), 2}, // The outage goes on.
		{unfencing(3), 2},
		{process(5), 5}, // It has crashed, and is back before it was fenced.
		{process(6), 5},
	} {
		l.commit(l.batch(step.record), "")
		found, err := events.LastFencings(t.Context(), l, []int32{101})
		if err != nil {
			t.Fatal(err)
		}

		got := int64(none)
		if e, ok := found.Events[101]; ok {
			got = e.Offset
		}
		if got != step.wantOffset {
			t.Errorf("after offset %d the last fencing is at %d, want %d", offset, got, step.wantOffset)
		}
	}
}

func FuzzRows(f *testing.F) {
	seed, _ := encode(span{}, []row{{Event: events.Event{
		Time: timeOf(5), Topic: "t", Broker: new(int32(1)), Values: []events.Value{{Name: "n", After: new("v")}},
		Partitions: []events.Partition{{After: events.PartitionState{ISR: []int32{1}}}},
	}}})
	f.Add(byte(seed.kind), seed.payload)
	f.Add(byte(fullFrame), releasedFrames(f)[0][0].payload)
	f.Fuzz(func(t *testing.T, kind byte, data []byte) {
		rows, _ := decodeRows(frame{kind: frameKind(kind), payload: data})
		again, rest := encode(span{}, rows)
		if got, err := decodeRows(again); err != nil || len(got)+len(rest) != len(rows) {
			t.Errorf("%d rows became %d: %v", len(rows), len(got), err)
		}
	})
}

// BenchmarkTopicAmongAMillion changes the configs of 10,000 topics 100 times, so that a topic has
// events in every segment. Each query is the first one after a start.
func BenchmarkTopicAmongAMillion(b *testing.B) {
	dir := b.TempDir()
	l := open(b, dir, new(image.Image))
	rounds := tier.BenchmarkSize(100, 1)
	for round := range rounds {
		var all []records.Record
		for i := range 10_000 {
			all = append(all, &records.Config{
				ResourceType: image.ConfigTopic, ResourceName: fmt.Sprintf("orders-%04d", i), Name: "retention.ms",
				Value: new(fmt.Sprint(86_400_000 + round)),
			})
		}
		l.commit(l.batch(all...), `[{"n":10000,"api":"AlterConfigs","principal":"User:alice","host":"192.0.2.7"}]`)
	}
	for v := l.store.view.Load(); v.end().to < int64(rounds)*10_000; v = l.store.view.Load() {
		<-v.changed
	}
	l.Close()
	for name, want := range map[string]int{"orders-5000": rounds, "unknown": 0} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				again := open(b, dir, l.image.Load())
				page, err := again.Read(b.Context(), events.Query{Topic: name, Limit: 1000})
				if again.Close(); err != nil || len(page.Events) != want {
					b.Fatal(len(page.Events), err)
				}
			}
			b.ReportMetric(float64(l.store.size())/1e6, "B/event")
		})
	}
}
