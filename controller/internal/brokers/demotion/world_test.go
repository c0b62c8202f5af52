package demotion

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/records"
)

const demoteAfter = 20 * time.Second

var topicID = records.UUID{1}

// world is a cluster with one topic, whose producers write to each partition in each round. It stands in for the brokers'
// heartbeats and answers, and runs the policy's changes with the real plans.
type world struct {
	t        *testing.T
	img      *image.Image
	now      time.Time
	policy   *Policy
	settings plan.Settings
	// staticMinISR is the min.insync.replicas in the brokers' files, or 0 if that is unknown.
	staticMinISR int

	// ends has the log end of each replica.
	ends map[brokerinfo.Replica]int64
	// cut has the links on which nothing is copied, and slow those on which less is copied than written.
	cut, slow map[link]bool
	// isIdle says which partitions get no records.
	isIdle func(id int32, p *image.Partition) bool
	// mute says that the brokers do not answer the controller.
	mute bool
	// muteBroker is a single broker that does not, or 0.
	muteBroker int32

	stalls     map[int32]worldStall
	conditions map[int32]report.Condition
	// atConnectionLimit says that a broker which answers the controller nothing still serves its older connections.
	atConnectionLimit bool
	// longestPause is the stall that a large change can explain.
	longestPause time.Duration
}

type worldStall struct {
	since  time.Time
	offset int64
	// answers says that the broker still has free request handlers.
	answers bool
}

// newWorld returns the brokers 1 to 5, min.insync.replicas=2, and a partition for each list of replicas. The policy is on.
func newWorld(t *testing.T, partitions ...[]int32) *world {
	w := &world{
		t: t, img: new(image.Image), now: time.Unix(1e9, 0), settings: plan.Settings{MinISR: 2},
		ends: map[brokerinfo.Replica]int64{}, cut: map[link]bool{}, slow: map[link]bool{},
		isIdle: func(int32, *image.Partition) bool { return false },
		stalls: map[int32]worldStall{}, conditions: map[int32]report.Condition{},
	}
	recs := []records.Record{&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: 16}}
	for id := int32(1); id <= 5; id++ {
		recs = append(recs, &records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{byte(id)}})
	}
	recs = append(recs, &records.Topic{Name: "t", TopicID: topicID})
	for id, replicas := range partitions {
		recs = append(recs, &records.Partition{TopicID: topicID, PartitionID: int32(id), Replicas: replicas, ISR: replicas, Leader: replicas[0]})
	}
	w.write(recs...)
	w.write(goals.DemoteAfter.Record(demoteAfter.Milliseconds()))
	w.changeGoals(func(s *goals.State) { s.PolicyConfirmed = 1 })
	w.failOver()
	w.run(4 * Interval)
	return w
}

// threeBrokers returns a world in which each of the brokers 1 to 3 leads two partitions, and follows the other four.
func threeBrokers(t *testing.T) *world {
	return newWorld(t, []int32{1, 2, 3}, []int32{1, 3, 2}, []int32{2, 3, 1}, []int32{2, 1, 3}, []int32{3, 1, 2}, []int32{3, 2, 1})
}

func (w *world) failOver() { w.policy = New(w, &brokerinfo.Collector{Client: w, Runner: w}) }

func (w *world) write(recs ...records.Record) {
	edit := w.img.Edit()
	for i, r := range recs {
		edit.Replay(r, w.img.EndOffset()+int64(i))
	}
	w.img = edit.Image()
}

func (w *world) changeGoals(change func(*goals.State)) {
	s := goals.Read(w.img)
	change(&s)
	w.write(s.Records(w.img)...)
}

func (w *world) setConfig(resourceType int8, name, key, value string) {
	w.write(&records.Config{ResourceType: resourceType, ResourceName: name, Name: key, Value: &value})
}

// step runs one step of a plan.
func (w *world) step(change Change) plan.Result {
	result := change(&plan.View{
		Image: w.img, Now: w.now, NextOffset: w.img.EndOffset(), Settings: &w.settings,
		Impaired:     func(id int32) bool { return w.conditions[id] == report.Silent || w.conditions[id] == report.Lagging },
		StaticMinISR: func(int32) int { return w.staticMinISR },
		LeaderUnreachable: func(head *image.Image, leader int32, followers []int32) bool {
			return w.policy.LeaderUnreachable(head, w.now, leader, followers)
		},
	})
	w.write(result.Records...)
	return result
}

// round lets one interval pass, and returns the policy's change without running it.
func (w *world) round() Change {
	w.now = w.now.Add(Interval)
	w.write(new(records.NoOp))
	w.img.EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
		if !w.isIdle(id, p) {
			w.ends[replicaOf(id, p.Leader)] += 10
		}
		for _, follower := range p.Replicas {
			switch l := (link{follower, p.Leader}); {
			case w.answersNothing(p.Leader) && !w.atConnectionLimit:
			case w.slow[l]:
				w.ends[replicaOf(id, follower)]++
			case !w.cut[l]:
				w.ends[replicaOf(id, follower)] = w.ends[replicaOf(id, p.Leader)]
			}
		}
		return true
	})
	return w.policy.Round(func() *image.Image { return w.img }, func() time.Time { return w.now })
}

// run lets some time pass, and runs the policy's changes.
func (w *world) run(d time.Duration) {
	for range d / Interval {
		for change := w.round(); change != nil; {
			change = w.step(change).Rest
		}
	}
}

func replicaOf(partition, broker int32) brokerinfo.Replica {
	return brokerinfo.ReplicaOf(image.PartitionKey{Topic: topicID, ID: partition}, broker)
}

func (w *world) partition(id int32) *image.Partition {
	_, p := image.PartitionKey{Topic: topicID, ID: id}.Lookup(w.img)
	return p
}

// stall lets a broker apply no further metadata, and answer no requests.
func (w *world) stall(broker int32) {
	w.stalls[broker] = worldStall{since: w.now, offset: w.img.EndOffset() - 1}
}

// setAnswers frees or blocks the request handlers of a stalled broker.
func (w *world) setAnswers(broker int32, answers bool) {
	s := w.stalls[broker]
	s.answers = answers
	w.stalls[broker] = s
}

func (w *world) answersNothing(broker int32) bool {
	if s, stalled := w.stalls[broker]; stalled {
		return !s.answers
	}
	return w.conditions[broker] == report.Hung || w.conditions[broker] == report.Unresponsive
}

// isolate keeps all followers from reaching a leader.
func (w *world) isolate(leader int32) {
	for follower := int32(1); follower <= 5; follower++ {
		w.cut[link{follower, leader}] = true
	}
}

// heal ends all faults, and returns all replicas to their ISRs.
func (w *world) heal() {
	clear(w.cut)
	clear(w.stalls)
	topic, _ := w.img.Topic(topicID)
	for id := range int32(topic.NumPartitions()) {
		w.proposeISR(id, w.partition(id).Replicas...)
	}
}

// proposeISR sends AlterPartition from a partition's leader, and returns the error of the response.
func (w *world) proposeISR(id int32, isr ...int32) error {
	p := w.partition(id)
	proposal := kmsg.AlterPartitionRequestTopicPartition{Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: isr}
	req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: p.Leader}
	req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: topicID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{proposal}}}

	result := w.step(func(v *plan.View) plan.Result { return plan.AlterPartition(v, req) })
	return kerr.ErrorForCode(result.Response.(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0].ErrorCode)
}

// expectPartition checks the leader and the members of the ISR.
func (w *world) expectPartition(id, leader int32, isr ...int32) {
	w.t.Helper()
	p := w.partition(id)
	if p.Leader != leader || !slices.Equal(slices.Sorted(slices.Values(p.ISR)), isr) {
		w.t.Errorf("partition %d has the leader %d and the ISR %v, expected %d and %v", id, p.Leader, p.ISR, leader, isr)
	}
}

// expectDemoted checks which broker is demoted. goals.None stands for none.
func (w *world) expectDemoted(broker int32) {
	w.t.Helper()
	if got := w.demoted(); got != broker {
		w.t.Fatalf("the demoted broker is %d, expected %d; the policy reports %+v", got, broker, w.policy.SickBrokers(w.img))
	}
}

func (w *world) demoted() int32 {
	if d, isDemoting := stored.SickBroker.Get(w.img); isDemoting {
		return d.Broker
	}
	return goals.None
}

// The methods below implement Liveness.

func (w *world) Describe(b *image.Broker, now time.Time) report.BrokerStatus {
	status := report.BrokerStatus{Condition: report.Serving, AnswersNothing: w.answersNothing(b.ID)}
	if condition, set := w.conditions[b.ID]; set {
		status.Condition = condition
	}
	if s, stalled := w.stalls[b.ID]; stalled {
		status.Paused = now.Sub(s.since)
	}
	if status.Paused > w.longestPause {
		status.StalledSeconds = int(status.Paused.Seconds())
	}
	return status
}

func (w *world) MetadataOffset(id int32, _ int64) int64 {
	if s, stalled := w.stalls[id]; stalled {
		return s.offset
	}
	return w.img.EndOffset() - 1
}

// The methods below implement brokerinfo.Client and brokerinfo.Runner.

func (w *world) ListOffsets(_ context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if w.mute || b.ID == w.muteBroker {
		return nil, errors.New("connection refused")
	}
	answer := kmsg.ListOffsetsResponseTopic{Topic: "t"}
	for _, p := range req.Topics[0].Partitions {
		end := w.ends[replicaOf(p.Partition, b.ID)]
		answer.Partitions = append(answer.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: end})
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{answer}}, nil
}

func (*world) FetchEpochs(context.Context, *image.Broker, *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	return nil, transport.ErrNotAsked
}

func (*world) DescribeReplicas(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return nil, transport.ErrNotAsked
}

func (*world) DescribeDisks(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return nil, transport.ErrNotAsked
}

func (*world) CanDescribeDisks() bool   { return false }
func (*world) Context() context.Context { return context.Background() }
func (*world) Go(work func())           { work() }
