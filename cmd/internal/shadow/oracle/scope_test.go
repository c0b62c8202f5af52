package oracle

// This file selects the generated requests that the test sends, and keeps chance and time out of their results.

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// These limits keep the clusters small.
const (
	maxPartitions   = 100
	maxRequestBytes = 16 << 10
)

// inScope reports whether the test sends a request. Package oddrequests tests YAKt with the others.
func inScope(img *image.Image, request kmsg.Request) bool {
	if len(request.AppendTo(nil)) > maxRequestBytes || !hasKnownEnums(reflect.ValueOf(request).Elem()) {
		return false
	}

	switch req := request.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		// A broker cannot know an epoch before it is given out.
		return req.BrokerEpoch < img.EndOffset() && isOneStep(img, req)
	case *kmsg.BrokerRegistrationRequest:
		return isOfProcess(img, req)
	case *kmsg.CreateTopicsRequest:
		return all(req.Topics, func(t kmsg.CreateTopicsRequestTopic) bool {
			plain := all(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return sparesController(c.Name, c.Value) })
			return plain && t.NumPartitions <= maxPartitions
		})
	case *kmsg.CreatePartitionsRequest:
		return all(req.Topics, func(t kmsg.CreatePartitionsRequestTopic) bool { return t.Count <= maxPartitions })
	case *kmsg.DeleteTopicsRequest:
		return sparesUsedTopics(img, req)
	case *kmsg.AlterPartitionRequest, *kmsg.AlterPartitionAssignmentsRequest, *kmsg.AssignReplicasToDirsRequest, *kmsg.ElectLeadersRequest:
		// A rule judges one change of a partition.
		return distinct(partitionsIn(reflect.ValueOf(req).Elem(), ""))
	case *kmsg.IncrementalAlterConfigsRequest:
		return all(req.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
			return all(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
				return isOperation(c) && sparesController(c.Name, c.Value)
			})
		})
	case *kmsg.AlterConfigsRequest:
		return all(req.Resources, func(r kmsg.AlterConfigsRequestResource) bool {
			return all(r.Configs, func(c kmsg.AlterConfigsRequestResourceConfig) bool { return sparesController(c.Name, c.Value) })
		})
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		// The result of a hash function is never empty.
		return all(req.Upsertions, func(u kmsg.AlterUserSCRAMCredentialsRequestUpsertion) bool { return len(u.SaltedPassword) > 0 })
	case *kmsg.CreateACLsRequest:
		return all(req.Creations, isConcreteACL)
	case *kmsg.AlterClientQuotasRequest:
		return all(req.Entries, func(e kmsg.AlterClientQuotasRequestEntry) bool { return all(e.Entity, needsNoLookup) })
	}
	return true
}

func all[T any](list []T, ok func(T) bool) bool {
	return !slices.ContainsFunc(list, func(element T) bool { return !ok(element) })
}

// hasKnownEnums reports whether the protocol defines the value of each enum in a part of a request.
func hasKnownEnums(part reflect.Value) bool {
	for field, value := range part.Fields() {
		known := true
		switch {
		case value.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			for i := range value.Len() {
				known = known && hasKnownEnums(value.Index(i))
			}
		case field.Name == "ElectionType" || field.Name == "LeaderRecoveryState":
			known = value.Int() == 0 || value.Int() == 1
		case field.Name == "SecurityProtocol":
			known = 0 <= value.Int() && value.Int() <= 3
		case strings.HasPrefix(field.Type.Name(), "ACL") || field.Name == "ResourceType":
			known = fmt.Sprint(value) != "UNKNOWN"
		}
		if !known {
			return false
		}
	}
	return true
}

// isOfProcess reports whether a registration could come from a broker's process. That has an id, named listeners and one
// range for each feature, and it keeps its directories.
func isOfProcess(img *image.Image, req *kmsg.BrokerRegistrationRequest) bool {
	old, registered := img.Broker(req.BrokerID)
	if registered && old.IncarnationID == req.IncarnationID {
		sameID := func(a records.UUID, b [16]byte) bool { return a == b }
		if !slices.EqualFunc(old.LogDirs, req.LogDirs, sameID) {
			return false
		}
	}
	named := all(req.Listeners, func(l kmsg.BrokerRegistrationRequestListener) bool { return l.Name != "" })
	var features []string
	for _, f := range req.Features {
		features = append(features, f.Name)
	}
	return named && distinct(features) && req.IncarnationID != records.ZeroUUID && req.BrokerID >= 0
}

// isOneStep reports whether a heartbeat leaves either the broker's state or its directories as they are. It must not take back
// a shutdown either, which no broker does.
func isOneStep(img *image.Image, req *kmsg.BrokerHeartbeatRequest) bool {
	b, registered := img.Broker(req.BrokerID)
	if !registered {
		return true
	}
	if b.InControlledShutdown && !req.WantShutdown {
		return false
	}
	keepsState := req.WantFence == b.Fenced && !req.WantShutdown
	return keepsState || len(req.OfflineLogDirs) == 0
}

func distinct[T comparable](list []T) bool {
	seen := map[T]bool{}
	for _, element := range list {
		seen[element] = true
	}
	return len(seen) == len(list)
}

// partitionsIn returns the partitions that a part of a request names. A topic may have its id as its name.
func partitionsIn(part reflect.Value, topic string) []image.Place {
	if part.Kind() == reflect.Int32 {
		return []image.Place{{Topic: topic, Partition: int32(part.Int())}}
	}

	var places []image.Place
	for field, value := range part.Fields() {
		switch field.Name {
		case "Topic":
			topic = value.String()
		case "TopicID":
			topic = string(value.Bytes())
		case "Partition":
			return partitionsIn(value, topic)
		case "Directories", "Topics", "Partitions":
			for i := range value.Len() {
				places = append(places, partitionsIn(value.Index(i), topic)...)
			}
		}
	}
	return places
}

// sparesUsedTopics reports whether a deletion leaves all topics whose partitions have changed. Their states have taken
// many requests to reach.
func sparesUsedTopics(img *image.Image, req *kmsg.DeleteTopicsRequest) bool {
	spares := true
	img.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		names := func(e kmsg.DeleteTopicsRequestTopic) bool {
			return e.TopicID == t.ID || e.Topic != nil && *e.Topic == t.Name
		}
		named := slices.Contains(req.TopicNames, t.Name) || slices.ContainsFunc(req.Topics, names)
		spares = !named || p.PartitionEpoch == 0 && p.Leader == p.Preferred()
		return spares
	})
	return spares
}

// isConcreteACL reports whether an ACL lacks the values that only filters have.
func isConcreteACL(c kmsg.CreateACLsRequestCreation) bool {
	return c.ResourceType != kmsg.ACLResourceTypeAny && c.Operation != kmsg.ACLOperationAny &&
		c.PermissionType != kmsg.ACLPermissionTypeAny && c.ResourcePatternType > kmsg.ACLResourcePatternTypeMatch
}

// isOperation reports whether the protocol gives an entry a meaning.
func isOperation(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
	switch c.Op {
	case kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete:
		return true
	case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
		return c.Value != nil
	}
	return false
}

// sparesController reports whether a config leaves the controller itself in an ordinary setup.
func sparesController(name string, value *string) bool {
	switch name {
	case "min.insync.replicas":
		return value == nil || slices.Contains([]string{"1", "2", "3", "9"}, *value)
	case "unclean.leader.election.enable":
		return value == nil || *value == "true" || *value == "false"
	}
	return !strings.Contains(name, "max.connection") && !strings.Contains(name, "threads")
}

// needsNoLookup reports whether a part of a quota's entity is valid or invalid whatever the machine's network is.
func needsNoLookup(part kmsg.AlterClientQuotasRequestEntryEntity) bool {
	if part.Type != image.QuotaIP || part.Name == nil {
		return true
	}
	addr, err := netip.ParseAddr(*part.Name)
	return err == nil && addr.Zone() == ""
}

// makeRepeatable changes a request whose result would depend on time, or leave randomly placed replicas.
func makeRepeatable(request kmsg.Request) {
	if timeout := reflect.ValueOf(request).Elem().FieldByName("TimeoutMillis"); timeout.IsValid() {
		timeout.SetInt(waitTimeout.Milliseconds())
	}

	switch req := request.(type) {
	case *kmsg.CreatePartitionsRequest:
		assigned := all(req.Topics, func(t kmsg.CreatePartitionsRequestTopic) bool { return t.Assignment != nil })
		req.ValidateOnly = req.ValidateOnly || !assigned
	case *kmsg.AlterClientQuotasRequest:
		// A default quota would throttle the test itself.
		isNamed := func(part kmsg.AlterClientQuotasRequestEntryEntity) bool {
			return part.Name != nil && *part.Name != "<default>"
		}
		forOthers := all(req.Entries, func(e kmsg.AlterClientQuotasRequestEntry) bool { return slices.ContainsFunc(e.Entity, isNamed) })
		req.ValidateOnly = req.ValidateOnly || !forOthers
	}
}

// deletePlacedTopics returns the request that deletes the topics which a request has placed at random, or nil.
func deletePlacedTopics(request kmsg.Request, before, after *image.Image) kmsg.Request {
	creation, ok := request.(*kmsg.CreateTopicsRequest)
	if !ok {
		return nil
	}

	deletion := &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: creation.TimeoutMillis}
	for _, requested := range creation.Topics {
		_, existed := before.TopicByName(requested.Topic)
		t, exists := after.TopicByName(requested.Topic)
		if exists && !existed && len(requested.ReplicaAssignment) == 0 {
			deletion.Topics = append(deletion.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: t.ID})
		}
	}
	if len(deletion.Topics) == 0 {
		return nil
	}
	return deletion
}
