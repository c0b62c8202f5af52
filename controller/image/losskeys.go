package image

// This file converts the three stored keys about losses of metadata. Their replay decodes them once, because each fetch and
// each election asks for them. Package stored has all other keys.

import (
	"encoding/json"

	"yakt/records"
)

// losses has the values of those keys. It is immutable. A field is nil if its key is missing or invalid.
type losses struct {
	restore *Restore
	loss    *Loss
	lineage *Lineage
}

// replayLosses decodes a config if it is one of those keys.
func (e *Edit) replayLosses(r *records.Config) {
	if r.ResourceType != ConfigBroker || r.ResourceName != OwnResource {
		return
	}

	var next losses
	if e.head.losses != nil {
		next = *e.head.losses
	}
	switch r.Name {
	case RestoreKey:
		next.restore = ownValue[Restore](r)
	case LossKey:
		next.loss = ownValue[Loss](r)
	case LineageKey:
		next.lineage = ownValue[Lineage](r)
	default:
		return
	}
	e.head.losses = new(next)
}

// ownValue decodes the JSON of a record. It returns nil if that is invalid, or if the record deletes its key.
func ownValue[T any](r *records.Config) *T {
	value := new(T)
	if r.Value == nil || json.Unmarshal([]byte(*r.Value), value) != nil {
		return nil
	}
	return value
}

// ownRecord returns the record that stores a value for ownValue, or that deletes the stored one if value is nil.
func ownRecord[T any](key string, value *T) *records.Config {
	record := &records.Config{ResourceType: ConfigBroker, ResourceName: OwnResource, Name: key}
	if value != nil {
		text, _ := json.Marshal(value) // Numbers always encode.
		record.Value = new(string(text))
	}
	return record
}
