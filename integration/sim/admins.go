package sim

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// admin is an administrator. It creates and deletes topics, moves replicas, elects leaders and sets
// configs. It has several requests in flight on one connection.
type admin struct {
	w             *world
	conn          *conn
	uncleanConn   *conn // for unclean elections
	node          int32
	inFlight      int
	createdIDs    []records.UUID // of topics
	validateShare float64        // share of CreateTopics requests with validate_only
}

func newAdmin(w *world, number int) *admin {
	name := fmt.Sprintf("admin-%d", number)
	a := &admin{
		w: w, conn: newConn(w, name), uncleanConn: newConn(w, name+uncleanClient), node: int32(1 + number),
		validateShare: []float64{0.1, 0.1, 0.8}[w.rand.IntN(3)],
	}
	a.loop()
	return a
}

func (a *admin) loop() {
	a.w.after(a.w.around(a.w.pace.adminRequest), func() {
		if a.w.faultsOver {
			return
		}
		for range 1 + a.w.rand.IntN(3) {
			if a.inFlight < 6 {
				a.sendRandom()
			}
		}
		a.loop()
	})
}

func (a *admin) sendRandom() {
	w := a.w
	switch p := w.rand.Float64(); {
	case p < 0.4:
		a.send(a.createTopics(w.chance(a.validateShare)))
	case p < 0.47:
		a.send(a.createPartitions())
	case p < 0.67:
		a.send(a.deleteTopics())
	case p < 0.8:
		a.send(a.alterConfigs())
	case p < 0.9:
		a.send(a.alterAssignments())
	case p < 0.95:
		a.send(a.electLeaders(false))
	case p < 0.955:
		a.readMetadata()
	case p < 0.98:
		a.sendOn(a.uncleanConn, a.electLeaders(true))
	default:
		id := w.randomBroker().id
		a.send(func() kmsg.Request {
			req := kmsg.NewUnregisterBrokerRequest()
			req.BrokerID = id
			return &req
		})
	}
}

func (a *admin) send(request func() kmsg.Request) { a.sendOn(a.conn, request) }

func (a *admin) sendOn(c *conn, request func() kmsg.Request) {
	a.inFlight++
	timeout := a.w.around(3 * a.w.pace.requestTimeout / 2)
	r := &retriedCall{conn: c, node: &a.node, timeout: timeout, tries: 6, request: request}
	r.done = func(resp kmsg.Response) {
		a.inFlight--
		if resp, ok := resp.(*kmsg.CreateTopicsResponse); ok {
			a.rememberIDs(resp)
		}
	}
	r.run()
}

func (a *admin) rememberIDs(resp *kmsg.CreateTopicsResponse) {
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 && t.TopicID != records.ZeroUUID {
			a.createdIDs = append(a.createdIDs, t.TopicID)
		}
	}
}

// topicNames are the topics that administrators create and delete again and again.
var topicNames = func() (names []string) {
	for i := range 12 {
		names = append(names, topicName(i, 3+i%3, 1+i/4))
	}
	return names
}()

func (a *admin) randomTopic() string { return topicNames[a.w.rand.IntN(len(topicNames))] }

// topicName returns a name that says how many partitions and replicas the topic gets. So the oracle
// can check a new topic without its request.
func topicName(number, partitions, replicas int) string {
	return fmt.Sprintf("orders-%d-p%dr%d", number, partitions, replicas)
}

// parseTopicName returns the values that topicName put into a name.
func parseTopicName(name string) (number, partitions, replicas int, err error) {
	_, err = fmt.Sscanf(name, "orders-%d-p%dr%d", &number, &partitions, &replicas)
	return number, partitions, replicas, err
}

func (a *admin) createTopics(validateOnly bool) func() kmsg.Request {
	w := a.w
	version := int16(2 + w.rand.IntN(6))
	names := []string{a.randomTopic()}
	if other := a.randomTopic(); w.chance(0.2) && other != names[0] {
		names = append(names, other)
	}
	invalid := w.chance(0.03)
	var assigned assignment
	if w.chance(0.2) {
		assigned = w.randomAssignment(names[0])
	}
	return func() kmsg.Request {
		req := kmsg.NewCreateTopicsRequest()
		req.Version, req.ValidateOnly = version, validateOnly
		for i, name := range names {
			t := newTopic(name)
			if i == 0 {
				assigned.applyTo(&t)
			}
			if i == 0 && invalid {
				value := invalidRetention
				t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: retention, Value: &value})
			}
			req.Topics = append(req.Topics, t)
		}
		return &req
	}
}

// newTopic returns a topic with the partitions and replicas in its name. Every fourth topic has a
// config.
func newTopic(name string) kmsg.CreateTopicsRequestTopic {
	number, partitions, replicas, err := parseTopicName(name)
	if err != nil {
		panic(err)
	}
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, int32(partitions), int16(replicas)
	if number%4 == 1 {
		value := "86400000"
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = retention, &value
		t.Configs = append(t.Configs, c)
	}
	return t
}

// assignment has the brokers of each partition of a new topic. If it is nil, the controller chooses
// them.
type assignment [][]int32

func (w *world) randomAssignment(topic string) assignment {
	_, partitions, replicas, err := parseTopicName(topic)
	if err != nil {
		panic(err)
	}
	var out assignment
	for range partitions {
		out = append(out, w.randomBrokers(replicas))
	}
	return out
}

// randomBrokers draws the ids of different brokers.
func (w *world) randomBrokers(count int) []int32 {
	var ids []int32
	for _, i := range w.rand.Perm(len(w.brokers))[:count] {
		ids = append(ids, w.brokers[i].id)
	}
	return ids
}

func (a assignment) applyTo(t *kmsg.CreateTopicsRequestTopic) {
	for i, replicas := range a {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		p := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		p.Partition, p.Replicas = int32(i), slices.Clone(replicas)
		t.ReplicaAssignment = append(t.ReplicaAssignment, p)
	}
}

func (a *admin) createPartitions() func() kmsg.Request {
	name, count := a.randomTopic(), int32(4+a.w.rand.IntN(5))
	return func() kmsg.Request {
		t := kmsg.NewCreatePartitionsRequestTopic()
		t.Topic, t.Count = name, count
		req := kmsg.NewCreatePartitionsRequest()
		req.Version = 3
		req.Topics = []kmsg.CreatePartitionsRequestTopic{t}
		return &req
	}
}

func (a *admin) deleteTopics() func() kmsg.Request {
	w := a.w
	version := int16(1 + w.rand.IntN(6))
	name := a.randomTopic()
	var id records.UUID
	if len(a.createdIDs) > 0 && version >= 6 && w.chance(0.5) {
		id = a.createdIDs[w.rand.IntN(len(a.createdIDs))]
	}
	return func() kmsg.Request {
		req := kmsg.NewDeleteTopicsRequest()
		req.Version = version
		if version < 6 {
			req.TopicNames = []string{name}
			return &req
		}
		t := kmsg.NewDeleteTopicsRequestTopic()
		t.TopicID = id
		if id == records.ZeroUUID {
			t.Topic = &name
		}
		req.Topics = append(req.Topics, t)
		return &req
	}
}

// alterAssignments starts or changes the reassignment of a partition, or cancels it.
func (a *admin) alterAssignments() func() kmsg.Request {
	w := a.w
	version := int16(w.rand.IntN(2))
	name, partition := a.randomTopic(), int32(w.rand.IntN(5))
	var replicas []int32
	if !w.chance(0.25) {
		replicas = w.randomBrokers(1 + w.rand.IntN(4))
	}
	anyFactor := version == 0 || w.chance(0.8)
	return func() kmsg.Request {
		p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		p.Partition, p.Replicas = partition, slices.Clone(replicas)
		t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
		t.Topic, t.Partitions = name, []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p}
		req := kmsg.NewAlterPartitionAssignmentsRequest()
		req.Version, req.AllowReplicationFactorChange = version, anyFactor
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{t}
		return &req
	}
}

// electLeaders elects preferred leaders, or unclean ones, for one topic or all.
func (a *admin) electLeaders(unclean bool) func() kmsg.Request {
	all, name := a.w.chance(0.6), a.randomTopic()
	return func() kmsg.Request {
		req := kmsg.NewElectLeadersRequest()
		req.Version = 2
		if unclean {
			req.ElectionType = 1
		}
		if !all {
			t := kmsg.NewElectLeadersRequestTopic()
			t.Topic, t.Partitions = name, []int32{0, 1, 2}
			req.Topics = []kmsg.ElectLeadersRequestTopic{t}
		}
		return &req
	}
}
