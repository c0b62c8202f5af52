package rest

// This file parses the bodies that clients of the original YAKt send. That program, written in Python, had the same
// fourteen routes, and wrapped the fields of each change in an *envelope*:
//
//	{"type": "metadata", "name": "TopicRecord", "fields": {"topicUUID": "", "name": "orders"}}
//
// Its clients fill in templates. So they write numbers as strings, leave unused fields empty, and send fields that only
// the server can decide. Only an envelope gets that leniency. httpapi/classic_original.go says what each route does with the fields.

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
)

// envelope is the outer object of such a body. Only Fields counts, because the route determines the type of the record.
type envelope struct {
	Type      *string         `json:"type"`
	Name      *string         `json:"name"`
	Fields    json.RawMessage `json:"fields"`
	Timestamp json.RawMessage `json:"timestamp"`
}

// IsEnvelope reports whether a body is an object with the member "fields", which no flat body has.
func IsEnvelope(body []byte) bool {
	var members map[string]json.RawMessage
	err := json.Unmarshal(body, &members)
	return err == nil && members["fields"] != nil
}

// ParseEnvelope is ParseBody for the fields inside an envelope.
func ParseEnvelope(body []byte, into any, ignored []string) *Problem {
	var outer envelope
	if p := ParseBody(body, &outer); p != nil {
		return p
	}
	if len(outer.Fields) == 0 || outer.Fields[0] != '{' {
		return BadRequest("The value of \"fields\" must be a JSON object, in braces.")
	}

	fields := newBodyFields(into)
	return fields.fill(outer.Fields, func(name string, value json.RawMessage) *Problem {
		// The original adds a timestamp to each record, so a client that sends a record back has one.
		if name == "timestamp" || slices.Contains(ignored, name) {
			return nil
		}
		if field, known := fields.byName[name]; known {
			value = normalized(value, field.Type())
		}
		return fields.set(name, value)
	})
}

// normalized returns a value from an envelope as a flat body would have it, for a field of the given type. It leaves a
// value that does not fit unchanged, so that the refusal quotes what the client has sent.
func normalized(value json.RawMessage, fieldType reflect.Type) json.RawMessage {
	if canBeNil(fieldType) && string(value) == `""` {
		return json.RawMessage("null")
	}

	switch fieldType.Kind() {
	case reflect.Pointer:
		return normalized(value, fieldType.Elem())

	case reflect.Int16, reflect.Int32, reflect.Uint16:
		var text string
		if json.Unmarshal(value, &text) != nil {
			return value
		}
		if number, err := strconv.ParseInt(text, 10, 64); err == nil {
			return MustEncode(number)
		}

	case reflect.Slice:
		var elements []json.RawMessage
		if json.Unmarshal(value, &elements) != nil {
			return value
		}
		if len(elements) == 0 {
			return json.RawMessage("null")
		}
		for i, element := range elements {
			elements[i] = normalized(element, fieldType.Elem())
		}
		return MustEncode(elements)
	}
	return value
}
