package access

// This file has what a permission is about: an operation on a resource. The numbers are those of Kafka's AclOperation
// and ResourceType, which requests and metadata records contain. They begin at 2, because 0 is UNKNOWN and 1 is ANY.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
)

// Operation is an operation on a resource, with its number in Kafka's ACLs.
type Operation int8

// The operations. In an ACL, All stands for each of the others. ClusterAction protects the requests between brokers
// and controllers.
const (
	All             Operation = 2
	Read            Operation = 3
	Write           Operation = 4
	Create          Operation = 5
	Delete          Operation = 6
	Alter           Operation = 7
	Describe        Operation = 8
	ClusterAction   Operation = 9
	DescribeConfigs Operation = 10
	AlterConfigs    Operation = 11
	IdempotentWrite Operation = 12
	CreateTokens    Operation = 13
	DescribeTokens  Operation = 14
	TwoPhaseCommit  Operation = 15
)

// operationNames has Kafka's name of each operation, by its number.
var operationNames = [...]string{
	All:             "ALL",
	Read:            "READ",
	Write:           "WRITE",
	Create:          "CREATE",
	Delete:          "DELETE",
	Alter:           "ALTER",
	Describe:        "DESCRIBE",
	ClusterAction:   "CLUSTER_ACTION",
	DescribeConfigs: "DESCRIBE_CONFIGS",
	AlterConfigs:    "ALTER_CONFIGS",
	IdempotentWrite: "IDEMPOTENT_WRITE",
	CreateTokens:    "CREATE_TOKENS",
	DescribeTokens:  "DESCRIBE_TOKENS",
	TwoPhaseCommit:  "TWO_PHASE_COMMIT",
}

// String returns Kafka's name of the operation, such as ALTER_CONFIGS.
func (o Operation) String() string { return operationNames[o] }

// ResourceType is a type of resources, with its number in Kafka's ACLs.
type ResourceType int8

// The types of resources.
const (
	TopicType           ResourceType = 2
	GroupType           ResourceType = 3
	ClusterType         ResourceType = 4
	TransactionalIDType ResourceType = 5
	DelegationTokenType ResourceType = 6
	UserType            ResourceType = 7
)

// resourceTypes describes each type of resources, by its number.
var resourceTypes = [...]struct {
	// name is Kafka's name of the type.
	name string
	// denied is the error for a request that lacks a permission on such a resource.
	denied *kerr.Error
	// operations has those that a response can list as the caller's authorized operations (KIP-430).
	operations []Operation
}{
	TopicType: {"TOPIC", kerr.TopicAuthorizationFailed, []Operation{
		Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs,
	}},
	GroupType: {"GROUP", kerr.GroupAuthorizationFailed, nil},
	ClusterType: {"CLUSTER", kerr.ClusterAuthorizationFailed, []Operation{
		Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite,
	}},
	TransactionalIDType: {"TRANSACTIONAL_ID", kerr.TransactionalIDAuthorizationFailed, nil},
	DelegationTokenType: {"DELEGATION_TOKEN", kerr.DelegationTokenAuthorizationFailed, nil},
	UserType:            {"USER", kerr.DelegationTokenAuthorizationFailed, nil},
}

// String returns Kafka's name of the type, such as TRANSACTIONAL_ID.
func (t ResourceType) String() string { return resourceTypes[t].name }

// Operations returns the operations that a response lists for a resource of this type.
func (t ResourceType) Operations() []Operation { return resourceTypes[t].operations }

// Resource is the object of a permission, such as one topic.
type Resource struct {
	Type ResourceType
	Name string
}

// Cluster is the only resource of its type.
var Cluster = Resource{Type: ClusterType, Name: "kafka-cluster"}

// Topic returns the resource of a topic.
func Topic(name string) Resource { return Resource{TopicType, name} }

// Group returns the resource of a consumer group or another group.
func Group(id string) Resource { return Resource{GroupType, id} }

// User returns the resource of a user, such as User:alice. It protects delegation tokens.
func User(principal string) Resource { return Resource{UserType, principal} }

// DelegationToken returns the resource of one delegation token.
func DelegationToken(id string) Resource { return Resource{DelegationTokenType, id} }

// ConfigsOf returns the resource that protects the configs of something. kind is a type of configs, such as
// [image.ConfigTopic]. The configs of all but topics and groups belong to the cluster.
func ConfigsOf(kind int8, name string) Resource {
	switch kind {
	case image.ConfigTopic:
		return Topic(name)
	case image.ConfigGroup:
		return Group(name)
	}
	return Cluster
}

// String returns the type and the name.
func (r Resource) String() string { return r.Type.String() + " " + r.Name }

// Denial is a permission that a caller lacked.
type Denial struct {
	Operation Operation
	Resource  Resource
}

// Err returns Kafka's error for the denial.
func (d Denial) Err() *kerr.Error { return resourceTypes[d.Resource.Type].denied }
