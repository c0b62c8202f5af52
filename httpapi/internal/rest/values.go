package rest

// This file parses the value of one field of a body. It goes through lists and maps entry by entry, so that a refusal
// names the entry, and so that it notices what encoding/json would accept silently: a null in a list, which would become
// broker 0, and a repeated name in an object.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"yakt/records"
)

// parseValue stores a JSON value in target. subject names the value at the beginning of a sentence, such as "The field acls",
// and name does so for the entries of a list or a map, such as "acls".
func parseValue(subject, name string, value json.RawMessage, target reflect.Value) *Problem {
	t := target.Type()
	switch {
	case string(value) == "null": // It needs a rule of its own, because json.Unmarshal accepts it for any type.
		if canBeNil(t) {
			return nil
		}
		return wrongValue(subject, expectedValues(t), value)
	case t.Kind() == reflect.Map:
		return parseMap(subject, name, value, target)
	case t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		return parseList(subject, name, value, target)
	case t.Kind() == reflect.Struct:
		return parseEntry(subject, value, target)
	}

	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber() // A number in a field of the type any keeps all its digits.
	err := decoder.Decode(target.Addr().Interface())
	if expected, hasOwnParser := errors.AsType[MustBe](err); hasOwnParser {
		return wrongValue(subject, string(expected), value)
	}
	if err != nil {
		return wrongValue(subject, expectedValues(t), value)
	}
	return nil
}

// MustBe is the error of a type with its own method UnmarshalJSON. It ends the sentence "The field must be …".
type MustBe string

func (m MustBe) Error() string { return string(m) }

// parseList is parseValue for a slice. An empty list differs from a missing one, which is nil.
func parseList(subject, name string, value json.RawMessage, list reflect.Value) *Problem {
	var entries []json.RawMessage
	if json.Unmarshal(value, &entries) != nil {
		return wrongValue(subject, expectedValues(list.Type()), value)
	}

	list.Set(reflect.MakeSlice(list.Type(), len(entries), len(entries)))
	for i, entry := range entries {
		if p := parseValue(entrySubject(i, name), name, entry, list.Index(i)); p != nil {
			return p
		}
	}
	return nil
}

// entrySubject names the entry of a list with an index. People count from 1.
func entrySubject(index int, list string) string { return fmt.Sprintf("Entry %d of %s", index+1, list) }

// InEntry adds to a problem which entry of a list has caused it.
func InEntry(index int, list string, p *Problem) *Problem {
	return BadRequest("%s is invalid. %s", entrySubject(index, list), p.Detail)
}

// parseEntry is parseValue for a struct, which is parsed as strictly as a whole body.
func parseEntry(subject string, value json.RawMessage, target reflect.Value) *Problem {
	if value[0] != '{' {
		return wrongValue(subject, expectedValues(target.Type()), value)
	}
	fields := newBodyFields(target.Addr().Interface())
	if p := fields.fill(value, fields.set); p != nil {
		return BadRequest("%s is invalid. %s", subject, p.Detail)
	}
	return nil
}

// parseMap is parseValue for a map. Its problems quote no value: configs may contain secrets, and scripts write problems
// into their logs.
func parseMap(subject, name string, value json.RawMessage, target reflect.Value) *Problem {
	if value[0] != '{' {
		return BadRequest("%s must be %s.", subject, expectedValues(target.Type()))
	}

	target.Set(reflect.MakeMap(target.Type()))
	return eachMember(value, func(key string, value json.RawMessage) *Problem {
		if target.MapIndex(reflect.ValueOf(key)).IsValid() {
			return BadRequest("The name %s occurs twice in %s; give each name once.", Quoted(key), name)
		}
		member := reflect.New(target.Type().Elem()).Elem()
		if parseValue(subject, name, value, member) != nil {
			return BadRequest("The value of %s in %s must be %s.", Quoted(key), name, expectedValues(member.Type()))
		}
		target.SetMapIndex(reflect.ValueOf(key), member)
		return nil
	})
}

// wrongValue returns the response to a value that does not fit its type.
func wrongValue(subject, expected string, value json.RawMessage) *Problem {
	return BadRequest("%s must be %s, not %s.", subject, expected, Excerpt(value))
}

// canBeNil reports whether a value of this type may be null.
func canBeNil(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return true
	default:
		return false
	}
}

// expectedValues describes the JSON values that a type accepts, such as "a string". It panics for a type that no body has
// so far.
func expectedValues(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[records.UUID]():
		return "an id of 22 characters"
	case reflect.TypeFor[[]byte]():
		return "a string in base64"
	}

	switch t.Kind() {
	case reflect.Pointer:
		return expectedValues(t.Elem())
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
		return fmt.Sprintf("an integer of %d bits", t.Bits())
	case reflect.Uint16:
		return "an integer from 0 to 65535"
	case reflect.Float64:
		return "a number"
	case reflect.String:
		return "a string"
	case reflect.Slice:
		return "a list in which each entry is " + expectedValues(t.Elem())
	case reflect.Map:
		return `an object such as {"name": value}`
	case reflect.Struct:
		return "an object with " + strings.Join(newBodyFields(reflect.New(t).Interface()).names, ", ")
	}
	panic(fmt.Sprintf("rest: no description of %v", t))
}
