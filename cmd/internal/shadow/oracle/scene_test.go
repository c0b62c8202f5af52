package oracle

// This file builds decisions from short descriptions, for the tests that need no JVM.

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

var (
	topicID        = records.UUID{7}
	firstPartition = image.Place{Topic: "t"}
)

// scene is a decision in a cluster with ELR and min.insync.replicas=2. Brokers 1 to 3 run, 4 is fenced and 5 is stopping. A broker's
// epoch is its id. The topic "t" usually has one partition.
type scene struct {
	request kmsg.Request
	// old describes the partition before the decision, see parsePartition. apache and yakt have what the controllers change.
	old, apache, yakt string
	// first, unless empty, describes a partition 0 that does not change. The scene is then about partition 1.
	first string
	// both has further records of both controllers.
	both []records.Record
	// onlyYAKt has further records of YAKt.
	onlyYAKt []records.Record
	// apacheError and yaktError are the error codes. If both are nil, the responses are unknown.
	apacheError, yaktError *kerr.Error
}

func directoryOf(broker int32) records.UUID { return records.UUID{1, byte(broker)} }

// parsePartition reads words such as "isr=12", in which each digit is a broker and "-" is NoLeader. Later words override earlier
// ones. "lost" lists the replicas in directories that their brokers lack, and "failed" those that are assigned to LOST.
func parsePartition(text string) *records.Partition {
	values := map[string][]int32{}
	for word := range strings.FieldsSeq("replicas=123 isr=1 leader=1 epoch=0 recovering=0 " + text) {
		name, digits, _ := strings.Cut(word, "=")
		values[name] = nil
		for _, digit := range digits {
			n, err := strconv.Atoi(string(digit))
			if err != nil {
				n = int(records.NoLeader)
			}
			values[name] = append(values[name], int32(n))
		}
	}

	p := &records.Partition{
		TopicID: topicID, Replicas: values["replicas"], AddingReplicas: values["adding"], RemovingReplicas: values["removing"],
		ISR: values["isr"], EligibleLeaderReplicas: values["elr"], LastKnownELR: values["last"],
		Leader: values["leader"][0], LeaderEpoch: values["epoch"][0], LeaderRecoveryState: int8(values["recovering"][0]),
	}
	for _, id := range p.Replicas {
		dir := directoryOf(id)
		if slices.Contains(values["lost"], id) {
			dir = records.UUID{2}
		}
		if slices.Contains(values["failed"], id) {
			dir = records.DirectoryLost
		}
		p.Directories = append(p.Directories, dir)
	}
	return p
}

// partition returns the record of the scene's partition after some changes.
func (s scene) partition(changes string) *records.Partition {
	p := parsePartition(s.old + " " + changes)
	if s.first != "" {
		p.PartitionID = 1
	}
	return p
}

// place returns the partition that the scene of a decision is about.
func (d Decision) place() image.Place {
	t, _ := d.Before.TopicByName(firstPartition.Topic)
	return image.Place{Topic: t.Name, Partition: int32(t.NumPartitions() - 1)}
}

func (s scene) decision() Decision {
	before := []records.Record{
		&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)},
		&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1},
		&records.Topic{Name: "t", TopicID: topicID},
	}
	if s.first != "" {
		before = append(before, parsePartition(s.first))
	}
	before = append(before, s.partition(""))
	for id := int32(1); id <= 5; id++ {
		before = append(before, &records.RegisterBroker{
			BrokerID: id, BrokerEpoch: int64(id), LogDirs: []records.UUID{directoryOf(id)}, Fenced: id == 4, InControlledShutdown: id == 5,
		})
	}

	d := Decision{Before: After(new(image.Image), before), Settings: newPlanner(0).settings, Request: s.request}
	d.Apache.Records = append(slices.Clone(s.both), s.partition(s.apache))
	d.YAKt.Records = append(slices.Clone(s.both), s.partition(s.yakt))
	d.YAKt.Records = append(d.YAKt.Records, s.onlyYAKt...)
	if s.apacheError != nil || s.yaktError != nil {
		d.Apache.Response = respond(s.request, s.apacheError)
		d.YAKt.Response = respond(s.request, s.yaktError)
	}
	return d
}

// respond returns a response with an error code for the one thing that a scene's request is about.
func respond(request kmsg.Request, err *kerr.Error) kmsg.Response {
	var code int16
	if err != nil {
		code = err.Code
	}

	switch req := request.(type) {
	case *kmsg.AlterPartitionRequest:
		return &kmsg.AlterPartitionResponse{Topics: []kmsg.AlterPartitionResponseTopic{
			{TopidID: topicID, Partitions: []kmsg.AlterPartitionResponseTopicPartition{{ErrorCode: code}}},
		}}
	case *kmsg.AlterPartitionAssignmentsRequest:
		return &kmsg.AlterPartitionAssignmentsResponse{Topics: []kmsg.AlterPartitionAssignmentsResponseTopic{
			{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsResponseTopicPartition{{ErrorCode: code}}},
		}}
	case *kmsg.ElectLeadersRequest:
		return &kmsg.ElectLeadersResponse{Topics: []kmsg.ElectLeadersResponseTopic{
			{Topic: "t", Partitions: []kmsg.ElectLeadersResponseTopicPartition{{ErrorCode: code}}},
		}}
	case *kmsg.CreatePartitionsRequest:
		return &kmsg.CreatePartitionsResponse{Topics: []kmsg.CreatePartitionsResponseTopic{{Topic: "t", ErrorCode: code}}}
	case *kmsg.CreateACLsRequest:
		return &kmsg.CreateACLsResponse{Results: []kmsg.CreateACLsResponseResult{{ErrorCode: code}}}
	case *kmsg.AlterConfigsRequest:
		return &kmsg.AlterConfigsResponse{Resources: []kmsg.AlterConfigsResponseResource{
			{ResourceType: req.Resources[0].ResourceType, ResourceName: req.Resources[0].ResourceName, ErrorCode: code},
		}}
	case *kmsg.IncrementalAlterConfigsRequest:
		return &kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{
			{ResourceType: req.Resources[0].ResourceType, ResourceName: req.Resources[0].ResourceName, ErrorCode: code},
		}}
	}
	resp := request.ResponseKind()
	reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").SetInt(int64(code))
	return resp
}

// setConfig sets a config of the topic "t", or of the node with another name.
func setConfig(resource, key, value string) kmsg.Request {
	kind := kmsg.ConfigResourceTypeBroker
	if resource == "t" {
		kind = kmsg.ConfigResourceTypeTopic
	}
	return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: key, Value: &value}}},
	}}
}

func setLogLevel(node string) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: node,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "root", Value: new("INFO")}},
	}}}
}

// assignReplica assigns the replica of broker 1 to a directory.
func assignReplica(dir records.UUID) kmsg.Request {
	topics := []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		{TopicID: topicID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{}}},
	}
	return &kmsg.AssignReplicasToDirsRequest{BrokerID: 1, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{ID: dir, Topics: topics}}}
}

func addPartition(replicas ...int32) kmsg.Request {
	return &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{
		{Topic: "t", Count: 2, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: replicas}}},
	}}
}

func createTopic(assignment ...kmsg.CreateTopicsRequestTopicReplicaAssignment) kmsg.Request {
	return &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", ReplicaAssignment: assignment}}}
}

func createACL(host string) kmsg.Request {
	return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{Host: host}}}
}

func turnOff(feature string) kmsg.Request {
	return &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: feature}}}
}

func register(broker int32, previousEpoch int64) kmsg.Request {
	return &kmsg.BrokerRegistrationRequest{BrokerID: broker, PreviousBrokerEpoch: previousEpoch}
}

func moveTo(replicas ...int32) kmsg.Request {
	partitions := []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}
	return &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: partitions}}}
}

// registered returns the record that answers the request of register.
func registered(broker int32, fenced bool) []records.Record {
	return []records.Record{&records.RegisterBroker{BrokerID: broker, BrokerEpoch: scene{}.decision().Before.EndOffset(), Fenced: fenced}}
}

// added returns the record of a second partition on brokers 1 and 2.
func added(text string) []records.Record {
	p := parsePartition("replicas=12 " + text)
	p.PartitionID = 1
	return []records.Record{p}
}

func cordoned(dirs string) []records.Record {
	return []records.Record{&records.Config{ResourceType: image.ConfigBroker, ResourceName: "1", Name: "cordoned.log.dirs", Value: &dirs}}
}

// deferredPage returns a record of YAKt's own state.
func deferredPage(key string) []records.Record {
	return []records.Record{
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: "2147483647", Name: "yakt.balance.policy." + key, Value: new("")},
	}
}

func (d Decision) yaktPartition() image.Partition {
	return partitionAt(After(d.Before, d.YAKt.Records), d.place())
}
