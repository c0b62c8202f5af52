package plan

// This file registers and unregisters controllers (KIP-919), as Kafka's ClusterControlManager does. A registration
// publishes a controller's listeners and features in the metadata. It does not change who is a member of the quorum.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// RegisterController (v0, KIP-919) registers a controller process: its listeners and features.
//
// The same process may register again. A registration remains until UnregisterController removes
// it, which needs metadata.version 4.4-IV2. So the plan refuses controllers outside the quorum and
// values that do not fit a record. Apache Kafka accepts both.
func RegisterController(v *View, req *kmsg.ControllerRegistrationRequest) Result {
	resp := req.ResponseKind().(*kmsg.ControllerRegistrationResponse)
	if refusal := v.checkController(req); refusal != nil {
		resp.ErrorCode, resp.ErrorMessage = refusal.codeAndMessage()
		return Result{Response: resp, Refusal: refusal}
	}
	return Result{Response: resp, Records: []records.Record{ControllerRecord(req)}}
}

// checkController refuses an invalid registration of a controller.
func (v *View) checkController(req *kmsg.ControllerRegistrationRequest) *Refusal {
	if !v.level().HasControllerRegistration() {
		return refuse(kerr.UnsupportedVersion, "Controllers cannot register while %s is %v; upgrade it to 3.7 first.",
			records.FeatureMetadataVersion, v.level())
	}

	// A broker's id is allowed too. A combined node, which is both broker and controller, keeps its idle controller
	// after YAKt has taken over.
	id := req.ControllerID
	_, isBroker := v.Image.Broker(id)
	if !v.isController(id) && !isBroker {
		return refuse(kerr.UnknownControllerID, "Controller %d is not a member of this quorum; add it first. "+
			"If it was replaced in a migration, stop it and run `yakt migrate seal DIR` on its metadata directory.", id)
	}

	return checkControllerRecord(ControllerRecord(req))
}

// checkControllerRecord refuses a registration with invalid listeners or features, or one that is too large.
func checkControllerRecord(r *records.RegisterController) *Refusal {
	node := fmt.Sprintf("controller %d", r.ControllerID)
	if refusal := checkListeners(node, r.EndPoints); refusal != nil {
		return refusal
	}

	size := endpointBytes(r.EndPoints)
	reported := make(map[string]bool, len(r.Features))
	for _, feature := range r.Features {
		if reported[feature.Name] || !storable(feature.Name) {
			return refuse(kerr.InvalidRegistration, invalidFeatureName, node)
		}
		if feature.Min < 0 || feature.Max < feature.Min {
			return refuse(kerr.InvalidRegistration,
				"Controller %d reports levels %d to %d of feature %s; use a range that starts at 0 or more.",
				r.ControllerID, feature.Min, feature.Max, feature.Name)
		}
		reported[feature.Name] = true
		size += len(feature.Name) + registrationEntryBytes
	}

	if size > maxRegistrationBytes {
		return refuse(kerr.InvalidRegistration,
			"The registration of controller %d has more than %d bytes; give it fewer listeners.",
			r.ControllerID, maxRegistrationBytes)
	}
	return nil
}

// ControllerRecord returns the record of a registration. It has the endpoints in the order of their
// names, like an image.
func ControllerRecord(req *kmsg.ControllerRegistrationRequest) *records.RegisterController {
	r := &records.RegisterController{ControllerID: req.ControllerID, IncarnationID: req.IncarnationID}

	for _, listener := range req.Listeners {
		r.EndPoints = append(r.EndPoints, records.Endpoint{
			Name: listener.Name, Host: listener.Host, Port: listener.Port, SecurityProtocol: listener.SecurityProtocol,
		})
	}
	slices.SortStableFunc(r.EndPoints, func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) })

	for _, feature := range req.Features {
		r.Features = append(r.Features, records.FeatureRange{
			Name: feature.Name, Min: feature.MinSupportedVersion, Max: feature.MaxSupportedVersion,
		})
	}
	return r
}

// ControllerRegistered reports whether the image has this registration of a controller: the same process, with the
// same listeners.
func ControllerRegistered(im *image.Image, req *kmsg.ControllerRegistrationRequest) bool {
	controller, registered := im.Controller(req.ControllerID)
	if !registered || controller.IncarnationID != records.UUID(req.IncarnationID) {
		return false
	}
	wanted := ControllerRecord(req)
	return slices.EqualFunc(controller.EndPoints, wanted.EndPoints, sameEndpoint)
}

// sameEndpoint reports whether two listeners have the same name, address and security protocol.
func sameEndpoint(a, b records.Endpoint) bool {
	sameAddress := a.Host == b.Host && a.Port == b.Port
	return a.Name == b.Name && sameAddress && a.SecurityProtocol == b.SecurityProtocol
}

// UnregisterController (v0, KIP-1312) removes the registration of a controller that is gone. A
// running member of the quorum registers again within seconds.
func UnregisterController(v *View, req *kmsg.UnregisterControllerRequest) Result {
	resp := req.ResponseKind().(*kmsg.UnregisterControllerResponse)
	if refusal := v.checkUnregistration(req.ControllerID); refusal != nil {
		resp.ErrorCode, resp.ErrorMessage = refusal.codeAndMessage()
		return Result{Response: resp, Refusal: refusal}
	}
	return Result{
		Response: resp,
		Records:  []records.Record{&records.UnregisterController{ControllerID: req.ControllerID}},
	}
}

// checkUnregistration refuses to unregister the active controller or an unknown one, and any controller while
// metadata.version has no record for that.
func (v *View) checkUnregistration(id int32) *Refusal {
	self := v.Settings.Self
	if self != nil && self.ControllerID == id {
		return refuse(kerr.InvalidRequest,
			"Controller %d cannot unregister itself while it is active; remove it from the quorum first.", id)
	}
	if !v.level().HasControllerUnregistration() {
		return refuse(kerr.UnsupportedVersion, "Controllers cannot be unregistered while %s is %v; upgrade it to 4.4 first.",
			records.FeatureMetadataVersion, v.level())
	}
	if _, registered := v.Image.Controller(id); !registered {
		return refuse(kerr.ControllerIDNotRegistered, "Controller %d is not registered; check the id.", id)
	}
	return nil
}
