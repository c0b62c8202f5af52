package httpapi

// This file makes the schemas of /openapi.json from Go types, by reflection. A response follows the rules of
// encoding/json, and the body of a request those of parseBody. Three tags add what a type cannot say:
//
//	doc:"…"          the description of a field
//	enum:"a,b"       all values of a string
//	nullable:"true"  a list or a map of a response may be null
//
// openapi_rules.go has all further rules. Libraries for this job do not know those of parseBody, and adapting one takes
// as much code as this file has.
//
// The Go name of a struct in a response becomes the name of its schema, so renaming it changes the document.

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

	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/records"
)

// schema is a Schema Object of OpenAPI 3.0, as far as the routes need it. The fields mean what they mean there.
type schema struct {
	Ref         string `json:"$ref,omitempty"`
	Description string `json:"description,omitempty"`
	// Type may name several types, unlike in OpenAPI. MarshalJSON converts it.
	Type     jsonTypes `json:"-"`
	Nullable bool      `json:"nullable,omitempty"`
	AllOf    []schema  `json:"allOf,omitempty"`
	AnyOf    []schema  `json:"anyOf,omitempty"`
	Not      *schema   `json:"not,omitempty"`

	Format string `json:"format,omitempty"`
	// Enum has all allowed strings. It is nil if any is allowed. MarshalJSON adds null if that is allowed too.
	Enum      []string `json:"-"`
	Pattern   string   `json:"pattern,omitempty"`
	MinLength int      `json:"minLength,omitempty"`
	MaxLength int      `json:"maxLength,omitempty"`
	Minimum   *int64   `json:"minimum,omitempty"`
	Maximum   *int64   `json:"maximum,omitempty"`

	Items                *schema           `json:"items,omitempty"`
	MinItems             int               `json:"minItems,omitempty"`
	Properties           map[string]schema `json:"properties,omitempty"`
	Required             []string          `json:"required,omitempty"`
	AdditionalProperties *schema           `json:"additionalProperties,omitempty"`
}

// jsonTypes names the JSON types that a value may have.
type jsonTypes []string

// MarshalJSON implements json.Marshaler. It works around two limits of OpenAPI 3.0. The field type can have only one
// name. And nullable counts only beside that field, and does not override enum or anyOf.
//
// It also writes forbiddenSchema as false. That form is valid only as additionalProperties, its one use.
func (s schema) MarshalJSON() ([]byte, error) {
	if reflect.DeepEqual(s, forbiddenSchema()) {
		return []byte("false"), nil
	}

	type fields schema // This type lacks the method MarshalJSON, which would otherwise call itself.
	out := struct {
		Type string    `json:"type,omitempty"`
		Enum []*string `json:"enum,omitempty"`
		fields
	}{Enum: s.enumWithNull(), fields: fields(s)}

	if len(s.Type) == 1 {
		out.Type = s.Type[0]
	} else {
		out.Nullable = false
		out.AnyOf = s.alternatives()
	}
	return encode(out)
}

// enumWithNull returns the values for the field enum, among them nil if the schema allows null.
func (s schema) enumWithNull() []*string {
	var values []*string
	for _, value := range s.Enum {
		values = append(values, &value)
	}
	if s.Nullable && s.Enum != nil {
		values = append(values, nil)
	}
	return values
}

// alternatives returns the field anyOf for a schema that does not have exactly one type. Each type becomes a further
// alternative, and so does null.
func (s schema) alternatives() []schema {
	anyOf := slices.Clone(s.AnyOf)
	for _, name := range s.Type {
		anyOf = append(anyOf, schema{Type: jsonTypes{name}})
	}

	// A schema without any type or alternative allows null anyway.
	if s.Nullable && anyOf != nil {
		// OpenAPI 3.0 has no type for null. A nullable type with an empty Enum allows nothing else.
		// The Enum must be empty and not nil, so that enumWithNull writes it as [null].
		onlyNull := schema{Type: jsonTypes{"object"}, Nullable: true, Enum: []string{}}
		anyOf = append(anyOf, onlyNull)
	}
	return anyOf
}

// forbiddenSchema returns the schema that no value matches. As AdditionalProperties, it forbids further fields.
func forbiddenSchema() schema { return schema{Not: new(schema)} }

func stringSchema() schema { return schema{Type: jsonTypes{"string"}} }

func nonEmptyStringSchema() schema { return schema{Type: jsonTypes{"string"}, MinLength: 1} }

// stringMatching returns the schema of the strings that a regular expression matches as a whole. Alternatives
// must be in parentheses, or the anchors would bind only the first and the last.
func stringMatching(pattern string) schema {
	return schema{Type: jsonTypes{"string"}, Pattern: "^" + pattern + "$"}
}

// commaSeparated returns the schema of a string with one or more items that match a regular expression, and commas
// between them.
func commaSeparated(item string) schema { return stringMatching(item + "(," + item + ")*") }

func booleanSchema() schema { return schema{Type: jsonTypes{"boolean"}} }

// integerFrom returns the schema of the integers from least on.
func integerFrom(least int64) schema { return schema{Type: jsonTypes{"integer"}, Minimum: &least} }

// integerIn returns the schema of the integers from least to most, both included.
func integerIn(least, most int64) schema {
	return schema{Type: jsonTypes{"integer"}, Minimum: &least, Maximum: &most}
}

func brokerIDSchema() schema { return integerIn(0, math.MaxInt32) }

// topicNameSchema returns Kafka's rules for the name of a topic.
func topicNameSchema() schema {
	const maxTopicNameLength = 249
	s := stringMatching("[a-zA-Z0-9._-]+")
	s.MaxLength = maxTopicNameLength
	s.Not = &schema{Enum: []string{".", ".."}}
	return s
}

// orNull returns a schema that also allows null.
func (s schema) orNull() schema {
	// A reference can have no other fields, so it is wrapped.
	if s.Ref != "" {
		s = schema{AnyOf: []schema{s}}
	}
	s.Nullable = true
	return s
}

// described returns a schema with a description, unless that is empty.
func (s schema) described(description string) schema {
	// Tools ignore all that stands beside a reference, so it is wrapped.
	if s.Ref != "" && description != "" {
		s = schema{AllOf: []schema{s}}
	}
	s.Description = description
	return s
}

// need makes the schema of an object require a field, with another value than null.
func (s *schema) need(name string) {
	s.edit(name, func(field *schema) { field.Nullable = false })
	s.Required = append(s.Required, name)
}

// needOneOf makes the schema of an object require at least one of some fields, with another value than null.
func (s *schema) needOneOf(fields ...string) {
	for _, name := range fields {
		notNull := s.Properties[name]
		notNull.Nullable = false
		notNull.Description = ""
		s.AnyOf = append(s.AnyOf, schema{Required: []string{name}, Properties: map[string]schema{name: notNull}})
	}
}

// edit changes the schema of one field in that of an object.
func (s *schema) edit(name string, change func(field *schema)) {
	field := s.Properties[name]
	change(&field)
	s.Properties[name] = field
}

// setMinimum gives a field in the schema of an object a least value.
func (s *schema) setMinimum(name string, least int64) {
	s.edit(name, func(field *schema) { field.Minimum = &least })
}

// needEntry makes a list in the schema of an object require at least one entry.
func (s *schema) needEntry(name string) {
	s.edit(name, func(list *schema) { list.MinItems = 1 })
}

// setEntries replaces the schema of the entries in some lists of an object.
func (s *schema) setEntries(entry schema, lists ...string) {
	for _, name := range lists {
		s.edit(name, func(list *schema) { list.Items = &entry })
	}
}

// setRange gives a field in the schema of an object a least and a greatest value.
func (s *schema) setRange(name string, least, most int64) {
	s.edit(name, func(field *schema) { field.Minimum, field.Maximum = &least, &most })
}

// schemaBuilder makes the schemas of one document. Each struct with a name that it meets becomes a *component*: a
// schema that the document has once, and that other schemas refer to.
type schemaBuilder struct {
	// components has the schemas of the structs met so far, by their names in the document.
	components map[string]schema
	// names has the name in the document for each of those structs.
	names map[reflect.Type]string
}

func newSchemaBuilder() *schemaBuilder {
	return &schemaBuilder{components: map[string]schema{}, names: map[reflect.Type]string{}}
}

// ofBody returns the schema of a struct that parseBody reads, and of those in its lists. It allows no further fields.
func (b *schemaBuilder) ofBody(t reflect.Type) schema {
	s := emptyObjectSchema()
	s.AdditionalProperties = new(forbiddenSchema())
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct {
			list := schema{Type: jsonTypes{"array"}, Items: new(b.ofBody(field.Type.Elem()))}
			s.Properties[name] = list.orNull().described(field.Tag.Get("doc"))
			continue
		}

		s.Properties[name] = b.ofField(field, canBeNil(field.Type))
		if !isOptional(field) {
			s.Required = append(s.Required, name)
		}
	}
	addRules(t, &s)
	return s
}

// emptyObjectSchema returns the schema of an object to which fields can be added.
func emptyObjectSchema() schema {
	return schema{Type: jsonTypes{"object"}, Properties: map[string]schema{}}
}

// of returns the schema of a type, and adds the components that it refers to. It panics for a kind of type that JSON
// cannot have.
func (b *schemaBuilder) of(t reflect.Type) schema {
	if t.Kind() == reflect.Pointer {
		return b.of(t.Elem()).orNull()
	}
	if s, ok := specialSchema(t); ok {
		return s
	}

	switch t.Kind() {
	case reflect.Bool:
		return booleanSchema()
	case reflect.String:
		return stringSchema()
	case reflect.Int8, reflect.Int16, reflect.Int32:
		limit := int64(1) << (t.Bits() - 1) // One bit is the sign.
		return integerIn(-limit, limit-1)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		limit := int64(1) << t.Bits()
		return integerIn(0, limit-1)
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint64:
		return schema{Type: jsonTypes{"integer"}, Format: "int64"}
	case reflect.Float32, reflect.Float64:
		return schema{Type: jsonTypes{"number"}}
	case reflect.Slice, reflect.Array:
		return schema{Type: jsonTypes{"array"}, Items: new(b.of(t.Elem()))}
	case reflect.Map:
		return schema{Type: jsonTypes{"object"}, AdditionalProperties: new(b.of(t.Elem()))}
	case reflect.Struct:
		return b.ofStruct(t)
	}
	panic(fmt.Sprintf("httpapi: no schema of %v", t))
}

// specialSchema returns the schema of a type for which its kind does not tell enough. ok is false for any other type.
func specialSchema(t reflect.Type) (s schema, ok bool) {
	// A pointer has the methods of both kinds of receivers. The first case that fits counts.
	switch reflect.New(t).Interface().(type) {
	case *any:
		return schema{}, true
	case *[]byte:
		return schema{Type: jsonTypes{"string"}, Format: "byte"}, true
	case *api.ConfigValues:
		return configValuesSchema(), true
	case *api.RequestedLevels:
		return requestedLevelsSchema(), true
	case *securityProtocol:
		return securityProtocolSchema(), true
	case *records.UUID:
		return schema{Type: jsonTypes{"string"}, Pattern: "^[a-zA-Z0-9_-]{22}(==)?$"}, true
	case *health.State:
		return schema{Type: jsonTypes{"string"}, Enum: stateNames()}, true
	case *time.Time:
		return schema{Type: jsonTypes{"string"}, Format: "date-time"}, true
	case json.Marshaler:
		return schema{}, true // It may write any value.
	case interface{ MarshalText() ([]byte, error) }:
		return stringSchema(), true
	default:
		return schema{}, false
	}
}

// ofStruct returns the schema of a struct in a response: a reference to its component, if it has a name. The schema
// allows further fields, because later versions may add some.
func (b *schemaBuilder) ofStruct(t reflect.Type) schema {
	if t.Name() == "" {
		return b.ofFields(t)
	}

	name, known := b.names[t]
	if !known {
		// The name is reserved before the fields are visited, because they may refer to this struct again.
		name = b.componentName(t)
		b.names[t] = name
		b.components[name] = schema{}

		b.components[name] = b.ofFields(t)
	}
	return schema{Ref: "#/components/schemas/" + name}
}

// publishedNames has the components whose names differ from those of their Go types. Generated clients depend on them.
var publishedNames = map[reflect.Type]string{
	reflect.TypeFor[api.ACLBinding]():   "AclBinding",
	reflect.TypeFor[api.ACLPage]():      "AclPage",
	reflect.TypeFor[api.AppliedValue](): "Value",
	reflect.TypeFor[api.GoalProgress](): "Goals",
}

// componentName returns the name for a new component: topicJSON becomes Topic. If another struct has that name already,
// the name of the package goes before that of the type. That second name is assumed to be free.
func (b *schemaBuilder) componentName(t reflect.Type) string {
	name := cmp.Or(publishedNames[t], capitalized(strings.TrimSuffix(t.Name(), "JSON")))
	if _, taken := b.components[name]; !taken {
		return name
	}
	packageName := path.Base(t.PkgPath())
	return capitalized(packageName) + capitalized(t.Name())
}

// ofFields returns the schema of an object with the fields of a struct in a response.
func (b *schemaBuilder) ofFields(t reflect.Type) schema {
	object := emptyObjectSchema()
	b.addFields(&object, t)
	addRules(t, &object)
	return object
}

// addFields adds to the schema of an object each field of a struct that encoding/json writes.
func (b *schemaBuilder) addFields(object *schema, t reflect.Type) {
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")

		// The fields of an embedded struct count as those of the outer one. Only structs may be embedded, not pointers.
		if field.Anonymous && name == "" {
			b.addFields(object, field.Type)
			continue
		}
		if !field.IsExported() || name == "-" {
			continue
		}
		if name == "" {
			name = field.Name
		}

		// With omitempty or omitzero, a field is missing instead of null.
		mayBeOmitted := strings.Contains(options, "omit")
		mayBeNil := field.Type.Kind() == reflect.Pointer || field.Tag.Get("nullable") != ""
		nullable := mayBeNil && !mayBeOmitted

		object.Properties[name] = b.ofField(field, nullable)
		if !mayBeOmitted && !slices.Contains(object.Required, name) {
			object.Required = append(object.Required, name)
		}
	}
}

// ofField returns the schema of one field, with what its tags enum and doc add. The caller decides whether it may be
// null, even if it is a pointer.
func (b *schemaBuilder) ofField(field reflect.StructField, nullable bool) schema {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	s := b.of(t)

	enum := field.Tag.Get("enum")
	if enum != "" {
		s.Enum = strings.Split(enum, ",")
	}
	if nullable {
		s = s.orNull()
	}
	return s.described(field.Tag.Get("doc"))
}

// capitalized returns a word of ASCII letters with its first one in upper case.
func capitalized(word string) string { return strings.ToUpper(word[:1]) + word[1:] }
