package perf

// The simulated brokers do not decode the log. This file has the one observer that does, and so can tell at which
// offset the cluster has reached a state.

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// witnessID is a node id that no broker has.
const witnessID = 9000

// witness replays the committed log of a cluster from its first record.
type witness struct {
	*harness.Follower
	b *testing.B
	// brokers has the simulated brokers by id.
	brokers map[int32]*harness.FakeBroker

	// mu guards the fields below.
	mu sync.Mutex
	// metadata has the committed records.
	metadata *image.Edit
	// uncommitted has the batches above the high watermark, which only Apache's controllers send.
	uncommitted []records.Batch
	// fencedAlive counts the fencings of brokers whose processes ran.
	fencedAlive int
	// wanted is the state that await waits for, or nil.
	wanted func(*image.Image) bool
	// reached gets the offset at which that state holds.
	reached chan int64
}

// startWitness starts a witness, which ends with the benchmark.
func (c *cluster) startWitness(b *testing.B, brokers []*harness.FakeBroker) *witness {
	w := &witness{
		Follower: c.newFollower(witnessID),
		b:        b,
		brokers:  map[int32]*harness.FakeBroker{},
		metadata: new(image.Image).Edit(),
		reached:  make(chan int64, 1),
	}
	for _, s := range brokers {
		w.brokers[s.ID] = s
	}

	w.SkipTo(c.describe(b))
	w.Forget()
	w.OnFetch(w.take)
	w.OnSnapshot = w.load

	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	running.Go(func() {
		if err := w.Follow(b.Context()); err != nil {
			b.Errorf("the witness: %v", err)
		}
	})
	return w
}

// take gets the batches of a response, and replays all that are committed.
func (w *witness) take(batches []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for rest := slices.Clone(batches); ; {
		batch, after, err := records.ParseBatch(rest)
		if err != nil {
			break // Apache's controller cuts the last batch off.
		}
		rest = after

		// After an election, a batch may replace uncommitted ones.
		replaced := func(old records.Batch) bool { return old.EndOffset() > batch.BaseOffset() }
		w.uncommitted = append(slices.DeleteFunc(w.uncommitted, replaced), batch)
	}

	for len(w.uncommitted) > 0 && w.uncommitted[0].EndOffset() <= w.Known() {
		w.replay(w.uncommitted[0])
		w.uncommitted = w.uncommitted[1:]
		w.checkWanted()
	}
}

// load continues from a snapshot, because the witness has fallen behind the start of the log. It then misses the
// fencings in between, but a broker whose session ends there has a long wait for a heartbeat to show for it.
func (w *witness) load(id records.SnapshotID, content []byte) {
	metadata, err := image.ReadCheckpoint(id, bytes.NewReader(content))
	if err != nil {
		w.b.Error(err)
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.metadata = metadata.Edit()
	w.uncommitted = nil
	w.checkWanted()
}

// replay applies a committed batch. The caller holds mu.
func (w *witness) replay(batch records.Batch) {
	if end := w.metadata.View().EndOffset(); batch.BaseOffset() != end {
		w.b.Errorf("the witness is at offset %d, but the log goes on at %d", end, batch.BaseOffset())
		return
	}
	if batch.Control() {
		w.metadata.ReplayBatch(batch)
		return
	}

	decoded, err := batch.Decode()
	if err != nil {
		w.b.Error(err)
		return
	}
	for i, r := range decoded {
		if w.fencesLiveBroker(r) {
			w.fencedAlive++
		}
		w.metadata.Replay(r, batch.BaseOffset()+int64(i))
	}
	w.metadata.Advance(batch.EndOffset(), batch.LeaderEpoch(), batch.Timestamp())
}

// fencesLiveBroker reports whether a record fences a broker that serves. The caller holds mu.
func (w *witness) fencesLiveBroker(r records.Record) bool {
	change, isChange := r.(*records.BrokerRegistrationChange)
	if !isChange || change.Fenced <= 0 {
		return false
	}
	s := w.brokers[change.BrokerID]
	return servesIn(s, w.metadata.View()) && s.Runs()
}

// servesIn reports whether the metadata has the present process of the broker, and has not fenced it.
func servesIn(s *harness.FakeBroker, metadata *image.Image) bool {
	registered, found := metadata.Broker(s.ID)
	return found && !registered.Fenced && registered.IncarnationID == s.Incarnation()
}

// checkWanted ends the wait of await if its state holds. The caller holds mu.
func (w *witness) checkWanted() {
	if w.wanted != nil && w.wanted(w.metadata.View()) {
		w.wanted = nil
		w.reached <- w.metadata.View().EndOffset()
	}
}

// await returns the first offset at which the metadata is in a state. It returns false after the deadline.
func (w *witness) await(deadline time.Time, wanted func(*image.Image) bool) (end int64, reached bool) {
	w.mu.Lock()
	w.wanted = wanted
	w.checkWanted()
	w.mu.Unlock()

	select {
	case end = <-w.reached:
		return end, true
	case <-time.After(time.Until(deadline)):
		return 0, false
	}
}

// image returns the committed metadata.
func (w *witness) image() *image.Image {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.metadata.Image()
}

// liveBrokersFenced returns how often a broker was fenced while its process ran.
func (w *witness) liveBrokersFenced() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fencedAlive
}
