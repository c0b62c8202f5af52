package oddrequests

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/records"
)

// The names that plausible requests use. The cluster has them all, except the new ones.
const (
	// stableTopic is changed, but deleted only by accident.
	stableTopic = "orders"
	// spareTopic is the one to delete.
	spareTopic = "spare"
	// spareBroker is the one to register and unregister. It has no replicas.
	spareBroker = 4
	// controllerID is the only voter.
	controllerID = 100
	// stranger is the id of an observer, a voter or a controller that the cluster does not know.
	stranger = 50
	// someUser is no super user.
	someUser = "alice"

	metadataTopic = "__cluster_metadata"
)

// timeoutMillis is the timeout of each request that has one.
const timeoutMillis = 1000

// plausible returns a request that the cluster would accept, so that an odd value in one field gets
// past the checks of the others. An API that has no case here gets kmsg's defaults.
func (c *cluster) plausible(random *rand.Rand, key, version int16) kmsg.Request {
	req := kmsg.RequestForKey(key)
	if timed, ok := req.(kmsg.SetTimeoutRequest); ok {
		timed.SetTimeout(timeoutMillis)
	}

	c.fillTopicRequest(random, req)
	fillConfigRequest(random, req)
	c.fillSecurityRequest(req)
	c.fillBrokerRequest(req)
	c.fillQuorumRequest(req)

	req.SetVersion(version)
	return req
}

func (c *cluster) fillTopicRequest(random *rand.Rand, req kmsg.Request) {
	switch r := req.(type) {
	case *kmsg.MetadataRequest:
		r.Topics = []kmsg.MetadataRequestTopic{{Topic: new(stableTopic)}}
	case *kmsg.DescribeTopicPartitionsRequest:
		r.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: stableTopic}}
	case *kmsg.FindCoordinatorRequest:
		r.CoordinatorKey = "group"
		r.CoordinatorKeys = []string{"group"}
	case *kmsg.CreateTopicsRequest:
		topic := kmsg.CreateTopicsRequestTopic{
			Topic: fmt.Sprint("new-", random.Uint32()), NumPartitions: 2, ReplicationFactor: 2,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("1000")}},
		}
		if random.IntN(2) == 0 {
			topic.NumPartitions = -1
			topic.ReplicationFactor = -1
			topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}}
		}
		r.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	case *kmsg.DeleteTopicsRequest:
		r.TopicNames = []string{spareTopic}
		r.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new(spareTopic)}}
	case *kmsg.CreatePartitionsRequest:
		r.Topics = []kmsg.CreatePartitionsRequestTopic{{
			Topic: stableTopic, Count: int32(len(c.topic.Partitions)) + 1,
			Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: slices.Clone(c.partition().Replicas)}},
		}}
	case *kmsg.ElectLeadersRequest:
		r.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: stableTopic, Partitions: []int32{0}}}
	case *kmsg.AlterPartitionAssignmentsRequest:
		targets := [][]int32{{1, 2, 3}, {3, 2, 1}, {2, 1}, {3}}
		r.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic:      stableTopic,
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: pick(random, targets)}},
		}}
	case *kmsg.ListPartitionReassignmentsRequest:
		r.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: stableTopic, Partitions: []int32{0}}}
	}
}

// setting is a valid config of a resource.
type setting struct {
	resourceType         kmsg.ConfigResourceType
	resource, key, value string
}

var settings = []setting{
	{kmsg.ConfigResourceTypeTopic, stableTopic, "retention.ms", "1000"},
	{kmsg.ConfigResourceTypeTopic, stableTopic, "cleanup.policy", "compact"},
	{kmsg.ConfigResourceTypeTopic, stableTopic, "min.insync.replicas", "2"},
	{kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "1000"},
	{kmsg.ConfigResourceTypeBroker, "2", "leader.replication.throttled.rate", "1000"},
	{kmsg.ConfigResourceTypeBroker, "2", "some.plugin.setting", "text"},
	{kmsg.ConfigResourceTypeClientMetrics, "subscription", "match", "client_id=app.*"},
	{kmsg.ConfigResourceTypeGroupConfig, "group", "consumer.session.timeout.ms", "50000"},
}

func fillConfigRequest(random *rand.Rand, req kmsg.Request) {
	s := pick(random, settings)
	switch r := req.(type) {
	case *kmsg.DescribeConfigsRequest:
		r.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: s.resourceType, ResourceName: s.resource}}
	case *kmsg.AlterConfigsRequest:
		r.Resources = []kmsg.AlterConfigsRequestResource{{
			ResourceType: s.resourceType, ResourceName: s.resource,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: s.key, Value: &s.value}},
		}}
	case *kmsg.IncrementalAlterConfigsRequest:
		r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: s.resourceType, ResourceName: s.resource,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: s.key, Value: &s.value}},
		}}
	case *kmsg.DescribeClientQuotasRequest:
		r.Components = []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: new(someUser)}}
	case *kmsg.AlterClientQuotasRequest:
		entity := pick(random, []string{"user", "client-id"})
		key := pick(random, []string{"producer_byte_rate", "request_percentage", "controller_mutation_rate"})
		r.Entries = quota(entity, someUser, key, 1000).Entries
		if random.IntN(4) == 0 {
			r.Entries = quota("ip", "192.0.2.1", "connection_creation_rate", 1000).Entries
		}
	case *kmsg.UpdateFeaturesRequest:
		r.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{
			Feature:         pick(random, []string{"group.version", "eligible.leader.replicas.version"}),
			MaxVersionLevel: 1, UpgradeType: 1,
		}}
	}
}

func quota(entity, name, key string, value float64) *kmsg.AlterClientQuotasRequest {
	return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entity, Name: &name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value}},
	}}}
}

func (c *cluster) fillSecurityRequest(req kmsg.Request) {
	acl := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: stableTopic,
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + someUser, Host: "*",
		Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	filter := kmsg.DeleteACLsRequestFilter{
		ResourceType: acl.ResourceType, ResourceName: &acl.ResourceName, ResourcePatternType: kmsg.ACLResourcePatternTypeMatch,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}

	switch r := req.(type) {
	case *kmsg.CreateACLsRequest:
		r.Creations = []kmsg.CreateACLsRequestCreation{acl}
	case *kmsg.DeleteACLsRequest:
		r.Filters = []kmsg.DeleteACLsRequestFilter{filter}
	case *kmsg.DescribeACLsRequest:
		*r = kmsg.DescribeACLsRequest{
			ResourceType: filter.ResourceType, ResourcePatternType: filter.ResourcePatternType,
			Operation: filter.Operation, PermissionType: filter.PermissionType,
		}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		r.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: someUser, Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: bytes.Repeat([]byte{1}, 32),
		}}
	case *kmsg.CreateDelegationTokenRequest:
		r.Renewers = []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: someUser}}
		r.MaxLifetimeMillis = -1
	case *kmsg.RenewDelegationTokenRequest:
		r.HMAC = c.token
		r.RenewTimeMillis = -1
	case *kmsg.ExpireDelegationTokenRequest:
		r.HMAC = c.token
		r.ExpiryPeriodMillis = 3_600_000
	case *kmsg.SASLHandshakeRequest:
		r.Mechanism = "PLAIN"
	case *kmsg.ApiVersionsRequest:
		r.ClientSoftwareName = "test"
		r.ClientSoftwareVersion = "1"
	case *kmsg.EnvelopeRequest:
		inner := quota("user", someUser, "producer_byte_rate", 1000)
		*r = *envelope(superUser, withHeader(inner, nil, inner.AppendTo(nil)))
	}
}

func (c *cluster) fillBrokerRequest(req kmsg.Request) {
	partition := c.partition()
	leader := partition.Leader

	switch r := req.(type) {
	case *kmsg.BrokerRegistrationRequest:
		*r = *c.registration(spareBroker)
	case *kmsg.UnregisterBrokerRequest:
		r.BrokerID = spareBroker
	case *kmsg.BrokerHeartbeatRequest:
		*r = *c.heartbeat(3)
	case *kmsg.AllocateProducerIDsRequest:
		r.BrokerID = 1
		r.BrokerEpoch = c.epochs[1]
	case *kmsg.AlterPartitionRequest:
		change := kmsg.AlterPartitionRequestTopicPartition{
			LeaderEpoch: partition.LeaderEpoch, PartitionEpoch: partition.PartitionEpoch, NewISR: slices.Clone(partition.Replicas),
		}
		if len(partition.ISR) == len(partition.Replicas) {
			change.NewISR = []int32{leader}
		}
		for _, id := range change.NewISR {
			member := kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: c.epochs[id]}
			change.NewEpochISR = append(change.NewEpochISR, member)
		}
		r.BrokerID = leader
		r.BrokerEpoch = c.epochs[leader]
		r.Topics = []kmsg.AlterPartitionRequestTopic{{
			TopicID: c.topic.TopicID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change},
		}}
	case *kmsg.AssignReplicasToDirsRequest:
		r.BrokerID = leader
		r.BrokerEpoch = c.epochs[leader]
		r.Directories = []kmsg.AssignReplicasToDirsRequestDirectory{{
			ID: directoryOf(leader),
			Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{
				TopicID: c.topic.TopicID, Partitions: make([]kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition, 1),
			}},
		}}
	}
}

func (c *cluster) fillQuorumRequest(req kmsg.Request) {
	clusterID := c.yakt.ClusterID
	host := c.listener.Addr().String()
	port := c.listener.Port()

	switch r := req.(type) {
	case *kmsg.FetchRequest:
		// A registered broker that fetches beyond the end of the log shows that records are lost. The
		// controller is right to log that as an error, so these requests come from another observer.
		*r = *harness.FetchMetadata(clusterID, stranger, c.leaderEpoch, 0, 0)
		r.ReplicaID = stranger
		r.MaxWaitMillis = 0
		r.Topics[0].Topic = metadataTopic
		r.Topics[0].Partitions[0].PartitionMaxBytes = 1 << 10
	case *kmsg.FetchSnapshotRequest:
		r.ClusterID = &clusterID
		r.ReplicaID = stranger
		r.Topics = []kmsg.FetchSnapshotRequestTopic{{
			Topic: metadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{{CurrentLeaderEpoch: c.leaderEpoch}},
		}}
	case *kmsg.DescribeQuorumRequest:
		r.Topics = []kmsg.DescribeQuorumRequestTopic{{
			Topic: metadataTopic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
		}}
	case *kmsg.VoteRequest:
		r.ClusterID = &clusterID
		r.Topics = []kmsg.VoteRequestTopic{{
			Topic: metadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{{CandidateID: stranger, CandidateEpoch: 1}},
		}}
	case *kmsg.AddRaftVoterRequest:
		r.ClusterID = &clusterID
		r.TimeoutMillis = 10 // the new voter never answers
		r.VoterID = stranger
		r.VoterDirectoryID = directoryOf(stranger)
		r.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: host, Port: port}}
	case *kmsg.RemoveRaftVoterRequest:
		r.ClusterID = &clusterID
		r.VoterID = stranger
		r.VoterDirectoryID = directoryOf(stranger)
	case *kmsg.ControllerRegistrationRequest:
		r.ControllerID = controllerID
		r.IncarnationID = directoryOf(stranger)
		r.Listeners = []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: host, Port: port}}
		for _, f := range records.SupportedFeatures() {
			r.Features = append(r.Features, kmsg.ControllerRegistrationRequestFeature{
				Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
			})
		}
	case *kmsg.UnregisterControllerRequest:
		r.ControllerID = stranger
	}
}

func pick[T any](random *rand.Rand, values []T) T { return values[random.IntN(len(values))] }
