package query

// This file hides secrets. Only brokers need the secrets of the cluster, and they read the metadata log. All other output
// leaves them out: HTTP, DescribeConfigs and `yakt dump`.

import (
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// redacted replaces a secret string. Secret bytes become empty.
const redacted = "redacted"

// PublicConfig returns the value of a config, or "redacted" if it may be secret. kind is the type of its resource.
func PublicConfig(kind int8, name, value string) string {
	if !IsPublicConfig(kind, name) {
		return redacted
	}
	return value
}

// IsPublicConfig reports whether a config is known to be no secret. Configs of brokers can be passwords and keys. Those of
// plug-ins can have any name, so unknown configs stay hidden.
func IsPublicConfig(kind int8, name string) bool {
	public := false
	switch kind {
	case image.ConfigTopic:
		_, inKafka4 := configs.Topic(name)
		_, inKafka39 := configs.TopicInKafka39(name)
		public = inKafka4 || inKafka39
	case image.ConfigBroker:
		public = !configs.BrokerSensitive(name)
	case image.ConfigClientMetrics:
		_, public = configs.ClientMetrics(name)
	case image.ConfigGroup:
		_, public = configs.Group(name)
	}
	return public
}

// WithoutSecrets returns the record itself, or a copy without its secrets.
func WithoutSecrets(r records.Record) records.Record {
	switch r := r.(type) {
	case *records.UserScramCredential:
		public := *r
		public.Salt = nil
		public.StoredKey = nil
		public.ServerKey = nil
		return &public

	case *records.Config:
		if r.Value == nil {
			return r // The record removes the config.
		}
		shown := PublicConfig(r.ResourceType, r.Name, *r.Value)
		if shown == *r.Value {
			return r
		}
		public := *r
		public.Value = new(shown)
		return &public
	}

	// No other record has a secret. That of a delegation token is computed from a config, and is not in its record.
	return r
}
