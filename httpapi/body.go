package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"yakt/records"
)

const (
	// maxBodyBytes is far above the longest useful body, which lists the configs of a topic.
	maxBodyBytes = 1 << 20
	// smallBodyBytes is the size up to which a body needs no share of Config.MaxBodiesBytes. So
	// requests of the usual size never wait for large ones.
	smallBodyBytes = 4 << 10
)

// readBody reads the body of a request into memory. The caller calls release when it no longer
// needs the body.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request) (body []byte, release func(), p *problem) {
	// The recorders of tests have no deadlines. Their errors do not matter.
	deadline := http.NewResponseController(w)
	limited := http.MaxBytesReader(w, r.Body, maxBodyBytes)
	if r.ContentLength > maxBodyBytes {
		discardBody(r)
		return nil, nil, tooLarge()
	}
	release = func() {}
	body, err := io.ReadAll(io.LimitReader(limited, smallBodyBytes))
	if err == nil && len(body) == smallBodyBytes {
		size := r.ContentLength
		if size < 0 {
			size = maxBodyBytes
		}
		ctx, cancel := context.WithTimeout(r.Context(), s.config.BodyTimeout)
		defer cancel()
		if s.bodyBudget.Acquire(ctx, size) != nil {
			w.Header().Set("Connection", "close") // see below
			return nil, nil, newProblem(http.StatusServiceUnavailable,
				"Too many large requests are in progress. Nothing was changed; retry in a moment.")
		}
		release = func() { s.bodyBudget.Release(size) }
		deadline.SetReadDeadline(time.Now().Add(s.config.BodyTimeout)) // the client did not cause the wait
		all := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
		all.Write(body)
		_, err = all.ReadFrom(limited)
		body = all.Bytes()
	}
	if err != nil {
		release()
	}
	var over *http.MaxBytesError
	switch {
	case errors.As(err, &over):
		discardBody(r)
		return nil, nil, tooLarge()
	case errors.Is(err, os.ErrDeadlineExceeded):
		// The rest of the body may still arrive. The server must not read it as the next request.
		w.Header().Set("Connection", "close")
		return nil, nil, newProblem(http.StatusRequestTimeout,
			"The body did not arrive in time; check its Content-Length and the connection.")
	case err != nil:
		return nil, nil, newProblem(http.StatusBadRequest, "The body cannot be read: %v. Send the request again.", err)
	}
	// While a change is committed, the deadline would look like a closed connection.
	deadline.SetReadDeadline(time.Time{})
	// Editors on Windows begin a file with a byte order mark.
	return bytes.TrimPrefix(body, []byte("\ufeff")), release, nil
}

func tooLarge() *problem {
	return newProblem(http.StatusRequestEntityTooLarge, "The body is too large; send at most %d bytes.", maxBodyBytes)
}

// parseBody reads a JSON object into a struct, by the struct's tags. It refuses unknown and
// repeated fields, because the sender expects an effect from them. Only pointers, slices and maps
// are optional, and may be null. If the struct has no fields, the body may be empty.
func parseBody(body []byte, into any) *problem {
	target := reflect.ValueOf(into).Elem()
	fields, names := map[string]reflect.Value{}, []string(nil)
	for i := range target.NumField() {
		name := target.Type().Field(i).Tag.Get("json")
		fields[name] = target.Field(i)
		names = append(names, name)
	}
	if len(bytes.TrimSpace(body)) == 0 {
		if len(names) == 0 {
			return nil
		}
		return badRequest("The body is missing; send a JSON object with %s.", strings.Join(names, ", "))
	}
	if !utf8.Valid(body) {
		return badRequest("The body is not valid text; encode it as UTF-8.")
	}
	if bytes.TrimSpace(body)[0] != '{' && len(names) > 0 && !json.Valid(body) { // such as a form
		return badRequest("The body is not valid JSON; send a JSON object with %s.", strings.Join(names, ", "))
	}
	seen := map[string]bool{}
	err := eachMember(body, func(name string, value json.RawMessage) error {
		field, ok := fields[name]
		switch {
		case !ok:
			return badRequest("Unknown field %s; %s.", quoted(name), acceptedNames("field", names))
		case seen[name]:
			return badRequest("The field %s occurs twice; give it once.", name)
		case string(value) == "null" && isOptional(field.Type()):
			return nil
		case string(value) == "null" || json.Unmarshal(value, field.Addr().Interface()) != nil:
			return badRequest("The field %s must be %s, not %s.", name, expectedValues(field.Type()), excerpt(value))
		}
		seen[name] = true
		return nil
	})
	if p := (*problem)(nil); errors.As(err, &p) {
		return p
	}
	if err != nil {
		return notJSON(err)
	}
	for _, name := range names {
		if !seen[name] && !isOptional(fields[name].Type()) {
			return badRequest("The field %s is missing; it must be %s.", name, expectedValues(fields[name].Type()))
		}
	}
	return nil
}

func notJSON(err error) *problem { return badRequest("The body is not valid JSON: %v.", err) }

// acceptedNames returns a part of a sentence that lists the fields or parameters of a route.
func acceptedNames(kind string, names []string) string {
	if len(names) == 0 {
		return "this route accepts no " + kind + "s"
	}
	return "this route accepts " + strings.Join(names, ", ")
}

// discardBody reads more of a long body if the client wants to close the connection. net/http would
// close it at once then, and the client might lose the response.
func discardBody(r *http.Request) {
	if r.Close {
		_, _ = io.CopyN(io.Discard, r.Body, 8*maxBodyBytes)
	}
}

// eachMember calls f for each member of a JSON object, in order. encoding/json would hide
// repetitions.
func eachMember(text []byte, f func(name string, value json.RawMessage) error) error {
	if !json.Valid(text) {
		return notJSON(json.Unmarshal(text, new(any)))
	}
	d := json.NewDecoder(bytes.NewReader(text))
	if start, err := d.Token(); err != nil || start != json.Delim('{') {
		return badRequest("The body must be a JSON object, in braces.")
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return err
		}
		if err := f(name.(string), value); err != nil {
			return err
		}
	}
	return nil
}

func isOptional(field reflect.Type) bool {
	return slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, field.Kind())
}

// expectedValues describes the JSON values that a field of this type accepts.
func expectedValues(t reflect.Type) string {
	if described, ok := reflect.New(t).Interface().(interface{ expected() string }); ok {
		return described.expected()
	}
	switch {
	case t.Kind() == reflect.Pointer:
		return expectedValues(t.Elem())
	case t == reflect.TypeFor[records.UUID]():
		return "an id of 22 characters"
	}
	switch t.Kind() {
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

// excerpt returns the beginning of a value, short enough for a sentence.
func excerpt(value json.RawMessage) string {
	const most = 40
	if len(value) <= most {
		return string(value)
	}
	return strings.ToValidUTF8(string(value[:most]), "") + "…"
}

// quoted returns a name from a request in quotes.
func quoted(name string) string { return excerpt(mustEncode(name)) }

// idList is a list of broker ids. Without it, encoding/json would read a null as 0.
type idList []int32

func (*idList) expected() string { return "a list of broker ids" }

// UnmarshalJSON implements json.Unmarshaler.
func (l *idList) UnmarshalJSON(text []byte) error { return unmarshalList(text, (*[]int32)(l)) }

// uuidList is a list of directory ids.
type uuidList []records.UUID

func (*uuidList) expected() string { return "a list of directory ids of 22 characters each" }

// UnmarshalJSON implements json.Unmarshaler.
func (l *uuidList) UnmarshalJSON(text []byte) error { return unmarshalList(text, (*[]records.UUID)(l)) }

func unmarshalList[T any](text []byte, into *[]T) error {
	var elements []*T
	if err := json.Unmarshal(text, &elements); err != nil {
		return err
	}
	*into = []T{} // differs from a missing list
	for _, e := range elements {
		if e == nil {
			return errors.New("null in a list")
		}
		*into = append(*into, *e)
	}
	return nil
}

// stringMap is an object with string values and without repeated names.
type stringMap map[string]string

func (*stringMap) expected() string {
	return `an object with string values, each name once, such as {"retention.ms": "1000"}`
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *stringMap) UnmarshalJSON(text []byte) error {
	*m = stringMap{}
	return eachMember(text, func(name string, value json.RawMessage) error {
		var s *string
		if err := json.Unmarshal(value, &s); err != nil || s == nil {
			return errors.New("not a string")
		}
		if _, ok := (*m)[name]; ok {
			return errors.New("repeated name")
		}
		(*m)[name] = *s
		return nil
	})
}

// configValues has configs as people write them in JSON. For Kafka, each value is a string.
type configValues map[string]json.RawMessage

func (*configValues) expected() string {
	return `an object with each name once, such as {"retention.ms": 1000}`
}

func (*configValues) schema() schema {
	return schema{Type: jsonTypes{"object"}, AdditionalProperties: &schema{AnyOf: []schema{
		stringSchema().orNull(), {Type: jsonTypes{"number", "boolean"}}, {Type: jsonTypes{"array"}, Items: new(stringSchema())},
	}}}
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *configValues) UnmarshalJSON(text []byte) error {
	*c = configValues{}
	return eachMember(text, func(name string, value json.RawMessage) error {
		if _, ok := (*c)[name]; ok {
			return errors.New("repeated name")
		}
		(*c)[name] = value
		return nil
	})
}

// texts returns the values as Kafka has them, and nil for null.
func (c configValues) texts() (map[string]*string, *problem) {
	if c == nil {
		return nil, nil
	}
	all := map[string]*string{}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		text, ok := configText(c[name])
		if !ok {
			return nil, badRequest("The config %s must be a string, a number, true, false, a list of strings "+
				"or null, not %s.", quoted(name), excerpt(c[name]))
		}
		all[name] = text
	}
	return all, nil
}

// configText converts one value of valid JSON.
func configText(value json.RawMessage) (text *string, ok bool) {
	switch value[0] {
	case '{':
		return nil, false
	case '"', 'n':
		err := json.Unmarshal(value, &text)
		return text, err == nil
	case '[':
		var items []string
		err := unmarshalList(value, &items)
		return new(strings.Join(items, ",")), err == nil
	}
	// Many languages write a computed integer as 86400000.0 or 8.64e7, which Kafka refuses. Above
	// 2^53 such a number has lost digits, and stays as it is.
	if f, err := strconv.ParseFloat(string(value), 64); err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 {
		return new(strconv.FormatInt(int64(f), 10)), true
	}
	return new(string(value)), true
}
