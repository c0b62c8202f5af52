package httpapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"yakt/controller"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

func TestOpenAPIHasTheRoutesOfTheRouter(t *testing.T) {
	s := testServer(func(c *Config) { c.Metrics = http.NotFoundHandler() })
	var document struct {
		Paths map[string]map[string]struct {
			OperationID, Summary string
			Parameters           []struct{ Name, In string }
			Responses            map[string]struct{ Content map[string]json.RawMessage }
		}
	}
	if err := json.Unmarshal(get(s, "/openapi.json").Body.Bytes(), &document); err != nil {
		t.Fatal(err)
	}
	var described, routed []string
	ids := map[string]bool{}
	for path, operations := range document.Paths {
		for method, op := range operations {
			name := strings.ToUpper(method) + " " + path
			described = append(described, name)
			forms := len(op.Responses["200"].Content) + len(op.Responses["201"].Content)
			if op.Summary == "" || ids[op.OperationID] || forms == 0 {
				t.Errorf("%s lacks a summary, an id of its own or a response", name)
			}
			ids[op.OperationID] = true
			var inPath []string
			for _, p := range op.Parameters {
				if p.In == "path" {
					inPath = append(inPath, "{"+p.Name+"}")
				}
			}
			if want := regexp.MustCompile(`\{\w+\}`).FindAllString(path, -1); !slices.Equal(inPath, want) {
				t.Errorf("%s describes the path parameters %q", name, inPath)
			}
		}
	}
	_ = chi.Walk(s.router(),
		func(method, pattern string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
			routed = append(routed, method+" "+strings.Replace(pattern, "*", "{name}", 1))
			return nil
		})
	slices.Sort(described)
	slices.Sort(routed)
	if len(routed) < 20 || !slices.Equal(described, routed) {
		t.Errorf("described:\n%q\nrouted:\n%q", described, routed)
	}
}

// A response that is streamed is not encoded from its type. So this test reads each response into
// the type of its row, and expects the same JSON from that.
func TestReadsHaveTheTypesOfTheirRows(t *testing.T) {
	fake := &fakeController{image: fullImage()}
	fake.changes.Image = fake.image
	fake.changes.All = yielding([]controller.Change{{Record: &records.FenceBroker{ID: 101}}})
	s := serverOf(fake)
	values := strings.NewReplacer("{name}", "a%3Cb", "{topic_name}", "a%3Cb", "{id}", "101", "{broker_id}", "101",
		"{timestamp}", "0")
	for _, row := range slices.Concat(s.topicRoutes(), s.brokerRoutes(), s.classicRoutes()) {
		if row.read == nil {
			continue
		}
		t.Run(row.pattern, func(t *testing.T) {
			w, typed := get(s, values.Replace(row.pattern)), reflect.New(row.responses[0].goType).Interface()
			if err := json.Unmarshal(w.Body.Bytes(), typed); err != nil {
				t.Fatal(err)
			}
			again, err := rest.Encode(typed)
			if err != nil {
				t.Fatal(err)
			}
			checkJSON(t, w, 200, string(again))
		})
	}
}

func TestSchemasFollowTheTypes(t *testing.T) {
	type node struct {
		api.Page `json:"-"`
		Kind     string           `json:"kind" enum:"a,b" doc:"Its kind."`
		Parent   *node            `json:"parent"`
		Side     *string          `json:"side" enum:"left"`
		Size     *uint8           `json:"size,omitempty"`
		Names    map[string]bool  `json:"names" nullable:"true"`
		Raw      *json.RawMessage `json:"raw"`
	}
	type body struct {
		Name string  `json:"name"`
		IDs  []int32 `json:"ids"`
	}
	c := rest.NewSchemaBuilder(schemaRules)
	w := httptest.NewRecorder()
	rest.WriteJSON(w, 200, []any{c.Of(reflect.TypeFor[node]()), c.Components, c.OfBody(reflect.TypeFor[body]())})
	checkJSON(t, w, 200, `[{"$ref":"#/components/schemas/Node"},
		{"Node":{"type":"object","required":["kind","parent","side","names","raw"],"properties":{
			"kind":{"type":"string","enum":["a","b"],"description":"Its kind."},
			"parent":{"anyOf":[{"$ref":"#/components/schemas/Node"},{"type":"object","nullable":true,"enum":[null]}]},
			"side":{"type":"string","nullable":true,"enum":["left",null]},
			"size":{"type":"integer","minimum":0,"maximum":255},
			"names":{"type":"object","nullable":true,"additionalProperties":{"type":"boolean"}},
			"raw":{}}}},
		{"type":"object","required":["name"],"additionalProperties":false,"properties":{
			"name":{"type":"string"},
			"ids":{"type":"array","nullable":true,
				"items":{"type":"integer","minimum":-2147483648,"maximum":2147483647}}}}]`)
}

func TestQuotasHaveDoublePrecision(t *testing.T) {
	document := openAPI(testServer(nil).routeTable())
	schemas := document.Components.Schemas
	for name, quotas := range map[string]rest.Schema{
		"the body":     document.Paths["/v1/quotas"]["patch"].Body.Content["application/json"].Schema.Properties["quotas"],
		"the list":     schemas["EntityQuotas"].Properties["quotas"],
		"a change":     schemas["ChangedQuotas"].Properties["quotas"],
		"the deletion": schemas["DeletedQuotas"].Properties["deleted"],
	} {
		if format := quotas.AdditionalProperties.Format; format != "double" {
			t.Errorf("the quotas of %s have the format %q", name, format)
		}
	}
}

func TestNullableAlwaysStandsBesideAType(t *testing.T) {
	found := 0
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			if value["nullable"] == true {
				if found++; value["type"] == nil {
					t.Errorf("%s allows no null", path)
				}
			}
			for name, member := range value {
				walk(path+"."+name, member)
			}
		case []any:
			for _, element := range value {
				walk(path, element)
			}
		}
	}
	var document any
	if err := json.Unmarshal(get(serverOf(new(fakeController)), "/openapi.json").Body.Bytes(), &document); err != nil {
		t.Fatal(err)
	}
	if walk("", document); found == 0 {
		t.Error("the document has no nullable field")
	}
}

// selfExplaining has the names of the fields that need no sentence.
var selfExplaining = []string{
	"brokerId", "clusterId", "host", "name", "partition", "partitionId", "port", "topic", "topicId", "topicName",
}

func TestEachFieldAndParameterHasASentence(t *testing.T) {
	isSentence := func(text string) bool { return strings.Contains(text, " ") && strings.HasSuffix(text, ".") }
	fields := 0
	var walk func(path string, s rest.Schema)
	walk = func(path string, s rest.Schema) {
		for name, field := range s.Properties {
			// An alternative without a type only requires a field that its object describes.
			if s.Type != nil && !isSentence(field.Description) && !slices.Contains(selfExplaining, name) {
				t.Errorf("%s.%s needs a sentence in its tag doc", path, name)
			}
			if field.Ref != "" && field.Description != "" {
				t.Errorf("%s.%s has its sentence beside a reference, where tools ignore it", path, name)
			}
			fields++
			walk(path+"."+name, field)
		}
		for _, part := range slices.Concat(s.AllOf, s.AnyOf) {
			walk(path, part)
		}
		for _, element := range []*rest.Schema{s.Items, s.AdditionalProperties} {
			if element != nil {
				walk(path+"[]", *element)
			}
		}
	}

	document := openAPI(testServer(nil).routeTable())
	for name, s := range document.Components.Schemas {
		walk(name, s)
	}
	for path, operations := range document.Paths {
		for method, op := range operations {
			for _, p := range op.Parameters {
				if !isSentence(p.Description) {
					t.Errorf("%s %s: the parameter %s needs a sentence", method, path, p.Name)
				}
			}
			if op.Body != nil {
				walk(method+" "+path, op.Body.Content["application/json"].Schema)
			}
		}
	}
	if fields < 500 {
		t.Errorf("found only %d fields", fields)
	}
}

// A test in integration/http checks that the examples are right.
func TestEachRouteHasAnExample(t *testing.T) {
	table := testServer(func(c *Config) { c.Metrics = http.NotFoundHandler() }).routeTable()
	document, examples := openAPI(table), examplesByRoute()
	for _, row := range table {
		name := row.method + " " + row.path()
		e, ok := examples[name]
		if !ok {
			t.Errorf("%s needs an entry in examples.json", name)
			continue
		}

		op := document.Paths[row.path()][strings.ToLower(row.method)]
		shown := 0
		for _, p := range op.Parameters {
			if p.Example != nil {
				shown++
			}
		}
		if shown != len(e.Parameters) {
			t.Errorf("%s shows %d of the %d parameters in its example", name, shown, len(e.Parameters))
		}
		if op.Body != nil && op.Body.Content["application/json"].Example == nil {
			t.Errorf("%s has no example of its body", name)
		}

		response := op.Responses[strconv.Itoa(row.successStatus())].Content[cmp.Or(e.MediaType, "application/json")]
		isBinary := e.MediaType == "application/octet-stream"
		if response.Example == nil && !isBinary {
			t.Errorf("%s has no example of its response; openapi_examples.go says how to record one", name)
		}
	}
}
