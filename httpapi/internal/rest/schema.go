package rest

// This file makes the schemas of /openapi.json from Go types, by reflection. A response follows the rules of
// encoding/json, and the body of a request those of ParseBody. Three tags add what a type cannot say:
//
//	doc:"…"          the description of a field
//	enum:"a,b"       all values of a string
//	nullable:"true"  a list or a map of a response may be null
//
// SchemaRules has all further rules. Libraries for this job do not know those of ParseBody, and adapting one takes
// as much code as this file has.
//
// The Go name of a struct in a response becomes the name of its schema, so renaming it changes the document.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"yakt/records"
)

// Schema is a Schema Object of OpenAPI 3.0, as far as the routes need it. The fields mean what they mean there.
type Schema struct {
	Ref         string `json:"$ref,omitempty"`
	Description string `json:"description,omitempty"`
	// Type may name several types, unlike in OpenAPI. MarshalJSON converts it.
	Type     JSONTypes `json:"-"`
	Nullable bool      `json:"nullable,omitempty"`
	AllOf    []Schema  `json:"allOf,omitempty"`
	AnyOf    []Schema  `json:"anyOf,omitempty"`
	Not      *Schema   `json:"not,omitempty"`

	Format string `json:"format,omitempty"`
	// Enum has all allowed strings. It is nil if any is allowed. MarshalJSON adds null if that is allowed too.
	Enum      []string `json:"-"`
	Pattern   string   `json:"pattern,omitempty"`
	MinLength int      `json:"minLength,omitempty"`
	MaxLength int      `json:"maxLength,omitempty"`
	Minimum   *int64   `json:"minimum,omitempty"`
	Maximum   *int64   `json:"maximum,omitempty"`

	Items                *Schema           `json:"items,omitempty"`
	MinItems             int               `json:"minItems,omitempty"`
	Properties           map[string]Schema `json:"properties,omitempty"`
	Required             []string          `json:"required,omitempty"`
	AdditionalProperties *Schema           `json:"additionalProperties,omitempty"`
}

// JSONTypes names the JSON types that a value may have.
type JSONTypes []string

// MarshalJSON implements json.Marshaler. It works around two limits of OpenAPI 3.0. The field type can have only one
// name. And nullable counts only beside that field, and does not override enum or anyOf.
//
// It also writes ForbiddenSchema as false. That form is valid only as additionalProperties, its one use.
func (s Schema) MarshalJSON() ([]byte, error) {
	if reflect.DeepEqual(s, ForbiddenSchema()) {
		return []byte("false"), nil
	}

	type fields Schema // This type lacks the method MarshalJSON, which would otherwise call itself.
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
	return Encode(out)
}

// enumWithNull returns the values for the field enum, among them nil if the schema allows null.
func (s Schema) enumWithNull() []*string {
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
func (s Schema) alternatives() []Schema {
	anyOf := slices.Clone(s.AnyOf)
	for _, name := range s.Type {
		anyOf = append(anyOf, Schema{Type: JSONTypes{name}})
	}

	// A schema without any type or alternative allows null anyway.
	if s.Nullable && anyOf != nil {
		// OpenAPI 3.0 has no type for null. A nullable type with an empty Enum allows nothing else.
		// The Enum must be empty and not nil, so that enumWithNull writes it as [null].
		onlyNull := Schema{Type: JSONTypes{"object"}, Nullable: true, Enum: []string{}}
		anyOf = append(anyOf, onlyNull)
	}
	return anyOf
}

// ForbiddenSchema returns the schema that no value matches. As AdditionalProperties, it forbids further fields.
func ForbiddenSchema() Schema { return Schema{Not: new(Schema)} }

// StringSchema returns the schema of any string.
func StringSchema() Schema { return Schema{Type: JSONTypes{"string"}} }

// NonEmptyStringSchema returns the schema of any string but the empty one.
func NonEmptyStringSchema() Schema { return Schema{Type: JSONTypes{"string"}, MinLength: 1} }

// StringMatching returns the schema of the strings that a regular expression matches as a whole. Alternatives
// must be in parentheses, or the anchors would bind only the first and the last.
func StringMatching(pattern string) Schema {
	return Schema{Type: JSONTypes{"string"}, Pattern: "^" + pattern + "$"}
}

// CommaSeparated returns the schema of a string with one or more items that match a regular expression, and commas
// between them.
func CommaSeparated(item string) Schema { return StringMatching(item + "(," + item + ")*") }

// BooleanSchema returns the schema of true and false.
func BooleanSchema() Schema { return Schema{Type: JSONTypes{"boolean"}} }

// IntegerFrom returns the schema of the integers from least on.
func IntegerFrom(least int64) Schema { return Schema{Type: JSONTypes{"integer"}, Minimum: &least} }

// IntegerIn returns the schema of the integers from least to most, both included.
func IntegerIn(least, most int64) Schema {
	return Schema{Type: JSONTypes{"integer"}, Minimum: &least, Maximum: &most}
}

// OrNull returns a schema that also allows null.
func (s Schema) OrNull() Schema {
	// A reference can have no other fields, so it is wrapped.
	if s.Ref != "" {
		s = Schema{AnyOf: []Schema{s}}
	}
	s.Nullable = true
	return s
}

// Described returns a schema with a description, unless that is empty.
func (s Schema) Described(description string) Schema {
	// Tools ignore all that stands beside a reference, so it is wrapped.
	if s.Ref != "" && description != "" {
		s = Schema{AllOf: []Schema{s}}
	}
	s.Description = description
	return s
}

// Need makes the schema of an object require a field, with another value than null.
func (s *Schema) Need(name string) {
	s.Edit(name, func(field *Schema) { field.Nullable = false })
	s.Required = append(s.Required, name)
}

// NeedOneOf makes the schema of an object require at least one of some fields, with another value than null.
func (s *Schema) NeedOneOf(fields ...string) {
	for _, name := range fields {
		notNull := s.Properties[name]
		notNull.Nullable = false
		notNull.Description = ""
		s.AnyOf = append(s.AnyOf, Schema{Required: []string{name}, Properties: map[string]Schema{name: notNull}})
	}
}

// Edit changes the schema of one field in that of an object.
func (s *Schema) Edit(name string, change func(field *Schema)) {
	field := s.Properties[name]
	change(&field)
	s.Properties[name] = field
}

// SetMinimum gives a field in the schema of an object a least value.
func (s *Schema) SetMinimum(name string, least int64) {
	s.Edit(name, func(field *Schema) { field.Minimum = &least })
}

// NeedEntry makes a list in the schema of an object require at least one entry.
func (s *Schema) NeedEntry(name string) {
	s.Edit(name, func(list *Schema) { list.MinItems = 1 })
}

// SetEntries replaces the schema of the entries in some lists of an object.
func (s *Schema) SetEntries(entry Schema, lists ...string) {
	for _, name := range lists {
		s.Edit(name, func(list *Schema) { list.Items = &entry })
	}
}

// SetRange gives a field in the schema of an object a least and a greatest value.
func (s *Schema) SetRange(name string, least, most int64) {
	s.Edit(name, func(field *Schema) { field.Minimum, field.Maximum = &least, &most })
}

// SchemaRules has what the types and tags of an API do not say.
type SchemaRules struct {
	// Override returns the whole schema of a type, or false to leave that to the builder.
	Override func(reflect.Type) (Schema, bool)
	// Refine adds rules to the schema of a struct.
	Refine func(reflect.Type, *Schema)
	// Names has the components whose names differ from those of their Go types.
	Names map[reflect.Type]string
}

// SchemaBuilder makes the schemas of one document. Each struct with a name that it meets becomes a *component*: a
// schema that the document has once, and that other schemas refer to.
type SchemaBuilder struct {
	rules SchemaRules
	// Components has the schemas of the structs met so far, by their names in the document.
	Components map[string]Schema
	// names has the name in the document for each of those structs.
	names map[reflect.Type]string
}

// NewSchemaBuilder returns a builder without components.
func NewSchemaBuilder(rules SchemaRules) *SchemaBuilder {
	return &SchemaBuilder{rules: rules, Components: map[string]Schema{}, names: map[reflect.Type]string{}}
}

// OfBody returns the schema of a struct that ParseBody reads, and of those in its lists. It allows no further fields.
func (b *SchemaBuilder) OfBody(t reflect.Type) Schema {
	s := EmptyObjectSchema()
	s.AdditionalProperties = new(ForbiddenSchema())
	for _, field := range reflect.VisibleFields(t) {
		if field.Anonymous {
			continue // The fields of an embedded struct follow.
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct {
			list := Schema{Type: JSONTypes{"array"}, Items: new(b.OfBody(field.Type.Elem()))}
			s.Properties[name] = list.OrNull().Described(field.Tag.Get("doc"))
			continue
		}

		s.Properties[name] = b.ofField(field, canBeNil(field.Type))
		if !isOptional(field) {
			s.Required = append(s.Required, name)
		}
	}
	b.rules.Refine(t, &s)
	return s
}

// EmptyObjectSchema returns the schema of an object to which fields can be added.
func EmptyObjectSchema() Schema {
	return Schema{Type: JSONTypes{"object"}, Properties: map[string]Schema{}}
}

// Of returns the schema of a type, and adds the components that it refers to. It panics for a kind of type that JSON
// cannot have.
func (b *SchemaBuilder) Of(t reflect.Type) Schema {
	if t.Kind() == reflect.Pointer {
		return b.Of(t.Elem()).OrNull()
	}
	if s, ok := b.rules.Override(t); ok {
		return s
	}
	if s, ok := specialSchema(t); ok {
		return s
	}

	switch t.Kind() {
	case reflect.Bool:
		return BooleanSchema()
	case reflect.String:
		return StringSchema()
	case reflect.Int8, reflect.Int16, reflect.Int32:
		limit := int64(1) << (t.Bits() - 1) // One bit is the sign.
		return IntegerIn(-limit, limit-1)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		limit := int64(1) << t.Bits()
		return IntegerIn(0, limit-1)
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint64:
		return Schema{Type: JSONTypes{"integer"}, Format: "int64"}
	case reflect.Float64: // Without the format, generated clients use 32 bits, and round a quota above 16 MiB.
		return Schema{Type: JSONTypes{"number"}, Format: "double"}
	case reflect.Slice, reflect.Array:
		return Schema{Type: JSONTypes{"array"}, Items: new(b.Of(t.Elem()))}
	case reflect.Map:
		return Schema{Type: JSONTypes{"object"}, AdditionalProperties: new(b.Of(t.Elem()))}
	case reflect.Struct:
		return b.ofStruct(t)
	}
	panic(fmt.Sprintf("rest: no schema of %v", t))
}

// specialSchema returns the schema of a type for which its kind does not tell enough. ok is false for any other type.
func specialSchema(t reflect.Type) (s Schema, ok bool) {
	// A pointer has the methods of both kinds of receivers. The first case that fits counts.
	switch reflect.New(t).Interface().(type) {
	case *any:
		return Schema{}, true
	case *[]byte:
		return Schema{Type: JSONTypes{"string"}, Format: "byte"}, true
	case *records.UUID:
		return Schema{Type: JSONTypes{"string"}, Pattern: "^[a-zA-Z0-9_-]{22}(==)?$"}, true
	case *time.Time:
		return Schema{Type: JSONTypes{"string"}, Format: "date-time"}, true
	case json.Marshaler:
		return Schema{}, true // It may write any value.
	case interface{ MarshalText() ([]byte, error) }:
		return StringSchema(), true
	default:
		return Schema{}, false
	}
}

// ofStruct returns the schema of a struct in a response: a reference to its component, if it has a name. The schema
// allows further fields, because later versions may add some.
func (b *SchemaBuilder) ofStruct(t reflect.Type) Schema {
	if t.Name() == "" {
		return b.ofFields(t)
	}

	name, known := b.names[t]
	if !known {
		// The name is reserved before the fields are visited, because they may refer to this struct again.
		name = b.componentName(t)
		b.names[t] = name
		b.Components[name] = Schema{}

		b.Components[name] = b.ofFields(t)
	}
	return Schema{Ref: "#/components/schemas/" + name}
}

// componentName returns the name for a new component: topicJSON becomes Topic. If another struct has that name already,
// the name of the package goes before that of the type. That second name is assumed to be free.
func (b *SchemaBuilder) componentName(t reflect.Type) string {
	name := cmp.Or(b.rules.Names[t], Capitalized(strings.TrimSuffix(t.Name(), "JSON")))
	if _, taken := b.Components[name]; !taken {
		return name
	}
	packageName := path.Base(t.PkgPath())
	return Capitalized(packageName) + Capitalized(t.Name())
}

// ofFields returns the schema of an object with the fields of a struct in a response.
func (b *SchemaBuilder) ofFields(t reflect.Type) Schema {
	object := EmptyObjectSchema()
	b.addFields(&object, t)
	b.rules.Refine(t, &object)
	return object
}

// addFields adds to the schema of an object each field of a struct that encoding/json writes.
func (b *SchemaBuilder) addFields(object *Schema, t reflect.Type) {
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
func (b *SchemaBuilder) ofField(field reflect.StructField, nullable bool) Schema {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	s := b.Of(t)

	enum := field.Tag.Get("enum")
	if enum != "" {
		s.Enum = strings.Split(enum, ",")
	}
	if nullable {
		s = s.OrNull()
	}
	return s.Described(field.Tag.Get("doc"))
}

// Capitalized returns a word of ASCII letters with its first one in upper case.
func Capitalized(word string) string { return strings.ToUpper(word[:1]) + word[1:] }
