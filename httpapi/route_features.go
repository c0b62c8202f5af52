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
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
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
		responses:   jsonOf[api.FeatureLevels](),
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

// levelsOf returns the finalized level of each feature that is on.
func levelsOf(img *image.Image) map[string]int16 {
	levels := maps.Collect(img.Features())
	levels[records.FeatureKRaftVersion] = img.KRaftVersion() // It comes from control records, unlike the others.
	return levels
}

// describeFeatures returns the features that have a level, or that this controller supports.
func describeFeatures(levels map[string]int16) (all []api.FeatureLevel) {
	// A shadow can see a level of a feature that it does not support.
	supported := map[string]records.FeatureRange{}
	for name := range levels {
		supported[name] = records.FeatureRange{}
	}
	for _, feature := range records.SupportedFeatures() {
		supported[feature.Name] = feature
	}

	for _, name := range slices.Sorted(maps.Keys(supported)) {
		feature := api.FeatureLevel{Name: name, Level: levels[name], MinLevel: supported[name].Min, MaxLevel: supported[name].Max}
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
	rest.WriteJSON(w, http.StatusOK, api.FeatureLevels{Offset: img.EndOffset(), Features: describeFeatures(levelsOf(img))})
	return nil
}

// parseLevels returns the levels of a request as numbers.
func parseLevels(requested api.RequestedLevels) (map[string]int16, *rest.Problem) {
	const notARelease = `The value of %s in features must be a level, or a known release in quotes, such as "4.3".`

	levels := map[string]int16{}
	for _, name := range slices.Sorted(maps.Keys(requested)) {
		takesRelease := name == records.FeatureMetadataVersion
		if release, isString := requested[name].(string); isString && takesRelease {
			level, err := records.ParseMetadataVersion(release)
			if err != nil {
				return nil, rest.BadRequest(notARelease, rest.Quoted(name))
			}
			levels[name] = int16(level)
			continue
		}

		// A null is refused too. As level 0, it would turn the feature off.
		number, _ := requested[name].(json.Number)
		level, err := strconv.ParseInt(number.String(), 10, 16)
		if err != nil && takesRelease {
			return nil, rest.BadRequest(notARelease, rest.Quoted(name))
		}
		if err != nil {
			return nil, rest.BadRequest("The value of %s in features must be an integer of 16 bits.", rest.Quoted(name))
		}
		levels[name] = int16(level)
	}
	return levels, nil
}

// patchFeatures changes the levels of features, all or nothing.
func (s *Server) patchFeatures(r *changeRequest, body api.PatchFeaturesRequest) (api.ChangedFeatures, error) {
	if len(body.Features) == 0 {
		return api.ChangedFeatures{}, rest.BadRequest("The request names no feature; add a level to the field features.")
	}
	levels, p := parseLevels(body.Features)
	if p != nil {
		return api.ChangedFeatures{}, p
	}

	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.SetVersion(updateFeaturesVersion)
	before := levelsOf(s.config.Controller.Image())
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		level := levels[name]
		update := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: level, UpgradeType: featureUpgrade}
		if 0 <= level && level < before[name] {
			if !isTrue(body.AllowDowngrade) {
				return api.ChangedFeatures{}, rest.KafkaProblem(kerr.InvalidUpdateVersion, fmt.Sprintf(
					"Feature %s has level %d, so %d is a downgrade; add the field allowDowngrade.", rest.Quoted(name), before[name], level))
			}
			update.UpgradeType = featureDowngrade
		}
		req.FeatureUpdates = append(req.FeatureUpdates, update)
	}

	outcome, err := s.handle(r, req)
	if err != nil {
		return api.ChangedFeatures{}, err
	}
	updated := outcome.Kafka.(*kmsg.UpdateFeaturesResponse)
	if err := rest.KafkaError(updated.ErrorCode, updated.ErrorMessage); err != nil {
		return api.ChangedFeatures{}, err
	}

	// Kafka's response has no offset. But the change is committed, so the present image contains it.
	img := s.config.Controller.Image()
	after := levelsOf(img)
	if r.validateOnly {
		maps.Copy(after, levels)
		after[records.FeatureKRaftVersion] = img.KRaftVersion() // No request changes it.
	}
	judgement := r.judged(func() []risks.Risk {
		return append(risks.OfFeatures(levelsOf(img), levels), s.featureGuaranteeRisks(r, outcome)...)
	})
	features := api.FeatureLevels{Offset: img.EndOffset(), Features: describeFeatures(after)}
	return api.ChangedFeatures{FeatureLevels: features, Validation: judgement}, nil
}
