package liveness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

const (
	testSession = 10 * time.Second
	tick        = 100 * time.Millisecond
)

// cluster is a Tracker with a writer, but without a controller, timers or goroutines. The test moves the clock.
type cluster struct {
	*Tracker
	t   *testing.T
	now time.Time
	log strings.Builder

	standby bool
	cutOff  bool
	// pending has the answers that the log and the probes owe. Those of the log wait while it is blocked.
	pending, probes []func()
	blocked         bool
	sequence        records.Sequence
	processes       map[int32]*broker
	// losesBatches makes the log reject each batch.
	losesBatches bool
	// fenced has the brokers that the log has fenced, in that order.
	fenced []int32
	// staticMinISRs has the min.insync.replicas that brokers have reported from their files.
	staticMinISRs map[int32]int
}

// broker is a process whose requests the test sends.
type broker struct {
	*cluster
	id             int32
	beats, fetches context.Context
	disconnect     func()
	// listeners has the result of a probe, by port.
	listeners map[string]error
	probed    int
	// answersPings is "", "plainly" or "with proof".
	answersPings string
	pinged       int
	hangs        bool
}

// newCluster returns an active Tracker with the unfenced brokers 1 to n, which have not sent a request yet.
func newCluster(t *testing.T, n int32) *cluster {
	c := &cluster{t: t, now: time.Unix(1_700_000_000, 0), processes: map[int32]*broker{}}
	clock := func() time.Time { return c.now }
	logger := slog.New(slog.NewTextHandler(&c.log, nil))
	c.Tracker = New(Config{
		SessionTimeout: testSession, Clock: clock, Logger: logger, Observers: observers.New(observers.Config{}),
		StaticMinISR: func(_ *image.Image, id int32) int { return c.staticMinISRs[id] },
		Active:       func() bool { return !c.standby }, CutOff: func() bool { return c.cutOff },
		Probe: c.probe, Ping: c.ping, Queries: c.queries,
	})
	w := writer.New(writer.Config{
		Logger: slog.New(slog.DiscardHandler), Clock: clock, Rand: rand.New(rand.NewPCG(1, 2)), MaxBatch: records.MaxBatchBytes,
		Settings: &plan.Settings{MinISR: 1, MetadataVersion: records.DefaultMetadataVersion},
		Sessions: c.View, ChangeSession: c.ChangeSession, Hurry: func(int64) {},
		Planned: func(kmsg.Request, []records.Record, *image.Image) func() { return func() {} },
	})
	c.Attach(w)
	w.Attach(c)
	w.Activate(1, func() []records.ControlRecord { return []records.ControlRecord{&records.LeaderChange{}} }, func(error) {})
	c.settle()
	for id := range n {
		c.register(id+1, nil)
	}
	c.Activate(c.now)
	return c
}

func (c *cluster) Full() bool               { return false }
func (c *cluster) Leading() (int32, bool)   { return 1, true }
func (c *cluster) Verify(done func(error))  { c.Barrier(done) }
func (c *cluster) Barrier(done func(error)) { c.pending = append(c.pending, func() { done(nil) }) }

func (c *cluster) Append(b records.Batch, _ []byte, done func(error)) {
	c.pending = append(c.pending, func() {
		if c.losesBatches {
			done(errors.New("lost"))
			return
		}
		_, err := c.sequence.Next(b, 1)
		if err == nil {
			c.apply(b)
		}
		done(err)
	})
}

// apply commits a batch, and records which brokers it fences.
func (c *cluster) apply(batch records.Batch) {
	c.writer.Apply([]records.Batch{batch})
	recs, _ := batch.Decode() // A control batch has none.
	for _, r := range recs {
		if change, ok := r.(*records.BrokerRegistrationChange); ok && change.Fenced == 1 {
			c.fenced = append(c.fenced, change.BrokerID)
		}
	}
}

// loseBatchesInFlight lets the log reject all batches that wait for it.
func (c *cluster) loseBatchesInFlight() {
	c.losesBatches = true
	for _, answer := range c.pending {
		answer()
	}
	c.pending = nil
	c.losesBatches = false
}

// unblock lets the log and the writer finish all their work.
func (c *cluster) unblock() {
	c.blocked = false
	c.settle()
}

func (c *cluster) probe(_ context.Context, addr string, done func(string, error)) {
	var id int32
	var port string
	fmt.Sscanf(addr, "b%d:%s", &id, &port)
	b := c.processes[id]
	b.probed++
	c.probes = append(c.probes, func() { done(addr, b.listeners[port]) })
}

func (c *cluster) ping(_ context.Context, registered *image.Broker, answered func(bool)) {
	b := c.processes[registered.ID]
	b.pinged++
	if b.answersPings != "" {
		c.probes = append(c.probes, func() { answered(b.answersPings == "with proof") })
	}
}

func (c *cluster) queries(b *image.Broker) brokergate.Evidence {
	return brokergate.Evidence{Hung: c.processes[b.ID].hangs}
}

// settle runs the writer and the log until neither can do anything.
func (c *cluster) settle() {
	for {
		for c.writer.Step() {
		}
		if len(c.pending) == 0 || c.blocked {
			return
		}
		answer := c.pending[0]
		c.pending = c.pending[1:]
		answer()
	}
}

// write has the writer append some records.
func (c *cluster) write(recs ...records.Record) {
	c.writer.Schedule(&writer.Operation{Name: "test", Plan: func(*plan.View) plan.Result { return plan.Result{Records: recs} }})
	c.settle()
}

// fillWriter blocks the log with as many batches as may be in flight, so that later operations wait for their plan.
func (c *cluster) fillWriter() {
	c.blocked = true
	for range writer.MaxInFlight {
		c.write(&records.NoOp{})
	}
}

// register registers an unfenced process with two listeners.
func (c *cluster) register(id int32, change func(*records.RegisterBroker)) *broker {
	host := fmt.Sprint("b", id)
	r := &records.RegisterBroker{
		BrokerID: id, BrokerEpoch: c.writer.Head().EndOffset(), IncarnationID: records.UUID{1}, LogDirs: []records.UUID{directoryOf(id)},
		EndPoints: []records.Endpoint{{Name: "A", Host: host, Port: 1}, {Name: "B", Host: host, Port: 2}},
	}
	if change != nil {
		change(r)
	}
	c.write(r)
	b := &broker{cluster: c, id: id, listeners: map[string]error{}}
	b.connect()
	c.processes[id] = b
	return b
}

func directoryOf(id int32) records.UUID { return records.UUID{7, byte(id)} }

func withoutProcess(r *records.RegisterBroker) { r.IncarnationID = records.ZeroUUID }
func asFenced(r *records.RegisterBroker)       { r.Fenced = true }

func inRack(rack string) func(*records.RegisterBroker) {
	return func(r *records.RegisterBroker) { r.Rack = &rack }
}

// createTopic creates a topic with one partition on the brokers 1 to 3, whose min.insync.replicas is 2.
func (c *cluster) createTopic(name string, leader int32, isr ...int32) (id records.UUID) {
	copy(id[:], name)
	c.write(
		&records.Topic{Name: name, TopicID: id},
		&records.Config{ResourceType: image.ConfigTopic, ResourceName: name, Name: "min.insync.replicas", Value: new("2")},
		&records.Partition{TopicID: id, Replicas: []int32{1, 2, 3}, ISR: isr, Leader: leader,
			Directories: []records.UUID{directoryOf(1), directoryOf(2), directoryOf(3)}})
	return id
}

// makeFencingLong gives broker 1 so many partitions that its fencing has more steps than may be in flight.
func (c *cluster) makeFencingLong() {
	c.writer.View(c.now).Settings.StepRecords = 1
	for i := range 2 * writer.MaxInFlight {
		c.createTopic(fmt.Sprint("topic-", i), 1, 1, 2, 3)
	}
}

// pass lets time pass with timely ticks. At each of them the given brokers fetch and send a heartbeat.
func (c *cluster) pass(d time.Duration, alive ...*broker) {
	for range d / tick {
		c.now = c.now.Add(tick)
		for _, b := range alive {
			b.fetch()
			b.beat(nil)
		}
		c.tick()
	}
}

// tick does the work of a tick at the present time, and answers its probes and pings.
func (c *cluster) tick() {
	c.Tick(c.now, false)
	c.FenceDue(c.now)
	c.settle()
	c.answerProbes()
}

// answerProbes answers the probes and pings that are under way.
func (c *cluster) answerProbes() {
	probes := c.probes
	c.probes = nil
	for _, answer := range probes {
		answer()
	}
}

func (c *cluster) logged(text string) int { return strings.Count(c.log.String(), text) }

func (b *broker) registered() *image.Broker {
	registered, _ := b.writer.Image().Broker(b.id)
	return registered
}

func (b *broker) connect() {
	beats, endBeats := context.WithCancel(b.t.Context())
	fetches, endFetches := context.WithCancel(b.t.Context())
	b.beats, b.fetches = beats, fetches
	b.disconnect = func() {
		endBeats()
		endFetches()
	}
}

// beat sends the heartbeat of a broker that has applied the whole log, and reports whether it must go through the writer.
func (b *broker) beat(change func(*kmsg.BrokerHeartbeatRequest)) (held bool) {
	registered := b.registered()
	req := &kmsg.BrokerHeartbeatRequest{BrokerID: b.id, CurrentMetadataOffset: b.writer.Image().EndOffset() - 1}
	if change != nil {
		change(req)
	}
	respond := b.TrackRequest(b.beats, b.id, registered.Epoch, true, func(writer.Outcome) {})
	defer respond(writer.Outcome{})
	return b.Heartbeat(b.beats, registered, req, fmt.Sprint("b", b.id), b.now)
}

func wantsShutdown(req *kmsg.BrokerHeartbeatRequest)  { req.WantShutdown = true }
func appliesNothing(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset = 0 }

func (b *broker) fetch() {
	_, answered := b.TrackFetch(b.fetches, b.id)
	answered()
}

func (b *broker) crash() {
	b.listeners = map[string]error{"1": syscall.ECONNREFUSED, "2": syscall.ECONNREFUSED}
	b.disconnect()
}

var errNoRoute = errors.New("no route")

// setFenced fences or unfences the broker without ending its session.
func (b *broker) setFenced(fenced bool) {
	flag := map[bool]int8{true: 1, false: -1}[fenced]
	b.write(&records.BrokerRegistrationChange{BrokerID: b.id, BrokerEpoch: b.registered().Epoch, Fenced: flag})
}

func (b *broker) beginShutdown() {
	b.write(&records.BrokerRegistrationChange{BrokerID: b.id, BrokerEpoch: b.registered().Epoch, InControlledShutdown: 1})
}

func (b *broker) condition() report.Condition { return b.Describe(b.registered(), b.now).Condition }

// fencedAfter returns the time until the broker is fenced, while some others run. It gives up after two minutes.
func (b *broker) fencedAfter(alive ...*broker) (d time.Duration) {
	for ; !b.registered().Fenced && d < 2*time.Minute; d += tick {
		b.pass(tick, alive...)
	}
	return d
}

// serving returns a cluster in which the brokers 1 to 3 have run for a second.
func serving(t *testing.T) (c *cluster, first, second, third *broker) {
	c = newCluster(t, 3)
	c.pass(time.Second, c.processes[1], c.processes[2], c.processes[3])
	return c, c.processes[1], c.processes[2], c.processes[3]
}
