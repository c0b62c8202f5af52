package generator

import (
	"math"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// makePlausible replaces the fields of a request that are hardly ever valid by chance.
func (g *Generator) makePlausible(req kmsg.Request) {
	switch r := req.(type) {
	case *kmsg.BrokerRegistrationRequest:
		g.register(r)
	case *kmsg.BrokerHeartbeatRequest:
		g.heartbeat(r)
	case *kmsg.UnregisterBrokerRequest:
		if !g.oneIn(8) {
			r.BrokerID = numBrokers + 1 // otherwise the cluster would mostly lack its brokers
		}
	case *kmsg.ControllerRegistrationRequest:
		r.Listeners = []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "controller.example", Port: 9093}}
		r.Features = nil
		for _, f := range records.SupportedFeatures() {
			r.Features = append(r.Features, kmsg.ControllerRegistrationRequestFeature{
				Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
			})
		}
	case *kmsg.CreateTopicsRequest:
		r.Topics = several(g, g.newTopic)
	case *kmsg.AlterPartitionRequest:
		g.alterPartition(r)
	case *kmsg.AlterPartitionAssignmentsRequest:
		r.AllowReplicationFactorChange = !g.oneIn(4)
		r.Topics = several(g, g.reassignment)
	case *kmsg.AssignReplicasToDirsRequest:
		r.Directories = several(g, g.directoryAssignment)
	case *kmsg.UpdateFeaturesRequest:
		r.FeatureUpdates = several(g, g.featureUpdate)
	case *kmsg.AlterConfigsRequest:
		r.Resources = several(g, g.replacedConfigs)
	case *kmsg.IncrementalAlterConfigsRequest:
		r.Resources = several(g, g.alteredConfigs)
	case *kmsg.AlterClientQuotasRequest:
		r.Entries = several(g, g.quota)
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		g.alterCredentials(r)
	case *kmsg.CreateACLsRequest:
		for i := range r.Creations {
			r.Creations[i].ResourcePatternType = pick(g, kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed)
			r.Creations[i].PermissionType = pick(g, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny)
		}
	case *kmsg.DeleteACLsRequest:
		r.Filters = several(g, g.aclFilter)
	}
}

// directory returns one of the three ids that the broker's first log directory can have.
func (g *Generator) directory() [16]byte {
	return [16]byte{2, byte(g.broker), byte(g.between(1, 3))}
}

func (g *Generator) register(r *kmsg.BrokerRegistrationRequest) {
	r.BrokerID = g.broker
	r.ClusterID = g.cluster.ID
	r.IsMigratingZkBroker = false
	r.IncarnationID = records.UUID{1, byte(g.between(0, 3))}
	r.PreviousBrokerEpoch = pick(g, -1, g.epochOf(g.broker))
	r.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "broker.example", Port: 9092}}

	r.LogDirs = [][16]byte{g.directory()}
	if g.severalDisks {
		r.LogDirs = append(r.LogDirs, [16]byte{3, byte(g.broker)})
	}

	r.Features = nil
	for _, f := range records.SupportedFeatures() {
		r.Features = append(r.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
}

func (g *Generator) heartbeat(r *kmsg.BrokerHeartbeatRequest) {
	r.WantFence = g.oneIn(12)
	r.WantShutdown = g.oneIn(12)
	r.OfflineLogDirs = nil
	if g.oneIn(12) {
		r.OfflineLogDirs = several(g, g.directory)
	}
	r.CordonedLogDirs = [][16]byte{}
	if g.oneIn(12) {
		r.CordonedLogDirs = several(g, g.directory)
	}
}

func (g *Generator) newTopic() kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{
		Topic:             pick(g, topicNames...),
		NumPartitions:     int32(g.between(1, 3)),
		ReplicationFactor: int16(g.between(1, 3)),
	}
	if g.oneIn(2) {
		name, value := g.config(image.ConfigTopic)
		t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: name, Value: &value}}
	}
	return t
}

// topic returns an existing topic, or an empty one if there is none.
func (g *Generator) topic() *image.Topic {
	all := slices.Collect(g.image.Topics())
	if len(all) == 0 {
		return new(image.Topic)
	}
	return pick(g, all...)
}

// partitionIndex returns one of the first partitions, so that many requests meet there.
func (g *Generator) partitionIndex() int32 { return int32(g.between(0, 1)) }

// alterPartition lets the leader of a partition report a random ISR.
func (g *Generator) alterPartition(r *kmsg.AlterPartitionRequest) {
	t := g.topic()
	index := g.partitionIndex()
	p, _ := t.Partition(index)
	r.BrokerID = p.Leader
	r.BrokerEpoch = g.epochOf(p.Leader)

	change := kmsg.AlterPartitionRequestTopicPartition{
		Partition: index, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	for _, id := range p.Replicas {
		if id != p.Leader && g.oneIn(4) {
			continue
		}
		change.NewISR = append(change.NewISR, id)
		change.NewEpochISR = append(change.NewEpochISR,
			kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: g.epochOf(id)})
	}
	r.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}}
}

func (g *Generator) reassignment() kmsg.AlterPartitionAssignmentsRequestTopic {
	t := g.topic()
	partitions := several(g, func() kmsg.AlterPartitionAssignmentsRequestTopicPartition {
		index := g.partitionIndex()
		p, _ := t.Partition(index)
		return kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: index, Replicas: g.otherReplicas(p.Replicas)}
	})
	return kmsg.AlterPartitionAssignmentsRequestTopic{Topic: t.Name, Partitions: partitions}
}

// otherReplicas returns the replicas in another order, perhaps with one fewer, one more or both. It can
// also return nil, which cancels a reassignment.
func (g *Generator) otherReplicas(present []int32) []int32 {
	if g.oneIn(4) {
		return nil
	}
	replicas := slices.Clone(present)
	g.random.Shuffle(len(replicas), reflect.Swapper(replicas))
	if len(replicas) > 1 && g.oneIn(3) {
		replicas = replicas[1:]
	}
	added := g.brokerID()
	if !slices.Contains(replicas, added) && !g.oneIn(3) {
		replicas = append(replicas, added)
	}
	return replicas
}

func (g *Generator) directoryAssignment() kmsg.AssignReplicasToDirsRequestDirectory {
	dir := records.DirectoryLost
	b, ok := g.image.Broker(g.broker)
	if ok && len(b.LogDirs) > 0 && !g.oneIn(8) {
		dir = pick(g, b.LogDirs...)
	}
	topic := kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		TopicID:    g.topic().ID,
		Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: g.partitionIndex()}},
	}
	return kmsg.AssignReplicasToDirsRequestDirectory{ID: dir, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{topic}}
}

func (g *Generator) featureUpdate() kmsg.UpdateFeaturesRequestFeatureUpdate {
	const upgrade, safeDowngrade, unsafeDowngrade = 1, 2, 3
	f := pick(g, records.SupportedFeatures()...)
	update := kmsg.UpdateFeaturesRequestFeatureUpdate{
		Feature: f.Name, MaxVersionLevel: int16(g.between(int(f.Min), int(f.Max))), UpgradeType: upgrade,
	}
	if update.MaxVersionLevel < g.image.FeatureLevel(f.Name) {
		update.UpgradeType = pick[int8](g, safeDowngrade, unsafeDowngrade)
	}
	return update
}

func (g *Generator) quota() kmsg.AlterClientQuotasRequestEntry {
	var entry kmsg.AlterClientQuotasRequestEntry
	keys := []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}
	names := []string{"alice", "bob", "<default>", "a/b", "CN=a,O=b"}
	kinds := pick(g, []string{"user"}, []string{"client-id"}, []string{"user", "client-id"}, []string{"ip"})
	if kinds[0] == "ip" {
		keys = []string{"connection_creation_rate"}
		names = []string{
			"192.0.2.1", "192.0.2.01", "192.0.2", "localhost", "2001:db8::1", "[2001:db8::1]", "::ffff:192.0.2.1", "::",
			"fe80::1%1", "fe80::1%none0", "::ffff:192.0.2.1%1", "host.invalid",
		}
	}

	for _, kind := range kinds {
		part := kmsg.AlterClientQuotasRequestEntryEntity{Type: kind}
		if !g.oneIn(4) {
			part.Name = new(pick(g, names...))
		}
		entry.Entity = append(entry.Entity, part)
	}
	entry.Ops = []kmsg.AlterClientQuotasRequestEntryOp{
		{Key: pick(g, keys...), Value: pick[float64](g, 1000, 1e6, math.MaxInt32), Remove: g.oneIn(3)},
	}
	return entry
}

func (g *Generator) alterCredentials(r *kmsg.AlterUserSCRAMCredentialsRequest) {
	user := func() string { return pick(g, "alice", "bob", "carol", "a=b,c") }
	mechanism := func() int8 { return pick[int8](g, image.ScramSHA256, image.ScramSHA512) }
	for i := range r.Deletions {
		r.Deletions[i] = kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user(), Mechanism: mechanism()}
	}
	for i := range r.Upsertions {
		u := &r.Upsertions[i]
		u.Name = user()
		u.Mechanism = mechanism()
		u.Iterations = pick[int32](g, 4096, 16384)
	}
}

func (g *Generator) aclFilter() kmsg.DeleteACLsRequestFilter {
	return kmsg.DeleteACLsRequestFilter{
		ResourceType:        kmsg.ACLResourceTypeAny,
		ResourceName:        new(pick(g, topicNames...)),
		ResourcePatternType: pick(g, kmsg.ACLResourcePatternTypeAny, kmsg.ACLResourcePatternTypeMatch),
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
}
