package httpapi

// This file has the rules of /openapi.json that do not follow from Go types and their tags. It only describes them. The
// routes and the controller enforce them.

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

var schemaRules = rest.SchemaRules{Override: ownSchema, Refine: addRules, Names: publishedNames}

// addRules adds the rules of a struct to its schema.
func addRules(t reflect.Type, s *rest.Schema) {
	switch reflect.Zero(t).Interface().(type) {
	case api.CreateTopicRequest, createTopicBody:
		s.Properties["name"] = topicNameSchema()
		s.SetMinimum("numPartitions", useDefault)
		s.SetMinimum("replicationFactor", useDefault)
	case api.PreviewTopicsRequest:
		s.Need("topics")
		s.NeedEntry("topics")
	case api.PatchTopicRequest:
		s.NeedOneOf("numPartitions", "configs")
	case createPartitionBody:
		s.NeedOneOf("topicName", "topicId")

	case registerBrokerBody:
		s.NeedEntry("endPoints")
		s.NeedOneOf("brokerHost", "endPoints")
		withHost := &s.AnyOf[0]
		withHost.Properties["brokerPort"] = rest.IntegerIn(0, math.MaxUint16)
		withHost.Need("brokerPort")
	case registrationChangeBody:
		s.NeedOneOf("fenced", "inControlledShutdown", "logDirs")
	case api.PatchConfigsRequest:
		s.Need("configs")
	case api.PatchFeaturesRequest:
		s.Need("features")

	case api.ACLBinding, api.CreateACLRequest, api.CreatedACL, api.ACLSpec:
		for _, e := range []aclEnum{aclResourceTypes, aclPatternTypes, aclOperations, aclPermissionTypes} {
			s.Edit(e.field, func(field *rest.Schema) { field.Enum = e.values })
		}
	case api.CreateACLsRequest:
		s.Need("acls")
		s.NeedEntry("acls")
	case api.DeleteACLsRequest:
		s.NeedEntry("filters")
		s.SetEntries(rest.NonEmptyStringSchema(), "filters")
	case api.PatchQuotasRequest:
		s.Need("quotas")
	case api.PutUserRequest:
		s.NeedOneOf("password", "salted")
		s.SetRange("iterations", plan.MinScramIterations, plan.MaxScramIterations)
	case api.SaltedCredential:
		s.Need("salt")
		s.Need("saltedPassword")

	case api.TopicSpec:
		s.SetMinimum("numPartitions", 1)
		s.SetMinimum("replicationFactor", 1)
	case api.UserSpec:
		s.SetEntries(rest.Schema{Type: rest.JSONTypes{"string"}, Enum: scramMechanisms}, "mechanisms")

	case api.ReassignmentsRequest:
		s.Need("partitions")
		s.SetRange("version", 1, 1)
	case api.Assignment:
		s.Need("replicas")
	case api.CancellationsRequest:
		s.Need("partitions")

	case api.GoalsRequest:
		const minRate = 1 << 10 // The controller refuses less than 1 KiB a second.
		s.SetEntries(goalSchema(), "add", "undo")
		s.SetMinimum("rate", minRate)
		s.SetMinimum("diskLimit", 1)
	case api.PoliciesRequest:
		s.SetEntries(rest.StringMatching(`[a-zA-Z0-9._*?-]{1,249}`), "protect", "unprotect", "exempt", "unexempt")
	}
}

// goalSchema describes a goal as an operator sets it. A goal in a response can also be one of a policy.
func goalSchema() rest.Schema {
	kind := rest.StringSchema()
	kind.Enum = []string{"drain", "drain-dir", "demote", "rebalance", "replicas", "log-dirs"}
	localMoves := rest.StringSchema()
	localMoves.Enum = []string{"accept", "never"}

	return rest.Schema{
		Type: rest.JSONTypes{"object"},
		Properties: map[string]rest.Schema{
			"kind":       kind.Described("The type of the goal, named after the command that sets it. log-dirs can only be undone."),
			"broker":     brokerIDSchema().Described("For drain, drain-dir and demote: the broker."),
			"dir":        rest.StringSchema().Described("For drain-dir: the path of the log directory, or its id."),
			"localMoves": localMoves.Described("For drain-dir: accept moves within a broker before Kafka 4.2, or never use any."),
			"topic":      topicNameSchema().Described("For replicas: the topic."),
			"replicas":   rest.IntegerIn(1, math.MaxInt16).Described("For replicas: the new replication factor."),
			"topics":     rest.StringSchema().Described("For rebalance: the topics to move, as names or patterns with commas."),
			"except":     rest.StringSchema().Described("For rebalance: the topics to leave alone, in the same form."),
		},
		Required:             []string{"kind"},
		AdditionalProperties: new(rest.ForbiddenSchema()),
	}
}

func configValuesSchema() rest.Schema {
	value := rest.Schema{AnyOf: []rest.Schema{
		rest.StringSchema().OrNull(),
		{Type: rest.JSONTypes{"number", "boolean"}},
		{Type: rest.JSONTypes{"array"}, Items: new(rest.StringSchema())},
	}}
	return rest.Schema{Type: rest.JSONTypes{"object"}, AdditionalProperties: &value}
}

func requestedLevelsSchema() rest.Schema {
	releases := rest.StringSchema()
	for level := records.MinMetadataVersion; level.Known(); level++ {
		release, _, _ := strings.Cut(level.String(), "-")
		releases.Enum = append(releases.Enum, release, level.String(), fmt.Sprint(int16(level)))
	}
	releases.Enum = slices.Compact(slices.Sorted(slices.Values(releases.Enum)))

	level := rest.IntegerIn(math.MinInt16, math.MaxInt16)
	s := rest.EmptyObjectSchema()
	s.Properties[records.FeatureMetadataVersion] = rest.Schema{AnyOf: []rest.Schema{level, releases}}.Described("A level or a release.")
	s.AdditionalProperties = &level
	return s
}

func securityProtocolSchema() rest.Schema {
	names := plan.SecurityProtocols[:]
	byName := rest.Schema{Type: rest.JSONTypes{"string"}, Enum: names}
	byNumber := rest.IntegerIn(0, int64(len(names)-1))
	return rest.Schema{AnyOf: []rest.Schema{byName, byNumber}}
}

func brokerIDSchema() rest.Schema { return rest.IntegerIn(0, math.MaxInt32) }

// topicNameSchema returns Kafka's rules for the name of a topic.
func topicNameSchema() rest.Schema {
	const maxTopicNameLength = 249
	s := rest.StringMatching("[a-zA-Z0-9._-]+")
	s.MaxLength = maxTopicNameLength
	s.Not = &rest.Schema{Enum: []string{".", ".."}}
	return s
}

// publishedNames has the components whose names differ from those of their Go types. Generated clients depend on them.
var publishedNames = map[reflect.Type]string{
	reflect.TypeFor[api.ACLBinding]():   "AclBinding",
	reflect.TypeFor[api.ACLPage]():      "AclPage",
	reflect.TypeFor[api.AppliedValue](): "Value",
	reflect.TypeFor[api.GoalProgress](): "Goals",
}

// ownSchema returns the schema of a type of this API for which its kind does not tell enough. ok is false for any other type.
func ownSchema(t reflect.Type) (s rest.Schema, ok bool) {
	switch reflect.New(t).Interface().(type) {
	case *api.ConfigValues:
		return configValuesSchema(), true
	case *api.RequestedLevels:
		return requestedLevelsSchema(), true
	case *securityProtocol:
		return securityProtocolSchema(), true
	case *health.State:
		return rest.Schema{Type: rest.JSONTypes{"string"}, Enum: stateNames()}, true
	default:
		return rest.Schema{}, false
	}
}
