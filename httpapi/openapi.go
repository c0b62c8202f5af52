package httpapi

import (
	"cmp"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

// The types of this file are the parts of OpenAPI 3.0 that the routes need. Version 3.1 would
// promise that 2.0 is an integer, which parseBody refuses.

type openAPIDocument struct {
	OpenAPI string `json:"openapi"`
	Info    struct {
		Title       string `json:"title"`
		Version     string `json:"version"`
		Description string `json:"description"`
	} `json:"info"`
	Security   []map[string][]string                  `json:"security"`
	Paths      map[string]map[string]openAPIOperation `json:"paths"` // by path and method
	Components struct {
		Schemas         map[string]schema            `json:"schemas"`
		Responses       map[string]openAPIBody       `json:"responses"`
		SecuritySchemes map[string]map[string]string `json:"securitySchemes"`
	} `json:"components"`
}

type openAPIOperation struct {
	ID          string                 `json:"operationId"`
	Summary     string                 `json:"summary"`
	Description string                 `json:"description,omitempty"`
	Parameters  []openAPIParameter     `json:"parameters,omitempty"`
	Body        *openAPIBody           `json:"requestBody,omitempty"`
	Responses   map[string]openAPIBody `json:"responses"` // by status
	Security    []map[string][]string  `json:"security,omitzero"`
}

type openAPIParameter struct {
	Name        string `json:"name"`
	In          string `json:"in"`
	Description string `json:"description,omitempty"`
	Required    bool   `json:"required,omitempty"`
	Schema      schema `json:"schema"`
}

// openAPIBody is the body of a request, or a response.
type openAPIBody struct {
	Ref         string                  `json:"$ref,omitempty"`
	Description string                  `json:"description,omitempty"`
	Required    bool                    `json:"required,omitempty"`
	Content     map[string]openAPIMedia `json:"content,omitempty"` // by media type
}

type openAPIMedia struct {
	Schema schema `json:"schema,omitzero"`
}

// statusDescriptions explains each status of an error.
var statusDescriptions = map[int]string{
	http.StatusBadRequest:            "The request is invalid, or Kafka's rules refuse it.",
	http.StatusUnauthorized:          "The credentials are missing or wrong.",
	http.StatusForbidden:             "A permission is missing, or this node refuses the request.",
	http.StatusNotFound:              "The request names something that does not exist.",
	http.StatusRequestTimeout:        "The body did not arrive in time.",
	http.StatusConflict:              "The request conflicts with the present state.",
	http.StatusRequestEntityTooLarge: "The body exceeds 1 MiB.",
	http.StatusTooManyRequests:       "The caller has exceeded a quota.",
	http.StatusInternalServerError:   "The controller has failed; its log has the cause.",
	http.StatusServiceUnavailable:    "Nothing was changed. Retry in a moment, or ask another node.",
	http.StatusGatewayTimeout:        "The outcome is unknown. Check it before a retry.",
}

func (s *Server) openAPIRoutes() []route {
	document := sync.OnceValue(func() openAPIDocument { return openAPI(s.routeTable()) })
	return []route{{
		method: "GET", pattern: "/openapi.json", summary: "Read this description of all routes",
		responses: textOf("application/json"),
		serve:     func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, http.StatusOK, document()) },
	}}
}

// openAPI describes some routes.
func openAPI(table []route) openAPIDocument {
	c := &schemaBuilder{components: map[string]schema{}, names: map[reflect.Type]string{}}
	d := openAPIDocument{OpenAPI: "3.0.3", Paths: map[string]map[string]openAPIOperation{}}
	d.Info.Title, d.Info.Version = "YAKt", "1"
	d.Info.Description = "The metadata of a Kafka cluster. Any controller accepts any request. " +
		"Its listener decides whether a request needs credentials, a client certificate or neither."
	d.Security = []map[string][]string{{}, {"basic": {}}, {"bearer": {}}}
	d.Components.SecuritySchemes = map[string]map[string]string{
		"basic":  {"type": "http", "scheme": "basic"},
		"bearer": {"type": "http", "scheme": "bearer"},
	}
	d.Components.Schemas, d.Components.Responses = c.components, map[string]openAPIBody{}
	problems := c.ofContents([]content{{"application/problem+json", reflect.TypeFor[problem]()}})
	for _, row := range table {
		op := row.operation(c)
		for _, status := range row.errorStatuses() {
			name := camelCase(http.StatusText(status))
			d.Components.Responses[name] = openAPIBody{Description: cmp.Or(statusDescriptions[status], name), Content: problems}
			op.Responses[strconv.Itoa(status)] = openAPIBody{Ref: "#/components/responses/" + name}
		}
		for _, status := range row.textErrorStatuses {
			op.Responses[strconv.Itoa(status)] = openAPIBody{
				Description: http.StatusText(status), Content: c.ofContents(textOf("text/plain")),
			}
		}
		if d.Paths[row.path()] == nil {
			d.Paths[row.path()] = map[string]openAPIOperation{}
		}
		d.Paths[row.path()][strings.ToLower(row.method)] = op
	}
	return d
}

// operation describes a route without its errors.
func (r route) operation(c *schemaBuilder) openAPIOperation {
	op := openAPIOperation{ID: camelCase(r.method + r.path()), Summary: r.summary, Description: r.description}
	if r.needsDescribe {
		op.Description = strings.TrimSpace(op.Description + " It needs the permission Describe on the cluster.")
	}
	if isPublic(r.pattern) {
		op.Security = []map[string][]string{}
	}
	for _, p := range r.parameters {
		in := r.locationOf(p)
		op.Parameters = append(op.Parameters,
			openAPIParameter{p.name, in, p.description, in == "path" || p.required, p.schema})
	}
	responses := r.responses
	if r.change.serve != nil {
		responses = []content{{"application/json", r.change.result}}
		if r.change.body.NumField() > 0 {
			body := map[string]openAPIMedia{"application/json": {c.ofBody(r.change.body)}}
			op.Body = &openAPIBody{Required: true, Content: body}
		}
	}
	op.Responses = map[string]openAPIBody{
		strconv.Itoa(r.successStatus()): {Description: http.StatusText(r.successStatus()), Content: c.ofContents(responses)},
	}
	return op
}

// successStatus returns the status of a success.
func (r route) successStatus() int { return cmp.Or(r.status, http.StatusOK) }

// errorStatuses returns the statuses of all problems that a route can answer with.
func (r route) errorStatuses() []int {
	all := append(slices.Clone(r.problemStatuses), http.StatusForbidden)
	if !isPublic(r.pattern) {
		all = append(all, http.StatusUnauthorized, http.StatusServiceUnavailable)
	}
	if strings.Contains(r.path(), "{") {
		all = append(all, http.StatusNotFound)
	}
	if r.serve == nil {
		all = append(all, http.StatusBadRequest, http.StatusRequestTimeout, http.StatusRequestEntityTooLarge)
	}
	if r.change.serve != nil {
		all = slices.AppendSeq(all, maps.Values(statusByKafkaError))
	}
	return all
}

func (c *schemaBuilder) ofContents(all []content) map[string]openAPIMedia {
	media := map[string]openAPIMedia{}
	for _, one := range all {
		var m openAPIMedia
		if one.goType != nil {
			m.Schema = c.of(one.goType)
		}
		media[one.mediaType] = m
	}
	return media
}

// camelCase joins the words of a text: "GET/v1/topics/{name}" becomes getV1TopicsName.
func camelCase(text string) string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
	for i := 1; i < len(words); i++ {
		words[i] = capitalized(words[i])
	}
	return strings.Join(words, "")
}
