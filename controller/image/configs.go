package image

// This file stores the dynamic configs (KIP-226) as the texts that the records have. A resource is whatever can have
// configs, such as a topic. Package configs knows their types and defaults.

import (
	"iter"
	"slices"
	"strings"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// The types of resources that have configs, with their numbers in Kafka's protocol.
const (
	ConfigTopic int8 = 2
	// ConfigBroker is a broker. The name of the resource is the broker's id, or "" for all brokers.
	ConfigBroker int8 = 4
	// ConfigLogger stands for the loggers of one process (KIP-412). The image never has their configs.
	ConfigLogger        int8 = 8
	ConfigClientMetrics int8 = 16
	ConfigGroup         int8 = 32
)

// resourceConfigs holds the configs of one resource.
type resourceConfigs struct {
	// owner marks the edit that may change the entries in place, see package cow.
	owner *cow.Owner
	// name is the name of the resource.
	name string
	// entries are sorted by name. There is at least one.
	entries configEntries
}

type configEntries []configEntry

type configEntry struct{ name, value string }

// find returns the position of a config among the entries. If it is not set, that is the position where it belongs.
func (entries configEntries) find(name string) (at int, found bool) {
	return slices.BinarySearchFunc(entries, name, func(e configEntry, name string) int {
		return strings.Compare(e.name, name)
	})
}

// configKey returns the key of a resource in Image.configs: one byte for the type, and then the name.
func configKey(resourceType int8, name string) string {
	var buf [keyBufferSize]byte
	key := append(buf[:0], byte(resourceType))
	key = append(key, name...)
	return string(key)
}

// configsOf returns the configs of a resource, by name. It is not inlined for the same reason as eachBroker: the key would
// move to the heap.
//
//go:noinline
func (i *Image) configsOf(resourceType int8, resourceName string) configEntries {
	r, ok := cow.Get(&i.configs, configKey(resourceType, resourceName))
	if !ok {
		return nil
	}
	return r.entries
}

// Config returns the value of one key of a resource, or false if it is not set. It does not look
// for defaults, not even in other resources.
func (i *Image) Config(resourceType int8, resourceName, key string) (string, bool) {
	entries := i.configsOf(resourceType, resourceName)
	at, ok := entries.find(key)
	if !ok {
		return "", false
	}
	return entries[at].value, true
}

// Configs iterates over the keys and values of a resource, by key.
func (i *Image) Configs(resourceType int8, resourceName string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, e := range i.configsOf(resourceType, resourceName) {
			if !yield(e.name, e.value) {
				return
			}
		}
	}
}

// ConfigsFrom is Configs without the keys that sort before first. Skipping them takes a binary search.
func (i *Image) ConfigsFrom(resourceType int8, resourceName, first string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		entries := i.configsOf(resourceType, resourceName)
		at, _ := entries.find(first)
		for _, e := range entries[at:] {
			if !yield(e.name, e.value) {
				return
			}
		}
	}
}

// NumConfigs returns the number of keys that a resource has.
func (i *Image) NumConfigs(resourceType int8, resourceName string) int {
	return len(i.configsOf(resourceType, resourceName))
}

// ConfigResources iterates over the names of the resources of one type that have configs, by name.
func (i *Image) ConfigResources(resourceType int8) iter.Seq[string] {
	return func(yield func(string) bool) {
		cow.ScanFrom(&i.configs, configKey(resourceType, ""), func(key string, r *resourceConfigs) bool {
			if key[0] != byte(resourceType) {
				return false // The resources of the next type begin.
			}
			return yield(r.name)
		})
	}
}

// replayConfig sets a config, or removes it if the record has no value. It accepts the removal of one that is not set.
func (e *Edit) replayConfig(o *cow.Owner, r *records.Config) {
	key := configKey(r.ResourceType, r.ResourceName)
	if r.Value == nil {
		e.removeConfig(o, key, r.Name)
		return
	}

	entry := configEntry{name: r.Name, value: *r.Value}
	resource, ok := cow.Get(&e.head.configs, key)
	if !ok {
		cow.Set(&e.head.configs, o, key, &resourceConfigs{owner: o, name: r.ResourceName, entries: []configEntry{entry}})
		return
	}

	resource = e.makeConfigsWritable(o, key, resource)
	at, found := resource.entries.find(entry.name)
	if found {
		resource.entries[at].value = entry.value
	} else {
		resource.entries = slices.Insert(resource.entries, at, entry)
	}
}

// removeConfig removes a config from the resource with a configKey. With its last config, the resource leaves the image.
func (e *Edit) removeConfig(o *cow.Owner, key, name string) {
	resource, ok := cow.Get(&e.head.configs, key)
	if !ok {
		return
	}
	at, found := resource.entries.find(name)
	if !found {
		return
	}

	if len(resource.entries) == 1 {
		cow.Delete(&e.head.configs, o, key)
		return
	}
	resource = e.makeConfigsWritable(o, key, resource)
	resource.entries = slices.Delete(resource.entries, at, at+1)
}

// makeConfigsWritable returns the configs of a resource for changes in place. If an image shares them, it puts a copy
// into the head.
func (e *Edit) makeConfigsWritable(o *cow.Owner, key string, resource *resourceConfigs) *resourceConfigs {
	if resource.owner == o {
		return resource
	}
	own := &resourceConfigs{owner: o, name: resource.name, entries: slices.Clone(resource.entries)}
	cow.Set(&e.head.configs, o, key, own)
	return own
}
