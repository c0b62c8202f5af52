package oddrequests

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// oddValue is one way to make a field odd.
type oddValue struct {
	name string
	set  func(r *request, place reflect.Value)
}

// oddText is a string with a name that is short enough to print.
type oddText struct{ name, text string }

// noHostNames are odd strings that cannot lead to another machine. A controller connects to the
// listeners that it is told of. The empty host is the test's own machine, and the others are too long
// to be looked up.
var noHostNames = []oddText{
	{"empty", ""},
	{"of 32767 bytes", strings.Repeat("a", math.MaxInt16)},
	{"of 32767 bytes that grow when quoted", strings.Repeat("\x01", math.MaxInt16)},
	{"of 10922 euro signs", strings.Repeat("€", math.MaxInt16/3)},
	{"of 32768 bytes", strings.Repeat("a", math.MaxInt16+1)},
	{"of 100000 bytes", strings.Repeat("a", 100_000)},
	{"of 20000 bytes that are not UTF-8", strings.Repeat("\xff", 20_000)},
}

var oddTexts = append([]oddText{
	{"in Latin-1", "caf\xe9"},
	{"with control characters", "a\x00\n\x1b[2J"},
	{"with punctuation", `%s*:,="<default>"/../[(`},
	{"that is a huge number", "99999999999999999999"},
	{"that is a negative number", "-1"},
}, noHostNames...)

var bytesType = reflect.TypeFor[[]byte]()

// oddValuesFor returns the odd values of a field.
func oddValuesFor(f field) []oddValue {
	switch {
	case f.name == "Listeners.Host":
		return stringValues(noHostNames)
	case f.name == "Listeners.Port": // any other port could belong to somebody else
		return []oddValue{zero("0")}
	case f.kind == tagsType:
		return tagValues
	case f.kind == bytesType:
		return bytesValues
	}

	switch f.kind.Kind() {
	case reflect.String:
		return stringValues(oddTexts)
	case reflect.Pointer:
		if f.kind.Elem().Kind() == reflect.String {
			return stringValues(oddTexts)
		}
		return []oddValue{zero("null")}
	case reflect.Slice:
		return listValues
	case reflect.Array:
		return idValues
	case reflect.Bool:
		return []oddValue{{"inverted", func(_ *request, v reflect.Value) { v.SetBool(!v.Bool()) }}}
	case reflect.Float64:
		return floatValues()
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return integerValues(f.kind.Bits())
	case reflect.Struct: // its fields have their own values
		return nil
	}
	panic(fmt.Sprintf("no odd values for %s, which is a %v", f.name, f.kind))
}

func zero(name string) oddValue {
	return oddValue{name, func(_ *request, v reflect.Value) { v.SetZero() }}
}

func constant[T any](name string, value T) oddValue {
	return oddValue{name, func(_ *request, v reflect.Value) { v.Set(reflect.ValueOf(value).Convert(v.Type())) }}
}

// stringValues returns the texts and null, for strings that may be null and for those that may not.
func stringValues(texts []oddText) []oddValue {
	values := []oddValue{{"null", func(r *request, v reflect.Value) { r.setString(v, nil) }}}
	for _, odd := range texts {
		values = append(values, oddValue{odd.name, func(r *request, v reflect.Value) { r.setString(v, &odd.text) }})
	}
	return values
}

func integerValues(bits int) []oddValue {
	largest := int64(math.MaxInt64) >> (64 - bits)
	numbers := []int64{0, 1, 2, -1, -2, largest, -largest - 1}
	if bits == 8 { // these are enumerations
		numbers = append(numbers, 3, 4, 5, 6, 7, 8, 16, 32)
	}

	var values []oddValue
	for _, n := range numbers {
		values = append(values, constant(fmt.Sprint(n), n))
	}
	return values
}

func floatValues() []oddValue {
	var values []oddValue
	for _, n := range []float64{0, -1, 0.5, math.NaN(), math.Inf(1), math.MaxFloat64, math.SmallestNonzeroFloat64} {
		values = append(values, constant(fmt.Sprint(n), n))
	}
	return values
}

// idValues has the ids that Kafka reserves, and one that nothing has.
var idValues = []oddValue{
	zero("zero"),
	constant("1", [16]byte{15: 1}),
	constant("2", [16]byte{15: 2}),
	constant("unknown", [16]byte(bytes.Repeat([]byte{0xff}, 16))),
}

var bytesValues = []oddValue{
	zero("null"),
	constant("empty", []byte{}),
	constant("of one byte", []byte{0xff}),
	constant("of 100000 bytes", bytes.Repeat([]byte{0xff}, 100_000)),
}

var listValues = []oddValue{
	zero("null"),
	{"empty", func(_ *request, v reflect.Value) { v.Set(reflect.MakeSlice(v.Type(), 0, 0)) }},
	repeated(2),
	repeated(200),
	{"with an element of zeros", func(_ *request, v reflect.Value) {
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
	}},
}

func repeated(times int) oddValue {
	return oddValue{fmt.Sprint("repeated ", times, " times"), func(_ *request, v reflect.Value) {
		firstOf(v)
		once := reflect.ValueOf(v.Interface())
		for range times - 1 {
			v.Set(reflect.AppendSlice(v, once))
		}
	}}
}

var tagValues = []oddValue{
	{"with an unknown tag", func(_ *request, v reflect.Value) {
		v.Addr().Interface().(*kmsg.Tags).Set(math.MaxInt32, bytes.Repeat([]byte{0xff}, 40_000))
	}},
}
