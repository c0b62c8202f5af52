package plan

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
	if err := v.checkController(req); err != nil {
		resp.ErrorCode, resp.ErrorMessage = err.codeAndMessage()
		return Result{Response: resp, Refusal: err}
	}
	return Result{Response: resp, Records: []records.Record{ControllerRecord(req)}}
}

// UnregisterController (v0, KIP-1312) removes the registration of a controller that is gone. A
// running member of the quorum registers again within seconds.
func UnregisterController(v *View, req *kmsg.UnregisterControllerRequest) Result {
	resp := req.ResponseKind().(*kmsg.UnregisterControllerResponse)
	if err := v.checkUnregistration(req.ControllerID); err != nil {
		resp.ErrorCode, resp.ErrorMessage = err.codeAndMessage()
		return Result{Response: resp, Refusal: err}
	}
	return Result{
		Response: resp,
		Records:  []records.Record{&records.UnregisterController{ControllerID: req.ControllerID}},
	}
}

func (v *View) checkUnregistration(id int32) *Refusal {
	if self := v.Settings.Self; self != nil && self.ControllerID == id {
		return refuse(kerr.InvalidRequest,
			"Controller %d cannot unregister itself while it is active; remove it from the quorum first.", id)
	}
	if !v.level().HasControllerUnregistration() {
		return refuse(kerr.UnsupportedVersion, "Controllers cannot be unregistered at %s %v; raise it to 4.4 first.",
			records.FeatureMetadataVersion, v.level())
	}
	if _, ok := v.Image.Controller(id); !ok {
		return refuse(kerr.ControllerIDNotRegistered, "Controller %d is not registered; check the id.", id)
	}
	return nil
}

// ControllerRegistered reports whether the image has exactly this registration of a controller.
func ControllerRegistered(im *image.Image, req *kmsg.ControllerRegistrationRequest) bool {
	c, ok := im.Controller(req.ControllerID)
	if !ok || c.IncarnationID != records.UUID(req.IncarnationID) {
		return false
	}
	return slices.EqualFunc(c.EndPoints, ControllerRecord(req).EndPoints, sameEndpoint)
}

// ControllerRecord returns the record of a registration. It has the endpoints in the order of their
// names, like an image.
func ControllerRecord(req *kmsg.ControllerRegistrationRequest) *records.RegisterController {
	r := &records.RegisterController{ControllerID: req.ControllerID, IncarnationID: req.IncarnationID}
	for _, l := range req.Listeners {
		r.EndPoints = append(r.EndPoints, records.Endpoint{
			Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol,
		})
	}
	slices.SortStableFunc(r.EndPoints, func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) })
	for _, f := range req.Features {
		r.Features = append(r.Features, records.FeatureRange{
			Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion,
		})
	}
	return r
}

// checkController refuses an invalid registration of a controller.
func (v *View) checkController(req *kmsg.ControllerRegistrationRequest) *Refusal {
	id := req.ControllerID
	name := fmt.Sprintf("controller %d", id)
	_, isBroker := v.Image.Broker(id)
	switch {
	case !v.level().HasControllerRegistration():
		return refuse(kerr.UnsupportedVersion, "Controllers cannot register at %s %v; raise it to 3.7 first.",
			records.FeatureMetadataVersion, v.level())
	case !v.isController(id) && !isBroker: // a combined node keeps its idle controller after a take-over
		return refuse(kerr.UnknownControllerID, "Controller %d is not a member of this quorum; add it first. "+
			"If it was replaced in a migration, stop it and run `yakt migrate seal DIR` there.", id)
	}
	r := ControllerRecord(req)
	if err := checkListeners(name, r.EndPoints); err != nil {
		return err
	}
	size := endpointBytes(r.EndPoints)
	named := make(map[string]bool, len(r.Features))
	for _, f := range r.Features {
		switch {
		case named[f.Name] || !storable(f.Name):
			return refuse(kerr.InvalidRegistration, invalidFeatureName, name)
		case f.Min < 0 || f.Max < f.Min:
			return refuse(kerr.InvalidRegistration,
				"Controller %d reports levels %d to %d of feature %s; use a range that starts at 0 or more.",
				id, f.Min, f.Max, f.Name)
		}
		named[f.Name] = true
		size += len(f.Name) + 16
	}
	if size > maxRegistrationBytes {
		return refuse(kerr.InvalidRegistration,
			"The registration of controller %d has more than %d bytes; give it fewer listeners.",
			id, maxRegistrationBytes)
	}
	return nil
}
