package controller

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/records"
)

// slowCommit makes a fencing in steps of one partition last for some seconds.
const slowCommit = 200 * time.Millisecond

func stepsOfOne(cfg *Config) { cfg.Settings.StepRecords = 1 }

// numInSync counts the partitions of the topic "orders" that have a broker in their ISR.
func (s *site) numInSync(broker int32) (count int) {
	topic, _ := s.c.Image().TopicByName("orders")
	for id := range int32(outagePartitions) {
		if p, _ := topic.Partition(id); p.InISR(broker) {
			count++
		}
	}
	return count
}

// beginFencingInSteps lets 12 lose power, and returns when the first steps of its fencing are committed. 11 shares all
// partitions with it, and has sent its last heartbeat some time after that of 12.
func (s *site) beginFencingInSteps(outlivesBy time.Duration) (first, last *brokerProcess) {
	last, first = s.startFollower(11, ""), s.startFollower(12, "")
	createOn(s.t, s.c, "orders", 11, 12)
	first.losePower()
	s.run(outlivesBy, last)

	s.l.slowDown(slowCommit)
	for s.numInSync(12) == outagePartitions {
		s.pass(tickInterval)
	}
	return first, last
}

// wantLastToLead ends all fencings and restarts both brokers in the worse order. No partition may go to the first.
func (s *site) wantLastToLead(first, last *brokerProcess) {
	s.t.Helper()
	s.pass(3 * testSession)
	s.l.slowDown(0)

	first.restart()
	if led := s.c.Image().NumLed(first.id); led > 0 {
		s.t.Errorf("the broker that died first leads %d partitions", led)
	}
	last.restart()
	if led := s.c.Image().NumLed(last.id); led != outagePartitions {
		s.t.Errorf("the broker that died last leads %d of %d partitions", led, outagePartitions)
	}
}

func TestBrokersLeaveInTheOrderOfTheirDeathsInAnySteps(t *testing.T) {
	const untilTheFencing = testSession - time.Second
	for name, test := range map[string]struct {
		outlivesBy time.Duration
		leave      func(last *brokerProcess)
	}{
		"its session ends": {time.Second, (*brokerProcess).losePower},
		"it crashes":       {untilTheFencing, (*brokerProcess).crash},
		"it asks for a fence": {untilTheFencing, func(b *brokerProcess) {
			b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		}},
		"it shuts down": {untilTheFencing, func(b *brokerProcess) {
			b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
		}},
		"it is unregistered": {untilTheFencing, func(b *brokerProcess) {
			handle[*kmsg.UnregisterBrokerResponse](b.t, b.c, unregisterRequest(b.id))
		}},
		"it dies with the controller": {untilTheFencing, func(b *brokerProcess) {
			b.losePower()
			b.failOver()
		}},
	} {
		for _, level := range []records.MetadataVersion{21, records.DefaultMetadataVersion} {
			t.Run(fmt.Sprintf("%s, metadata.version %d", name, level), func(t *testing.T) {
				change := func(cfg *Config) {
					stepsOfOne(cfg)
					cfg.Settings.MetadataVersion = level
				}
				inSite(t, change, func(s *site) {
					first, last := s.beginFencingInSteps(test.outlivesBy)
					test.leave(last)
					s.wantLastToLead(first, last)
				})
			})
		}
	}
}

// TestWaitingDepartureHoldsUpOnlyItsOwnConnection sends an unregistration between the steps of a fencing, and then a
// change on the same connection and one on another.
func TestWaitingDepartureHoldsUpOnlyItsOwnConnection(t *testing.T) {
	inSite(t, stepsOfOne, func(s *site) {
		s.beginFencingInSteps(testSession - time.Second)

		answered := make(chan string, 3)
		send := func(name string, port uint16, req kmsg.Request) {
			if err := s.c.Submit(access.Caller{Port: port}, req, func(kmsg.Response) { answered <- name }); err != nil {
				t.Fatal(err)
			}
		}
		send("unregistration", 1, unregisterRequest(11))
		send("same connection", 1, createTopics("a"))
		send("other connection", 2, createTopics("b"))

		order := []string{<-answered}
		if s.numInSync(12) == 0 {
			t.Error("no request was answered between the steps")
		}
		order = append(order, <-answered, <-answered)
		if want := []string{"other connection", "unregistration", "same connection"}; !slices.Equal(order, want) {
			t.Errorf("the order of the responses is %q, want %q", order, want)
		}
		s.l.slowDown(0)
		s.pass(testSession)
	})
}

func TestWaitingDeparturesEndWithTheTerm(t *testing.T) {
	inSite(t, stepsOfOne, func(s *site) {
		s.beginFencingInSteps(time.Second)
		answered := make(chan kmsg.Response, 1)
		if err := s.c.Submit(access.Caller{}, unregisterRequest(11), func(r kmsg.Response) { answered <- r }); err != nil {
			t.Fatal(err)
		}
		s.pass(time.Second) // The session of 11 ends too.

		s.l.depose()
		onLoop(s.c, s.c.leadershipChanged)
		if code := (<-answered).(*kmsg.UnregisterBrokerResponse).ErrorCode; code == 0 {
			t.Error("a standby has accepted the unregistration")
		}
		s.pass(testSession)
		if waiting := s.c.writer.Waiting(); waiting != 0 {
			t.Errorf("%d operations wait on a standby", waiting)
		}
	})
}

// TestWaitingDeparturesKeepTheirOrder lets two requests wait for a fencing. The later one comes from a client that has
// used none of the writer's time, and would be served first.
func TestWaitingDeparturesKeepTheirOrder(t *testing.T) {
	inSite(t, stepsOfOne, func(s *site) {
		for _, id := range []int32{13, 14, 15} {
			s.startFollower(id, "")
		}
		createOn(s.t, s.c, "other", 13, 14, 15)
		s.beginFencingInSteps(testSession - time.Second)

		answered := make(chan int32, 3)
		for i, id := range []int32{14, 15, 13} {
			caller := access.Caller{Host: fmt.Sprint("192.0.2.", i/2), Port: uint16(id)}
			if err := s.c.Submit(caller, unregisterRequest(id), func(kmsg.Response) { answered <- id }); err != nil {
				t.Fatal(err)
			}
			s.pass(2 * slowCommit)
		}
		if order, want := []int32{<-answered, <-answered, <-answered}, []int32{14, 15, 13}; !slices.Equal(order, want) {
			t.Errorf("the brokers have left in the order %v, want %v", order, want)
		}
		s.l.slowDown(0)
		s.pass(testSession)
	})
}

func TestShutdownDoesNotOvertakeAFencingThatALostBatchHasCalledOff(t *testing.T) {
	inSite(t, stepsOfOne, func(s *site) {
		first, last := s.beginFencingInSteps(testSession - time.Second)
		wantShutdown := func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }

		var once sync.Once
		s.l.hook(func(records.Batch) (err error) {
			once.Do(func() { err = errors.New("the batch is lost") })
			return err
		}, nil)
		s.pass(2 * slowCommit)
		last.beat(wantShutdown)
		s.run(2*time.Second, last)
		last.beat(wantShutdown)
		s.wantLastToLead(first, last)
	})
}

func TestShutdownDoesNotWaitForABrokerWithoutAProcess(t *testing.T) {
	inSite(t, stepsOfOne, func(s *site) {
		running := s.startFollower(11, "")
		if _, err := s.c.Run(s.t.Context(), access.Caller{Internal: true}, manualBroker(200, 1)); err != nil {
			t.Fatal(err)
		}
		s.failOver() // The new term begins a session for each unfenced broker.
		s.run(2*testSession, running)

		running.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
		if b, _ := s.c.Image().Broker(running.id); !b.Fenced {
			t.Error("a broker that leads nothing has not been allowed to stop")
		}
	})
}

// The fencing of 12 waits behind another operation when a batch of that is lost. It will end without a record.
func TestShutdownDoesNotOvertakeACalledOffFencingThatIsStillQueued(t *testing.T) {
	inSite(t, nil, func(s *site) {
		last, first := s.startFollower(11, ""), s.startFollower(12, "")
		createOn(s.t, s.c, "orders", 11, 12)
		first.losePower()
		s.run(testSession-time.Second, last)

		lose := s.l.loseNextBatch()
		go s.c.runManual(s.t.Context(), alice, "test", inSteps(writer.MaxInFlight))
		s.pass(time.Second + 2*tickInterval)
		wantShutdown := func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }
		request := last.heartbeat(wantShutdown)
		go s.c.Handle(last.beats, access.Caller{}, request)
		s.pass(time.Millisecond)
		lose()
		s.pass(time.Millisecond)
		s.wantLeader(11)

		s.run(2*time.Second, last)
		last.beat(wantShutdown)
		s.wantLastToLead(first, last)
	})
}
