package api

// FeatureLevel is one feature of the cluster.
type FeatureLevel struct {
	Name     string `json:"name"`
	Level    int16  `json:"level" doc:"The cluster's finalized level. 0 means that the feature is off."`
	Release  string `json:"release,omitempty" doc:"The name of that level, such as 4.3-IV0. Only metadata.version has one."`
	MinLevel int16  `json:"minLevel" doc:"The lowest level that this controller supports."`
	MaxLevel int16  `json:"maxLevel" doc:"The highest level that this controller supports. Brokers may support less."`
}

// FeatureLevels is the response to GET /v1/features.
type FeatureLevels struct {
	Offset   int64          `json:"offset" doc:"The response shows the metadata up to this offset."`
	Features []FeatureLevel `json:"features" doc:"All features, sorted by name. After a change, they have their new levels."`
}

// RequestedLevels has levels by the name of their feature: integers, or for metadata.version also a release as a string.
type RequestedLevels map[string]any

// PatchFeaturesRequest is the body of PATCH /v1/features.
type PatchFeaturesRequest struct {
	Features       RequestedLevels `json:"features" doc:"The new levels by name; 0 turns a feature off. metadata.version may also be a release, such as the string 4.3 or 4.3-IV0."`
	AllowDowngrade *bool           `json:"allowDowngrade" doc:"Unless this is true, no level may fall. A downgrade that would delete metadata is always refused."`
}

// ChangedFeatures is the response to PATCH /v1/features.
type ChangedFeatures struct {
	FeatureLevels
	Validation
}
