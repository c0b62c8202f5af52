package config

// This file has the properties with their origins.

import (
	"slices"

	"yakt/cmd/internal/config/source"
)

// Values are the properties with their origins. The zero value has none.
type Values struct {
	// All has the properties in the order of their keys.
	All []source.Value
	// Warnings has what is doubtful about the properties. Each is a whole message, with its remedy.
	Warnings []string

	// list is where the properties come from. It knows the secrets that Mask has to replace.
	list *source.List
}

// NewValues returns the values of a list.
func NewValues(list *source.List) Values {
	return Values{All: list.Values(), Warnings: slices.Clone(list.Warnings), list: list}
}

// Properties returns the values in effect, by key.
func (v Values) Properties() map[string]string {
	properties := map[string]string{}
	for _, property := range v.All {
		properties[property.Key] = property.Text
	}
	return properties
}

// secretKeys returns the keys whose values came through a config provider or from a JAAS file. Those must not be shown,
// whatever the names of the keys are.
func (v Values) secretKeys() map[string]bool {
	keys := map[string]bool{}
	for _, property := range v.All {
		if property.Secret {
			keys[property.Key] = true
		}
	}
	return keys
}

// Origin returns the place that sets a key, or false if the key is not set.
func (v Values) Origin(key string) (source.Origin, bool) {
	for _, property := range v.All {
		if property.Key == key {
			return property.Origin, true
		}
	}
	return source.Origin{}, false
}

// Mask replaces the secrets from config providers in an error.
func (v Values) Mask(err error) error {
	if v.list == nil {
		return err
	}
	return v.list.Mask(err)
}
