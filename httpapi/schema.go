package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"yakt/httpapi/internal/health"
	"yakt/records"
)

// The schemas of /openapi.json come from Go types. A response follows the rules of encoding/json,
// and a body those of parseBody. Three tags add what a type cannot say:
//
//	doc:"…"          the description of a field
//	enum:"a,b"       all values of a string
//	nullable:"true"  a list or a map of a response may be null
//
// A type with its own encoding has a method schema, and a body with further rules a method refine.
// Libraries for this job know neither the rules of parseBody nor unexported methods, and adapting
// one takes as much code as this file has.

// schema is a Schema Object of OpenAPI, as far as the routes need it.
type schema struct {
	Ref         string    `json:"$ref,omitempty"`
	Description string    `json:"description,omitempty"`
	Type        jsonTypes `json:"-"`
	Nullable    bool      `json:"nullable,omitempty"`
	AnyOf       []schema  `json:"anyOf,omitempty"`
	Not         *schema   `json:"not,omitempty"`

	Format    string   `json:"format,omitempty"`
	Enum      []string `json:"-"`
	Pattern   string   `json:"pattern,omitempty"`
	MaxLength int      `json:"maxLength,omitempty"`
	Minimum   *int64   `json:"minimum,omitempty"`
	Maximum   *int64   `json:"maximum,omitempty"`

	Items                *schema           `json:"items,omitempty"`
	Properties           map[string]schema `json:"properties,omitempty"`
	Required             []string          `json:"required,omitempty"`
	AdditionalProperties *schema           `json:"additionalProperties,omitempty"`
}

// jsonTypes names the JSON types that a value may have.
type jsonTypes []string

// MarshalJSON implements json.Marshaler. OpenAPI allows only one name in the field type. nullable
// counts only beside that field, and does not override enum or anyOf.
func (s schema) MarshalJSON() ([]byte, error) {
	if reflect.DeepEqual(s, forbiddenSchema()) {
		return []byte("false"), nil
	}
	type fields schema
	out := struct {
		Type string    `json:"type,omitempty"`
		Enum []*string `json:"enum,omitempty"`
		fields
	}{fields: fields(s)}
	for _, value := range s.Enum {
		out.Enum = append(out.Enum, &value)
	}
	if s.Nullable && s.Enum != nil {
		out.Enum = append(out.Enum, nil)
	}
	if len(s.Type) == 1 {
		out.Type = s.Type[0]
		return encode(out)
	}
	out.Nullable, out.AnyOf = false, slices.Clone(s.AnyOf)
	for _, name := range s.Type {
		out.AnyOf = append(out.AnyOf, schema{Type: jsonTypes{name}})
	}
	if s.Nullable && out.AnyOf != nil { // a schema without any type allows null anyway
		out.AnyOf = append(out.AnyOf, schema{Type: jsonTypes{"object"}, Nullable: true, Enum: []string{}})
	}
	return encode(out)
}

// forbiddenSchema returns the value of Others that forbids further fields.
func forbiddenSchema() schema { return schema{Not: new(schema)} }

func stringSchema() schema { return schema{Type: jsonTypes{"string"}} }

// stringMatching returns the schema of the strings that a regular expression matches as a whole.
func stringMatching(pattern string) schema {
	return schema{Type: jsonTypes{"string"}, Pattern: "^" + pattern + "$"}
}

func booleanSchema() schema { return schema{Type: jsonTypes{"boolean"}} }

func integerFrom(least int64) schema { return schema{Type: jsonTypes{"integer"}, Minimum: &least} }

func integerIn(least, most int64) schema {
	return schema{Type: jsonTypes{"integer"}, Minimum: &least, Maximum: &most}
}

func brokerIDSchema() schema { return integerIn(0, math.MaxInt32) }

func topicNameSchema() schema {
	s := stringMatching("[a-zA-Z0-9._-]+")
	s.MaxLength, s.Not = 249, &schema{Enum: []string{".", ".."}}
	return s
}

// orNull returns a schema that also allows null.
func (s schema) orNull() schema {
	if s.Ref != "" { // a reference can have no other fields
		s = schema{AnyOf: []schema{s}}
	}
	s.Nullable = true
	return s
}

// schemaBuilder makes the schemas of one document. Structs with a name become its components.
type schemaBuilder struct {
	components map[string]schema
	names      map[reflect.Type]string
}

// ofBody returns the schema of a struct that parseBody reads.
func (c *schemaBuilder) ofBody(t reflect.Type) schema {
	s := schema{Type: jsonTypes{"object"}, Properties: map[string]schema{}, AdditionalProperties: new(forbiddenSchema())}
	for f := range t.Fields() {
		name := f.Tag.Get("json")
		s.Properties[name] = c.ofField(f, isOptional(f.Type))
		if !isOptional(f.Type) {
			s.Required = append(s.Required, name)
		}
	}
	if body, ok := reflect.New(t).Interface().(interface{ refine(*schema) }); ok {
		body.refine(&s)
	}
	return s
}

// needOneOf requires at least one of some fields, with another value than null.
func (s *schema) needOneOf(fields ...string) {
	for _, name := range fields {
		given := s.Properties[name]
		given.Nullable, given.Description = false, ""
		s.AnyOf = append(s.AnyOf, schema{Required: []string{name}, Properties: map[string]schema{name: given}})
	}
}

// of returns the schema of a type.
func (c *schemaBuilder) of(t reflect.Type) schema {
	if t.Kind() == reflect.Pointer {
		return c.of(t.Elem()).orNull()
	}
	switch v := reflect.New(t).Interface().(type) {
	case interface{ schema() schema }:
		return v.schema()
	case *records.UUID:
		return schema{Type: jsonTypes{"string"}, Pattern: "^[a-zA-Z0-9_-]{22}(==)?$"}
	case *health.State:
		return schema{Type: jsonTypes{"string"}, Enum: stateNames()}
	case *time.Time:
		return schema{Type: jsonTypes{"string"}, Format: "date-time"}
	case json.Marshaler:
		return schema{}
	case interface{ MarshalText() ([]byte, error) }:
		return stringSchema()
	}
	switch t.Kind() {
	case reflect.Bool:
		return booleanSchema()
	case reflect.String:
		return stringSchema()
	case reflect.Int8, reflect.Int16, reflect.Int32:
		return integerIn(-1<<(t.Bits()-1), 1<<(t.Bits()-1)-1)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		return integerIn(0, 1<<t.Bits()-1)
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint64:
		return schema{Type: jsonTypes{"integer"}, Format: "int64"}
	case reflect.Float32, reflect.Float64:
		return schema{Type: jsonTypes{"number"}}
	case reflect.Slice, reflect.Array:
		return schema{Type: jsonTypes{"array"}, Items: new(c.of(t.Elem()))}
	case reflect.Map:
		return schema{Type: jsonTypes{"object"}, AdditionalProperties: new(c.of(t.Elem()))}
	case reflect.Struct:
		return c.ofStruct(t)
	}
	panic(fmt.Sprintf("httpapi: no schema of %v", t))
}

// ofStruct returns the schema of a struct in a response. It allows further fields, because later
// versions may add some.
func (c *schemaBuilder) ofStruct(t reflect.Type) schema {
	if t.Name() == "" {
		return c.withFields(schema{}, t)
	}
	name, known := c.names[t]
	if !known {
		name = capitalized(strings.TrimSuffix(t.Name(), "JSON"))
		if _, taken := c.components[name]; taken {
			name = capitalized(path.Base(t.PkgPath())) + capitalized(t.Name())
		}
		c.names[t], c.components[name] = name, schema{} // its fields may refer to it
		c.components[name] = c.withFields(schema{}, t)
	}
	return schema{Ref: "#/components/schemas/" + name}
}

// withFields adds the fields of a struct to s.
func (c *schemaBuilder) withFields(s schema, t reflect.Type) schema {
	if s.Type == nil {
		s.Type, s.Properties = jsonTypes{"object"}, map[string]schema{}
	}
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "":
			s = c.withFields(s, f.Type)
		case f.IsExported() && name != "-":
			name = cmp.Or(name, f.Name)
			omitted := strings.Contains(options, "omit")
			nullable := f.Type.Kind() == reflect.Pointer || f.Tag.Get("nullable") != ""
			s.Properties[name] = c.ofField(f, nullable && !omitted)
			if !omitted && !slices.Contains(s.Required, name) {
				s.Required = append(s.Required, name)
			}
		}
	}
	return s
}

func (c *schemaBuilder) ofField(f reflect.StructField, nullable bool) schema {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	s := c.of(t)
	if values := f.Tag.Get("enum"); values != "" {
		s.Enum = strings.Split(values, ",")
	}
	if nullable {
		s = s.orNull()
	}
	s.Description = f.Tag.Get("doc")
	return s
}

func capitalized(word string) string { return strings.ToUpper(word[:1]) + word[1:] }
