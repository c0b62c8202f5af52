package httpapi

// This file lists the fourteen routes outside /v1. Their paths name a verb or a role instead of a resource, and their
// fields are named as in Kafka's metadata records. The handlers are in the file of each resource: cluster.go,
// brokers.go, topics.go, producers.go and changes.go.

import (
	"math"
	"net/http"
	"slices"

	"yakt/controller"
)

// classicRoutes returns the fourteen routes.
func (s *Server) classicRoutes() []route { return slices.Concat(s.classicReads(), s.classicChanges()) }

// classicReads returns the eight routes that change nothing. Those without needsDescribe show only the topics that the
// caller may describe.
func (s *Server) classicReads() []route {
	return []route{{
		method:        "GET",
		pattern:       "/get_metadata",
		summary:       "Read all metadata",
		needsDescribe: true,
		read:          s.getMetadata,
		responses:     jsonOf[metadataJSON](),
	}, {
		method:        "GET",
		pattern:       "/get_all_brokers",
		summary:       "Read the registrations of all brokers",
		needsDescribe: true,
		read:          s.getAllBrokers,
		responses:     jsonOf[allBrokersJSON](),
	}, {
		method:        "GET",
		pattern:       "/get_broker/{broker_id}",
		summary:       "Read the registration of a broker",
		parameters:    brokerIDParameters(),
		needsDescribe: true,
		read:          s.getBroker,
		responses:     jsonOf[brokerJSON](),
	}, {
		method:     "GET",
		pattern:    "/get_topic/{topic_name}",
		summary:    "Read the partitions of a topic",
		parameters: []param{{name: "topic_name", description: "The name of the topic.", schema: topicNameSchema()}},
		read:       s.getTopic,
		responses:  jsonOf[topicJSON](),
	}, {
		method:          "GET",
		pattern:         "/get_partitions",
		summary:         "Read the partitions of all topics, or of one",
		parameters:      []param{{name: "topic", description: "Only the partitions of this topic.", schema: topicNameSchema()}},
		read:            s.getPartitions,
		responses:       jsonOf[allPartitionsJSON](),
		problemStatuses: []int{http.StatusNotFound},
	}, {
		method:        "GET",
		pattern:       "/get_producer_ids",
		summary:       "Read the blocks of producer ids",
		needsDescribe: true,
		read:          s.getProducerIDs,
		responses:     jsonOf[allProducerIDsJSON](),
	}, {
		method:        "GET",
		pattern:       "/broker_mgmt/{timestamp}",
		summary:       "Read the metadata records after a time",
		parameters:    changesParameters(),
		needsDescribe: true,
		read:          s.brokerMgmt,
		responses:     jsonOf[brokerChangesJSON](),
	}, {
		method:     "GET",
		pattern:    "/client_mgmt/{timestamp}",
		summary:    "Read the records for clients after a time",
		parameters: changesParameters(),
		read:       s.clientMgmt,
		responses:  jsonOf[clientChangesJSON](),
	}}
}

// classicChanges returns the six routes that change metadata. The controller checks their permissions.
func (s *Server) classicChanges() []route {
	return []route{{
		method:  "POST",
		pattern: "/register_broker",
		summary: "Register a broker that has no process",
		change:  changeBy(s.registerBroker),
	}, {
		method:     "PUT",
		pattern:    "/delete_broker/{broker_id}",
		summary:    "Unregister a broker",
		parameters: brokerIDParameters(),
		change:     changeBy(s.deleteBroker),
	}, {
		method:  "PUT",
		pattern: "/broker_registration_change",
		summary: "Change the registration of a broker",
		change:  changeBy(s.changeRegistration),
	}, {
		method:  "POST",
		pattern: "/create_topic",
		summary: "Create a topic",
		change:  changeBy(s.createTopic),
		status:  http.StatusCreated,
	}, {
		method:  "POST",
		pattern: "/create_partition",
		summary: "Add the next partition to a topic",
		change:  changeBy(s.createPartition),
		status:  http.StatusCreated,
	}, {
		method:     "POST",
		pattern:    "/register_producer/{broker_id}",
		summary:    "Allocate a block of producer ids",
		parameters: brokerIDParameters(),
		change:     changeBy(s.registerProducer),
	}}
}

// brokerIDParameters describes the parameters of a route that has only the id of a broker in its path.
func brokerIDParameters() []param {
	return []param{{name: "broker_id", description: "The id of the broker.", schema: brokerIDSchema()}}
}

// changesParameters describes the parameters of /broker_mgmt and /client_mgmt.
func changesParameters() []param {
	milliseconds := integerIn(0, math.MaxInt64)
	timeFrom1970 := schema{
		Type:    jsonTypes{"string"},
		Format:  "date-time",
		Pattern: "^(19[7-9]|[2-9])[0-9-]+T[0-9:.+Z-]+$",
	}
	return []param{{
		name:        "timestamp",
		description: "Milliseconds since 1970, or a time as in RFC 3339. Start with 0.",
		schema:      schema{AnyOf: []schema{milliseconds, timeFrom1970}},
	}, {
		name:        "limit",
		description: "About how many changes to return.",
		schema:      integerIn(1, controller.MaxChanges),
	}}
}
