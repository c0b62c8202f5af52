package plan

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

func init() {
	storyCommands["voters"] = (*story).cmdVoters
	storyCommands["update-features"] = (*story).cmdUpdateFeatures
	storyCommands["features"] = (*story).cmdFeatures
}

// voters 3000..3002: writes these voters, as a new leader does. The first one is the active
// controller.
func (s *story) cmdVoters(d *datadriven.TestData) string {
	voters := &records.KRaftVoters{}
	for _, id := range parseIDs(s.tb, d.CmdArgs[0].Key) {
		voters.Voters = append(voters.Voters, records.Voter{ID: id, MaxKRaft: 1})
	}
	s.settings.Self = &kmsg.ControllerRegistrationRequest{ControllerID: voters.Voters[0].ID}
	edit := s.image.Edit()
	edit.ReplayControl(&records.KRaftVersion{Version: 1}, s.image.EndOffset())
	edit.ReplayControl(voters, s.image.EndOffset()+1)
	s.image = edit.Image()
	return ""
}

// update-features [version=2] [type=1] [validate], then lines such as metadata.version=30: sends
// UpdateFeatures. The types are 1 (upgrade), 2 (safe downgrade) and 3 (unsafe downgrade).
func (s *story) cmdUpdateFeatures(d *datadriven.TestData) string {
	a := args{s.tb, d}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version, req.ValidateOnly = int16(a.number("version", 2)), a.has("validate")
	for _, l := range lines(d) {
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.UpgradeType = int8(a.number("type", 1))
		name, level, _ := strings.Cut(l, "=")
		u.Feature = name
		if _, err := fmt.Sscan(level, &u.MaxVersionLevel); err != nil {
			d.Fatalf(s.tb, "%s: %v", l, err)
		}
		req.FeatureUpdates = append(req.FeatureUpdates, u)
	}
	r := request(s, UpdateFeatures, req)
	out := s.result(r)
	if req.Version > 1 {
		return out
	}
	for _, f := range r.Response.(*kmsg.UpdateFeaturesResponse).Results {
		out += line(f.Feature, f.ErrorCode, f.ErrorMessage)
	}
	return out
}

// features: prints the finalized levels.
func (s *story) cmdFeatures(*datadriven.TestData) string {
	var b strings.Builder
	for name, level := range s.image.Features() {
		fmt.Fprintf(&b, "%s=%d\n", name, level)
	}
	return b.String()
}
