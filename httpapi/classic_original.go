package httpapi

// This file maps the records of the original YAKt, as internal/rest/envelope.go parses them, to the handlers of the flat bodies.
// docs/reference/http.md has the same mapping as a table.

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// envelopeDescription tells readers of /openapi.json that a route also accepts the original's record with this name.
func envelopeDescription(record string) string {
	return fmt.Sprintf("It also accepts the body of the original Python YAKt, "+
		"`{\"type\": \"metadata\", \"name\": %q, \"fields\": {…}}`, in which numbers may be strings. "+
		"docs/reference/http.md lists its fields.", record)
}

// brokerStatus is the state of a broker in the original.
type brokerStatus string

// The states of a broker in the original. Only statusClosed takes it out of use.
const (
	statusInit   brokerStatus = "INIT"
	statusAlive  brokerStatus = "ALIVE"
	statusClosed brokerStatus = "CLOSED"
)

// UnmarshalJSON implements json.Unmarshaler. It ignores case and surrounding white space. It refuses any other word,
// because one such as DEAD would otherwise unfence the broker.
func (s *brokerStatus) UnmarshalJSON(text []byte) error {
	var word string
	err := json.Unmarshal(text, &word)
	*s = brokerStatus(strings.ToUpper(strings.TrimSpace(word)))
	if err != nil || !slices.Contains([]brokerStatus{statusInit, statusAlive, statusClosed}, *s) {
		return rest.MustBe("ALIVE, INIT or CLOSED")
	}
	return nil
}

// fenced reports whether the status means what Kafka calls fenced.
func (s brokerStatus) fenced() bool { return s == statusClosed }

// registerBrokerRecord has the fields of the original's RegisterBrokerRecord.
type registerBrokerRecord struct {
	BrokerID         int32             `json:"brokerId"`
	BrokerHost       string            `json:"brokerHost"`
	BrokerPort       uint16            `json:"brokerPort"`
	SecurityProtocol *securityProtocol `json:"securityProtocol"`
	RackID           *string           `json:"rackId"`
	BrokerStatus     *brokerStatus     `json:"brokerStatus"`
}

// registerBrokerByRecord registers a broker, and fences it if its status says so.
func (s *Server) registerBrokerByRecord(r *changeRequest, record registerBrokerRecord) (brokerResult, error) {
	// A real broker trims its broker.rack too. Otherwise "a " would count as another rack than "a".
	var rack *string
	if name := strings.TrimSpace(valueOr(record.RackID, "")); name != "" {
		rack = &name
	}

	return s.registerBroker(r, registerBrokerBody{
		BrokerID:         record.BrokerID,
		BrokerHost:       &record.BrokerHost,
		BrokerPort:       &record.BrokerPort,
		SecurityProtocol: record.SecurityProtocol,
		RackID:           rack,
		Fenced:           new(valueOr(record.BrokerStatus, "").fenced()),
	})
}

// registrationChangeRecord has the fields of the original's RegistrationChangeBrokerRecord.
type registrationChangeRecord struct {
	BrokerID         int32             `json:"brokerId"`
	BrokerHost       *string           `json:"brokerHost"`
	BrokerPort       *uint16           `json:"brokerPort"`
	SecurityProtocol *securityProtocol `json:"securityProtocol"`
	BrokerStatus     *brokerStatus     `json:"brokerStatus"`
}

// appliedTo returns a listener with the parts that the record sets.
func (c registrationChangeRecord) appliedTo(listener endpointJSON) endpointJSON {
	listener.Host = valueOr(c.BrokerHost, listener.Host)
	listener.Port = valueOr(c.BrokerPort, listener.Port)
	if c.SecurityProtocol != nil {
		listener.SecurityProtocol = int16(*c.SecurityProtocol)
	}
	return listener
}

// changeRegistrationByRecord fences or unfences a broker, and changes its listener. In Kafka only a new registration
// can do the latter.
func (s *Server) changeRegistrationByRecord(r *changeRequest, record registrationChangeRecord) (brokerResult, error) {
	// The permission comes first, so that the response does not tell others about the broker.
	if p := s.checkPermission(r.Request, access.Alter, access.Cluster); p != nil {
		return brokerResult{}, p
	}
	broker, p := brokerNamed(s.config.Controller.Image(), idText(record.BrokerID))
	if p != nil {
		return brokerResult{}, p
	}

	status := valueOr(record.BrokerStatus, statusOf(broker))
	listeners := toEndpoints(broker.EndPoints)
	isUnchanged := func(listener endpointJSON) bool { return record.appliedTo(listener) == listener }
	if slices.ContainsFunc(listeners, isUnchanged) {
		return s.changeRegistration(r, registrationChangeBody{BrokerID: broker.ID, Fenced: new(status.fenced())})
	}

	// A new registration would replace a stopped broker with a dummy, which would then lead its offline partitions.
	if !broker.Manual() || len(listeners) != 1 {
		return brokerResult{}, rest.KafkaProblem(kerr.BrokerNotAvailable, fmt.Sprintf(
			"Broker %d registers its own listeners; change advertised.listeners in its properties.", broker.ID))
	}
	listener := record.appliedTo(listeners[0])
	return s.registerBrokerByRecord(r, registerBrokerRecord{
		BrokerID:         broker.ID,
		BrokerHost:       listener.Host,
		BrokerPort:       listener.Port,
		SecurityProtocol: new(securityProtocol(listener.SecurityProtocol)),
		RackID:           broker.Rack,
		BrokerStatus:     &status,
	})
}

// statusOf returns the present status of a broker.
func statusOf(b *image.Broker) brokerStatus {
	if b.Fenced {
		return statusClosed
	}
	return statusAlive
}

// brokerInPathRecord has the field that counts in a record for a route that has the broker's id in its path.
type brokerInPathRecord struct {
	BrokerID *int32 `json:"brokerId"`
}

// forBrokerInPath makes a handler without a body accept such a record. It refuses one that names another broker, since
// either id could be meant. The original's templates have the id 0 where a client has filled in none.
func forBrokerInPath[Result any](
	serve func(*changeRequest, noBody) (Result, error),
) func(*changeRequest, brokerInPathRecord) (Result, error) {
	return func(r *changeRequest, record brokerInPathRecord) (none Result, _ error) {
		inPath, p := parseBrokerID(pathParameter(r.Request, "broker_id"))
		if p != nil {
			return none, p
		}
		if inBody := valueOr(record.BrokerID, 0); inBody != 0 && inBody != inPath {
			return none, rest.BadRequest("The path names broker %d, but the field brokerId is %d; correct one of them.", inPath, inBody)
		}
		return serve(r, noBody{})
	}
}

// partitionRecord has the fields of the original's PartitionRecord.
type partitionRecord struct {
	TopicUUID   records.UUID `json:"topicUUID"`
	PartitionID *int32       `json:"partitionId"`
	Replicas    []int32      `json:"replicas"`
}

// createPartitionByRecord adds the next partition to a topic. The original's topics start without partitions, so its clients
// create partition 0 themselves.
func (s *Server) createPartitionByRecord(r *changeRequest, record partitionRecord) (createdPartitionJSON, error) {
	if record.TopicUUID == records.ZeroUUID {
		return createdPartitionJSON{}, rest.BadRequest("The field topicUUID is zero, which no topic has; correct it.")
	}
	return s.ensurePartition(r, createPartitionBody{TopicID: &record.TopicUUID, PartitionID: record.PartitionID, Replicas: record.Replicas})
}
