package httpapi

// This file adds an example of each route to /openapi.json. examples.json has them in an order in which they succeed
// on a small cluster. A test in integration/http sends them to a real one, and with -rewrite it records the responses:
//
//	go test ./integration/http -run OpenAPIExamples -rewrite

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"strconv"
)

//go:embed examples.json
var examplesFile []byte

// example is one request of a route, with its response.
type example struct {
	// Route has the method and the path, as in "GET /v1/topics/{name}".
	Route string `json:"route"`
	// Parameters has the values of those parameters that the request uses, by name.
	Parameters map[string]json.RawMessage `json:"parameters"`
	// Body is that of the request, if it has one.
	Body json.RawMessage `json:"body"`
	// MediaType is that of the response. The default is application/json.
	MediaType string `json:"mediaType"`
	// Response is the body of the response. One without a schema is shortened, and a binary one is missing.
	Response json.RawMessage `json:"response"`
}

// examplesByRoute returns all examples.
func examplesByRoute() map[string]example {
	var all []example
	if err := json.Unmarshal(examplesFile, &all); err != nil {
		panic(err) // The file is part of the program, so each test of /openapi.json would fail.
	}

	byRoute := map[string]example{}
	for _, e := range all {
		byRoute[e.Route] = e
	}
	return byRoute
}

// addExample puts the parts of an example beside the parameters, the body and the response with a status.
func (op *openAPIOperation) addExample(e example, status int) {
	for i, p := range op.Parameters {
		op.Parameters[i].Example = e.Parameters[p.Name]
	}
	if op.Body != nil {
		op.Body.setExample("application/json", e.Body)
	}
	op.Responses[strconv.Itoa(status)].setExample(cmp.Or(e.MediaType, "application/json"), e.Response)
}

// setExample gives one form of a body its example, if the body has that form.
func (b openAPIBody) setExample(mediaType string, value json.RawMessage) {
	if media, ok := b.Content[mediaType]; ok {
		media.Example = value
		b.Content[mediaType] = media
	}
}
