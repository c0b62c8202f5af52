package httpapi

// This file has the routes of /v1/features (KIP-584). A read shows what Kafka's ApiVersions tells every client. A change
// builds Kafka's UpdateFeatures and passes it to the controller, which checks the permission and the levels.

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/httpapi/risks"
	"yakt/records"
)

const (
	// updateFeaturesVersion is the newest version of Kafka's UpdateFeatures.
	updateFeaturesVersion = 2
	// These are upgrade types of that request. The controller treats the third, an unsafe downgrade, as a safe one.
	featureUpgrade   = 1
	featureDowngrade = 2
)

// featureRoutes returns the routes of /v1/features.
func (s *Server) featureRoutes() []route {
	return []route{{
		method:      "GET",
		pattern:     "/v1/features",
		summary:     "List the feature levels",
		description: "It needs no permission, like Kafka's ApiVersions.",
		read:        s.listFeatures,
		responses:   jsonOf[featureLevelsJSON](),
	}, {
		method:  "PATCH",
		pattern: "/v1/features",
		summary: "Change feature levels",
		description: "If any level is refused, nothing changes. Raising metadata.version may be irreversible. " +
			"It needs the permission Alter on the cluster.",
		parameters: []param{validateOnlyParameter()},
		change:     changeBy(s.patchFeatures),
	}}
}

// featureLevelJSON is one feature of the cluster.
type featureLevelJSON struct {
	Name     string `json:"name"`
	Level    int16  `json:"level" doc:"The cluster's finalized level. 0 means that the feature is off."`
	Release  string `json:"release,omitempty" doc:"The name of that level, such as 4.3-IV0. Only metadata.version has one."`
	MinLevel int16  `json:"minLevel" doc:"The lowest level that this controller supports."`
	MaxLevel int16  `json:"maxLevel" doc:"The highest level that this controller supports. Brokers may support less."`
}

// featureLevelsJSON is the response to GET /v1/features.
type featureLevelsJSON struct {
	Offset   int64              `json:"offset" doc:"The response shows the metadata up to this offset."`
	Features []featureLevelJSON `json:"features" doc:"All features, sorted by name. After a change, they have their new levels."`
}

// levelsOf returns the finalized level of each feature that is on.
func levelsOf(img *image.Image) map[string]int16 {
	levels := maps.Collect(img.Features())
	levels[records.FeatureKRaftVersion] = img.KRaftVersion() // It comes from control records, unlike the others.
	return levels
}

// describeFeatures returns the features that have a level, or that this controller supports.
func describeFeatures(levels map[string]int16) (all []featureLevelJSON) {
	// A shadow can see a level of a feature that it does not support.
	supported := map[string]records.FeatureRange{}
	for name := range levels {
		supported[name] = records.FeatureRange{}
	}
	for _, feature := range records.SupportedFeatures() {
		supported[feature.Name] = feature
	}

	for _, name := range slices.Sorted(maps.Keys(supported)) {
		feature := featureLevelJSON{Name: name, Level: levels[name], MinLevel: supported[name].Min, MaxLevel: supported[name].Max}
		if name == records.FeatureMetadataVersion {
			feature.Release = records.MetadataVersion(feature.Level).String()
		}
		all = append(all, feature)
	}
	return all
}

// listFeatures answers with all features.
func (s *Server) listFeatures(w http.ResponseWriter, _ *http.Request) error {
	img := s.config.Controller.Image()
	writeJSON(w, http.StatusOK, featureLevelsJSON{Offset: img.EndOffset(), Features: describeFeatures(levelsOf(img))})
	return nil
}

// requestedLevels has levels by the name of their feature: integers, or for metadata.version also a release as a string.
type requestedLevels map[string]any

// parseLevels returns the levels of a request as numbers.
func parseLevels(requested requestedLevels) (map[string]int16, *problem) {
	levels := map[string]int16{}
	for _, name := range slices.Sorted(maps.Keys(requested)) {
		if release, isString := requested[name].(string); isString && name == records.FeatureMetadataVersion {
			level, err := records.ParseMetadataVersion(release)
			if err != nil {
				return nil, badRequest(`The value of %s in features must be a level or a known release, such as "4.3".`, quoted(name))
			}
			levels[name] = int16(level)
			continue
		}

		// A null is refused too. As level 0, it would turn the feature off.
		number, _ := requested[name].(json.Number)
		level, err := strconv.ParseInt(number.String(), 10, 16)
		if err != nil {
			return nil, badRequest("The value of %s in features must be an integer of 16 bits.", quoted(name))
		}
		levels[name] = int16(level)
	}
	return levels, nil
}

// patchFeaturesBody is the body of PATCH /v1/features.
type patchFeaturesBody struct {
	Features       requestedLevels `json:"features" doc:"The new levels by name; 0 turns a feature off. metadata.version may also be a release, such as the string 4.3 or 4.3-IV0."`
	AllowDowngrade *bool           `json:"allowDowngrade" doc:"Unless this is true, no level may fall. A downgrade that would delete metadata is always refused."`
}

// changedFeaturesJSON is the response to PATCH /v1/features.
type changedFeaturesJSON struct {
	featureLevelsJSON
	validationJSON
}

// patchFeatures changes the levels of features, all or nothing.
func (s *Server) patchFeatures(r *changeRequest, body patchFeaturesBody) (changedFeaturesJSON, error) {
	if len(body.Features) == 0 {
		return changedFeaturesJSON{}, badRequest("The request names no feature; add a level to the field features.")
	}
	levels, p := parseLevels(body.Features)
	if p != nil {
		return changedFeaturesJSON{}, p
	}

	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.SetVersion(updateFeaturesVersion)
	req.ValidateOnly = r.validateOnly
	before := levelsOf(s.config.Controller.Image())
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		level := levels[name]
		update := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: level, UpgradeType: featureUpgrade}
		if 0 <= level && level < before[name] {
			if !isTrue(body.AllowDowngrade) {
				return changedFeaturesJSON{}, kafkaProblem(kerr.InvalidUpdateVersion, fmt.Sprintf(
					"Feature %s has level %d, so %d is a downgrade; add the field allowDowngrade.", quoted(name), before[name], level))
			}
			update.UpgradeType = featureDowngrade
		}
		req.FeatureUpdates = append(req.FeatureUpdates, update)
	}

	resp, err := s.config.Controller.Handle(r.ctx, r.caller, req)
	if err != nil {
		return changedFeaturesJSON{}, err
	}
	updated := resp.(*kmsg.UpdateFeaturesResponse)
	if err := kafkaError(updated.ErrorCode, updated.ErrorMessage); err != nil {
		return changedFeaturesJSON{}, err
	}

	// Kafka's response has no offset. But the change is committed, so the present image contains it.
	img := s.config.Controller.Image()
	after := levelsOf(img)
	if r.validateOnly {
		maps.Copy(after, levels)
		after[records.FeatureKRaftVersion] = img.KRaftVersion() // No request changes it.
	}
	judgement := r.judged(func() []risks.Risk {
		return append(risks.OfFeatures(levelsOf(img), levels), s.featureGuaranteeRisks(r, req)...)
	})
	return changedFeaturesJSON{featureLevelsJSON{Offset: img.EndOffset(), Features: describeFeatures(after)}, judgement}, nil
}
