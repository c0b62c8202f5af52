package api

// NumberOrNull is null if it is unknown. A field is a pointer to it, so that it is missing unless the caller has asked for it.
type NumberOrNull = *int64

// Size is the size of a topic or a partition.
type Size struct {
	SizeBytes *NumberOrNull `json:"sizeBytes,omitempty" doc:"With include=sizes: the bytes of one copy. Null if any part is unknown."`
	DiskBytes *NumberOrNull `json:"diskBytes,omitempty" doc:"With include=sizes: the bytes of all replicas. Null if any part is unknown."`
}

// SizesOrigin is what a response says about all its sizes.
type SizesOrigin struct {
	SizesAgeMs      *NumberOrNull `json:"sizesAgeMs,omitempty" doc:"With include=sizes: the time since the brokers were asked. Null if none was."`
	WhySizesUnknown string        `json:"whySizesUnknown,omitempty" doc:"Why sizes in this response are null. Missing if none is."`
}

// AppliedConfigs has the fields that include=effectiveConfigs adds to a topic or a broker.
type AppliedConfigs struct {
	EffectiveConfigs  []AppliedConfig `json:"effectiveConfigs,omitzero" doc:"With include=effectiveConfigs: the configs that apply, by name."`
	WhyConfigsUnknown string          `json:"whyConfigsUnknown,omitempty" doc:"Which brokers have not told their configs, and why."`
}

// AppliedConfig is a config with the value that applies.
type AppliedConfig struct {
	Name string `json:"name"`
	AppliedValue
	Sensitive       bool           `json:"sensitive" doc:"If true, the value is hidden."`
	BrokersDisagree bool           `json:"brokersDisagree,omitempty" doc:"Whether the brokers apply different values. Missing if not."`
	OtherValues     []AppliedValue `json:"otherValues,omitempty" doc:"What other brokers report, if its value or source differs."`
}

// AppliedValue is one value of a config, with its origin.
type AppliedValue struct {
	Value   *string `json:"value" doc:"Null if the config is sensitive, not set, or has the source UNKNOWN."`
	Source  string  `json:"source" doc:"Kafka's name of the source, such as STATIC_BROKER_CONFIG, or UNKNOWN if no broker has told the value."`
	Brokers []int32 `json:"brokers" doc:"The brokers that report this value. Empty if it follows from the metadata alone."`
}
