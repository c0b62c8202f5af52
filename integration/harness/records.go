package harness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"

	"yakt/records"
)

// ParseRecord returns the record that HTTP or `yakt dump` has printed as JSON. The type is Apache's
// name, such as TopicRecord. ParseRecord fails unless the record prints as the same JSON again.
func ParseRecord(typeName string, version int16, data []byte) (records.Record, error) {
	key, ok := parseKey(typeName)
	if !ok {
		return nil, fmt.Errorf("there is no record type %s", typeName)
	}
	r, err := records.UnmarshalJSON(key, version, data)
	if err != nil {
		return nil, err
	}
	printed, err := records.AppendJSON(nil, r, version)
	if err != nil {
		return nil, err
	}
	if !sameJSON(printed, data) {
		return nil, fmt.Errorf("%s is %s, but prints as %s", typeName, data, printed)
	}
	return r, nil
}

// parseKey returns the key of a record type by Apache's name.
func parseKey(name string) (records.Key, bool) {
	const keyLimit = 128 // A key takes one byte of a varint.
	for key := range records.Key(keyLimit) {
		isKnown := records.HighestVersion(key) >= 0
		if isKnown && key.String() == name {
			return key, true
		}
	}
	return 0, false
}

// sameJSON compares JSON values. Numbers are equal only if their text is.
func sameJSON(a, b []byte) bool {
	var values [2]any
	for i, text := range [][]byte{a, b} {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if d.Decode(&values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}
