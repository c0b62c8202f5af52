package httpapi

// This file serves POST /register_broker. Its body has two forms: a short one with brokerHost and brokerPort, and a broker
// as the other routes return it.

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// registerBrokerBody is the body of POST /register_broker.
type registerBrokerBody struct {
	BrokerID         int32             `json:"brokerId"`
	BrokerHost       *string           `json:"brokerHost" doc:"The host that clients are told to connect to."`
	BrokerPort       *uint16           `json:"brokerPort" doc:"The port that clients are told to connect to."`
	SecurityProtocol *securityProtocol `json:"securityProtocol" doc:"The security protocol of the broker's only listener, which is also the listener's name. The default is PLAINTEXT."`
	RackID           *string           `json:"rackId" doc:"The broker's rack. By default it has none."`

	// These are the fields of brokerJSON, and of a RegisterBrokerRecord in the changes.
	EndPoints            []endpointBody `json:"endPoints" doc:"Instead of brokerHost, brokerPort and securityProtocol. A dummy broker has one listener, so only the first counts."`
	Rack                 *string        `json:"rack" doc:"Instead of rackId."`
	Fenced               *bool          `json:"fenced" doc:"True fences the broker after its registration."`
	InControlledShutdown *bool          `json:"inControlledShutdown" doc:"True puts the broker into controlled shutdown after its registration."`
	IncarnationID        *records.UUID  `json:"incarnationId" doc:"It is not stored. With that of a real broker, the request does not replace a real broker."`
	BrokerEpoch          any            `json:"brokerEpoch" doc:"It is ignored."`
	Features             any            `json:"features" doc:"It is ignored."`
	LogDirs              any            `json:"logDirs" doc:"It is ignored. /broker_registration_change sets them."`
	CordonedLogDirs      any            `json:"cordonedLogDirs" doc:"It is ignored."`
	IsMigratingZkBroker  any            `json:"isMigratingZkBroker" doc:"It is ignored."`
}

// endpointBody is an endpointJSON in the body of a request.
type endpointBody struct {
	Name             any               `json:"name" doc:"It is ignored. The listener is named after its security protocol."`
	Host             string            `json:"host"`
	Port             uint16            `json:"port"`
	SecurityProtocol *securityProtocol `json:"securityProtocol" doc:"The default is PLAINTEXT."`
}

// listener returns the broker's address, from either form of the body.
func (body registerBrokerBody) listener() (endpointBody, *rest.Problem) {
	hasShortForm := body.BrokerHost != nil || body.BrokerPort != nil || body.SecurityProtocol != nil
	switch {
	case body.EndPoints != nil && hasShortForm:
		return endpointBody{}, rest.BadRequest("The field endPoints excludes brokerHost, brokerPort and securityProtocol; give the address once.")
	case body.EndPoints != nil && len(body.EndPoints) == 0:
		return endpointBody{}, rest.BadRequest("The field endPoints is empty; add a listener.")
	case body.EndPoints != nil:
		return body.EndPoints[0], nil
	case body.BrokerHost == nil:
		return endpointBody{}, rest.BadRequest("The field brokerHost is missing; it must be a string.")
	case body.BrokerPort == nil:
		return endpointBody{}, rest.BadRequest("The field brokerPort is missing; it must be an integer from 0 to 65535.")
	}
	return endpointBody{Host: *body.BrokerHost, Port: *body.BrokerPort, SecurityProtocol: body.SecurityProtocol}, nil
}

// toManual returns the registration that the body asks for.
func (body registerBrokerBody) toManual() (plan.ManualBroker, *rest.Problem) {
	if body.Rack != nil && body.RackID != nil {
		return plan.ManualBroker{}, rest.BadRequest("The field rack excludes rackId; give the rack once.")
	}
	listener, p := body.listener()
	return plan.ManualBroker{
		BrokerID:         body.BrokerID,
		Host:             listener.Host,
		Port:             listener.Port,
		SecurityProtocol: int16(valueOr(listener.SecurityProtocol, 0)),
		Rack:             cmp.Or(body.RackID, body.Rack),
	}, p
}

// stateChange returns the change that gives a new registration the state of the body, or false if it needs none.
func (body registerBrokerBody) stateChange() (registrationChangeBody, bool) {
	change := registrationChangeBody{BrokerID: body.BrokerID, Fenced: new(isTrue(body.Fenced))}
	if isTrue(body.InControlledShutdown) {
		change.InControlledShutdown = new(true)
	}
	return change, isTrue(body.Fenced) || isTrue(body.InControlledShutdown)
}

// registerBroker registers a broker that sends no heartbeats. It keeps its state until a request changes or deletes it.
func (s *Server) registerBroker(r *changeRequest, body registerBrokerBody) (brokerResult, error) {
	wanted, p := body.toManual()
	if p != nil {
		return brokerResult{}, p
	}
	present, registered := s.config.Controller.Image().Broker(body.BrokerID)

	// Whoever sends back what they have read about a stopped broker must not replace it with a dummy, which would then lead
	// its offline partitions without their messages.
	describesRealBroker := valueOr(body.IncarnationID, records.ZeroUUID) != records.ZeroUUID
	if describesRealBroker && registered && !present.Manual() {
		if p := s.checkPermission(r.Request, access.Alter, access.Cluster); p != nil {
			return brokerResult{}, p
		}
		return brokerResult{}, rest.KafkaProblem(kerr.DuplicateBrokerRegistration, fmt.Sprintf(
			"Broker %d is a real broker, which registers itself; use another id for a dummy broker.", body.BrokerID))
	}

	// A new registration would make an inactive dummy active for a moment, in which it could be elected.
	change, isInactive := body.stateChange()
	endsShutdown := registered && present.InControlledShutdown && !isTrue(body.InControlledShutdown) // Only a registration can.
	if isInactive && registered && isRegisteredAs(present, wanted) && !endsShutdown {
		return s.changeRegistration(r, change)
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, wanted)
	if err := manualError(response, err); err != nil {
		return brokerResult{}, err
	}
	if !isInactive {
		return brokerResult{BrokerID: body.BrokerID, BrokerEpoch: response.BrokerEpoch, Offset: response.Offset}, nil
	}

	changed, err := s.changeRegistration(r, change)
	if err != nil {
		// The status of this error could promise that nothing was changed.
		return brokerResult{}, rest.NewProblem(http.StatusGatewayTimeout,
			"Broker %d was registered, but the requested fencing or shutdown may not have been applied; repeat the request.", body.BrokerID)
	}
	return changed, nil
}

// isRegisteredAs reports whether a broker is a dummy with the wanted listener and rack.
func isRegisteredAs(b *image.Broker, wanted plan.ManualBroker) bool {
	if !b.Manual() || len(b.EndPoints) != 1 {
		return false
	}
	e := b.EndPoints[0]
	sameListener := e.Host == wanted.Host && e.Port == wanted.Port && e.SecurityProtocol == wanted.SecurityProtocol
	return sameListener && reflect.DeepEqual(b.Rack, wanted.Rack)
}
