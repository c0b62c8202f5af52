package httpapi

// This file parses the body of a request into a struct. It is stricter than encoding/json, which ignores unknown
// fields, hides repeated ones, and leaves a zero for a missing one. Each refusal names the field and what it must be.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"yakt/records"
)

// parseBody reads a JSON object into the struct that into points to, by the struct's json tags. It refuses unknown and
// repeated fields, because the sender expects an effect from them. Only pointers, slices and maps
// are optional, and may be null. If the struct has no fields or is an optionalBody, the body may be empty.
func parseBody(body []byte, into any) *problem {
	fields := newBodyFields(into)
	hasFields := len(fields.names) > 0

	trimmed := bytes.TrimSpace(body)
	if len(trimmed) == 0 {
		if _, mayBeEmpty := into.(optionalBody); mayBeEmpty || !hasFields {
			return nil
		}
		return badRequest("The body is missing; send a JSON object with %s.", strings.Join(fields.names, ", "))
	}
	if !utf8.Valid(body) {
		return badRequest("The body is not valid text; encode it as UTF-8.")
	}

	// If the body is in another format, such as a form, the names of the fields help more than a syntax error.
	inOtherFormat := trimmed[0] != '{' && !json.Valid(body)
	if hasFields && inOtherFormat {
		return badRequest("The body is not valid JSON; send a JSON object with %s.", strings.Join(fields.names, ", "))
	}

	return fields.fill(body, fields.set)
}

// optionalBody is a body that a request may leave out.
type optionalBody interface {
	mayBeEmpty()
}

// bodyFields fills the fields of a struct from the members of a JSON object.
type bodyFields struct {
	// names has the JSON names of the fields, in the order of the struct.
	names []string
	// byName has the fields themselves, by their JSON names.
	byName map[string]reflect.Value
	// filled has the names of the fields that have got a value other than null. A null counts as an omitted field, so
	// the field may still follow with a value. Nothing that the sender has asked for is lost that way.
	filled map[string]bool
}

// newBodyFields prepares to fill the struct that into points to.
func newBodyFields(into any) *bodyFields {
	target := reflect.ValueOf(into).Elem()
	fields := &bodyFields{byName: map[string]reflect.Value{}, filled: map[string]bool{}}
	for i := range target.NumField() {
		name, _, _ := strings.Cut(target.Type().Field(i).Tag.Get("json"), ",")
		fields.byName[name] = target.Field(i)
		fields.names = append(fields.names, name)
	}
	return fields
}

// fill passes each member of a JSON object to set, and then checks that no required field is missing.
func (f *bodyFields) fill(object []byte, set func(name string, value json.RawMessage) error) *problem {
	if err := eachMember(object, set); err != nil {
		var p *problem
		if errors.As(err, &p) {
			return p
		}
		return notJSON(err)
	}
	return f.checkComplete()
}

// set stores one member of the object in its field. The error is a *problem.
func (f *bodyFields) set(name string, value json.RawMessage) error {
	field, known := f.byName[name]
	if !known {
		return badRequest("Unknown field %s; %s.", quoted(name), acceptedNames("field", f.names))
	}
	if f.filled[name] {
		return badRequest("The field %s occurs twice; give it once.", name)
	}

	// A null needs a rule of its own, because json.Unmarshal accepts it for any type.
	if string(value) == "null" {
		if isOptional(field.Type()) {
			return nil
		}
		return wrongValue(name, field.Type(), value)
	}

	if err := json.Unmarshal(value, field.Addr().Interface()); err != nil {
		return wrongValue(name, field.Type(), value)
	}
	f.filled[name] = true
	return nil
}

// checkComplete returns a problem if a required field has got no value.
func (f *bodyFields) checkComplete() *problem {
	for _, name := range f.names {
		fieldType := f.byName[name].Type()
		if !f.filled[name] && !isOptional(fieldType) {
			return badRequest("The field %s is missing; it must be %s.", name, expectedValues(fieldType))
		}
	}
	return nil
}

// wrongValue returns the response to a value that does not fit the type of its field.
func wrongValue(name string, fieldType reflect.Type, value json.RawMessage) *problem {
	// Configs may contain secrets, and scripts write problems into their logs.
	if fieldType == reflect.TypeFor[configValues]() {
		return badRequest("The field %s must be %s.", name, expectedValues(fieldType))
	}
	return badRequest("The field %s must be %s, not %s.", name, expectedValues(fieldType), excerpt(value))
}

// notJSON returns the response to a body with a syntax error.
func notJSON(err error) *problem { return badRequest("The body is not valid JSON: %v.", err) }

// eachMember calls visit for each member of a JSON object, in order, until it returns an error. Unlike a map that
// encoding/json fills, that shows repeated names.
func eachMember(text []byte, visit func(name string, value json.RawMessage) error) error {
	if !json.Valid(text) {
		syntaxErr := json.Unmarshal(text, new(any)) // json.Valid does not say what is wrong.
		return notJSON(syntaxErr)
	}

	decoder := json.NewDecoder(bytes.NewReader(text))
	first, err := decoder.Token()
	if err != nil || first != json.Delim('{') {
		return badRequest("The body must be a JSON object, in braces.")
	}

	for decoder.More() {
		name, err := decoder.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return err
		}
		if err := visit(name.(string), value); err != nil {
			return err
		}
	}
	return nil
}

// isOptional reports whether a body may omit a field of this type, or give it as null.
func isOptional(fieldType reflect.Type) bool {
	switch fieldType.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return true
	default:
		return false
	}
}

// selfDescribing is a type of field with a parser of its own.
type selfDescribing interface {
	// expected returns the end of the sentence "The field must be …".
	expected() string
}

// expectedValues describes the JSON values that a field of this type accepts, such as "a string". It panics for a
// type that no body has so far.
func expectedValues(t reflect.Type) string {
	if described, ok := reflect.New(t).Interface().(selfDescribing); ok {
		return described.expected()
	}
	if t == reflect.TypeFor[records.UUID]() {
		return "an id of 22 characters"
	}

	switch t.Kind() {
	case reflect.Pointer:
		return expectedValues(t.Elem())
	case reflect.Bool:
		return "true or false"
	case reflect.Int16, reflect.Int32, reflect.Int64:
		return fmt.Sprintf("an integer of %d bits", t.Bits())
	case reflect.Uint16:
		return "an integer from 0 to 65535"
	case reflect.String:
		return "a string"
	}
	panic(fmt.Sprintf("httpapi: no description of %v", t))
}

// valueOr returns the value of an optional field, or the fallback if the field is nil.
func valueOr[T any](optional *T, fallback T) T {
	if optional == nil {
		return fallback
	}
	return *optional
}

// isTrue reports whether an optional flag is given and true.
func isTrue(flag *bool) bool { return flag != nil && *flag }
