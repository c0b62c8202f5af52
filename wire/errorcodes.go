package wire

// This file finds the error codes in a response, so that the metrics can count them. A response can have a code
// of its own, and one in each element of its lists, such as topics and their partitions. kmsg has a type for
// each response, but no method that lists its codes. So reflection looks for the fields named ErrorCode, once
// for each API. Each response is then read by the indexes of those fields.

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/reply"
)

// noField is the value of errorFields.code for a struct without an error code of its own.
const noField = -1

// These say how deep the search goes into the nested lists of a response.
const (
	// topicDepth reaches the elements of the response's own lists, such as topics.
	topicDepth = 1
	// partitionDepth also reaches the lists within those elements, such as partitions.
	partitionDepth = 2
)

// errorCodes knows where the responses of one API have their error codes.
type errorCodes struct {
	// responseType is kmsg's type for the response, which is a pointer to a struct.
	responseType reflect.Type
	// fields has the places of the codes in that struct.
	fields errorFields
}

// errorFields says where one type of struct has error codes.
type errorFields struct {
	// code is the index of the field ErrorCode, or noField.
	code int
	// lists has the fields that are lists, and whose elements contain error codes.
	lists []errorList
}

// errorList is a field that holds a slice of structs with error codes.
type errorList struct {
	// field is the index of the slice in its struct.
	field int
	// elements says where each element has error codes.
	elements errorFields
}

// errorCodesOf returns where the responses of an API have their error codes.
func errorCodesOf(key int16) *errorCodes {
	// These two responses list whole topics. The codes of all their partitions would take too long to count.
	depth := partitionDepth
	if key == int16(kmsg.Metadata) || key == int16(kmsg.DescribeTopicPartitions) {
		depth = topicDepth
	}

	responseType := reflect.TypeOf(kmsg.ResponseForKey(key))
	return &errorCodes{responseType: responseType, fields: findErrorFields(responseType.Elem(), depth)}
}

// findErrorFields searches a type of struct for error codes, and its lists down to a depth.
func findErrorFields(structType reflect.Type, depth int) errorFields {
	found := errorFields{code: noField}
	for i := range structType.NumField() {
		field := structType.Field(i)
		isErrorCode := field.Name == "ErrorCode" && field.Type.Kind() == reflect.Int16
		isList := field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct

		switch {
		case isErrorCode:
			found.code = i
		case isList && depth > 0:
			elements := findErrorFields(field.Type.Elem(), depth-1)
			if elements.hasCodes() {
				found.lists = append(found.lists, errorList{field: i, elements: elements})
			}
		}
	}
	return found
}

// hasCodes reports whether the struct has any error code, in itself or in its lists.
func (e *errorFields) hasCodes() bool { return e.code != noField || len(e.lists) > 0 }

// each calls count with each error code of a response, including 0 for success. A response of another
// type than kmsg's is only counted if it is one of package reply.
func (c *errorCodes) each(resp kmsg.Response, count func(code int16)) {
	switch resp := resp.(type) {
	case reply.Encoded:
		resp.EachErrorCode(count)
		return
	case reply.Deferred:
		resp.EachErrorCode(count)
		return
	}

	pointer := reflect.ValueOf(resp)
	if pointer.Type() == c.responseType && !pointer.IsNil() {
		c.fields.visit(pointer.Elem(), count)
	}
}

// visit calls count with each error code in a struct of the type that e describes, and in its lists.
func (e *errorFields) visit(value reflect.Value, count func(code int16)) {
	if e.code != noField {
		code := value.Field(e.code).Int()
		count(int16(code))
	}

	for i := range e.lists {
		list := &e.lists[i]
		slice := value.Field(list.field)
		for j := range slice.Len() {
			list.elements.visit(slice.Index(j), count)
		}
	}
}
