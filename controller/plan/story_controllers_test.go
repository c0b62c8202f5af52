package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// controller id=3000 [incarnation=first] [listener=name://host:port/protocol …]
// [feature=name:min-max …] [instead=name:min-max …]: sends ControllerRegistration. It adds the
// features to the supported ones, or replaces them.
func (s *story) cmdController(d *datadriven.TestData) string {
	req := s.controllerRegistration(d)
	r := request(s, RegisterController, req)
	if registered := ControllerRegistered(s.image, req); registered != (r.Refusal == nil) {
		s.tb.Errorf("%s: ControllerRegistered returns %v after the refusal %v", d.Pos, registered, r.Refusal)
	}
	return s.result(r)
}

// remove-controller id=3000: sends UnregisterController.
func (s *story) cmdRemoveController(d *datadriven.TestData) string {
	req := kmsg.NewPtrUnregisterControllerRequest()
	req.ControllerID = int32(args{s.tb, d}.number("id", 0))
	return s.result(request(s, UnregisterController, req))
}

// self …: sets the registration of this node. It has the arguments of controller.
func (s *story) cmdSelf(d *datadriven.TestData) string {
	s.settings.Self = s.controllerRegistration(d)
	return ""
}

func (s *story) controllerRegistration(d *datadriven.TestData) *kmsg.ControllerRegistrationRequest {
	a := args{s.tb, d}
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID = int32(a.number("id", 0))
	req.IncarnationID = incarnation(a.text("incarnation", "first"))
	for _, f := range records.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	if !a.has("listener") {
		req.Listeners = []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "here", Port: 9093}}
	}
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "listener":
			l := parseListener(s.tb, d, arg.Vals[0])
			req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{
				Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol,
			})
		case "feature", "instead":
			name, levels, _ := strings.Cut(arg.Vals[0], ":")
			f := kmsg.ControllerRegistrationRequestFeature{Name: name}
			_, err := fmt.Sscanf(levels, "%d-%d", &f.MinSupportedVersion, &f.MaxSupportedVersion)
			if err != nil {
				d.Fatalf(s.tb, "%s: %v", arg.Vals[0], err)
			}
			if arg.Key == "instead" {
				req.Features = slices.DeleteFunc(req.Features, func(f kmsg.ControllerRegistrationRequestFeature) bool {
					return f.Name == name
				})
			}
			req.Features = append(req.Features, f)
		}
	}
	return req
}

func controllerText(r *records.RegisterController) string {
	process := strings.TrimRight(string(r.IncarnationID[:]), "\x00")
	out := fmt.Sprintf("RegisterController(%d %s", r.ControllerID, process)
	for _, e := range r.EndPoints {
		out += fmt.Sprintf(" %s://%s:%d/%d", e.Name, e.Host, e.Port, e.SecurityProtocol)
	}
	return out + fmt.Sprintf(" features=%d)", len(r.Features))
}
