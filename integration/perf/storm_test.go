package perf

// This file measures the controllers when much changes at once, and many brokers listen.

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
)

var (
	partitionsFlag = flag.Int("partitions", 200_000, "partitions in Storm")
	silentFlag     = flag.Bool("silent", false, "the rack in Storm loses its power, so its connections stay open")
	limitFlag      = flag.Duration("limit", 5*time.Minute, "time after which Storm gives up a phase")
	rackOnlyFlag   = flag.Bool("rack-only", false, "Storm ends after the failure of the rack")
	sessionFlag    = flag.Duration("session", defaultSession, "broker.session.timeout.ms in Storm; only YAKt can have another one")
	coresFlag      = flag.Float64("cores", 0, "CPU limit of the active controller during Storm, such as 0.1; it needs root")
)

const (
	racks = 3
	// defaultSession is the default of broker.session.timeout.ms.
	defaultSession = 9 * time.Second
	// partitionsPerTopic is small, because many topics cost both systems more than a few large ones.
	partitionsPerTopic = 4
	// topicsPerRequest keeps a request of the set-up below the 10,000 records that one may write.
	topicsPerRequest = 1000
	// firstStormBroker is the id of the first broker.
	firstStormBroker = 10_000
	// probeInterval is the pause between two topics of the unrelated client.
	probeInterval = 250 * time.Millisecond
)

// These name the rows of the table, in their order.
const (
	rackFails         = "a rack fails: until each partition has a live leader, s"
	rackReturns       = "it returns: until all ISRs are whole, s"
	allRestart        = "all brokers restart: until each partition has a leader, s"
	wholeStorm        = "all three together, s"
	unfinished        = "given up at the limit: 1 if so, and the times are then lower bounds"
	usualWait         = "wait of an unrelated CreateTopics, median, ms"
	randomWait        = "wait of a CreateTopics that is sent at a random time, median, ms"
	longestWait       = "wait of an unrelated CreateTopics, longest, ms"
	heartbeatWait     = "wait for the response to a heartbeat, longest, ms"
	lateHeartbeats    = "heartbeats that have timed out"
	lateRegistrations = "registrations that have timed out"
	deadFenced        = "fenced brokers of the failed rack"
	liveFenced        = "fencings of live brokers"
	elections         = "elections of a controller"
	peakMemory        = "peak memory of a controller, MiB"
	controllersCPU    = "CPU time of the three controllers, s"
	simulationShare   = "share of the simulated brokers in all CPU time, %"
)

var stormRows = []string{
	rackFails, rackReturns, allRestart, wholeStorm, unfinished, usualWait, randomWait, longestWait,
	heartbeatWait, lateHeartbeats, lateRegistrations, deadFenced, liveFenced, elections, peakMemory, controllersCPU, simulationShare,
}

// BenchmarkStorm lets a rack of simulated brokers fail and return, and then restarts all of them without their
// metadata. Each phase ends when all running brokers know the new state. The systems take turns, and each storm has new
// controllers. -fleet sets the number of brokers. It prints a table for docs/reference/performance.md.
// With -bench Storm/yakt it measures no other system, and prints only the figures of each run.
//
// Each topic has four partitions, with one replica in each of three racks. The brokers have the timing of real ones, but do
// not decode the log. After their restart, both systems first wait nine seconds for the old sessions. The controllers have
// no TLS, YAKt's run their default unclean recovery, and Apache's JVMs are warmed up only by the creation of the topics.
//
// Meanwhile a client creates one topic after another, with pauses of 250 ms. It sends nothing while it waits, so a stall of
// 30 seconds counts as one request. The median "at a random time" corrects this coordinated omission: it adds the requests
// that the client would have sent, and assumes that they end with the stall.
func BenchmarkStorm(b *testing.B) {
	if *fleetFlag < racks {
		b.Skipf("set -fleet to at least %d brokers", racks)
	}

	results := map[string]figures{} // by system and row
	for range *runsFlag {
		for _, s := range systems {
			b.Run(s.name, func(b *testing.B) {
				record := func(row string, figure float64) {
					results[s.name+row] = append(results[s.name+row], figure)
					fmt.Printf("%s %-8s%-68s%10s\n", time.Now().Format(time.TimeOnly), s.name, row, rounded(figure))
				}
				newStorm(b, s).run(record)
			})
		}
	}

	for _, other := range systems[1:] {
		if results[other.name+rackFails] == nil {
			continue
		}
		fmt.Printf("\n| %d brokers | %s | %s | ratio |\n", *fleetFlag, other.name, systems[0].name)
		fmt.Println("| --- | --- | --- | --- |")
		for _, row := range stormRows {
			theirs, ours := results[other.name+row], results[systems[0].name+row]
			if len(theirs) == 0 || len(ours) == 0 {
				continue // The phase or the system has not run.
			}
			fmt.Printf("| %s | %v | %v | %.1f |\n", row, theirs, ours, theirs.median()/ours.median())
		}
	}
}

// storm is a cluster with its simulated brokers and partitions.
type storm struct {
	*cluster
	b       *testing.B
	witness *witness
	// byRack has the brokers of the fleet. The first rack is the one that fails.
	byRack [racks][]*harness.FakeBroker
	// deadline is when the present phase is given up.
	deadline time.Time
}

// newStorm starts the controllers and the brokers, and creates the partitions.
func newStorm(b *testing.B, sys system) *storm {
	if *sessionFlag != defaultSession {
		if sys.name == apacheSystem.name {
			b.Skip("-session does not reach Apache's controllers")
		}
		b.Setenv("YAKT_ENVIRONMENT", "true")
		b.Setenv("KAFKA_BROKER_SESSION_TIMEOUT_MS", fmt.Sprint(sessionFlag.Milliseconds()))
	}

	c := &cluster{Controllers: sys.start(b), ofApache: sys.name == "apache", profiled: sys.name == systems[0].name}
	c.leader = c.Addrs[c.WaitInSync(b)]
	c.fleet = c.newBrokers(b, firstStormBroker, *fleetFlag)
	s := &storm{cluster: c, b: b, witness: c.startWitness(b, c.fleet)}

	// Sending the creation of all topics to all brokers would only lengthen the set-up. So the brokers first claim to
	// have the whole log, and begin to fetch at its end afterwards.
	start := c.describe(b)
	for i, broker := range c.fleet {
		broker.Rack = new(fmt.Sprint("rack-", i%racks))
		s.byRack[i%racks] = append(s.byRack[i%racks], broker)

		broker.SkipTo(start)
		broker.ClaimWholeLog()
		broker.Start(b)
	}
	awaitServing(b, c.fleet)
	s.createTopics()

	c.WaitInSync(b)
	end := c.describe(b)
	for _, broker := range c.fleet {
		broker.SkipTo(end)
		broker.StartFetching(b)
	}

	// After two heartbeats the controller knows whose Fetches these are, as in a cluster that has run for a while.
	harness.Pause(b.Context(), 2*(*heartbeatFlag)+time.Second)
	s.deadline = time.Now().Add(*limitFlag)
	isReady := func(metadata *image.Image) bool {
		return metadata.EndOffset() >= end.HighWatermark && s.allServe(metadata)
	}
	if err := s.awaitAll(c.fleet, isReady); err != nil {
		b.Fatal(err)
	}
	return s
}

// endsAtOrAfter returns the state of metadata that has all records below an offset.
func endsAtOrAfter(end int64) func(*image.Image) bool {
	return func(metadata *image.Image) bool { return metadata.EndOffset() >= end }
}

// createTopics creates the partitions. Both systems get the same assignment.
func (s *storm) createTopics() {
	conn := s.dial(s.b)
	defer conn.Close()

	var topics []kmsg.CreateTopicsRequestTopic
	for first := 0; first < *partitionsFlag; first += partitionsPerTopic {
		topics = append(topics, s.assignedTopic(fmt.Sprint("storm-", first), first, partitionsPerTopic))
	}
	for some := range slices.Chunk(topics, topicsPerRequest) {
		if _, err := create(conn, &kmsg.CreateTopicsRequest{Topics: some}); err != nil {
			s.b.Fatal(err)
		}
	}
}

// assignedTopic describes a topic whose partitions have a replica in each rack. first numbers its first partition
// among all. The racks take turns in leading, and a broker shares its partitions with many others.
func (s *storm) assignedTopic(name string, first, partitions int) kmsg.CreateTopicsRequestTopic {
	topic := newTopic(name, -1)
	topic.ReplicationFactor = -1

	for id := range partitions {
		number := first + id
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(id)}
		for replica := range racks {
			rack := s.byRack[(number+replica)%racks]
			turn := number / racks
			shift := replica * (turn / len(rack))
			assignment.Replicas = append(assignment.Replicas, rack[(turn+shift)%len(rack)].ID)
		}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	return topic
}

// phase is a part of a storm. row has its duration.
type phase struct {
	row string
	run func() error
}

// run causes the phases, and passes each figure to record.
func (s *storm) run(record func(row string, figure float64)) {
	phases := []phase{{rackFails, s.failRack}, {rackReturns, s.returnRack}, {allRestart, s.restartAll}}
	if *rackOnlyFlag {
		phases = phases[:1]
	}

	before := s.describe(s.b)
	if *coresFlag > 0 {
		s.Process(int(before.LeaderID)-1).Throttle(s.b, *coresFlag)
	}
	heartbeatsBefore, registrationsBefore := countTimeouts(s.fleet)
	fencedBefore := s.witness.liveBrokersFenced()
	controllersBefore, ownBefore := s.cpuTime(s.b), ownCPUTime(s.b)
	takeSlowestHeartbeat(s.fleet) // Those of the set-up do not count.
	stopProbing := s.probe()
	defer stopProbing()

	var whole time.Duration
	givenUp := 0.0
	for _, phase := range phases {
		s.profile(phase.row)
		began := time.Now()
		s.deadline = began.Add(*limitFlag)
		err := phase.run()
		took := time.Since(began)
		whole += took
		record(phase.row, took.Seconds())

		if err != nil {
			s.b.Logf("given up after %v: %v", *limitFlag, err)
			givenUp = 1
			break
		}
	}

	if *rackOnlyFlag {
		// The fencing of a live broker would be queued behind those of the dead ones.
		harness.Pause(s.b.Context(), *sessionFlag)
	}

	waits := stopProbing()
	controllers, own := s.cpuTime(s.b)-controllersBefore, ownCPUTime(s.b)-ownBefore
	if *rackOnlyFlag {
		record(deadFenced, float64(countFenced(s.byRack[0], s.witness.image())))
	} else {
		record(wholeStorm, whole.Seconds())
	}
	record(unfinished, givenUp)
	record(usualWait, waits.median())
	record(randomWait, withOmitted(waits).median())
	record(longestWait, slices.Max(waits))
	record(heartbeatWait, takeSlowestHeartbeat(s.fleet).Seconds()*1000)
	heartbeats, registrations := countTimeouts(s.fleet)
	record(lateHeartbeats, float64(heartbeats-heartbeatsBefore))
	record(lateRegistrations, float64(registrations-registrationsBefore))
	record(liveFenced, float64(s.witness.liveBrokersFenced()-fencedBefore))
	record(elections, float64(s.describe(s.b).LeaderEpoch-before.LeaderEpoch))
	record(peakMemory, float64(s.peakResidentBytes(s.b)>>20))
	record(controllersCPU, controllers.Seconds())
	record(simulationShare, 100*own.Seconds()/(own+controllers).Seconds())
}

// countFenced returns how many of the brokers do not serve.
func countFenced(brokers []*harness.FakeBroker, metadata *image.Image) (fenced int) {
	for _, broker := range brokers {
		if !servesIn(broker, metadata) {
			fenced++
		}
	}
	return fenced
}

// takeSlowestHeartbeat returns the longest wait of a serving broker for a heartbeat's response, since the last call.
func takeSlowestHeartbeat(brokers []*harness.FakeBroker) (slowest time.Duration) {
	for _, broker := range brokers {
		slowest = max(slowest, broker.TakeSlowestHeartbeat())
	}
	return slowest
}

// profile saves profiles for the -window after the start of a phase. A node takes one profile at a time, so a long
// window needs -only to choose the phase.
func (s *storm) profile(name string) {
	if regexp.MustCompile(*onlyFlag).MatchString(name) {
		s.b.Cleanup(s.startProfiles(s.b, name))
	}
}

// failRack ends the brokers of the first rack, and waits until the others know that they are fenced.
func (s *storm) failRack() error {
	failed := s.byRack[0]
	if *silentFlag {
		for _, broker := range failed {
			broker.Freeze()
		}
	} else {
		harness.StopFakeBrokers(failed...)
	}

	survivors := slices.Concat(s.byRack[1:]...)
	return s.awaitAll(survivors, func(metadata *image.Image) bool {
		return metadata.NumLeaderless() == 0 && countFenced(failed, metadata) == len(failed)
	})
}

// returnRack starts the failed brokers again with their logs, and lets the leaders take them back into the ISRs.
func (s *storm) returnRack() error {
	harness.StopFakeBrokers(s.byRack[0]...) // They may be frozen.
	for _, broker := range s.byRack[0] {
		startWithLog(s.b, broker)
	}
	err := s.awaitAll(s.fleet, s.allServe)

	// A request may fail, as in an election. The next round then repeats its changes.
	for err == nil && s.expandISRs() {
		err = s.awaitAll(s.fleet, endsAtOrAfter(s.describe(s.b).HighWatermark))
	}
	return err
}

// restartAll kills all brokers, and starts them again without their metadata logs.
func (s *storm) restartAll() error {
	harness.StopFakeBrokers(s.fleet...)
	for _, broker := range s.fleet {
		broker.Forget()
		startWithLog(s.b, broker)
	}
	return s.awaitAll(s.fleet, s.allServe)
}

// allServe reports whether all brokers are unfenced, and all partitions have a leader.
func (s *storm) allServe(metadata *image.Image) bool {
	if metadata.NumLeaderless() > 0 {
		return false
	}
	return !slices.ContainsFunc(s.fleet, func(broker *harness.FakeBroker) bool { return !servesIn(broker, metadata) })
}

// awaitAll waits until the metadata is in a state, and some brokers have fetched the records that led to it.
// It fails after the deadline.
func (s *storm) awaitAll(brokers []*harness.FakeBroker, wanted func(*image.Image) bool) error {
	end, reached := s.witness.await(s.deadline, wanted)
	if !reached || time.Now().After(s.deadline) {
		return fmt.Errorf("%d partitions have no leader", s.witness.image().NumLeaderless())
	}
	return harness.Poll(time.Until(s.deadline), func() error { return checkKnown(brokers, end) })
}

// expandISRs lets each leader add the missing replicas to the ISRs of its partitions, all at once and in one request
// each. It reports whether any were missing.
func (s *storm) expandISRs() bool {
	requests := isrExpansions(s.witness.image())

	var leaders sync.WaitGroup
	for _, broker := range s.fleet {
		req := requests[broker.ID]
		if req == nil {
			continue
		}
		leaders.Go(func() {
			err := broker.WithLeader(s.b.Context(), func(conn *harness.Conn) error {
				_, err := conn.Exchange(req)
				return err
			})
			if err != nil {
				s.b.Error(err)
			}
		})
	}
	leaders.Wait()
	return len(requests) > 0
}

// isrExpansions returns the requests that make all ISRs whole, by leader.
func isrExpansions(metadata *image.Image) map[int32]*kmsg.AlterPartitionRequest {
	epochOf := func(id int32) int64 {
		broker, _ := metadata.Broker(id)
		return broker.Epoch
	}

	requests := map[int32]*kmsg.AlterPartitionRequest{}
	metadata.EachPartition(func(topic *image.Topic, id int32, p *image.Partition) bool {
		if len(p.ISR) == len(p.Replicas) || p.Leader < 0 {
			return true
		}

		change := kmsg.AlterPartitionRequestTopicPartition{
			Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		}
		for _, replica := range p.Replicas {
			member := kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: replica, BrokerEpoch: epochOf(replica)}
			change.NewEpochISR = append(change.NewEpochISR, member)
		}

		req := requests[p.Leader]
		if req == nil {
			req = &kmsg.AlterPartitionRequest{Version: 3, BrokerID: p.Leader, BrokerEpoch: epochOf(p.Leader)}
			requests[p.Leader] = req
		}
		if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].TopicID != topic.ID {
			req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: topic.ID})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, change)
		return true
	})
	return requests
}

// probe creates one small topic after another. The returned function ends that, and returns how many milliseconds
// each has waited for its answer. While the topic's brokers are fenced, a refusal is that answer.
func (s *storm) probe() (stop func() figures) {
	client := s.newFollower(0)
	client.SkipTo(s.describe(s.b))

	var waits figures
	var probing sync.WaitGroup
	stopped, cancel := context.WithCancel(s.b.Context())
	probing.Go(func() {
		began := time.Now() // A wait goes on if the client has to connect again.
		_ = client.WithLeader(s.b.Context(), func(conn *harness.Conn) error {
			for stopped.Err() == nil || len(waits) == 0 { // The first request may have failed until now.
				if err := askToCreate(conn, s.assignedTopic(rand.Text(), len(waits), 1)); err != nil {
					return err
				}
				waits = append(waits, time.Since(began).Seconds()*1000)

				harness.Pause(stopped, probeInterval)
				began = time.Now()
			}
			return nil
		})
	})

	return func() figures {
		cancel()
		probing.Wait()
		return waits
	}
}

// withOmitted corrects the probe's waits for coordinated omission, as HdrHistogram does. The probe sends nothing while it
// waits, so a stall of a minute counts only once. This adds the requests that it would have sent during each wait, and
// assumes that they would all have been answered at the end of that wait.
func withOmitted(waits figures) (all figures) {
	interval := probeInterval.Seconds() * 1000
	for _, wait := range waits {
		for ; wait > 0; wait -= interval {
			all = append(all, wait)
		}
	}
	return all
}

// askToCreate returns nil once the active controller has decided on a topic, in either way.
func askToCreate(conn *harness.Conn, topic kmsg.CreateTopicsRequestTopic) error {
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: int32(limitFlag.Milliseconds())}
	req.Topics = append(req.Topics, topic)
	resp, err := conn.RequestWithin(req, *limitFlag)
	if err != nil {
		return err
	}

	code := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
	if code == kerr.NotController.Code || code == kerr.RequestTimedOut.Code {
		return kerr.ErrorForCode(code)
	}
	return nil
}

// ownCPUTime returns the processor time that the benchmark's own process has used so far.
func ownCPUTime(b *testing.B) time.Duration {
	used, err := harness.CPUTimeOf(os.Getpid())
	if err != nil {
		b.Fatal(err)
	}
	return used
}
