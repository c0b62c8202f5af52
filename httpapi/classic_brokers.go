package httpapi

// This file has the handlers of the routes for brokers outside /v1; classic.go lists their paths. They show a broker's
// registration with the fields of Kafka's RegisterBrokerRecord, and let an operator change it by hand.
//
// The controller checks the permissions for the changes. The offset in the response to a change is the first one at
// which a node's metadata contains it.

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// brokerJSON is the registration of a broker.
type brokerJSON struct {
	BrokerID             int32              `json:"brokerId"`
	BrokerEpoch          int64              `json:"brokerEpoch" doc:"The broker epoch. It increases with each registration."`
	IncarnationID        records.UUID       `json:"incarnationId" doc:"The incarnation id, which changes with each start of the broker. A dummy broker has AAAAAAAAAAAAAAAAAAAAAA."`
	Fenced               bool               `json:"fenced" doc:"A fenced broker leads no partition, and is hidden from clients."`
	InControlledShutdown bool               `json:"inControlledShutdown" doc:"Whether the broker is in controlled shutdown."`
	Rack                 *string            `json:"rack" doc:"The broker's broker.rack, or null if it has none."`
	EndPoints            []endpointJSON     `json:"endPoints" doc:"The listeners that the broker advertises."`
	Features             []api.FeatureRange `json:"features" doc:"The feature levels that the broker supports."`
	LogDirs              []records.UUID     `json:"logDirs" doc:"The ids of the broker's working log directories. Empty if they are unknown."`
	CordonedLogDirs      []records.UUID     `json:"cordonedLogDirs" nullable:"true" doc:"Directories that get no new replicas. Null if unknown."`
}

// endpointJSON is one listener of a broker or a controller, with Kafka's number for its security protocol.
type endpointJSON struct {
	Name             string `json:"name"`
	Host             string `json:"host"`
	Port             uint16 `json:"port"`
	SecurityProtocol int16  `json:"securityProtocol" doc:"0 is PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT and 3 SASL_SSL."`
}

func toBroker(b *image.Broker) brokerJSON {
	return brokerJSON{
		BrokerID:             b.ID,
		BrokerEpoch:          b.Epoch,
		IncarnationID:        b.IncarnationID,
		Fenced:               b.Fenced,
		InControlledShutdown: b.InControlledShutdown,
		Rack:                 b.Rack,
		EndPoints:            toEndpoints(b.EndPoints),
		Features:             toFeatureRanges(b.Features),
		LogDirs:              orEmpty(b.LogDirs),
		CordonedLogDirs:      b.CordonedLogDirs,
	}
}

// toEndpoints converts listeners. The result is never nil, which would become null in JSON.
func toEndpoints(endpoints []records.Endpoint) []endpointJSON {
	converted := []endpointJSON{}
	for _, e := range endpoints {
		converted = append(converted, endpointJSON{
			Name:             e.Name,
			Host:             e.Host,
			Port:             e.Port,
			SecurityProtocol: e.SecurityProtocol,
		})
	}
	return converted
}

// toFeatureRanges converts supported features. The result is never nil, which would become null in JSON.
func toFeatureRanges(features []records.FeatureRange) []api.FeatureRange {
	converted := []api.FeatureRange{}
	for _, f := range features {
		converted = append(converted, api.FeatureRange{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	return converted
}

// allBrokersJSON describes the response that getAllBrokers streams, for /openapi.json.
type allBrokersJSON struct {
	Offset  int64        `json:"offset" doc:"The response shows the metadata up to this offset."`
	Brokers []brokerJSON `json:"brokers" doc:"All registered brokers, including fenced brokers, sorted by id."`
}

// getAllBrokers answers with all registered brokers, also the fenced ones.
func (s *Server) getAllBrokers(w http.ResponseWriter, _ *http.Request) error {
	img := s.config.Controller.Image()
	stream(w, func(o *objectWriter) {
		o.field("offset", img.EndOffset())
		writeList(o, "brokers", mapped(img.Brokers(), toBroker))
	})
	return nil
}

// getBroker answers with one registered broker.
func (s *Server) getBroker(w http.ResponseWriter, r *http.Request) error {
	broker, p := brokerNamed(s.config.Controller.Image(), pathParameter(r, "broker_id"))
	if p != nil {
		return p
	}
	rest.WriteJSON(w, http.StatusOK, toBroker(broker))
	return nil
}

// brokerNamed returns the broker whose id a request has as text, or a problem if there is no such broker.
func brokerNamed(img *image.Image, text string) (*image.Broker, *rest.Problem) {
	id, p := parseBrokerID(text)
	if p != nil {
		return nil, p
	}

	broker, ok := img.Broker(id)
	if !ok {
		message := fmt.Sprintf("Broker %d is not registered; check the id.", id)
		return nil, rest.KafkaProblem(kerr.BrokerIDNotRegistered, message)
	}
	return broker, nil
}

// parseBrokerID parses the id of a broker in a path or a query string.
func parseBrokerID(text string) (int32, *rest.Problem) {
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 0 {
		return 0, rest.BadRequest("%s is not a broker id; use an integer of 0 or more.", rest.Quoted(text))
	}
	return int32(id), nil
}

// brokerResult is the response to a new or changed registration.
type brokerResult struct {
	BrokerID    int32 `json:"brokerId"`
	BrokerEpoch int64 `json:"brokerEpoch" doc:"The broker epoch of the registration."`
	Offset      int64 `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}

// deletedBrokerJSON is the response to PUT /delete_broker.
type deletedBrokerJSON struct {
	BrokerID int32 `json:"brokerId"`
	Offset   int64 `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}

// deleteBroker unregisters a broker. Its partitions get other leaders first. Like Kafka's UnregisterBroker, it even
// removes a broker that runs or has the only copy of a partition. DELETE /v1/brokers refuses those.
func (s *Server) deleteBroker(r *changeRequest, _ noBody) (deletedBrokerJSON, error) {
	id, p := parseBrokerID(pathParameter(r.Request, "broker_id"))
	if p != nil {
		return deletedBrokerJSON{}, p
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, plan.Unregistration(id))
	if err := manualError(response, err); err != nil {
		return deletedBrokerJSON{}, err
	}
	return deletedBrokerJSON{BrokerID: id, Offset: response.Offset}, nil
}

// registrationChangeBody is the body of PUT /broker_registration_change. What it omits stays as it is.
type registrationChangeBody struct {
	BrokerID             int32          `json:"brokerId"`
	Fenced               *bool          `json:"fenced" doc:"True fences the broker. False unfences it, which only a dummy broker allows."`
	InControlledShutdown *bool          `json:"inControlledShutdown" doc:"True puts the broker into controlled shutdown until it registers again."`
	LogDirs              []records.UUID `json:"logDirs" doc:"The ids of all its log directories. They can be set only for a dummy broker."`
}

// changeRegistration fences or unfences a broker, starts its controlled shutdown, or sets its log
// directories.
func (s *Server) changeRegistration(r *changeRequest, body registrationChangeBody) (brokerResult, error) {
	change := plan.RegistrationChange{
		BrokerID:             body.BrokerID,
		Fenced:               body.Fenced,
		InControlledShutdown: body.InControlledShutdown,
		LogDirs:              body.LogDirs,
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, change)
	if err := manualError(response, err); err != nil {
		return brokerResult{}, err
	}
	return brokerResult{BrokerID: body.BrokerID, BrokerEpoch: response.BrokerEpoch, Offset: response.Offset}, nil
}

// securityProtocol is the protocol of a listener, as the number that Kafka's records have. That is its index in
// plan.SecurityProtocols. A body may contain the number or the name.
type securityProtocol int16

// UnmarshalJSON implements json.Unmarshaler.
func (p *securityProtocol) UnmarshalJSON(text []byte) error {
	var name string
	isName := json.Unmarshal(text, &name) == nil

	number := slices.Index(plan.SecurityProtocols[:], name) // It is -1 for an unknown name.
	isNumber := json.Unmarshal(text, &number) == nil
	if !isName && !isNumber || number < 0 || number >= len(plan.SecurityProtocols) {
		return rest.MustBe("PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, or its number from 0 to 3")
	}
	*p = securityProtocol(number)
	return nil
}
