package bounded

// This file finds out how a version of a request is encoded. kmsg's structs have the fields of all versions in their order,
// but only its generated code knows which ones a version has, and which are tagged. So each field of an empty request is
// changed in turn, and the place where the encoding changes tells. A table would go out of date with each new version.

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// layout describes the encoding of one version of a request.
type layout struct {
	// flexible says that lengths are varints, and that each struct ends with tagged fields (KIP-482).
	flexible bool
	body     field
}

// field describes the encoding of a value.
type field struct {
	kind fieldKind
	// size is the number of bytes of a fixedField.
	size int
	// parts has the untagged fields of a structField, and otherwise the one kind of value in a list or an optionalField.
	parts []field
}

type fieldKind int

const (
	fixedField fieldKind = iota
	stringField
	bytesField
	structField
	// optionalField is a byte, and then a struct unless the byte is -1.
	optionalField
	// entryList is a list whose entries count towards MaxEntries.
	entryList
	// replicaList is a list of broker ids. They take no more memory than in the request, and get no answers.
	replicaList
)

// replicaLists has the names of the fields that are a replicaList.
var replicaLists = []string{"Replicas", "NewISR"}

// unknownTags is the name of the field in which kmsg's structs keep the tagged fields that it does not know.
const unknownTags = "UnknownTags"

// layoutOf returns the layout of a request that kmsg knows. It takes some microseconds.
func layoutOf(key, version int16) layout {
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	return layout{flexible: req.IsFlexible(), body: describe(req, reflect.ValueOf(req).Elem())}
}

// describe returns the encoding of a value within req. A list must have an entry, and a pointer a target.
func describe(req kmsg.Request, value reflect.Value) field {
	switch value.Kind() {
	case reflect.String:
		return field{kind: stringField}
	case reflect.Struct:
		return field{kind: structField, parts: untaggedFields(req, value)}
	case reflect.Pointer:
		if value.Elem().Kind() == reflect.String {
			return field{kind: stringField}
		}
		return field{kind: optionalField, parts: []field{describe(req, value.Elem())}}
	case reflect.Slice:
		if value.Type().Elem().Kind() == reflect.Uint8 {
			return field{kind: bytesField}
		}
		return field{kind: entryList, parts: []field{describe(req, value.Index(0))}}
	default:
		return field{kind: fixedField, size: int(value.Type().Size())}
	}
}

// untaggedFields describes the fields of a struct within req that are encoded before its tagged fields.
func untaggedFields(req kmsg.Request, parent reflect.Value) []field {
	unchanged := req.AppendTo(nil)

	// A tagged field is left out while it has its default. So a change of any of them first shows in their number.
	tagsAt := len(unchanged)
	if tags := parent.FieldByName(unknownTags); tags.IsValid() {
		tags.Addr().Interface().(*kmsg.Tags).Set(0, nil)
		tagsAt = firstDifference(unchanged, req.AppendTo(nil))
		tags.SetZero()
	}

	var fields []field
	for declared, value := range parent.Fields() {
		isRequestVersion := declared.Name == "Version" && parent.Addr().Interface() == req
		if isRequestVersion || declared.Name == unknownTags {
			continue
		}

		original := reflect.ValueOf(value.Interface())
		change(value)
		if firstDifference(unchanged, req.AppendTo(nil)) < tagsAt {
			described := describe(req, value)
			if slices.Contains(replicaLists, declared.Name) {
				described.kind = replicaList
			}
			fields = append(fields, described)
		}
		value.Set(original)
	}
	return fields
}

// change gives a field another value than its default. A list gets one entry, and a pointer a target.
func change(value reflect.Value) {
	switch value.Kind() {
	case reflect.Bool:
		value.SetBool(!value.Bool())
	case reflect.String:
		value.SetString(value.String() + "x")
	case reflect.Float64:
		value.SetFloat(value.Float() + 1)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		value.SetUint(value.Uint() + 1)
	case reflect.Array:
		change(value.Index(0))
	case reflect.Struct:
		change(value.Field(0))
	case reflect.Pointer:
		value.Set(newDefault(value.Type().Elem()))
		if value.Elem().Kind() == reflect.String {
			change(value.Elem()) // Versions without null encode it as an empty string.
		}
	case reflect.Slice:
		value.Set(reflect.Append(value, newDefault(value.Type().Elem()).Elem()))
	default:
		value.SetInt(value.Int() + 1)
	}
}

// newDefault returns a pointer to the default value of a type.
func newDefault(t reflect.Type) reflect.Value {
	pointer := reflect.New(t)
	if t.Kind() == reflect.Struct {
		pointer.Interface().(interface{ Default() }).Default()
	}
	return pointer
}

// firstDifference returns the length of the prefix that two encodings have in common.
func firstDifference(a, b []byte) int {
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	return i
}
