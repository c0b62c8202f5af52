package http

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

var rewrite = flag.Bool("rewrite", false, "record the responses in "+examplesFile)

const examplesFile = "../../httpapi/examples.json"

// recorded is an entry of examplesFile.
type recorded struct {
	Route, MediaType           string
	Parameters, Body, Response json.RawMessage
}

// openAPI has the parts of /openapi.json that the test of the examples reads.
type openAPI struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	Parameters []struct {
		Name, In string
		Required bool
		Schema   *schema
		Example  json.RawMessage
	}
	RequestBody struct{ Content map[string]media }
	Responses   map[string]struct{ Content map[string]media }
}

type media struct {
	Schema  *schema
	Example json.RawMessage
}

// TestOpenAPIExamplesSucceed sends the example of each route as the document shows it. The request, the response in
// the document and the real response must all fit their schemas.
func TestOpenAPIExamplesSucceed(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	var examples []recorded
	text, err := os.ReadFile(examplesFile)
	if err := cmp.Or(err, json.Unmarshal(text, &examples)); err != nil {
		t.Fatal(err)
	}
	y := startWithAuthorizer(t)
	registerBrokers(t, y, 102, 103)
	document := must[openAPI](t, y, "GET", "/openapi.json", "")

	for i, e := range examples {
		check := func(part string, s *schema, value json.RawMessage) {
			t.Helper()
			parsed, err := decode(value)
			if err := cmp.Or(err, document.validate(s, parsed)); err != nil {
				t.Errorf("%s: %s does not fit its schema: %v\n%s", e.Route, part, err, value)
			}
		}
		method, path, _ := strings.Cut(e.Route, " ")
		op, ok := document.Paths[path][strings.ToLower(method)]
		if !ok {
			t.Fatalf("there is no route %s", e.Route)
		}

		query := url.Values{}
		for _, p := range op.Parameters {
			if p.Example == nil && !p.Required {
				continue
			}
			check("the parameter "+p.Name, p.Schema, p.Example)
			value, _ := decode(p.Example)
			if p.In == "path" {
				path = strings.Replace(path, "{"+p.Name+"}", url.PathEscape(fmt.Sprint(value)), 1)
			} else {
				query.Set(p.Name, fmt.Sprint(value))
			}
		}
		body, hasBody := op.RequestBody.Content["application/json"]
		if hasBody {
			check("the body", body.Schema, body.Example)
		}

		a, err := ask(t.Context(), nil, method, "http://"+y.Addr+path+"?"+query.Encode(), string(body.Example))
		mediaType, _, _ := strings.Cut(a.Type, ";")
		if err != nil || a.Status/100 != 2 || mediaType != cmp.Or(e.MediaType, "application/json") {
			t.Fatalf("%s: %v as %s, %v", e.Route, a, a.Type, err)
		}

		shown := op.Responses[strconv.Itoa(a.Status)].Content[mediaType]
		switch {
		case shown.Schema != nil && *rewrite:
			examples[i].Response = withDocumentedAddress(a.Body, y.Addr)
		case shown.Schema != nil:
			check("the real response", shown.Schema, a.Body)
			check("the response in the document (record it with -rewrite)", shown.Schema, shown.Example)
		case !bytes.Contains(a.Body, excerptIn(shown.Example)):
			t.Errorf("%s: the response does not contain %s:\n%.200s", e.Route, shown.Example, a.Body)
		}
	}
	if *rewrite {
		writeExamples(t, examples)
	}
}

// excerptIn returns the text of a shortened example, which is a string or an object with its first fields.
func excerptIn(example json.RawMessage) []byte {
	var text string
	if json.Unmarshal(example, &text) == nil {
		return []byte(text)
	}
	return bytes.TrimSuffix(example, []byte("}"))
}

// withDocumentedAddress replaces the random port of a node in one of its responses.
func withDocumentedAddress(response []byte, addr string) []byte {
	_, port, _ := strings.Cut(addr, ":")
	return []byte(strings.NewReplacer(addr, documented, `"port":`+port, `"port":5010`).Replace(string(response)))
}

// writeExamples writes examplesFile, with one line for each part of an example.
func writeExamples(t *testing.T, examples []recorded) {
	var entries []string
	for _, e := range examples {
		entry := bytes.NewBufferString(`{"route": "` + e.Route + `"`)
		add := func(name string, value json.RawMessage) {
			if value == nil {
				return
			}
			fmt.Fprintf(entry, ",\n %q: ", name)
			if err := json.Compact(entry, value); err != nil {
				t.Fatal(err)
			}
		}
		add("parameters", e.Parameters)
		add("body", e.Body)
		if e.MediaType != "" {
			add("mediaType", json.RawMessage(strconv.Quote(e.MediaType)))
		}
		add("response", e.Response)
		entries = append(entries, entry.String()+"}")
	}
	if err := os.WriteFile(examplesFile, []byte("[\n"+strings.Join(entries, ",\n\n")+"\n]\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// schema has the keywords of OpenAPI's schemas that the document uses to restrict values.
type schema struct {
	Ref                  string `json:"$ref"`
	Type, Pattern        string
	Nullable             bool
	AllOf, AnyOf         []*schema
	Not, Items           *schema
	Enum                 []any
	Minimum, Maximum     *float64
	MinLength, MaxLength int
	Required             []string
	Properties           map[string]*schema
	AdditionalProperties json.RawMessage // a schema, or false
}

// validate returns an error if a value that decode has returned does not fit a schema. Unlike OpenAPI, it refuses each
// field of an object that the schema does not describe.
func (d *openAPI) validate(s *schema, value any) error {
	if s.Ref != "" {
		return d.validate(d.Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")], value)
	}

	var errs []error
	require := func(holds bool, rule string) {
		if !holds {
			errs = append(errs, fmt.Errorf("%.60v breaks the rule %s", fmt.Sprint(value), rule))
		}
	}
	fits := func(other *schema) bool { return d.validate(other, value) == nil }
	for _, part := range s.AllOf {
		errs = append(errs, d.validate(part, value))
	}
	require(s.AnyOf == nil || slices.ContainsFunc(s.AnyOf, fits), "anyOf")
	require(s.Not == nil || !fits(s.Not), "not")
	require(s.Enum == nil || slices.Contains(s.Enum, value), "enum")

	hasType := func(names ...string) { require(s.Type == "" || slices.Contains(names, s.Type), "type") }
	switch value := value.(type) {
	case nil:
		require(s.Type == "" || s.Nullable, "nullable")
	case bool:
		hasType("boolean")
	case string:
		hasType("string")
		require(regexp.MustCompile(s.Pattern).MatchString(value), "pattern")
		require(len(value) >= s.MinLength && (s.MaxLength == 0 || len(value) <= s.MaxLength), "of the length")
	case json.Number:
		hasType("number", "integer")
		_, notInteger := value.Int64()
		require(s.Type != "integer" || notInteger == nil, "integer")
		number, _ := value.Float64()
		require((s.Minimum == nil || number >= *s.Minimum) && (s.Maximum == nil || number <= *s.Maximum), "of the range")
	case []any:
		hasType("array")
		for _, element := range value {
			errs = append(errs, d.validate(cmp.Or(s.Items, new(schema)), element))
		}
	case map[string]any:
		hasType("object")
		for _, name := range s.Required {
			_, present := value[name]
			require(present, "that "+name+" is required")
		}
		var others *schema
		if json.Unmarshal(s.AdditionalProperties, &others) != nil {
			others = nil
		}
		for name, member := range value {
			field := cmp.Or(s.Properties[name], others)
			require(field != nil || s.Type == "", "that "+name+" is unknown")
			errs = append(errs, d.validate(cmp.Or(field, new(schema)), member))
		}
	}
	return errors.Join(errs...)
}
