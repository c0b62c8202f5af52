package oddrequests

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// oddCase is one request to send: a version of an API with an odd value in one field.
type oddCase struct {
	key, version int16
	change       change
	// forwarded is set if the request travels inside an Envelope.
	forwarded bool
}

// change is an odd value for one field.
type change struct {
	field field
	value oddValue
}

func (c change) String() string { return c.field.name + " " + c.value.name }

// field is a place in a request. Within a list, it is in the first element.
type field struct {
	// name is the path for people, such as Topics.Configs.Name.
	name string
	// path has the index of the field in each struct on the way.
	path []int
	// element is set if the place is the first element of that field, which is a list of plain values.
	element bool
	// kind is the Go type of the place.
	kind reflect.Type
}

// allCases returns each combination for the served APIs, in a fixed order. Many name a field that their
// version lacks, and are skipped when they are encoded.
func allCases(served []kmsg.ApiVersionsResponseApiKey) []oddCase {
	var all []oddCase
	for _, api := range served {
		changes := changesOf(api.ApiKey)
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			for _, change := range changes {
				all = append(all, oddCase{api.ApiKey, version, change, false}, oddCase{api.ApiKey, version, change, true})
			}
		}
	}
	return all
}

// changesOf returns each odd value for each field of an API.
func changesOf(key int16) []change {
	var all []change
	for _, f := range fieldsOf(reflect.TypeOf(kmsg.RequestForKey(key)).Elem(), field{}) {
		for _, value := range oddValuesFor(f) {
			all = append(all, change{f, value})
		}
	}
	return all
}

var tagsType = reflect.TypeFor[kmsg.Tags]()

// fieldsOf returns the fields of a struct and of all structs within it.
func fieldsOf(parentType reflect.Type, parent field) []field {
	var all []field
	for i := range parentType.NumField() {
		declared := parentType.Field(i)
		if declared.Name == "Version" { // it is part of the header
			continue
		}

		f := field{name: declared.Name, path: append(slices.Clone(parent.path), i), kind: declared.Type}
		if parent.name != "" {
			f.name = parent.name + "." + declared.Name
		}
		all = append(all, f)

		inner := declared.Type
		isList := inner.Kind() == reflect.Slice && inner != bytesType
		if isList || inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case inner.Kind() == reflect.Struct && inner != tagsType:
			all = append(all, fieldsOf(inner, f)...)
		case isList:
			all = append(all, field{name: fmt.Sprint(f.name, "[0]"), path: f.path, element: true, kind: inner})
		}
	}
	return all
}

// in returns the place of the field in a request. It creates the elements that are missing on the way.
func (f field) in(req kmsg.Request) reflect.Value {
	place := reflect.ValueOf(req)
	for _, index := range f.path {
		place = firstOf(place).Field(index)
	}
	if f.element {
		return firstOf(place)
	}
	return place
}

// firstOf returns the first element of a list, or what a pointer points to. Other values are their own.
func firstOf(v reflect.Value) reflect.Value {
	switch v.Kind() {
	case reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		return v.Index(0)
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		return v.Elem()
	}
	return v
}
