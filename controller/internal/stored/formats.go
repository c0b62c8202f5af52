package stored

// This file has the formats that several keys share. The format of a single type stands beside that type.

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// format converts between a value or a subject and its stored text.
type format[T any] struct {
	encode func(T) string
	decode func(string) (_ T, valid bool)
}

var (
	brokerID = number[int32]()

	plainText = &format[string]{
		encode: func(text string) string { return text },
		decode: func(text string) (string, bool) { return text, true },
	}

	// flag has no text for false, which is the absence of the key.
	flag = &format[bool]{
		encode: func(bool) string { return "true" },
		decode: func(string) (bool, bool) { return true, true },
	}

	positive = &format[int]{
		encode: strconv.Itoa,
		decode: func(text string) (int, bool) {
			n, err := strconv.Atoi(text)
			return n, err == nil && n > 0
		},
	}

	topicID = &format[records.UUID]{
		encode: records.UUID.String,
		decode: func(text string) (records.UUID, bool) {
			id, err := records.ParseUUID(text)
			return id, err == nil
		},
	}

	// partitionKey is TOPICID.PARTITION.
	partitionKey = &format[image.PartitionKey]{
		encode: func(at image.PartitionKey) string { return fmt.Sprintf("%s.%d", at.Topic, at.ID) },
		decode: func(text string) (at image.PartitionKey, valid bool) {
			topic, partition, _ := strings.Cut(text, ".")
			at.Topic, valid = topicID.decode(topic)
			return at, valid && scan(partition, "%d", &at.ID)
		},
	}
)

// number is a decimal integer. Its decoder ignores any further parts, which a later release may add.
func number[T int | int32 | int64]() *format[T] {
	return &format[T]{
		encode: func(n T) string { return strconv.FormatInt(int64(n), 10) },
		decode: func(text string) (T, bool) {
			first, _, _ := strings.Cut(text, " ")
			n, err := strconv.ParseInt(first, 10, 64)
			return T(n), err == nil && int64(T(n)) == n
		},
	}
}

// fields is a struct in a layout of package fmt. pointers returns the fields in their stored order.
func fields[T any](layout string, pointers func(*T) []any) *format[T] {
	return &format[T]{
		encode: func(value T) string {
			var parts []any
			for _, pointer := range pointers(&value) {
				parts = append(parts, reflect.ValueOf(pointer).Elem().Interface())
			}
			return fmt.Sprintf(layout, parts...)
		},
		decode: func(text string) (value T, valid bool) {
			valid = scan(text, layout, pointers(&value)...)
			return value, valid
		},
	}
}

// pair is a struct of two words. Unlike with fields, either may be empty.
func pair[T any](pointers func(*T) (a, b *string)) *format[T] {
	return &format[T]{
		encode: func(value T) string {
			a, b := pointers(&value)
			return *a + " " + *b
		},
		decode: func(text string) (value T, valid bool) {
			a, b := pointers(&value)
			*a, *b, _ = strings.Cut(text, " ")
			return value, true
		},
	}
}

// scan is fmt.Sscanf, and reports whether it has read all values.
func scan(text, layout string, into ...any) bool {
	_, err := fmt.Sscanf(text, layout, into...)
	return err == nil
}
