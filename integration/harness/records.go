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
	key, ok := records.ParseKey(typeName)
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
