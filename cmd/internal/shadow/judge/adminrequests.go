package judge

// This file rebuilds the requests about topics, configs, security and all else whose records repeat what was asked for.
// For most of them the question is whether YAKt accepts the request, and stores the same.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
	"yakt/records"
)

// adminRequests returns the request of an operation that changes neither a broker nor existing partitions, if one fits.
func (t *trial) adminRequests() []reading {
	switch r := t.Records[0].(type) {
	case *records.Topic:
		if len(slices.Collect(t.before.CollidingTopics(r.Name))) > 0 {
			return nil // The answer depends on the other entries of the request.
		}
		return list(t.topicCreation(r))
	case *records.Partition:
		return list(t.partitionCreation(r))
	case *records.RemoveTopic:
		topic := kmsg.DeleteTopicsRequestTopic{TopicID: r.TopicID}
		return list(readingOf(plan.DeleteTopics, &kmsg.DeleteTopicsRequest{Topics: list(topic)}))
	case *records.Config:
		return list(t.configChange())
	case *records.FeatureLevel:
		return list(t.featureChange())
	case *records.AccessControlEntry:
		return list(aclCreation(r))
	case *records.RemoveAccessControlEntry:
		for acl := range t.before.ACLs() {
			if acl.ID == r.ID {
				return list(aclDeletion(acl))
			}
		}
	case *records.ClientQuota:
		return list(quotaChange(r))
	case *records.UserScramCredential:
		return list(credentialChange(r))
	case *records.RemoveUserScramCredential:
		deletion := kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: r.Name, Mechanism: r.Mechanism}
		return list(readingOf(plan.AlterUserScramCredentials, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: list(deletion)}))
	case *records.ProducerIDs:
		req := &kmsg.AllocateProducerIDsRequest{BrokerID: r.BrokerID, BrokerEpoch: r.BrokerEpoch}
		return list(readingOf(plan.AllocateProducerIDs, req))
	case *records.RegisterController:
		return list(controllerRegistration(r))
	case *records.UnregisterController:
		return list(readingOf(plan.UnregisterController, &kmsg.UnregisterControllerRequest{ControllerID: r.ControllerID}))
	}
	return nil
}

// topicCreation assigns the replicas as Apache's controller has, since that places them at random.
func (t *trial) topicCreation(r *records.Topic) reading {
	topic := kmsg.CreateTopicsRequestTopic{Topic: r.Name, NumPartitions: -1, ReplicationFactor: -1}
	for _, config := range all[*records.Config](t.Records) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config.Name, Value: config.Value})
	}
	for _, p := range all[*records.Partition](t.Records) {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p.PartitionID, Replicas: p.Replicas}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	return readingOf(plan.CreateTopics, &kmsg.CreateTopicsRequest{Topics: list(topic)})
}

func (t *trial) partitionCreation(first *records.Partition) reading {
	topic := kmsg.CreatePartitionsRequestTopic{Topic: t.topicName(first.TopicID)}
	for _, p := range all[*records.Partition](t.Records) {
		topic.Count = p.PartitionID + 1
		topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: p.Replicas})
	}
	return readingOf(plan.CreatePartitions, &kmsg.CreatePartitionsRequest{Topics: list(topic)})
}

func (t *trial) configChange() reading {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	req := new(kmsg.IncrementalAlterConfigsRequest)
	indexes := map[resource]int{}
	for _, r := range all[*records.Config](t.Records) {
		of := resource{kmsg.ConfigResourceType(r.ResourceType), r.ResourceName}
		if _, listed := indexes[of]; !listed {
			indexes[of] = len(req.Resources)
			req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: of.kind, ResourceName: of.name})
		}

		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: r.Name, Value: r.Value}
		if r.Value == nil {
			config.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		entry := &req.Resources[indexes[of]]
		entry.Configs = append(entry.Configs, config)
	}
	return readingOf(plan.IncrementalAlterConfigs, req)
}

func (t *trial) featureChange() reading {
	const upgrade, safeDowngrade = 1, 2
	req := new(kmsg.UpdateFeaturesRequest)
	for _, r := range all[*records.FeatureLevel](t.Records) {
		update := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: r.Name, MaxVersionLevel: r.Level, UpgradeType: upgrade}
		if r.Level < t.before.FeatureLevel(r.Name) {
			update.UpgradeType = safeDowngrade
		}
		req.FeatureUpdates = append(req.FeatureUpdates, update)
	}
	return readingOf(plan.UpdateFeatures, req)
}

func aclCreation(acl *records.AccessControlEntry) reading {
	return readingOf(plan.CreateACLs, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceType(acl.ResourceType), ResourceName: acl.ResourceName,
		ResourcePatternType: kmsg.ACLResourcePatternType(acl.PatternType), Principal: acl.Principal, Host: acl.Host,
		Operation: kmsg.ACLOperation(acl.Operation), PermissionType: kmsg.ACLPermissionType(acl.PermissionType),
	}}})
}

func aclDeletion(acl *records.AccessControlEntry) reading {
	return readingOf(plan.DeleteACLs, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceType(acl.ResourceType), ResourceName: &acl.ResourceName,
		ResourcePatternType: kmsg.ACLResourcePatternType(acl.PatternType), Principal: &acl.Principal, Host: &acl.Host,
		Operation: kmsg.ACLOperation(acl.Operation), PermissionType: kmsg.ACLPermissionType(acl.PermissionType),
	}}})
}

func quotaChange(r *records.ClientQuota) reading {
	op := kmsg.AlterClientQuotasRequestEntryOp{Key: r.Key, Value: r.Value, Remove: r.Remove}
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: list(op)}
	for _, part := range r.Entity {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: part.Name})
	}
	return readingOf(plan.AlterClientQuotas, &kmsg.AlterClientQuotasRequest{Entries: list(entry)})
}

// credentialChange takes Apache's keys, because they are hashes of a password that the log lacks.
func credentialChange(r *records.UserScramCredential) reading {
	withApachesKeys := func(v *plan.View, req *kmsg.AlterUserSCRAMCredentialsRequest) plan.Result {
		result := plan.AlterUserScramCredentials(v, req)
		for _, planned := range all[*records.UserScramCredential](result.Records) {
			planned.StoredKey = r.StoredKey
			planned.ServerKey = r.ServerKey
		}
		return result
	}
	upsertion := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: r.Name, Mechanism: r.Mechanism, Iterations: r.Iterations, Salt: r.Salt, SaltedPassword: []byte("unknown"),
	}
	return readingOf(withApachesKeys, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: list(upsertion)})
}

func controllerRegistration(r *records.RegisterController) reading {
	req := &kmsg.ControllerRegistrationRequest{ControllerID: r.ControllerID, IncarnationID: r.IncarnationID}
	for _, e := range r.EndPoints {
		req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{
			Name: e.Name, Host: e.Host, Port: e.Port, SecurityProtocol: e.SecurityProtocol,
		})
	}
	for _, f := range r.Features {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	return readingOf(plan.RegisterController, req)
}
