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
func (rp *replay) adminRequests() []candidateRequest {
	switch r := rp.Records[0].(type) {
	case *records.Topic:
		if len(slices.Collect(rp.before.CollidingTopics(r.Name))) > 0 {
			return nil // The answer depends on the other entries of the request.
		}
		return list(rp.topicCreation(r))
	case *records.Partition:
		return list(rp.partitionCreation(r))
	case *records.RemoveTopic:
		topic := kmsg.DeleteTopicsRequestTopic{TopicID: r.TopicID}
		return list(candidateOf(plan.DeleteTopics, &kmsg.DeleteTopicsRequest{Topics: list(topic)}))
	case *records.Config:
		return list(rp.configChange())
	case *records.FeatureLevel:
		return list(rp.featureChange())
	case *records.AccessControlEntry:
		return list(aclCreation(r))
	case *records.RemoveAccessControlEntry:
		for acl := range rp.before.ACLs() {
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
		return list(candidateOf(plan.AlterUserScramCredentials, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: list(deletion)}))
	case *records.ProducerIDs:
		req := &kmsg.AllocateProducerIDsRequest{BrokerID: r.BrokerID, BrokerEpoch: r.BrokerEpoch}
		return list(candidateOf(plan.AllocateProducerIDs, req))
	case *records.RegisterController:
		return list(controllerRegistration(r))
	case *records.UnregisterController:
		return list(candidateOf(plan.UnregisterController, &kmsg.UnregisterControllerRequest{ControllerID: r.ControllerID}))
	}
	return nil
}

// topicCreation assigns the replicas as Apache's controller has, since that places them at random.
func (rp *replay) topicCreation(r *records.Topic) candidateRequest {
	topic := kmsg.CreateTopicsRequestTopic{Topic: r.Name, NumPartitions: -1, ReplicationFactor: -1}
	for _, config := range all[*records.Config](rp.Records) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config.Name, Value: config.Value})
	}
	for _, p := range all[*records.Partition](rp.Records) {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p.PartitionID, Replicas: p.Replicas}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	return candidateOf(plan.CreateTopics, &kmsg.CreateTopicsRequest{Topics: list(topic)})
}

func (rp *replay) partitionCreation(first *records.Partition) candidateRequest {
	topic := kmsg.CreatePartitionsRequestTopic{Topic: rp.topicName(first.TopicID)}
	for _, p := range all[*records.Partition](rp.Records) {
		topic.Count = p.PartitionID + 1
		topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: p.Replicas})
	}
	return candidateOf(plan.CreatePartitions, &kmsg.CreatePartitionsRequest{Topics: list(topic)})
}

func (rp *replay) configChange() candidateRequest {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	req := new(kmsg.IncrementalAlterConfigsRequest)
	indexes := map[resource]int{}
	for _, r := range all[*records.Config](rp.Records) {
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
	return candidateOf(plan.IncrementalAlterConfigs, req)
}

func (rp *replay) featureChange() candidateRequest {
	const upgrade, safeDowngrade = 1, 2
	req := new(kmsg.UpdateFeaturesRequest)
	for _, r := range all[*records.FeatureLevel](rp.Records) {
		update := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: r.Name, MaxVersionLevel: r.Level, UpgradeType: upgrade}
		if r.Level < rp.before.FeatureLevel(r.Name) {
			update.UpgradeType = safeDowngrade
		}
		req.FeatureUpdates = append(req.FeatureUpdates, update)
	}
	return candidateOf(plan.UpdateFeatures, req)
}

func aclCreation(acl *records.AccessControlEntry) candidateRequest {
	return candidateOf(plan.CreateACLs, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceType(acl.ResourceType), ResourceName: acl.ResourceName,
		ResourcePatternType: kmsg.ACLResourcePatternType(acl.PatternType), Principal: acl.Principal, Host: acl.Host,
		Operation: kmsg.ACLOperation(acl.Operation), PermissionType: kmsg.ACLPermissionType(acl.PermissionType),
	}}})
}

func aclDeletion(acl *records.AccessControlEntry) candidateRequest {
	return candidateOf(plan.DeleteACLs, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceType(acl.ResourceType), ResourceName: &acl.ResourceName,
		ResourcePatternType: kmsg.ACLResourcePatternType(acl.PatternType), Principal: &acl.Principal, Host: &acl.Host,
		Operation: kmsg.ACLOperation(acl.Operation), PermissionType: kmsg.ACLPermissionType(acl.PermissionType),
	}}})
}

func quotaChange(r *records.ClientQuota) candidateRequest {
	op := kmsg.AlterClientQuotasRequestEntryOp{Key: r.Key, Value: r.Value, Remove: r.Remove}
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: list(op)}
	for _, part := range r.Entity {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: part.Name})
	}
	return candidateOf(plan.AlterClientQuotas, &kmsg.AlterClientQuotasRequest{Entries: list(entry)})
}

// credentialChange takes Apache's keys, because they are hashes of a password that the log lacks.
func credentialChange(r *records.UserScramCredential) candidateRequest {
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
	return candidateOf(withApachesKeys, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: list(upsertion)})
}

func controllerRegistration(r *records.RegisterController) candidateRequest {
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
	return candidateOf(plan.RegisterController, req)
}
