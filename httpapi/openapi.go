package httpapi

// This file makes /openapi.json from the table of routes. Its types are the parts of OpenAPI 3.0 that the routes need,
// and their fields mean what they mean there. Version 3.1 would promise that 2.0 is an integer, which rest.ParseBody
// refuses.

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"yakt/httpapi/internal/rest"
)

// openAPIDocument is the whole description.
type openAPIDocument struct {
	OpenAPI string `json:"openapi"`
	Info    struct {
		Title       string `json:"title"`
		Version     string `json:"version"`
		Description string `json:"description"`
	} `json:"info"`
	// Security lists the ways to authenticate, of which a request needs one.
	Security []map[string][]string `json:"security"`
	// Paths has the routes, by path and then by method.
	Paths map[string]map[string]openAPIOperation `json:"paths"`
	// Components has the parts that the routes refer to by name.
	Components struct {
		Schemas         map[string]rest.Schema       `json:"schemas"`
		Responses       map[string]openAPIBody       `json:"responses"`
		SecuritySchemes map[string]map[string]string `json:"securitySchemes"`
	} `json:"components"`
}

// openAPIOperation describes one route.
type openAPIOperation struct {
	ID          string             `json:"operationId"`
	Summary     string             `json:"summary"`
	Description string             `json:"description,omitempty"`
	Parameters  []openAPIParameter `json:"parameters,omitempty"`
	Body        *openAPIBody       `json:"requestBody,omitempty"`
	// Responses has the responses by their status.
	Responses map[string]openAPIBody `json:"responses"`
	// Security replaces that of the document, unless it is nil. An empty list means that no credentials are needed.
	Security []map[string][]string `json:"security,omitzero"`
}

// openAPIParameter describes a parameter in the path, the query string or the header.
type openAPIParameter struct {
	Name        string          `json:"name"`
	In          string          `json:"in"`
	Description string          `json:"description,omitempty"`
	Required    bool            `json:"required,omitempty"`
	Schema      rest.Schema     `json:"schema"`
	Example     json.RawMessage `json:"example,omitempty"`
}

// openAPIBody describes the body of a request, or a response.
type openAPIBody struct {
	Ref         string `json:"$ref,omitempty"`
	Description string `json:"description,omitempty"`
	Required    bool   `json:"required,omitempty"`
	// Content has the forms of the body, by media type.
	Content map[string]openAPIMedia `json:"content,omitempty"`
}

// openAPIMedia describes one form of a body. Only JSON has a schema.
type openAPIMedia struct {
	Schema  rest.Schema     `json:"schema,omitzero"`
	Example json.RawMessage `json:"example,omitempty"`
}

// statusDescriptions explains each status of an error.
var statusDescriptions = map[int]string{
	http.StatusBadRequest:            "The request is invalid, or Kafka's rules refuse it.",
	http.StatusUnauthorized:          "The credentials are missing or wrong.",
	http.StatusForbidden:             "A permission is missing, or this node refuses the request.",
	http.StatusNotFound:              "The request names something that does not exist.",
	http.StatusRequestTimeout:        "The body did not arrive in time.",
	http.StatusConflict:              "The request conflicts with the current state.",
	http.StatusRequestEntityTooLarge: "The body is too large; the problem names the limit.",
	http.StatusTooManyRequests:       "The caller has exceeded a quota.",
	http.StatusInternalServerError:   "Internal error; see the controller's log.",
	http.StatusServiceUnavailable:    "Nothing was changed. Retry in a moment, or ask another node.",
	http.StatusGatewayTimeout:        "The outcome is unknown. Check it before a retry.",
}

// openAPIRoutes returns the route of /openapi.json.
func (s *Server) openAPIRoutes() []route {
	// The document is made at the first request. It cannot be made here, because it needs the table with this route.
	document := sync.OnceValue(func() openAPIDocument { return openAPI(s.routeTable()) })
	return []route{{
		method:    "GET",
		pattern:   "/openapi.json",
		summary:   "Read this description of all routes",
		serve:     func(w http.ResponseWriter, _ *http.Request) { rest.WriteJSON(w, http.StatusOK, document()) },
		responses: textOf("application/json"),
	}}
}

// openAPI returns the document that describes a table of routes.
func openAPI(table []route) openAPIDocument {
	builder := rest.NewSchemaBuilder(schemaRules)
	document := emptyOpenAPIDocument()
	problemContent := mediaOf(builder, []content{
		{mediaType: "application/problem+json", goType: reflect.TypeFor[rest.Problem]()},
	})
	examples := examplesByRoute()

	for _, row := range table {
		op := row.operation(builder)
		op.addExample(examples[row.method+" "+row.path()], row.successStatus())
		for _, status := range row.errorStatuses() {
			op.Responses[strconv.Itoa(status)] = document.addProblemResponse(status, problemContent)
		}
		for _, status := range row.textErrorStatuses {
			op.Responses[strconv.Itoa(status)] = openAPIBody{
				Description: http.StatusText(status),
				Content:     mediaOf(builder, textOf("text/plain")),
			}
		}
		document.addOperation(row, op)
	}

	document.Components.Schemas = builder.Components
	return document
}

// emptyOpenAPIDocument returns a document with all that does not depend on the routes.
func emptyOpenAPIDocument() openAPIDocument {
	document := openAPIDocument{OpenAPI: "3.0.3", Paths: map[string]map[string]openAPIOperation{}}
	document.Components.Responses = map[string]openAPIBody{}

	document.Info.Title = "YAKt"
	document.Info.Version = "1"
	document.Info.Description = "The metadata of a Kafka cluster. Any controller accepts any request. " +
		"The settings of its listener decide whether a request needs credentials, a client certificate or neither."

	// The empty entry stands for a request without credentials.
	document.Security = []map[string][]string{{}, {"basic": {}}, {"bearer": {}}}
	document.Components.SecuritySchemes = map[string]map[string]string{
		"basic":  {"type": "http", "scheme": "basic"},
		"bearer": {"type": "http", "scheme": "bearer"},
	}
	return document
}

// addProblemResponse describes the problem with a status among the components, and returns a reference to it. All
// routes share that description.
func (d *openAPIDocument) addProblemResponse(status int, problemContent map[string]openAPIMedia) openAPIBody {
	name := camelCase(http.StatusText(status))
	description := cmp.Or(statusDescriptions[status], name)
	d.Components.Responses[name] = openAPIBody{Description: description, Content: problemContent}
	return openAPIBody{Ref: "#/components/responses/" + name}
}

// addOperation puts the description of a route under its path and its method.
func (d *openAPIDocument) addOperation(row route, op openAPIOperation) {
	path := row.path()
	if d.Paths[path] == nil {
		d.Paths[path] = map[string]openAPIOperation{}
	}
	d.Paths[path][strings.ToLower(row.method)] = op
}

// operation describes a route without its errors.
func (r route) operation(builder *rest.SchemaBuilder) openAPIOperation {
	op := openAPIOperation{
		ID:          camelCase(r.method + r.path()),
		Summary:     r.summary,
		Description: r.description,
		Parameters:  r.describeParameters(),
	}
	if r.needsDescribe {
		op.Description = strings.TrimSpace(op.Description + " It needs the permission Describe on the cluster.")
	}
	if isPublic(r.pattern) {
		op.Security = []map[string][]string{}
	}

	takesBody := r.isChange() && r.change.body.NumField() > 0
	if takesBody {
		media := openAPIMedia{Schema: builder.OfBody(r.change.body)}
		op.Body = &openAPIBody{Required: !isBodyOptional(r.method), Content: map[string]openAPIMedia{"application/json": media}}
	}

	responses := r.responses
	if r.isChange() {
		responses = []content{{mediaType: "application/json", goType: r.change.result}}
	}
	status := r.successStatus()
	op.Responses = map[string]openAPIBody{
		strconv.Itoa(status): {Description: http.StatusText(status), Content: mediaOf(builder, responses)},
	}
	return op
}

// describeParameters returns the parameters of a route in OpenAPI's form.
func (r route) describeParameters() []openAPIParameter {
	var described []openAPIParameter
	for _, p := range r.parameters {
		location := r.locationOf(p)
		described = append(described, openAPIParameter{
			Name:        p.name,
			In:          location,
			Description: p.description,
			Required:    location == "path" || p.required,
			Schema:      p.schema,
		})
	}
	return described
}

// errorStatuses returns the statuses of all problems that a route can answer with. Some may occur twice.
func (r route) errorStatuses() []int {
	all := slices.Clone(r.problemStatuses)

	// Any route refuses a browser that uses a foreign host name.
	all = append(all, http.StatusForbidden)

	// Authentication can fail, and so can a node that is starting or whose ACLs are outdated.
	if !isPublic(r.pattern) {
		all = append(all, http.StatusUnauthorized, http.StatusServiceUnavailable)
	}

	// A parameter in the path may name something that does not exist.
	if strings.Contains(r.path(), "{") {
		all = append(all, http.StatusNotFound)
	}

	// Reads and changes check their query string and their body.
	isReadOrChange := r.serve == nil
	if isReadOrChange {
		all = append(all, http.StatusBadRequest, http.StatusRequestTimeout, http.StatusRequestEntityTooLarge)
	}

	// The controller may refuse a change with any of Kafka's errors.
	if r.isChange() {
		all = slices.AppendSeq(all, maps.Values(rest.StatusByKafkaError))
	}
	return all
}

// mediaOf describes the forms of a response, by media type.
func mediaOf(b *rest.SchemaBuilder, forms []content) map[string]openAPIMedia {
	byMediaType := map[string]openAPIMedia{}
	for _, form := range forms {
		var media openAPIMedia
		if form.goType != nil {
			media.Schema = b.Of(form.goType)
		}
		byMediaType[form.mediaType] = media
	}
	return byMediaType
}

// camelCase joins the words of a text: "GET/v1/topics/{name}" becomes getV1TopicsName.
func camelCase(text string) string {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	words := strings.FieldsFunc(strings.ToLower(text), isSeparator)
	for i := 1; i < len(words); i++ {
		words[i] = rest.Capitalized(words[i])
	}
	return strings.Join(words, "")
}
