// Package replication has short scenarios about one partition, with the ISRs and logs that they lead to.
// Apache's brokers play them, and so does each stand-in for a broker: that of the balancer's tests and that of
// the simulator. So a stand-in cannot share a wrong belief about these things with the code that it tests.
package replication

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// RecordBytes is about the size of each record.
const RecordBytes = 1 << 10

// Side is the prefix of the configs of a replication throttle.
type Side string

// The sides of a throttle.
const (
	Leader   Side = "leader"
	Follower Side = "follower"
)

// Cluster has the brokers 1, 2 and 3, and one partition with min.insync.replicas=2.
type Cluster interface {
	Create(replicas ...int32)
	// Write sends records with acks=1. Each ten in a row have the same key.
	Write(records int)
	Stop(broker int32)
	Start(broker int32)
	// Reassign does what kafka-reassign-partitions does.
	Reassign(replicas ...int32)
	// Throttle limits the replica on a broker.
	Throttle(side Side, broker int32, bytesPerSecond int)
	// Expire lets retention delete the records before an offset, at which the latest Write began.
	Expire(offset int)
	// Compact lets compaction clean the same records.
	Compact(offset int)

	Pass(time.Duration)
	// Partition returns the state that the controller has.
	Partition() (leader int32, isr []int32)
	// Log returns what a broker answers to ListOffsets and DescribeLogDirs.
	Log(broker int32) (Log, error)
}

// Log is a replica on a broker.
type Log struct{ Start, End, Bytes int }

// Scenario is a story with its expectations.
type Scenario struct {
	Name string
	play func(stage)
}

// Play fails the test if a cluster behaves in another way.
func (s Scenario) Play(t *testing.T, c Cluster) { s.play(stage{c, t}) }

const (
	many = 3000
	slow = 4 * RecordBytes // at this rate, many records take twelve minutes
	fast = 1 << 30
)

// Scenarios lists them all.
var Scenarios = []Scenario{
	{"a follower catches up after an absence", func(s stage) {
		s.writeBelowMinimum()
		s.Start(2)
		s.expect(1, whole(1, many), whole(2, many))
	}},
	{"a throttle ends at a high watermark that stands still", func(s stage) {
		s.writeBelowMinimum()
		s.Throttle(Follower, 3, slow)
		s.Reassign(1, 2, 3)
		s.expect(1, whole(1, many), whole(3, many))
	}},
	{"a reassignment loses the records beyond that high watermark", func(s stage) {
		s.writeBelowMinimum()
		s.Reassign(3)
		s.expect(3, replica{broker: 3, inSync: true, end: span{10, many - 1}, held: span{10, many}})
	}},
	{"after a restart of the leader only its log end counts", func(s stage) {
		s.writeBelowMinimum()
		s.Stop(1)
		s.Start(1)
		s.expect(1, whole(1, many))
		s.Throttle(Follower, 3, slow)
		s.Reassign(1, 2, 3)
		s.expect(1, whole(1, many), behind(3))
	}},
	{"a follower's throttle keeps it out of the ISR", func(s stage) { s.throttle(Follower, 3) }},
	{"a leader's throttle keeps a follower out of the ISR", func(s stage) { s.throttle(Leader, 1) }},
	{"a copy begins where retention has left the log", func(s stage) {
		s.copyAfter(s.Expire, replica{inSync: true, start: many - 100, end: span{many, many}, held: about(100)})
	}},
	{"a copy of a compacted log has its offsets and its size", func(s stage) {
		s.copyAfter(s.Compact, replica{inSync: true, end: span{many, many}, held: about((many-100)/10 + 100)})
	}},
}

// stage is a cluster in a test.
type stage struct {
	Cluster
	t *testing.T
}

// writeBelowMinimum leaves broker 1 alone in the ISR, with many records and a high watermark of 10.
func (s stage) writeBelowMinimum() {
	s.Create(1, 2)
	s.Write(10)
	s.expect(1, whole(1, 10), whole(2, 10))
	s.Stop(2)
	s.expect(1, whole(1, 10))
	s.Write(many - 10)
	s.expect(1, whole(1, many))
}

func (s stage) throttle(side Side, broker int32) {
	s.Create(1, 2)
	s.Write(many)
	s.expect(1, whole(1, many), whole(2, many))
	s.Throttle(side, broker, slow)
	s.Reassign(2, 3)
	s.expect(1, whole(1, many), whole(2, many), behind(3))
	s.Throttle(side, broker, fast)
	s.expect(2, whole(2, many), whole(3, many))
}

// copyAfter shortens a log, and then adds a replica. All must have the same log.
func (s stage) copyAfter(shorten func(offset int), log replica) {
	on := func(broker int32) replica { log.broker = broker; return log }
	s.Create(1, 2)
	s.Write(many - 100)
	s.Write(100)
	s.expect(1, whole(1, many), whole(2, many))
	shorten(many - 100)
	s.expect(1, on(1), on(2))
	s.Reassign(1, 2, 3)
	s.expect(1, on(1), on(2), on(3))
}

// replica is what is expected of a log.
type replica struct {
	broker int32
	inSync bool
	start  int
	end    span
	held   span // records, by the size
}

type span struct{ from, to int }

func (s span) has(n int) bool { return s.from <= n && n <= s.to }

// about allows for the headers of batches.
func about(records int) span { return span{records, records + records/8} }

func whole(broker int32, records int) replica {
	return replica{broker: broker, inSync: true, end: span{records, records}, held: about(records)}
}

func behind(broker int32) replica {
	return replica{broker: broker, end: span{1, many / 2}, held: span{1, many / 2}}
}

// expect waits for a state that lasts for two seconds, so that none counts on the way to another.
func (s stage) expect(leader int32, replicas ...replica) {
	s.t.Helper()
	const step, lasting, timeout = 250 * time.Millisecond, 8, 600
	var err error
	for i, held := 0, 0; i < timeout; i++ {
		s.Pass(step)
		if err = s.differs(leader, replicas); err != nil {
			held = 0
		} else if held++; held == lasting {
			return
		}
	}
	s.t.Fatalf("expected the leader %d with %+v: %v", leader, replicas, err)
}

func (s stage) differs(wantLeader int32, replicas []replica) error {
	var wantISR []int32
	for _, want := range replicas {
		log, err := s.Log(want.broker)
		if err != nil {
			return err
		}
		if log.Start != want.start || !want.end.has(log.End) || !want.held.has(log.Bytes/RecordBytes) {
			return fmt.Errorf("broker %d has the log %+v", want.broker, log)
		}
		if want.inSync {
			wantISR = append(wantISR, want.broker)
		}
	}
	if leader, isr := s.Partition(); leader != wantLeader || !slices.Equal(slices.Sorted(slices.Values(isr)), wantISR) {
		return fmt.Errorf("the leader is %d with the ISR %v", leader, isr)
	}
	return nil
}
