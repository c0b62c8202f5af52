package config

var TopicDefaults = topicDefaults

// Derived returns the settings without the text that they came from.
func (s Settings) Derived() Settings {
	s.Properties, s.SecretProperties, s.Values, s.inputs = nil, nil, Values{}, inputs{}
	return s
}
