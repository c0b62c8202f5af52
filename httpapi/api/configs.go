package api

// DynamicConfigs has the stored configs of one broker, or the defaults of all.
type DynamicConfigs struct {
	Configs map[string]string `json:"configs" doc:"The stored configs by name. Sensitive and unknown configs have the value redacted."`
	Offset  int64             `json:"offset" doc:"The response shows the metadata up to this offset."`
}

// PatchConfigsRequest is the body of a PATCH of those configs.
type PatchConfigsRequest struct {
	Configs ConfigValues `json:"configs" doc:"Configs to set. The value null removes one, and all others stay."`
}

// ChangedConfigs is the response to that PATCH.
type ChangedConfigs struct {
	// Offset must come first: a node that forwards the response reads only its beginning.
	Offset  int64             `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Configs map[string]string `json:"configs" nullable:"true" doc:"All stored configs after the change, with secrets redacted. Null if the caller lacks DescribeConfigs."`

	Warnings []string `json:"warnings,omitempty" doc:"Why some of the saved configs have no effect. Missing if no reason is known."`
	Validation
}

// DeletedConfig is the response to the deletion of one config.
type DeletedConfig struct {
	Deleted map[string]string `json:"deleted" nullable:"true" doc:"The config with the value that it had when the request arrived, redacted if secret. Empty if it was not set, and null if the caller lacks DescribeConfigs."`
	Offset  int64             `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Validation
}
