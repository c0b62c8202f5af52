package generator

// This file makes the requests of a cluster's daily life. Few of them are refused, so they lead partitions into states
// that take many steps, such as an outage during a reassignment.

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// Routine returns a request that changes brokers or partitions, in its latest version. Now and then it has an oddity.
// New partitions have assigned replicas, so the result does not depend on the controller's random numbers.
func (g *Generator) Routine() kmsg.Request {
	g.image = g.cluster.Image()
	g.broker = g.brokerID()

	next := pick(g,
		g.brokerStep, g.brokerStep, g.brokerStep, g.brokerStep, g.brokerStep, g.isrChange, g.isrChange, g.isrChange,
		g.move, g.election, g.directoryChange, pick(g, g.electionConfig, g.assignedTopic, g.assignedPartition),
	)
	req := next()
	if g.oneIn(8) {
		g.addOddity(reflect.ValueOf(req).Elem())
	}
	for _, api := range g.cluster.APIs {
		if api.Key == req.Key() {
			req.SetVersion(api.MaxVersion)
		}
	}
	return req
}

// brokerStep lets a broker start, run or stop.
func (g *Generator) brokerStep() kmsg.Request {
	b, registered := g.image.Broker(g.broker)
	if !registered || !b.Active() && g.oneIn(2) {
		r := kmsg.NewPtrBrokerRegistrationRequest()
		g.register(r)
		r.IncarnationID = records.UUID{1, byte(g.between(0, 255))}
		if !g.oneIn(8) {
			r.LogDirs[0] = [16]byte{2, byte(g.broker), 1} // Most restarts keep the disk.
		}
		return r
	}
	if g.oneIn(50) || b.Fenced && b.InControlledShutdown && g.oneIn(3) {
		return &kmsg.UnregisterBrokerRequest{BrokerID: b.ID}
	}

	r := kmsg.NewPtrBrokerHeartbeatRequest()
	r.BrokerID = b.ID
	r.BrokerEpoch = b.Epoch
	r.CurrentMetadataOffset = g.image.EndOffset() - 1
	if g.oneIn(2) {
		g.heartbeat(r)
	}
	r.WantShutdown = r.WantShutdown || b.InControlledShutdown
	return r
}

// isrChange is a leader's report. Mostly it names only brokers that may be in sync.
func (g *Generator) isrChange() kmsg.Request {
	r := kmsg.NewPtrAlterPartitionRequest()
	g.alterPartition(r)
	change := &r.Topics[0].Partitions[0]

	switch g.between(1, 16) {
	case 1:
		change.LeaderEpoch += pick[int32](g, -1, 1)
	case 2:
		change.PartitionEpoch += pick[int32](g, -1, 1)
	case 3:
		change.LeaderRecoveryState = image.Recovering
	case 4:
		for i := range change.NewEpochISR {
			change.NewEpochISR[i].BrokerEpoch -= pick[int64](g, 0, 1)
		}
	}
	if !g.oneIn(8) {
		change.NewEpochISR = slices.DeleteFunc(change.NewEpochISR, func(m kmsg.AlterPartitionRequestTopicPartitionNewEpochISR) bool {
			b, registered := g.image.Broker(m.BrokerID)
			return !registered || !b.Active()
		})
	}
	return r
}

func (g *Generator) move() kmsg.Request {
	topic := g.reassignment()
	topic.Partitions = topic.Partitions[:1]
	if g.oneIn(2) {
		topic.Partitions[0].Replicas = g.replicas(g.between(1, 3))
	}

	r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	r.AllowReplicationFactorChange = !g.oneIn(4)
	r.Topics = append(r.Topics, topic)
	return r
}

func (g *Generator) election() kmsg.Request {
	r := kmsg.NewPtrElectLeadersRequest()
	r.ElectionType = pick[int8](g, 0, 1)
	if !g.oneIn(8) {
		r.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: g.topic().Name, Partitions: []int32{g.partitionIndex()}}}
	}
	return r
}

func (g *Generator) directoryChange() kmsg.Request {
	r := kmsg.NewPtrAssignReplicasToDirsRequest()
	r.BrokerID = g.broker
	r.BrokerEpoch = g.epochOf(g.broker)
	r.Directories = several(g, g.directoryAssignment)
	return r
}

// electionConfig changes a config that elections depend on, for a topic or for all brokers.
func (g *Generator) electionConfig() kmsg.Request {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	if !g.oneIn(4) {
		resource.ResourceType = kmsg.ConfigResourceTypeTopic
		resource.ResourceName = g.topic().Name
	}

	config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: configs.MinISR, Value: new(pick(g, "1", "2", "2", "3"))}
	if g.oneIn(2) {
		config.Name = "unclean.leader.election.enable"
		config.Value = new(pick(g, "true", "false", "false"))
	}
	if g.oneIn(4) {
		config.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	resource.Configs = append(resource.Configs, config)
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
}

func (g *Generator) assignedTopic() kmsg.Request {
	topic := kmsg.CreateTopicsRequestTopic{Topic: pick(g, topicNames...), NumPartitions: -1, ReplicationFactor: -1}
	factor := g.between(1, 3)
	for partition := range int32(2) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: partition, Replicas: g.replicas(factor)})
	}

	r := kmsg.NewPtrCreateTopicsRequest()
	r.Topics = append(r.Topics, topic)
	return r
}

func (g *Generator) assignedPartition() kmsg.Request {
	t := g.topic()
	r := kmsg.NewPtrCreatePartitionsRequest()
	r.Topics = []kmsg.CreatePartitionsRequestTopic{{
		Topic:      t.Name,
		Count:      int32(t.NumPartitions() + 1),
		Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: g.replicas(g.between(1, 3))}},
	}}
	return r
}

// replicas returns n different brokers.
func (g *Generator) replicas(n int) []int32 {
	var ids []int32
	for _, i := range g.random.Perm(numBrokers)[:n] {
		ids = append(ids, int32(i+1))
	}
	return ids
}
