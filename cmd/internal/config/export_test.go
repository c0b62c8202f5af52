package config

var TopicDefaults = topicDefaults

// Derived returns the settings without the text that they came from.
func (s Settings) Derived() Settings {
	s.Properties, s.inputs = nil, inputs{}
	return s
}
