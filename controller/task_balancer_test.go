package controller

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
)

func draining(broker int32) report.GoalChange {
	return report.GoalChange{Add: []report.Goal{{Kind: report.GoalDrain, Broker: &broker}}, Store: true}
}

func changeGoals(t testing.TB, c *Controller, from access.Caller, change report.GoalChange) *plan.Refusal {
	t.Helper()
	preview, refusal, err := c.ChangeGoals(t.Context(), from, change)
	if err != nil || preview.Stored != (refusal == nil && change.Store) {
		t.Fatalf("%+v, %v, %v", preview, refusal, err)
	}
	return refusal
}

// awaitImage waits until the published image satisfies a condition.
func awaitImage(t testing.TB, c *Controller, done func(*image.Image) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for img := c.Image(); !done(img); img = c.Image() {
		if err := c.WaitFor(ctx, img.EndOffset()+1); err != nil {
			t.Fatalf("%v: %+v", err, c.GoalProgress())
		}
	}
}

func reassigning(img *image.Image) (found bool) {
	img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		found = p.Reassigning()
		return !found
	})
	return found
}

func TestNewTermCancelsTheMovesOfAnEarlierOne(t *testing.T) {
	c, l := startOutage(t, 11, 12)
	registerManually(t, c, 13, 13)
	if refusal := changeGoals(t, c, script, draining(12)); refusal != nil {
		t.Fatal(refusal)
	}
	awaitImage(t, c, reassigning)
	l.elect(2)
	onLoop(c, c.leadershipChanged)
	if refusal := changeGoals(t, c, script, draining(11)); refusal != errNotController || c.GoalProgress() != nil {
		t.Fatalf("a standby answers %v and %+v", refusal, c.GoalProgress())
	}
	l.lead(9)
	awaitActive(t, c, l)
	if refusal := changeGoals(t, c, script, report.GoalChange{Undo: draining(12).Add, Store: true}); refusal != nil {
		t.Fatal(refusal)
	}
	awaitImage(t, c, func(img *image.Image) bool { return !goals.Stored(img) })
	if img := c.Image(); reassigning(img) || img.NumConfigs(image.ConfigTopic, "orders") > 0 {
		t.Error("a move or a throttle remains")
	}
}

func TestOnlyAVoterBelowThePreviousReleaseIsReportedForItsPolicies(t *testing.T) {
	c, l := start(t)
	l.setOthers(fakeMember{voter: fakeVoter(2, "inside-2"), votes: true})
	awaitVoters(t, c, l, "1: CONTROLLER, 2: CONTROLLER")

	const ofPreviousRelease = 5
	registerVoter2(t, c, ofPreviousRelease-1)
	if outdated := c.Watched().Outdated; len(outdated) > 0 {
		t.Errorf("without any policy, the voters %v are reported", outdated)
	}
	if refusal := changePolicies(t, c, plan.PolicyChange{Set: map[string]string{"demote.after": "20s"}}); refusal != nil {
		t.Fatal(refusal)
	}
	if outdated := c.Watched().Outdated; !slices.Equal(outdated, []int32{2}) {
		t.Errorf("with a policy, the voters %v are reported", outdated)
	}

	registerVoter2(t, c, ofPreviousRelease)
	if outdated := c.Watched().Outdated; len(outdated) > 0 {
		t.Errorf("with the previous release, the voters %v are reported", outdated)
	}
}

// registerVoter2 registers controller 2 with a level of goals.Feature.
func registerVoter2(t *testing.T, c *Controller, level int16) {
	registration := registrationOf(2)
	registration.Features = []kmsg.ControllerRegistrationRequestFeature{{Name: report.GoalsFeature, MaxSupportedVersion: level}}
	handle[*kmsg.ControllerRegistrationResponse](t, c, registration)
}

func changePolicies(t *testing.T, c *Controller, change plan.PolicyChange) *plan.Refusal {
	done := make(chan *plan.Refusal, 1)
	c.ChangePolicies(t.Context(), script, change, func(refusal *plan.Refusal) { done <- refusal })
	return <-done
}

func TestNoBrokerSharesItsIDWithGoals(t *testing.T) {
	c, _ := start(t)
	registerManually(t, c, 11, 11)
	changeGoals(t, c, script, draining(11))
	manual, _ := c.Run(t.Context(), script, manualBroker(stored.BrokerID, 1))
	process := plan.RegisterBroker(&plan.View{Image: c.Image(), Settings: c.settings},
		&kmsg.BrokerRegistrationRequest{BrokerID: stored.BrokerID, ClusterID: c.ClusterID()})
	if manual.Refusal == nil || process.Refusal == nil || process.Refusal.Message != manual.Refusal.Message {
		t.Errorf("a broker would load the goals as its configs: %v, %v", manual.Refusal, process.Refusal)
	}
	changeGoals(t, c, script, report.GoalChange{Undo: draining(11).Add, Store: true})
	registerManually(t, c, stored.BrokerID, 1)
	if changeGoals(t, c, script, draining(11)) == nil {
		t.Error("the goals have become the configs of a broker")
	}
}

func TestGoalsNeedThePermissionsForReassignmentsAndConfigs(t *testing.T) {
	c, _ := startGuarded(t)
	for id := int32(11); id <= 13; id++ {
		if _, err := c.Run(t.Context(), access.Caller{Internal: true}, manualBroker(id, 1)); err != nil {
			t.Fatal(err)
		}
	}
	createOn(t, c, "orders", 11, 12)
	for _, lacking := range []struct {
		err      *kerr.Error
		resource kmsg.ACLResourceType
		name     string
		op       kmsg.ACLOperation
	}{
		{kerr.ClusterAuthorizationFailed, kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationAlter},
		{kerr.ClusterAuthorizationFailed, kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationAlterConfigs},
		{kerr.TopicAuthorizationFailed, kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLOperationAlterConfigs},
	} {
		if refusal := changeGoals(t, c, script, draining(12)); refusal == nil || refusal.Err != lacking.err {
			t.Fatalf("without %v on %s: %v", lacking.op, lacking.name, refusal)
		} else if strings.Contains(refusal.Message, "orders") {
			t.Errorf("the refusal names a hidden topic: %v", refusal)
		}
		for _, topic := range []string{"orders", "missing"} {
			change := report.GoalChange{Add: []report.Goal{{Kind: report.GoalReplicas, Topic: topic, Replicas: 1}}}
			if refusal := changeGoals(t, c, script, change); refusal == nil || refusal.Err != lacking.err {
				t.Errorf("fewer replicas for %s without %v on %s: %v", topic, lacking.op, lacking.name, refusal)
			}
		}
		handle[*kmsg.CreateACLsResponse](t, c, &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: lacking.resource, ResourceName: lacking.name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: script.Principal, Host: "*", Operation: lacking.op, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}})
	}
	if refusal := changeGoals(t, c, script, draining(12)); refusal != nil {
		t.Fatal(refusal)
	}
}

// BenchmarkPlanningBesideChanges plans a rebalance of 1,000,000 partitions from 180 to 200 brokers.
// It reports the time and the additional heap of a preview, and the p99 of another change: without
// any goal, and from the preview until moves have run for some seconds.
func BenchmarkPlanningBesideChanges(b *testing.B) {
	c, l := start(b)
	l.trusts.Store(true)
	topics := tier.BenchmarkSize(1000, 2)
	for id := range int32(200) {
		if id == 180 {
			for i := range topics {
				topic := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("t", i), NumPartitions: 1000, ReplicationFactor: 3}
				handle[*kmsg.CreateTopicsResponse](b, c, &kmsg.CreateTopicsRequest{
					Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic},
				})
			}
		}
		if _, err := c.Run(b.Context(), script, manualBroker(100+id, 1)); err != nil {
			b.Fatal(err)
		}
	}
	if n := c.Image().NumPartitions(); n != topics*1000 {
		b.Fatalf("%d partitions", n)
	}
	live := func() float64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return float64(sample[0].Value.Uint64())
	}
	// changes sends a change each millisecond until done is closed.
	changes := func(done <-chan struct{}) (p99 time.Duration, mostLive float64) {
		var took []time.Duration
		for i := 0; ; i++ {
			select {
			case <-done:
				slices.Sort(took)
				return took[len(took)*99/100], mostLive
			case <-time.After(time.Millisecond):
			}
			began := time.Now()
			handle[*kmsg.IncrementalAlterConfigsResponse](b, c, &kmsg.IncrementalAlterConfigsRequest{
				Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t0",
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new(fmt.Sprint(i))}},
				}},
			})
			took, mostLive = append(took, time.Since(began)), max(mostLive, live())
		}
	}
	rebalance := []report.Goal{{Kind: report.GoalRebalance}}
	for b.Loop() {
		runtime.GC()
		quiet, stop := context.WithTimeout(b.Context(), 3*time.Second)
		before, heap := changes(quiet.Done())
		stop()
		done := make(chan struct{})
		var planning time.Duration
		go func() {
			defer close(done)
			began := time.Now()
			changeGoals(b, c, script, report.GoalChange{Add: rebalance, Store: true})
			planning = time.Since(began)
			awaitImage(b, c, report.Throttling)
			<-time.After(3 * time.Second)
		}()
		during, most := changes(done)
		changeGoals(b, c, script, report.GoalChange{Undo: rebalance, Store: true})
		awaitImage(b, c, func(img *image.Image) bool { return !goals.Stored(img) })
		b.ReportMetric(planning.Seconds(), "s/preview")
		b.ReportMetric((most-heap)/1e6, "MB-more")
		b.ReportMetric(before.Seconds()*1000, "ms-p99-before")
		b.ReportMetric(during.Seconds()*1000, "ms-p99-during")
	}
}
