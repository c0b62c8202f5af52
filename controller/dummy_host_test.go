package controller

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/controller/plan"
	"yakt/controller/report"
)

// catchUpTime passes in virtual time.
const catchUpTime = 2 * time.Second

// startDummies returns a controller with the dummies 101 to 103, and the partition orders-0 on 101 and 102.
func startDummies(t *testing.T, catchUp *time.Duration) *Controller {
	c, _ := startWith(t, func(cfg *Config) {
		cfg.DummyBrokers = 3
		cfg.DummyCatchUp = catchUp
		cfg.Settings.Self = &kmsg.ControllerRegistrationRequest{
			ControllerID: 1,
			Listeners:    []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "localhost", Port: 5010}},
		}
	})
	handle[*kmsg.CreateTopicsResponse](t, c, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{101, 102}}},
	}}})
	return c
}

func fenceDummy(t *testing.T, c *Controller, broker int32, fenced bool) {
	t.Helper()
	resp, err := c.Run(t.Context(), script, plan.RegistrationChange{BrokerID: broker, Fenced: &fenced})
	if err != nil || resp.Refusal != nil {
		t.Fatal(resp.Refusal, err)
	}
}

func reassignOrders(t *testing.T, c *Controller, replicas ...int32) {
	handle[kmsg.Response](t, c, &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: "orders", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
	}}})
}

// expectOrders lets some time pass, and then compares the sets of replicas of orders-0.
func expectOrders(t *testing.T, c *Controller, after time.Duration, replicas, isr []int32) image.Partition {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()

	topic, _ := c.Image().TopicByName("orders")
	p, _ := topic.Partition(0)
	sameSet := func(got, want []int32) bool { return slices.Equal(slices.Sorted(slices.Values(got)), want) }
	if !sameSet(p.Replicas, replicas) || !sameSet(p.ISR, isr) {
		t.Fatalf("got the replicas %v and the ISR %v, want %v and %v", p.Replicas, p.ISR, replicas, isr)
	}
	return p
}

func TestUnfencedDummyRejoinsTheISRAfterTheCatchUpTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startDummies(t, new(catchUpTime))
		fenceDummy(t, c, 101, true)
		expectOrders(t, c, 2*catchUpTime, []int32{101, 102}, []int32{102})

		fenceDummy(t, c, 101, false)
		expectOrders(t, c, catchUpTime/2, []int32{101, 102}, []int32{102})
		expectOrders(t, c, catchUpTime, []int32{101, 102}, []int32{101, 102})
	})
}

func TestDummiesFinishAReassignmentAndADrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startDummies(t, new(catchUpTime))
		reassignOrders(t, c, 102, 103)
		expectOrders(t, c, 2*catchUpTime, []int32{102, 103}, []int32{102, 103})

		if refusal := changeGoals(t, c, script, draining(102)); refusal != nil {
			t.Fatal(refusal)
		}
		expectOrders(t, c, 5*catchUpTime, []int32{101, 103}, []int32{101, 103})
		if progress := c.GoalProgress(); progress.State != report.GoalsReached || progress.Endless != "" {
			t.Errorf("got %+v", progress)
		}
	})
}

func TestDummyRecoversFromAnUncleanElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startDummies(t, new(catchUpTime))
		fenceDummy(t, c, 102, true)
		fenceDummy(t, c, 101, true)
		fenceDummy(t, c, 102, false)
		handle[kmsg.Response](t, c, &kmsg.ElectLeadersRequest{
			Version: 2, ElectionType: 1, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}},
		})
		fenceDummy(t, c, 101, false)

		p := expectOrders(t, c, 3*catchUpTime, []int32{101, 102}, []int32{101, 102})
		if p.Leader != 102 || p.RecoveryState != image.Recovered {
			t.Errorf("got %+v", p)
		}
	})
}

func TestWithoutCatchUpDummiesStayBehindAndTheBalancerSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startDummies(t, nil)
		preview, refusal, err := c.ChangeGoals(t.Context(), script, draining(102))
		if err != nil || refusal != nil || preview.Endless == "" {
			t.Fatalf("got %+v, %v and %v", preview, refusal, err)
		}

		expectOrders(t, c, time.Minute, []int32{101, 102, 103}, []int32{101, 102})
		if progress := c.GoalProgress(); progress.State != report.GoalsMoving || progress.Endless == "" {
			t.Errorf("got %+v", progress)
		}
	})
}

// The real broker has no replica and is fenced, as it is right after its registration.
func TestNoDummyCatchesUpWhileARealBrokerIsRegistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startDummies(t, new(catchUpTime))
		reassignOrders(t, c, 102, 103)
		expectOrders(t, c, catchUpTime/2, []int32{101, 102, 103}, []int32{101, 102})

		register(t, c, 7)
		expectOrders(t, c, time.Minute, []int32{101, 102, 103}, []int32{101, 102})

		handle[kmsg.Response](t, c, &kmsg.UnregisterBrokerRequest{BrokerID: 7})
		expectOrders(t, c, 2*catchUpTime, []int32{102, 103}, []int32{102, 103})
	})
}

func TestRealBrokerThatRegistersJustBeforeTheCatchUpPreventsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startDummies(t, nil)
		reassignOrders(t, c, 102, 103)
		requests := new(dummies.CatchUp).Due(c.Image(), time.Now())
		planOnHead := func() (records int) {
			onLoop(c, func() {
				records = len(planCatchUp(&plan.View{Image: c.writer.Head(), Settings: c.settings}, requests).Records)
			})
			return records
		}

		if got := planOnHead(); got != 1 {
			t.Fatalf("got %d records without a real broker, want 1", got)
		}
		register(t, c, 7)
		if got := planOnHead(); got != 0 {
			t.Errorf("got %d records beside a real broker", got)
		}
	})
}

func TestHeldRequestIsReleasedOnceHoweverItEnds(t *testing.T) {
	for _, isFinished := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var clients dummyClients
			ctx, disconnect := context.WithCancel(t.Context())
			release := clients.hold(ctx)
			if isFinished {
				release()
			}
			disconnect()
			synctest.Wait()
			if held := clients.held.Load(); held != 0 {
				t.Errorf("finished: %t; %d requests count as held, expected none", isFinished, held)
			}
		})
	}
}
