package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// broker sends the requests of a Kafka broker to its controllers. It follows the metadata log,
// registers, sends heartbeats, changes the ISRs of the partitions that it leads, and allocates
// producer ids.
type broker struct {
	w            *world
	id           int32
	fetchVersion int16 // 17 like Kafka 4.0, or 18, which has the high watermark

	// On disk.
	dirs          directories
	follower      follower
	previousEpoch int64 // broker epoch of the last clean shutdown, or -1
	emptyCopy     bool  // the operator deletes the copy of the log before the next start
	storage       storage
	nextDisks     diskChange
	// nextLogRecovery is the least time that the next process needs to recover the logs.
	nextLogRecovery time.Duration

	// mayRevealLoss says that the broker had lost records when the nodes started on older directories, and that no loss has
	// counted it since.
	mayRevealLoss bool
	// discardedLog is the metadata log that an operator has moved away, until the broker follows again.
	discardedLog []records.Batch
	// lossAccepted says that an operator has agreed to lose the records of that log or of the present one, until then too.
	lossAccepted bool

	// By the committed metadata.
	restarted       bool          // see events.RiskOf
	unfencedAt      time.Duration // 0: it is fenced
	markJustifiedAt time.Duration // the latest round in which it had no mark, or a reason for one
	departure       departureWatch

	// cannotLoadLogs keeps each process from asking to be unfenced. It still registers and sends heartbeats.
	cannotLoadLogs bool

	// applyingUntil is the end of a large change of the metadata. Until then the broker applies nothing else, and no new
	// process finishes its start.
	applyingUntil time.Duration

	// Of the machine and its network.
	powerless bool
	starved   bool          // responses with records of the metadata log do not arrive, as with a wrong MTU
	delay     time.Duration // of each message between the broker and a controller
	// cannotFetchFrom has the leaders from which the broker gets no records.
	cannotFetchFrom []int32
	// onlyOutboundCut says that the controllers reach the broker even before cutUntil.
	onlyOutboundCut bool
	// troubledUntil is the time until which a fault may make the running broker look like a bad leader.
	troubledUntil time.Duration
	// lastUnavailable is the latest round in which the broker could not have told a controller about its logs.
	lastUnavailable time.Duration
	answers         answerTimes

	// Of the process.
	incarnation int // number of starts and stops
	state       brokerState
	processID   records.UUID
	epoch       int64
	caughtUp    bool
	fenced      bool
	stopping    bool          // the broker wants a controlled shutdown
	downtime    time.Duration // after that shutdown; 0: a random time
	frozen      bool          // the process stands still
	silentUntil time.Duration // the broker sends nothing until then
	cutUntil    time.Duration // it does not even fetch, and its listener seems to refuse
	listensFrom time.Duration // 0: it has never been unfenced
	heartbeats  *conn
	changes     *conn
	connection  *connection // nil: the next Fetch opens one
	busy        bool        // a request on changes has no response yet
	node        int32

	sickness  sickness
	load      load
	handicaps handicaps
	// recoversUntil is the end of a slow recovery of its logs, or 0. Until then it applies no metadata beyond recoversAtOffset.
	recoversUntil    time.Duration
	recoversAtOffset int64
}

type brokerState int8

const (
	brokerDown brokerState = iota
	brokerRegistering
	brokerRunning
)

func newBroker(w *world, id int32) *broker {
	b := &broker{w: w, id: id, dirs: newDirectories(w), previousEpoch: -1, follower: newFollower()}
	b.mountVolumes()
	b.fetchVersion = int16(17 + w.rand.IntN(2))
	b.after(w.between(0, w.pace.boot), b.start)
	return b
}

// after schedules an event. It does not run if the process has ended by then.
func (b *broker) after(d time.Duration, run func()) {
	incarnation := b.incarnation
	b.w.after(d, func() {
		switch {
		case b.incarnation != incarnation:
		case b.frozen:
			b.after(b.w.pace.fastHeartbeat, run)
		default:
			run()
		}
	})
}

// ifRunning wraps a callback. It does nothing if the process has ended by then.
func (b *broker) ifRunning(f func(kmsg.Response)) func(kmsg.Response) {
	incarnation := b.incarnation
	return func(resp kmsg.Response) {
		if b.incarnation == incarnation {
			f(resp)
		}
	}
}

func (b *broker) start() {
	w := b.w
	if b.hasBreakdown(staysDown) || w.rewinds != nil && w.rewinds.away == b {
		return
	}
	b.incarnation++
	b.state, b.processID, b.epoch = brokerRegistering, w.uuid(), -1
	b.powerless, b.downtime = false, 0
	b.listensFrom = 0
	b.handicaps, b.recoversUntil = b.drawHandicaps(), 0
	b.nextLogRecovery = 0
	b.changeDisks()
	b.dirs.mount(w)
	b.storage.reopen()
	if b.emptyCopy {
		if len(b.follower.log) > 0 {
			b.discardedLog = b.follower.log
		}
		b.follower, b.emptyCopy = newFollower(), false
	}
	b.follower.highWatermark = -1
	b.caughtUp, b.fenced, b.stopping, b.busy, b.silentUntil = false, true, false, false, 0
	b.heartbeats = newConn(w, fmt.Sprintf("broker-%d.%d", b.id, b.incarnation))
	b.changes = newConn(w, fmt.Sprintf("changes-%d.%d", b.id, b.incarnation))
	b.changes.clientID = fmt.Sprint(b.id) // The controller knows an Apache broker by this, and lets it show its log first.
	b.heartbeats.delay, b.changes.delay = &b.delay, &b.delay
	if b.follower.stranded != 0 {
		b.changes.history--
	}
	b.node = int32(w.upTo(3))
	w.tracef("broker %d: starts, process %x", b.id, b.processID[:4])
	b.register()
	if w.changesDisks() {
		b.assignLoop()
	}
	if w.ledger != nil {
		b.fetchAndWait()
		return
	}
	b.fetchLoop()
	b.changeLoop()
}

// stop ends the process and starts another one after some time.
func (b *broker) stop(clean bool, down time.Duration) {
	b.w.tracef("broker %d: stops, clean shutdown %v", b.id, clean)
	b.countRestartDuringWait(clean)
	b.previousEpoch = -1
	if clean {
		b.previousEpoch = b.epoch
		b.storage.flush()
	} else {
		b.recordDamage(stoppedUncleanly, b.storage.replicas...)
	}
	if b.state != brokerDown {
		b.w.life(b.processID).ended = b.w.now
		b.recordVanished()
	}
	if b.id%5 != 0 { // the machine of that broker vanishes, and its connection stays open
		b.disconnect()
	}
	b.connection, b.frozen = nil, false
	b.sickness = sickness{}
	b.load = load{}
	b.incarnation++
	b.state = brokerDown
	b.after(down, b.start)
}

// features are the features that a broker supports, with their highest levels.
var features = []struct {
	name string
	max  int16
}{
	{"metadata.version", 31}, {"kraft.version", 1}, {"transaction.version", 2}, {"group.version", 1},
	{"share.version", 1}, {"streams.version", 1}, {"eligible.leader.replicas.version", 1},
}

// registration returns the request with which the running process registers.
func (b *broker) registration() *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewBrokerRegistrationRequest()
	req.Version = 4
	req.BrokerID, req.ClusterID, req.IncarnationID = b.id, clusterID, b.processID
	req.LogDirs = dirIDs(b.dirs.registered)
	req.PreviousBrokerEpoch = b.previousEpoch
	if rack := b.w.rackOf(b.id); rack != "" {
		req.Rack = &rack
	}
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{
		{Name: "PLAINTEXT", Host: fmt.Sprintf("broker%d", b.id), Port: 9092},
	}
	for _, f := range features {
		feature := kmsg.NewBrokerRegistrationRequestFeature()
		feature.Name, feature.MaxSupportedVersion = f.name, f.max
		if f.name == "metadata.version" {
			feature.MinSupportedVersion = 7
			if b.w.drains != nil && b.w.drains.lacksFixes {
				feature.MaxSupportedVersion = levelWithoutFixes
			}
		}
		req.Features = append(req.Features, feature)
	}
	return &req
}

func (b *broker) register() {
	w := b.w
	c := &retriedCall{conn: b.heartbeats, node: &b.node, timeout: 2 * w.pace.requestTimeout, tries: 1}
	c.request = func() kmsg.Request { return b.registration() }
	c.done = b.ifRunning(func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.BrokerRegistrationResponse); ok && r.ErrorCode == 0 {
			b.epoch, b.state = r.BrokerEpoch, brokerRunning
			b.heartbeat()
			return
		}
		b.after(w.around(3*w.pace.fastHeartbeat), b.register)
	})
	c.run()
}

func (b *broker) heartbeat() {
	w := b.w
	if w.now < b.silentUntil {
		b.after(b.silentUntil-w.now, b.heartbeat)
		return
	}
	c := &retriedCall{conn: b.heartbeats, node: &b.node, timeout: w.pace.requestTimeout * 7 / 10, tries: 1}
	c.request = func() kmsg.Request {
		req := kmsg.NewBrokerHeartbeatRequest()
		req.Version = 2
		req.BrokerID, req.BrokerEpoch = b.id, b.reportedEpoch()
		req.CurrentMetadataOffset = b.appliedOffset()
		if b.recoversLogs() {
			req.CurrentMetadataOffset = b.recoversAtOffset
		}
		if w.rewinds != nil && b.follower.highWatermark < 0 {
			req.CurrentMetadataOffset = -1 // A new process applies its own log only once it is served.
		}
		req.WantFence, req.WantShutdown = !b.caughtUp, b.stopping
		req.OfflineLogDirs = dirIDs(b.dirs.failed)
		if b.caughtUp {
			req.CordonedLogDirs = dirIDs(b.dirs.cordoned)
		}
		return &req
	}
	c.done = b.ifRunning(func(resp kmsg.Response) {
		pause := w.around(w.pace.heartbeat)
		r, ok := resp.(*kmsg.BrokerHeartbeatResponse)
		if !ok { // no response in time: ask another node
			b.after(w.around(w.pace.fastHeartbeat), b.heartbeat)
			return
		}
		switch {
		case r.ErrorCode == kerr.StaleBrokerEpoch.Code && w.rewinds != nil && b.caughtUp && !b.stopping:
			// Its registration is lost. It serves on, and a second restore may bring that back.
			b.after(pause, b.heartbeat)
			return
		case r.ErrorCode == kerr.StaleBrokerEpoch.Code:
			// An administrator has unregistered the broker. Only a new process registers again.
			b.stop(false, w.between(0, 500*time.Millisecond))
			return
		case r.ShouldShutdown:
			w.count("controlled shutdowns")
			b.stop(true, cmp.Or(b.downtime, w.between(100*time.Millisecond, 2*time.Second)))
			return
		}
		b.fenced = r.IsFenced
		if !b.fenced && b.listensFrom == 0 {
			b.listensFrom = w.now + listenDelay
		}
		if r.IsCaughtUp && !b.cannotLoadLogs && w.now >= b.applyingUntil && b.recoverLogs() {
			b.caughtUp = true
		}
		waits := b.fenced && !b.cannotLoadLogs && !b.recoversLogs()
		if waits || b.stopping {
			pause = w.around(w.pace.fastHeartbeat)
		}
		b.after(pause, b.heartbeat)
	})
	c.run()
}

// changeLoop sends the changes of an unfenced broker: ISRs, directories and producer ids.
func (b *broker) changeLoop() {
	b.after(b.w.around(b.w.pace.brokerChange), func() {
		if b.state == brokerRunning && !b.fenced && b.w.now >= b.silentUntil && !b.busy {
			switch p := b.w.rand.Float64(); {
			case p < 0.15:
				b.allocateProducerIDs()
			case p < 0.3:
				b.assignReplicas()
			default:
				b.alterPartition()
			}
		}
		b.changeLoop()
	})
}

// change sends a request on the connection for changes. There is one at a time.
func (b *broker) change(tries int, request func() kmsg.Request) {
	b.changeThen(tries, request, func(kmsg.Response) {})
}

// changeThen is change with a function for the response, which is nil if there is none.
func (b *broker) changeThen(tries int, request func() kmsg.Request, done func(kmsg.Response)) {
	b.busy = true
	c := &retriedCall{conn: b.changes, node: &b.node, timeout: b.w.pace.requestTimeout, tries: tries, request: request}
	c.done = b.ifRunning(func(resp kmsg.Response) {
		b.busy = false
		done(resp)
	})
	c.run()
}

func (b *broker) allocateProducerIDs() {
	b.change(2, func() kmsg.Request {
		req := kmsg.NewAllocateProducerIDsRequest()
		req.BrokerID, req.BrokerEpoch = b.id, b.reportedEpoch()
		return &req
	})
}

// ledPartition is a partition that a broker leads, as far as it knows.
type ledPartition struct {
	topic records.UUID
	id    int32
	image.Partition
}

// alterPartition changes the ISR of a partition that the broker leads.
func (b *broker) alterPartition() {
	w, img := b.w, b.follower.image
	var led []ledPartition
	img.EachPartitionOfBroker(b.id, func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.Leader == b.id && (len(p.Replicas) > 1 || p.RecoveryState != image.Recovered) {
			led = append(led, ledPartition{t.ID, id, *p})
		}
		return true
	})
	if w.operator != nil && w.chance(0.97) { // most replicas catch up, and stay in sync
		led = slices.DeleteFunc(led, func(p ledPartition) bool {
			return len(p.ISR) == len(p.Replicas) && p.RecoveryState == image.Recovered
		})
	}
	if len(led) == 0 {
		return
	}
	p := led[w.rand.IntN(len(led))]
	isr := b.newISR(img, &p)
	version := int16(2 + w.rand.IntN(2))
	b.change(3, func() kmsg.Request { return b.alterPartitionRequest(img, &p, isr, version) })
}

// newISR draws an ISR for a partition: the leader, most of the present members, and most other
// active replicas.
func (b *broker) newISR(img *image.Image, p *ledPartition) []int32 {
	w := b.w
	var isr []int32
	for _, id := range p.Replicas {
		other, ok := img.Broker(id)
		switch {
		case id == b.id:
		case slices.Contains(p.ISR, id) && (w.faultsOver || w.chance(0.8)):
		case !slices.Contains(p.ISR, id) && ok && other.Active() && (w.faultsOver || w.chance(0.8)):
		default:
			continue
		}
		isr = append(isr, id)
	}
	w.rand.Shuffle(len(isr), func(i, j int) { isr[i], isr[j] = isr[j], isr[i] })
	return isr
}

func (b *broker) alterPartitionRequest(img *image.Image, led *ledPartition, isr []int32, version int16) kmsg.Request {
	req := kmsg.NewAlterPartitionRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = version, b.id, b.reportedEpoch()
	p := kmsg.NewAlterPartitionRequestTopicPartition()
	p.Partition, p.LeaderEpoch, p.PartitionEpoch = led.id, led.LeaderEpoch, led.PartitionEpoch
	for _, id := range isr {
		if version < 3 {
			p.NewISR = append(p.NewISR, id)
			continue
		}
		m := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		m.BrokerID, m.BrokerEpoch = id, -1
		if other, ok := img.Broker(id); ok {
			m.BrokerEpoch = other.Epoch
		}
		p.NewEpochISR = append(p.NewEpochISR, m)
	}
	t := kmsg.NewAlterPartitionRequestTopic()
	t.TopicID, t.Partitions = led.topic, []kmsg.AlterPartitionRequestTopicPartition{p}
	req.Topics = []kmsg.AlterPartitionRequestTopic{t}
	return &req
}
