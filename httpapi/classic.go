package httpapi

// This file lists the fourteen routes outside /v1. Their paths name a verb or a role instead of a resource, and their
// fields are named as in Kafka's metadata records. The handlers are in the file of each resource: classic_cluster.go,
// classic_brokers.go, classic_registration.go, classic_topics.go, classic_producers.go and classic_changes.go.
//
// The changes also accept the bodies of the original YAKt, see internal/rest/envelope.go. Their rows list the fields that they ignore.

import (
	"math"
	"net/http"
	"slices"

	"yakt/controller"
	"yakt/httpapi/internal/rest"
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
		description:   "`controllers` includes former controllers until they are unregistered.",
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
		description:   "A node may list fewer `blocks` after a restart, but `nextProducerId` is always correct.",
		needsDescribe: true,
		read:          s.getProducerIDs,
		responses:     jsonOf[allProducerIDsJSON](),
	}, {
		method:        "GET",
		pattern:       "/broker_mgmt/{timestamp}",
		summary:       "Read the metadata records after a time",
		description:   changesDescription,
		parameters:    changesParameters(),
		needsDescribe: true,
		read:          s.brokerMgmt,
		responses:     jsonOf[brokerChangesJSON](),
	}, {
		method:      "GET",
		pattern:     "/client_mgmt/{timestamp}",
		summary:     "Read topic and broker changes after a time",
		description: "It covers only topics, partitions and unfenced brokers. " + changesDescription,
		parameters:  changesParameters(),
		read:        s.clientMgmt,
		responses:   jsonOf[clientChangesJSON](),
	}}
}

// classicChanges returns the six routes that change metadata. The controller checks their permissions.
func (s *Server) classicChanges() []route {
	return []route{{
		method:  "POST",
		pattern: "/register_broker",
		summary: "Register a dummy broker, which exists only in the metadata",
		description: "It is safe to repeat, and accepts what `/get_broker` returns. Use this controller's address, or clients fail " +
			"to connect to the dummy broker. A real broker with the same id replaces it. " +
			envelopeDescription("RegisterBrokerRecord"),
		change: changeOrEnvelopeBy(s.registerBroker, s.registerBrokerByRecord, "internalUUID", "epoch"),
	}, {
		method:      "PUT",
		pattern:     "/delete_broker/{broker_id}",
		summary:     "Unregister a broker",
		description: "It removes even a running broker or a partition's only replica. Prefer `DELETE /v1/brokers/{id}`.",
		parameters:  brokerIDParameters(),
		change: changeOrEnvelopeBy(s.deleteBroker, forBrokerInPath(s.deleteBroker),
			"internalUUID", "brokerHost", "brokerPort", "securityProtocol", "brokerStatus", "rackId", "epoch"),
	}, {
		method:      "PUT",
		pattern:     "/broker_registration_change",
		summary:     "Change the registration of a broker",
		description: "It elects leaders as needed. " + envelopeDescription("RegistrationChangeBrokerRecord"),
		change:      changeOrEnvelopeBy(s.changeRegistration, s.changeRegistrationByRecord, "internalUUID", "rackId", "epoch"),
	}, {
		method:      "POST",
		pattern:     "/create_topic",
		summary:     "Create a topic",
		description: envelopeDescription("TopicRecord"),
		change:      changeOrEnvelopeBy(s.createTopic, s.createTopic, "topicUUID"),
		status:      http.StatusCreated,
	}, {
		method:      "POST",
		pattern:     "/create_partition",
		summary:     "Add the next partition to a topic",
		description: "It accepts an entry of `/get_partitions`. " + envelopeDescription("PartitionRecord"),
		change: changeOrEnvelopeBy(s.createPartition, s.createPartitionByRecord,
			"ISR", "leader", "addingReplicas", "removingReplicas", "partitionEpoch"),
		status: http.StatusCreated,
	}, {
		method:      "POST",
		pattern:     "/register_producer/{broker_id}",
		summary:     "Allocate a block of producer ids",
		parameters:  brokerIDParameters(),
		description: envelopeDescription("ProducerIdsRecord"),
		change:      changeOrEnvelopeBy(s.registerProducer, forBrokerInPath(s.registerProducer), "brokerEpoch", "epoch", "producerId"),
	}}
}

// brokerIDParameters describes the parameters of a route that has only the id of a broker in its path.
func brokerIDParameters() []param {
	return []param{{name: "broker_id", description: "The id of the broker.", schema: brokerIDSchema()}}
}

// changesDescription has what clients of /broker_mgmt and /client_mgmt must know.
const changesDescription = "Start with 0, and then pass each response's `timestamp`. The records omit default values, secrets and " +
	"the balancer's state. `full` contains all metadata if the time is 0, is older than the log, or is ambiguous because a " +
	"controller's clock was set back. A node detects a clock change only while its log has those records, so restart from 0 " +
	"if a clock was set back during a long pause of your client."

// changesParameters describes the parameters of /broker_mgmt and /client_mgmt.
func changesParameters() []param {
	milliseconds := rest.IntegerIn(0, math.MaxInt64)
	seconds := rest.IntegerIn(minSeconds, maxSeconds)
	seconds.Type = rest.JSONTypes{"number"}
	timeFrom1970 := rest.Schema{
		Type:    rest.JSONTypes{"string"},
		Format:  "date-time",
		Pattern: "^(19[7-9]|[2-9])[0-9-]+T[0-9:.+Z-]+$",
	}
	// The days follow the month. The pattern does not know leap years, and leaves out February 29.
	const monthAndDay = "((0[1-9]|1[0-2])-(0[1-9]|1[0-9]|2[0-8])|(0[13-9]|1[0-2])-(29|30)|(0[13578]|1[02])-31)"
	originalTime := rest.StringMatching("[0-9]{4}-" + monthAndDay + "_([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]")
	return []param{{
		name: "timestamp",
		description: "Milliseconds since 1970, a time as in RFC 3339, or one such as 2026-07-01_12:00:00 in the " +
			"controller's time zone. A number with 10 or 11 digits is read as seconds. Start with 0.",
		schema: rest.Schema{AnyOf: []rest.Schema{milliseconds, seconds, timeFrom1970, originalTime}},
	}, {
		name:        "limit",
		description: "About how many changes to return. The default is the maximum.",
		schema:      rest.IntegerIn(1, controller.MaxChanges),
	}}
}
