package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

type brokerJSON struct {
	BrokerID             int32          `json:"brokerId"`
	BrokerEpoch          int64          `json:"brokerEpoch"`
	IncarnationID        records.UUID   `json:"incarnationId"`
	Fenced               bool           `json:"fenced"`
	InControlledShutdown bool           `json:"inControlledShutdown"`
	Rack                 *string        `json:"rack"`
	EndPoints            []endpointJSON `json:"endPoints"`
	Features             []featureRange `json:"features"`
	LogDirs              []records.UUID `json:"logDirs"`
	CordonedLogDirs      []records.UUID `json:"cordonedLogDirs" nullable:"true" doc:"Null if unknown."`
}

type endpointJSON struct {
	Name             string `json:"name"`
	Host             string `json:"host"`
	Port             uint16 `json:"port"`
	SecurityProtocol int16  `json:"securityProtocol"`
}

type featureRange struct {
	Name                string `json:"name"`
	MinSupportedVersion int16  `json:"minSupportedVersion"`
	MaxSupportedVersion int16  `json:"maxSupportedVersion"`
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

func toEndpoints(list []records.Endpoint) []endpointJSON {
	j := []endpointJSON{}
	for _, e := range list {
		j = append(j, endpointJSON{e.Name, e.Host, e.Port, e.SecurityProtocol})
	}
	return j
}

func toFeatureRanges(list []records.FeatureRange) []featureRange {
	j := []featureRange{}
	for _, f := range list {
		j = append(j, featureRange{f.Name, f.Min, f.Max})
	}
	return j
}

// allBrokersJSON is what getAllBrokers streams.
type allBrokersJSON struct {
	Offset  int64        `json:"offset"`
	Brokers []brokerJSON `json:"brokers"`
}

// getAllBrokers returns all registered brokers, also the fenced ones.
func (s *Server) getAllBrokers(w http.ResponseWriter, _ *http.Request) error {
	img := s.config.Controller.Image()
	stream(w, func(o *objectWriter) {
		o.field("offset", img.EndOffset())
		writeList(o, "brokers", mapped(img.Brokers(), toBroker))
	})
	return nil
}

// getBroker returns one registered broker.
func (s *Server) getBroker(w http.ResponseWriter, r *http.Request) error {
	b, p := brokerNamed(s.config.Controller.Image(), pathParameter(r, "broker_id"))
	if p != nil {
		return p
	}
	writeJSON(w, http.StatusOK, toBroker(b))
	return nil
}

// brokerNamed returns the broker with the id in a path.
func brokerNamed(img *image.Image, text string) (*image.Broker, *problem) {
	id, p := parseBrokerID(text)
	if p != nil {
		return nil, p
	}
	b, ok := img.Broker(id)
	if !ok {
		message := fmt.Sprintf("Broker %d is not registered; check the id.", id)
		return nil, kafkaProblem(kerr.BrokerIDNotRegistered, message)
	}
	return b, nil
}

// brokerResult is the response to a change of a broker. Images from offset on contain the change.
type brokerResult struct {
	BrokerID    int32 `json:"brokerId"`
	BrokerEpoch int64 `json:"brokerEpoch"`
	Offset      int64 `json:"offset"`
}

type registerBrokerBody struct {
	BrokerID         int32             `json:"brokerId"`
	BrokerHost       string            `json:"brokerHost"`
	BrokerPort       uint16            `json:"brokerPort"`
	SecurityProtocol *securityProtocol `json:"securityProtocol"`
	RackID           *string           `json:"rackId"`
}

// registerBroker registers a broker that sends no heartbeats. It stays unfenced until a request
// changes or deletes it.
func (s *Server) registerBroker(r *changeRequest, body registerBrokerBody) (brokerResult, error) {
	broker := plan.ManualBroker{
		BrokerID: body.BrokerID,
		Host:     body.BrokerHost,
		Port:     body.BrokerPort,
		Rack:     body.RackID,
	}
	if body.SecurityProtocol != nil {
		broker.SecurityProtocol = int16(*body.SecurityProtocol)
	}
	a, err := s.config.Controller.RegisterManually(r.ctx, r.caller, broker)
	return brokerResult{body.BrokerID, a.BrokerEpoch, a.Offset}, manualError(a, err)
}

type deletedBrokerJSON struct {
	BrokerID int32 `json:"brokerId"`
	Offset   int64 `json:"offset"`
}

// deleteBroker unregisters any broker. Its partitions get other leaders first.
func (s *Server) deleteBroker(r *changeRequest, _ noBody) (deletedBrokerJSON, error) {
	id, p := parseBrokerID(pathParameter(r.Request, "broker_id"))
	if p != nil {
		return deletedBrokerJSON{}, p
	}
	a, err := s.config.Controller.UnregisterManually(r.ctx, r.caller, id)
	return deletedBrokerJSON{id, a.Offset}, manualError(a, err)
}

type registrationChangeBody struct {
	BrokerID             int32    `json:"brokerId"`
	Fenced               *bool    `json:"fenced"`
	InControlledShutdown *bool    `json:"inControlledShutdown"`
	LogDirs              uuidList `json:"logDirs"`
}

func (registrationChangeBody) refine(s *schema) {
	s.needOneOf("fenced", "inControlledShutdown", "logDirs")
}

// changeRegistration fences or unfences a broker, starts its controlled shutdown, or sets its log
// directories.
func (s *Server) changeRegistration(r *changeRequest, body registrationChangeBody) (brokerResult, error) {
	a, err := s.config.Controller.ChangeRegistration(r.ctx, r.caller, plan.RegistrationChange{
		BrokerID:             body.BrokerID,
		Fenced:               body.Fenced,
		InControlledShutdown: body.InControlledShutdown,
		LogDirs:              body.LogDirs,
	})
	return brokerResult{body.BrokerID, a.BrokerEpoch, a.Offset}, manualError(a, err)
}

// parseBrokerID parses the id of a broker.
func parseBrokerID(text string) (int32, *problem) {
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 0 {
		return 0, badRequest("%s is not a broker id; use an integer of 0 or more.", quoted(text))
	}
	return int32(id), nil
}

// securityProtocol is the protocol of a listener. JSON may contain Kafka's name or the number in
// records.
type securityProtocol int16

func (*securityProtocol) expected() string {
	return "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, or its number from 0 to 3"
}

func (*securityProtocol) schema() schema {
	names := plan.SecurityProtocols[:]
	return schema{AnyOf: []schema{{Type: jsonTypes{"string"}, Enum: names}, integerIn(0, int64(len(names)-1))}}
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *securityProtocol) UnmarshalJSON(text []byte) error {
	var n int
	var name string
	if json.Unmarshal(text, &name) == nil {
		n = slices.Index(plan.SecurityProtocols[:], name)
	} else if err := json.Unmarshal(text, &n); err != nil {
		return err
	}
	if n < 0 || n >= len(plan.SecurityProtocols) {
		return fmt.Errorf("unknown security protocol %s", text)
	}
	*p = securityProtocol(n)
	return nil
}
