package rest

// This file parses the body of a request into a struct. It is stricter than encoding/json, which ignores unknown
// fields, hides repeated ones, and leaves a zero for a missing one. Each refusal names the field and what it must be.

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"unicode/utf8"
)

// ParseBody reads a JSON object into the struct that into points to, by the struct's json tags. It refuses unknown and
// repeated fields, because the sender expects an effect from them. A field is optional if it can be nil,
// or has the option omitempty. If the struct has no fields, the body may be empty.
func ParseBody(body []byte, into any) *Problem {
	fields := newBodyFields(into)
	hasFields := len(fields.names) > 0

	trimmed := bytes.TrimSpace(body)
	if len(trimmed) == 0 {
		if !hasFields {
			return nil
		}
		return BadRequest("The body is missing; send a JSON object with %s.", strings.Join(fields.names, ", "))
	}
	if !utf8.Valid(body) {
		return BadRequest("The body is not valid text; encode it as UTF-8.")
	}

	// If the body is in another format, such as a form, the names of the fields help more than a syntax error.
	inOtherFormat := trimmed[0] != '{' && !json.Valid(body)
	if hasFields && inOtherFormat {
		return BadRequest("The body is not valid JSON; send a JSON object with %s.", strings.Join(fields.names, ", "))
	}

	return fields.fill(body, fields.set)
}

// bodyFields fills the fields of a struct from the members of a JSON object.
type bodyFields struct {
	// names has the JSON names of the fields, in the order of the struct.
	names []string
	// byName has the fields themselves, by their JSON names.
	byName map[string]reflect.Value
	// optional has the names of the fields that may be missing.
	optional map[string]bool
	// filled has the names of the fields that have got a value other than null. A null counts as an omitted field, so
	// the field may still follow with a value. Nothing that the sender has asked for is lost that way.
	filled map[string]bool
}

// newBodyFields prepares to fill the struct that into points to.
func newBodyFields(into any) *bodyFields {
	target := reflect.ValueOf(into).Elem()
	fields := &bodyFields{byName: map[string]reflect.Value{}, optional: map[string]bool{}, filled: map[string]bool{}}
	for i := range target.NumField() {
		name, _, _ := strings.Cut(target.Type().Field(i).Tag.Get("json"), ",")
		fields.byName[name] = target.Field(i)
		fields.optional[name] = isOptional(target.Type().Field(i))
		fields.names = append(fields.names, name)
	}
	return fields
}

// fill passes each member of a JSON object to set, and then checks that no required field is missing.
func (f *bodyFields) fill(object []byte, set func(name string, value json.RawMessage) *Problem) *Problem {
	if p := eachMember(object, set); p != nil {
		return p
	}
	return f.checkComplete()
}

// set stores one member of the object in its field.
func (f *bodyFields) set(name string, value json.RawMessage) *Problem {
	field, known := f.byName[name]
	if !known {
		return BadRequest("Unknown field %s; %s.", Quoted(name), AcceptedNames("field", f.names))
	}
	if f.filled[name] {
		return BadRequest("The field %s occurs twice; give it once.", name)
	}

	if string(value) == "null" && f.optional[name] {
		return nil
	}
	f.filled[name] = true
	return parseValue("The field "+name, name, value, field)
}

// checkComplete returns a problem if a required field has got no value.
func (f *bodyFields) checkComplete() *Problem {
	for _, name := range f.names {
		if !f.filled[name] && !f.optional[name] {
			return BadRequest("The field %s is missing; it must be %s.", name, expectedValues(f.byName[name].Type()))
		}
	}
	return nil
}

// notJSON returns the response to a body with a syntax error.
func notJSON(err error) *Problem { return BadRequest("The body is not valid JSON: %v.", err) }

// eachMember calls visit for each member of a JSON object, in order, until it returns a problem. Unlike a map that
// encoding/json fills, that shows repeated names.
func eachMember(text []byte, visit func(name string, value json.RawMessage) *Problem) *Problem {
	if !json.Valid(text) {
		syntaxErr := json.Unmarshal(text, new(any)) // json.Valid does not say what is wrong.
		return notJSON(syntaxErr)
	}

	decoder := json.NewDecoder(bytes.NewReader(text))
	first, err := decoder.Token()
	if err != nil || first != json.Delim('{') {
		return BadRequest("The body must be a JSON object, in braces.")
	}

	for decoder.More() {
		name, err := decoder.Token()
		if err != nil {
			return notJSON(err)
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return notJSON(err)
		}
		if p := visit(name.(string), value); p != nil {
			return p
		}
	}
	return nil
}

// isOptional reports whether a body may omit a field, or give it as null.
func isOptional(field reflect.StructField) bool {
	return canBeNil(field.Type) || strings.HasSuffix(field.Tag.Get("json"), ",omitempty")
}
