package controller

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/records"
)

// outagePartitions take many steps of two partitions.
const outagePartitions = 41

// startOutage returns a controller whose clock stands still, so no timer ever ends. Its topic
// "orders" has all partitions on these replicas. They are brokers without a process.
func startOutage(t *testing.T, replicas ...int32) (*Controller, *fakeLog) {
	c, l := startWith(t, func(cfg *Config) { cfg.Clock, cfg.Settings.StepRecords = new(testClock).now, 2 })
	for _, id := range replicas {
		registerManually(t, c, id, uint16(id))
	}
	createOn(t, c, "orders", replicas...)
	return c, l
}

func createOn(t *testing.T, c *Controller, name string, replicas ...int32) {
	t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for id := range int32(outagePartitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: id, Replicas: replicas})
	}
	req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	if resp := handle[*kmsg.CreateTopicsResponse](t, c, req); resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("%+v", resp)
	}
}

func setFenced(t *testing.T, c *Controller, id int32, fenced bool) {
	t.Helper()
	resp, err := c.Run(t.Context(), script, plan.RegistrationChange{BrokerID: id, Fenced: &fenced})
	if err != nil || resp.Refusal != nil {
		t.Fatalf("broker %d: %+v, %v", id, resp, err)
	}
}

// wantLeaderless waits until the writer has nothing left to do, and checks the number of
// partitions without a leader.
func wantLeaderless(t *testing.T, c *Controller, want int) {
	t.Helper()
	for busy := true; busy; {
		onLoop(c, func() { busy = !c.writer.Idle() })
	}
	if got := c.Image().NumLeaderless(); got != want {
		t.Fatalf("%d partitions have no leader, want %d", got, want)
	}
}

func TestReturningBrokerLeadsAllItsPartitionsAtOnce(t *testing.T) {
	c, _ := startOutage(t, 11)
	b := register(t, c, 101)
	send := func(fence bool) {
		finish, _ := beat(t, c, b, func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = fence })
		finish()
	}
	send(false)
	createOn(t, c, "payments", 101)
	send(true)
	setFenced(t, c, 11, true)
	wantLeaderless(t, c, 2*outagePartitions)
	send(false) // the search passes the partitions of "orders", which stay offline
	wantLeaderless(t, c, outagePartitions)
	setFenced(t, c, 11, false)
	wantLeaderless(t, c, 0)
	setFenced(t, c, 11, true)
	registerManually(t, c, 11, 9092)
	wantLeaderless(t, c, 0)
}

func TestAllowingUncleanElectionsElectsAtOnce(t *testing.T) {
	for name, kind := range map[string]kmsg.ConfigResourceType{
		"orders": kmsg.ConfigResourceTypeTopic, "": kmsg.ConfigResourceTypeBroker,
	} {
		c, _ := startOutage(t, 11, 12)
		setFenced(t, c, 12, true)
		setFenced(t, c, 11, true)
		setFenced(t, c, 12, false)
		wantLeaderless(t, c, outagePartitions)
		handle[*kmsg.IncrementalAlterConfigsResponse](t, c, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kind, ResourceName: name,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
					{Name: "unclean.leader.election.enable", Value: kmsg.StringPtr("true")},
				},
			}},
		})
		wantLeaderless(t, c, 0)
	}
}

func TestReplicaInAnOnlineDirectoryLeadsAtOnce(t *testing.T) {
	c, _ := startOutage(t, 11)
	b := register(t, c, 101)
	unfence, _ := beat(t, c, b, nil)
	unfence()
	createOn(t, c, "payments", 101)
	topic, _ := c.Image().TopicByName("payments")
	broker, _ := c.Image().Broker(101)
	for i, dir := range []records.UUID{broker.LogDirs[0], records.DirectoryLost, broker.LogDirs[0]} {
		handle[*kmsg.AssignReplicasToDirsResponse](t, c, &kmsg.AssignReplicasToDirsRequest{
			BrokerID: 101, BrokerEpoch: b.BrokerEpoch,
			Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{
				ID: dir, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{
					TopicID: topic.ID, Partitions: make([]kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition, 1),
				}},
			}},
		})
		wantLeaderless(t, c, i%2)
	}
}

// TestElectionsSurviveAFailure loses the batches that follow the one that unfences a broker.
func TestElectionsSurviveAFailure(t *testing.T) {
	for name, then := range map[string]func(*fakeLog){
		"the log works again": func(*fakeLog) {},
		"a new epoch begins":  func(l *fakeLog) { l.lead(2) },
	} {
		t.Run(name, func(t *testing.T) {
			c, l := startOutage(t, 11)
			setFenced(t, c, 11, true)
			wantLeaderless(t, c, outagePartitions)
			lost := make(chan struct{}, 1)
			l.hook(func(records.Batch) error {
				if b, _ := c.Image().Broker(11); b.Fenced {
					return nil
				}
				select {
				case lost <- struct{}{}:
				default:
				}
				return errors.New("lost")
			}, nil)
			setFenced(t, c, 11, false)
			<-lost
			l.hook(nil, nil)
			then(l)
			wantLeaderless(t, c, 0)
		})
	}
}

// TestSearchDoesNotUndoAFencing would never end if a search elected the broker between two steps.
func TestSearchDoesNotUndoAFencing(t *testing.T) {
	c, _ := startOutage(t, 11)
	setFenced(t, c, 11, true)
	wantLeaderless(t, c, outagePartitions)
	topic, _ := c.Image().TopicByName("orders")
	for id, p := range topic.Partitions() {
		if p.LeaderEpoch != 1 {
			t.Errorf("partition %d has changed its leader %d times", id, p.LeaderEpoch)
		}
	}
}

func TestHeartbeatsPassALongSearch(t *testing.T) {
	c, l := startOutage(t, 11)
	b := register(t, c, 101)
	setFenced(t, c, 11, true)
	wantLeaderless(t, c, outagePartitions)
	var leaderless []int // after each batch in which broker 101 is unfenced
	searching, proceed := make(chan struct{}), make(chan struct{})
	l.hook(nil, func(records.Batch) {
		img := c.Image()
		if img.NumLeaderless() == outagePartitions-3 {
			close(searching)
			<-proceed
		}
		if b, _ := img.Broker(101); !b.Fenced {
			leaderless = append(leaderless, img.NumLeaderless())
		}
	})
	setFenced(t, c, 11, false)
	<-searching
	finish, _ := c.Begin(t.Context(), access.Caller{Host: "192.0.2.1"}, &kmsg.BrokerHeartbeatRequest{
		BrokerID: 101, BrokerEpoch: b.BrokerEpoch, CurrentMetadataOffset: b.BrokerEpoch,
	})
	close(proceed)
	if _, err := finish(); err != nil {
		t.Fatal(err)
	}
	wantLeaderless(t, c, 0)
	if slices.Max(leaderless) == 0 {
		t.Errorf("the heartbeat has waited for all elections: %v", leaderless)
	}
}
