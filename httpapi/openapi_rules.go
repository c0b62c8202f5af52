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
	"yakt/records"
)

// addRules adds the rules of a struct to its schema.
func addRules(t reflect.Type, s *schema) {
	switch reflect.Zero(t).Interface().(type) {
	case api.CreateTopicRequest, createTopicBody:
		s.Properties["name"] = topicNameSchema()
		s.setMinimum("numPartitions", useDefault)
		s.setMinimum("replicationFactor", useDefault)
	case api.PreviewTopicsRequest:
		s.need("topics")
		s.needEntry("topics")
	case api.PatchTopicRequest:
		s.needOneOf("numPartitions", "configs")
	case createPartitionBody:
		s.needOneOf("topicName", "topicId")

	case registerBrokerBody:
		s.needEntry("endPoints")
		s.needOneOf("brokerHost", "endPoints")
		withHost := &s.AnyOf[0]
		withHost.Properties["brokerPort"] = integerIn(0, math.MaxUint16)
		withHost.need("brokerPort")
	case registrationChangeBody:
		s.needOneOf("fenced", "inControlledShutdown", "logDirs")
	case api.PatchConfigsRequest:
		s.need("configs")
	case api.PatchFeaturesRequest:
		s.need("features")

	case api.ACLBinding, api.CreateACLRequest, api.CreatedACL:
		for _, e := range []aclEnum{aclResourceTypes, aclPatternTypes, aclOperations, aclPermissionTypes} {
			s.edit(e.field, func(field *schema) { field.Enum = e.values })
		}
	case api.CreateACLsRequest:
		s.need("acls")
		s.needEntry("acls")
	case api.DeleteACLsRequest:
		s.needEntry("filters")
		s.setEntries(nonEmptyStringSchema(), "filters")
	case api.PatchQuotasRequest:
		s.need("quotas")
	case api.PutUserRequest:
		s.needOneOf("password", "salted")
		s.setRange("iterations", plan.MinScramIterations, plan.MaxScramIterations)
	case api.SaltedCredential:
		s.need("salt")
		s.need("saltedPassword")

	case api.ReassignmentsRequest:
		s.need("partitions")
		s.setRange("version", 1, 1)
	case api.Assignment:
		s.need("replicas")
	case api.CancellationsRequest:
		s.need("partitions")

	case api.GoalsRequest:
		const minRate = 1 << 10 // The controller refuses less than 1 KiB a second.
		s.setEntries(goalSchema(), "add", "undo")
		s.setMinimum("rate", minRate)
		s.setMinimum("diskLimit", 1)
	case api.PoliciesRequest:
		s.setEntries(stringMatching(`[a-zA-Z0-9._*?-]{1,249}`), "protect", "unprotect", "exempt", "unexempt")
	}
}

// goalSchema describes a goal as an operator sets it. A goal in a response can also be one of a policy.
func goalSchema() schema {
	kind := stringSchema()
	kind.Enum = []string{"drain", "demote", "rebalance", "replicas"}

	return schema{
		Type: jsonTypes{"object"},
		Properties: map[string]schema{
			"kind":     kind.described("The type of the goal, named after the command that sets it."),
			"broker":   brokerIDSchema().described("For drain and demote: the broker."),
			"topic":    topicNameSchema().described("For replicas: the topic."),
			"replicas": integerIn(1, math.MaxInt16).described("For replicas: the new replication factor."),
			"topics":   stringSchema().described("For rebalance: the topics to move, as names or patterns with commas."),
			"except":   stringSchema().described("For rebalance: the topics to leave alone, in the same form."),
		},
		Required:             []string{"kind"},
		AdditionalProperties: new(forbiddenSchema()),
	}
}

func configValuesSchema() schema {
	value := schema{AnyOf: []schema{
		stringSchema().orNull(),
		{Type: jsonTypes{"number", "boolean"}},
		{Type: jsonTypes{"array"}, Items: new(stringSchema())},
	}}
	return schema{Type: jsonTypes{"object"}, AdditionalProperties: &value}
}

func requestedLevelsSchema() schema {
	releases := stringSchema()
	for level := records.MinMetadataVersion; level.Known(); level++ {
		release, _, _ := strings.Cut(level.String(), "-")
		releases.Enum = append(releases.Enum, release, level.String(), fmt.Sprint(int16(level)))
	}
	releases.Enum = slices.Compact(slices.Sorted(slices.Values(releases.Enum)))

	level := integerIn(math.MinInt16, math.MaxInt16)
	s := emptyObjectSchema()
	s.Properties[records.FeatureMetadataVersion] = schema{AnyOf: []schema{level, releases}}.described("A level or a release.")
	s.AdditionalProperties = &level
	return s
}

func securityProtocolSchema() schema {
	names := plan.SecurityProtocols[:]
	byName := schema{Type: jsonTypes{"string"}, Enum: names}
	byNumber := integerIn(0, int64(len(names)-1))
	return schema{AnyOf: []schema{byName, byNumber}}
}
