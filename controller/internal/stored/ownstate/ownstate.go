// Package ownstate says where YAKt stores the state for which Kafka has no record: in the configs of a broker that does
// not exist. Every broker and Apache's controller can read such records, and ignore them.
//
// Several packages share these configs, and each describes the format of its keys:
//
//	deferred    the keys that begin with DeferredPrefix
//	lastknown   the keys that begin with RecoveryPrefix, except image.RestoreKey, image.LossKey and image.LineageKey
//	suspension  the keys that begin with SuspensionPrefix
//	minisr      the keys that begin with MinISRPrefix
//	goals       the keys that begin with GrowthPrefix, and as its State all other keys that begin with Prefix
package ownstate

import (
	"iter"
	"math"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

const (
	// BrokerID is the id of the broker whose configs hold the state. No such broker exists.
	BrokerID = math.MaxInt32
	// Resource is BrokerID as the name of a config resource.
	Resource = image.OwnResource
)

const (
	// Prefix begins each key. It names the balancer, which was the first to store anything.
	Prefix = "yakt.balance."
	// DeferredPrefix begins the keys of deferred assignments. They stand among the balancer's policies, because older
	// releases ignore an unknown key only there. Any other would wake their balancer, or show as a config.
	DeferredPrefix = Prefix + "policy.deferred."
	// RecoveryPrefix begins the keys of unclean recovery, which stand there for the same reason.
	RecoveryPrefix = Prefix + "policy.recovery."
	// SuspensionPrefix begins the keys of suspended queries, likewise.
	SuspensionPrefix = Prefix + "policy.suspended."
	// MinISRPrefix begins the keys that say which values of min.insync.replicas the controller has set, likewise.
	MinISRPrefix = Prefix + "policy.minisr."
	// GrowthPrefix begins the keys of the replication factors that the controller has chosen, likewise.
	GrowthPrefix = Prefix + "policy.growth."
)

// IsKey reports whether the key of a config belongs to the controller, and so to no broker.
func IsKey(key string) bool { return strings.HasPrefix(key, Prefix) }

// IsBalancerKey reports whether a key belongs to goals.State.
func IsBalancerKey(key string) bool { return IsKey(key) && otherPrefix(key) == "" }

// otherPrefix returns the prefix that keeps a key out of goals.State, or "".
func otherPrefix(key string) string {
	for _, prefix := range []string{DeferredPrefix, RecoveryPrefix, SuspensionPrefix, MinISRPrefix, GrowthPrefix} {
		if strings.HasPrefix(key, prefix) {
			return prefix
		}
	}
	return ""
}

// WithPrefix iterates over the keys that begin with a prefix, with their values, by key. It visits no other key,
// because another package may have stored one for each topic.
func WithPrefix(img *image.Image, prefix string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for key, value := range img.ConfigsFrom(image.ConfigBroker, Resource, prefix) {
			if !strings.HasPrefix(key, prefix) || !yield(key, value) {
				return
			}
		}
	}
}

// OfBalancer is WithPrefix for the keys of goals.State, between which the others stand.
func OfBalancer(img *image.Image) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for from := Prefix; ; {
			skipped := ""
			for key, value := range img.ConfigsFrom(image.ConfigBroker, Resource, from) {
				if !IsBalancerKey(key) {
					skipped = otherPrefix(key)
					break
				}
				if !yield(key, value) {
					return
				}
			}
			if skipped == "" {
				return
			}
			from = skipped + "\xff" // This sorts after each key with that prefix.
		}
	}
}

// Record returns the record that stores a value under a key. With nil, it deletes the key.
func Record(key string, value *string) *records.Config {
	return &records.Config{ResourceType: image.ConfigBroker, ResourceName: Resource, Name: key, Value: value}
}
