package image

// This file has the names of Kafka's own topics, and the rules for the names of all topics. They follow Kafka's class Topic.

import (
	"fmt"
	"slices"
	"strings"
)

// MetadataTopic is the name of the metadata log. An image never has a topic with this name.
const MetadataTopic = "__cluster_metadata"

// These are the topics that brokers create for themselves when they first need them.
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
	ShareGroupsTopic  = "__share_group_state"
	// RemoteLogTopic belongs to tiered storage. Kafka does not flag it as internal.
	RemoteLogTopic = "__remote_log_metadata"
)

// InternalTopic reports whether Kafka uses the topic itself. Clients see this as a flag.
func InternalTopic(name string) bool {
	return strings.HasPrefix(name, "__") && slices.Contains(InternalTopics(), name)
}

// BrokersOwnTopic reports whether brokers create the topic for themselves, even if Kafka does not flag it as internal.
func BrokersOwnTopic(name string) bool { return InternalTopic(name) || name == RemoteLogTopic }

// InternalTopics returns the names of the topics that Kafka uses itself.
func InternalTopics() []string {
	return []string{OffsetsTopic, TransactionsTopic, ShareGroupsTopic}
}

// maxTopicName is the longest name in bytes. The name of a partition's directory is longer by
// "-<partition>".
const maxTopicName = 249

// CheckTopicName returns an error if the name is not allowed. The error does not contain a name
// that is too long.
func CheckTopicName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("it is empty")
	case name == "." || name == "..":
		return fmt.Errorf("%q would name a directory", name)
	case len(name) > maxTopicName:
		return fmt.Errorf("it has %d bytes; at most %d are allowed", len(name), maxTopicName)
	case strings.ContainsFunc(name, func(r rune) bool { return !allowedInTopicName(r) }):
		return fmt.Errorf("%q has characters other than ASCII letters, digits, '.', '_' and '-'", name)
	}
	return nil
}

func allowedInTopicName(r rune) bool {
	switch {
	case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
		return true
	case r == '.', r == '_', r == '-':
		return true
	}
	return false
}
