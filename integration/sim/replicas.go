package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// Brokers store and replicate records as Kafka's do with acks=all. Each acts only on its own copy of
// the metadata. Time passes in rounds: in each, followers fetch, leaders acknowledge what their whole
// ISR has, and a producer sends one more record to every leader. In the scenario Moves, a second
// producer uses acks=1, and fetches are limited. replication_test.go compares all this with Apache's brokers.

const (
	round     = 250 * time.Millisecond
	lagTime   = 30 * time.Second // replica.lag.time.max.ms
	writeback = 30 * time.Second // between two flushes of a machine's page cache
)

// record is what a producer has sent to a leader in one round.
type record struct {
	round               int
	leader, leaderEpoch int32
}

// replica is the log of a partition on a broker.
type replica struct {
	key     partitionKey
	dir     records.UUID
	log     []record
	flushed int // the records from here on are only in the page cache
	start   int // retention has deleted those before
	cleaned int // compaction has kept each tenth of those before

	future       *futureReplica // its copy in another directory, or nil
	acknowledged dirReport      // the latest report of its directory that got no error

	// Of the process.
	state  image.Partition // the latest that the broker knows; without replicas at first
	minISR int
	// openedEmpty says that the log had no record when the process loaded it. A broker then drops all its epochs.
	openedEmpty bool
	// Of a leader.
	highWatermark int // begins at the end of the log, since nobody waits for an earlier leader's records
	followers     map[int32]progress
	proposed      []int32 // an ISR that the controller may already have committed
}

// held returns the number of records that retention and compaction have left.
func (r *replica) held() int { return r.heldBetween(r.start, len(r.log)) }

// heldBetween returns the number of records that compaction has left between two offsets.
func (r *replica) heldBetween(start, end int) int {
	cleaned := min(max(r.cleaned, start), end)
	return cleaned/10 - start/10 + end - cleaned
}

// retainsRecords reports whether the log has a record that retention has not deleted.
func (r *replica) retainsRecords() bool { return r.start < len(r.log) }

// lastEpoch returns the leader epoch of the last record, even a deleted one, or -1.
func (r *replica) lastEpoch() int32 {
	if len(r.log) == 0 {
		return -1
	}
	return r.log[len(r.log)-1].leaderEpoch
}

// has reports whether the log has an acknowledged record, or had it until retention deleted it.
func (r *replica) has(a acknowledged) bool {
	return a.offset < len(r.log) && r.log[a.offset] == a.record
}

// after returns the offset that a fetch of some records reaches.
func (r *replica) after(offset, records int) int {
	if offset >= r.cleaned || records == 0 {
		return offset + records
	}
	if sparse := r.cleaned/10 - offset/10; records >= sparse {
		return r.cleaned + records - sparse
	}
	return (offset/10 + records) * 10
}

// progress is the latest fetch of a follower.
type progress struct {
	end         int
	at          time.Duration
	caughtUp    time.Duration // when it last had the leader's whole log
	brokerEpoch int64
}

// storage has the replicas of a broker.
type storage struct {
	replicas []*replica
	applied  *image.Image
	// abandoned has the copies on working disks whose moves cannot end.
	abandoned []abandonedCopy
}

func (s *storage) replica(key partitionKey) *replica {
	for _, r := range s.replicas {
		if r.key == key {
			return r
		}
	}
	return nil
}

// flush writes the page cache to the disk.
func (s *storage) flush() {
	for _, r := range s.replicas {
		r.flushed = len(r.log)
	}
}

// dropPageCache is what a power failure does.
func (s *storage) dropPageCache() {
	for _, r := range s.replicas {
		r.log = r.log[:r.flushed]
	}
}

// reopen prepares the logs for a new process.
func (s *storage) reopen() {
	s.applied = nil
	for _, r := range s.replicas {
		*r = replica{key: r.key, dir: r.dir, log: r.log, flushed: r.flushed, start: r.start, cleaned: r.cleaned, future: r.future}
		r.openedEmpty = !r.retainsRecords()
	}
}

// serves reports whether the process answers producers and other brokers.
func (b *broker) serves() bool { return b.state == brokerRunning && b.caughtUp && !b.frozen }

// replicateRecords runs one round after another.
func (w *world) replicateRecords() {
	number := int(w.now / round)
	each := func(do func(*broker, *replica)) {
		for _, b := range w.brokers {
			if b.serves() {
				for _, r := range b.storage.replicas {
					do(b, r)
				}
			}
		}
	}
	for i, b := range w.brokers {
		if b.serves() {
			b.applyMetadata()
		}
		if rounds := int(writeback / round); number%rounds == i*rounds/len(w.brokers) {
			if w.obstacles.shortRetention && b.serves() {
				b.expireRecords()
			} else if !b.sickness.diskHung {
				b.storage.flush()
			}
		}
		b.recordAvailability()
		b.checkMark()
	}
	w.watchOfflinePartitions()
	each((*broker).follow)
	each(func(b *broker, r *replica) {
		if r.state.Leader == b.id && !b.sickness.threadsBlocked {
			b.lead(r, number)
		}
	})
	w.after(round, w.replicateRecords)
}

// expireRecords deletes all acknowledged records of a broker. Later ones stay in the page cache, so a power failure leaves
// a log without any record.
func (b *broker) expireRecords() {
	for _, r := range b.storage.replicas {
		for i, a := range b.w.ledger[r.key] {
			if r.has(a) {
				r.start = max(r.start, a.offset+1)
				b.w.ledger[r.key][i].expired = true
			}
		}
		r.flushed = max(r.flushed, r.start)
	}
}

// applyMetadata makes the broker a leader or follower of its partitions.
func (b *broker) applyMetadata() {
	s, img := &b.storage, b.follower.image
	if s.applied == img || !b.beginApplying(img) {
		return
	}
	s.applied = img
	for _, r := range slices.Clone(s.replicas) {
		if _, exists := img.Topic(r.key.topic); !exists {
			b.deleteReplica(r.key)
		}
	}
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		key := partitionKey{t.ID, id}
		if !p.HasReplica(b.id) {
			b.deleteReplica(key)
			return true
		}
		r := s.replica(key)
		if r == nil {
			dir, isOnline := b.dirForNewReplica(p)
			if !isOnline {
				return true
			}
			r = &replica{key: key, dir: dir}
			s.replicas = append(s.replicas, r)
			b.adoptCopy(r)
		}
		r.minISR = min(b.w.minISROfBrokers(img, t.Name), len(p.Replicas))
		known := r.state.Replicas != nil
		if !known {
			b.resumeCopy(r, p)
		}
		if known && p.PartitionEpoch <= r.state.PartitionEpoch {
			return true
		}
		if p.Leader == b.id && (!known || p.LeaderEpoch != r.state.LeaderEpoch) {
			b.checkGuarantee(key, p.LeaderEpoch)
			r.highWatermark, r.followers = len(r.log), map[int32]progress{}
			for _, follower := range p.ISR {
				r.followers[follower] = progress{at: b.w.now, caughtUp: b.w.now, brokerEpoch: -1}
			}
		}
		b.noticeDirectory(r, p)
		r.state, r.proposed = *p, nil
		return true
	})
}

// minISROfBrokers returns the min.insync.replicas that leaders apply to a topic. Unless the metadata has one, that is the
// value in the brokers' own files, which may differ from the controllers'.
func (w *world) minISROfBrokers(img *image.Image, topic string) int {
	if w.minISRInFiles == 0 || hasMinISR(img, topic) {
		return w.oracle.rulesOf(img, topic).minISR
	}
	return w.minISRInFiles
}

// hasMinISR reports whether the metadata has a min.insync.replicas for a topic.
func hasMinISR(img *image.Image, topic string) bool {
	_, ofTopic := img.Config(image.ConfigTopic, topic, minISR)
	_, ofCluster := img.Config(image.ConfigBroker, "", minISR)
	return ofTopic || ofCluster
}

// deleteReplica deletes the broker's replica of a partition, if it has one.
func (b *broker) deleteReplica(key partitionKey) {
	b.dropAbandonedCopies(func(c abandonedCopy) bool { return c.key == key })
	s := &b.storage
	if r := s.replica(key); r != nil {
		b.keepFiles(r)
		s.replicas = without(s.replicas, []*replica{r})
	}
}

// follow fetches from the leader, if both know the same leader epoch. The follower first truncates
// the records that the leader lacks.
func (b *broker) follow(r *replica) {
	if r.state.Replicas == nil || !r.state.HasLeader() || r.state.Leader == b.id {
		return
	}
	if named, _ := r.state.Directory(b.id); b.w.changesDisks() && named != r.dir {
		return // The promises of those scenarios cover only records in directories that the controllers know.
	}
	leader := b.w.broker(r.state.Leader)
	if !b.reaches(leader) || b.sickness.diskHung || leader.sickness.diskHung {
		return
	}
	from := leader.storage.replica(r.key)
	if !leader.serves() || from == nil || from.followers == nil || from.state.LeaderEpoch != r.state.LeaderEpoch {
		return
	}
	shared := min(len(r.log), len(from.log))
	for shared > 0 && r.log[shared-1] != from.log[shared-1] {
		shared--
	}
	if shared < len(r.log) {
		b.w.count("replicas truncated")
		r.start = min(r.start, shared)
		if b.w.scenario == Disks {
			b.checkTruncation(r, shared)
		}
	}
	if shared < from.start {
		r.start = from.start
	}
	available := max(b.recordsToCopy(leader, from), shared, from.start)
	end := min(len(from.log), available, from.after(max(shared, from.start), b.fetchLimit(r, from)))
	if shared < from.cleaned {
		r.cleaned = min(end, from.cleaned)
	}
	r.log, r.flushed = append(r.log[:shared], from.log[shared:end]...), min(r.flushed, shared)
	f := progress{end: end, at: b.w.now, caughtUp: from.followers[b.id].caughtUp, brokerEpoch: b.epoch}
	if end == min(len(from.log), available) {
		f.caughtUp = b.w.now - b.trail(leader)
	} else if p := b.w.policies; p != nil && from.state.InISR(b.id) {
		p.disks[b.id].laggedAt = b.w.now
	}
	from.followers[b.id] = f
}

// lead acknowledges records, takes the next one, and keeps the ISR up to date.
func (b *broker) lead(r *replica, number int) {
	if len(r.state.ISR) >= r.minISR {
		end := len(r.log)
		for _, id := range r.state.Replicas {
			if id != b.id && (r.state.InISR(id) || slices.Contains(r.proposed, id) || b.expectsToJoin(r, id)) {
				end = min(end, r.followers[id].end)
			}
		}
		for ; r.highWatermark < end; r.highWatermark++ {
			b.w.ledger.acknowledge(r.key, r.highWatermark, r.log[r.highWatermark])
			b.w.recordPromise(r.key, r.log[r.highWatermark])
		}
	}
	if takes := len(r.state.ISR) >= r.minISR || b.w.moves != nil; takes && b.getsRecord(r) {
		r.log = append(r.log, record{number, b.id, r.state.LeaderEpoch})
	}
	if r.proposed != nil || b.w.now < b.cutUntil {
		return
	}
	// Only such a change tells the controller that the leader has recovered from an unclean election.
	if isr := b.inSync(r); len(isr) != len(r.state.ISR) || len(without(isr, r.state.ISR)) > 0 {
		b.proposeISR(r, isr)
	}
}

// expectsToJoin reports whether a leader waits for a follower outside its ISR. It does so if the follower has recently been
// caught up in this leader epoch, and its broker is neither fenced nor shutting down.
func (b *broker) expectsToJoin(r *replica, follower int32) bool {
	f := r.followers[follower]
	registered, ok := b.follower.image.Broker(follower)
	wasCaughtUp := f.caughtUp > 0 && b.w.now-f.caughtUp <= lagTime
	return wasCaughtUp && ok && registered.Active() && registered.Epoch == f.brokerEpoch
}

// inSync returns the ISR that a leader wants.
func (b *broker) inSync(r *replica) (isr []int32) {
	for _, id := range r.state.Replicas {
		f, fetched := r.followers[id]
		registered, ok := b.follower.image.Broker(id)
		stays := r.state.InISR(id) && (b.w.now-f.caughtUp <= lagTime || b.overlooksLag(r, f))
		joins := !r.state.InISR(id) && fetched && f.at == b.w.now && f.end >= r.highWatermark &&
			ok && registered.Active() && registered.Epoch == f.brokerEpoch
		if joins { // it then counts as caught up
			f.caughtUp = b.w.now
			r.followers[id] = f
		}
		if id == b.id || stays || joins {
			isr = append(isr, id)
		}
	}
	return isr
}

// proposeISR sends AlterPartition until a controller answers. If the answer leaves open what is
// committed, the leader waits for the metadata.
func (b *broker) proposeISR(r *replica, isr []int32) {
	r.proposed = isr
	img, led := b.follower.image, &ledPartition{r.key.topic, r.key.id, r.state}
	req := b.alterPartitionRequest(img, led, isr, 3)
	var send func()
	done := b.ifRunning(func(resp kmsg.Response) {
		if r.state.PartitionEpoch != led.PartitionEpoch {
			return
		}
		answer, ok := resp.(*kmsg.AlterPartitionResponse)
		if !ok || answer.ErrorCode != 0 {
			b.after(b.w.pace.fastHeartbeat, send)
			return
		}
		switch p := answer.Topics[0].Partitions[0]; p.ErrorCode {
		case 0:
			if p.LeaderEpoch != r.state.LeaderEpoch { // the end of a reassignment has raised it
				return
			}
			r.state.ISR, r.state.PartitionEpoch, r.state.RecoveryState = p.ISR, p.PartitionEpoch, p.LeaderRecoveryState
			r.proposed = nil
		case kerr.IneligibleReplica.Code:
			r.proposed = nil
		}
	})
	send = func() {
		c := &retriedCall{conn: b.changes, node: &b.node, timeout: b.w.pace.requestTimeout, tries: 1, done: done}
		c.request = func() kmsg.Request { return req }
		c.run()
	}
	send()
}

// ledger has every record that a producer was told is safe.
type ledger map[partitionKey][]acknowledged

type acknowledged struct {
	record
	offset int
	// expired says that retention has deleted the record from some replica, so nobody may expect to read it.
	expired bool
}

func (l ledger) acknowledge(key partitionKey, offset int, r record) {
	l[key] = append(l[key], acknowledged{record: r, offset: offset})
}

// takesRecords reports whether a partition has acknowledged a record that was sent after a time.
func (l ledger) takesRecords(key partitionKey, since time.Duration) bool {
	all := l[key]
	return len(all) > 0 && time.Duration(all[len(all)-1].round)*round > since
}

// lostRecords returns the acknowledged records that the leader of a partition lacks, unless they have expired.
func (w *world) lostRecords(key partitionKey, leader int32) (lost []acknowledged) {
	if leader == records.NoLeader {
		return nil
	}
	r := w.broker(leader).storage.replica(key)
	for _, a := range w.ledger[key] {
		if !a.expired && (r == nil || !r.has(a)) {
			lost = append(lost, a)
		}
	}
	return lost
}
