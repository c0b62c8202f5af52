package httpapi

// This file has the steps that surround the code of each route. There are two kinds of routes:
//
//   - A read answers from this node's own metadata, on any node, unless the client asks for the leader's, or for what only
//     the brokers know.
//   - A change runs on the active controller. Any other node forwards it there, also across an election.
//
// The code of a route refuses a request by returning a *problem, which is then the response. Any other error is a
// failure of this node: it is logged, and the client gets a general problem.

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"net/url"
	"reflect"
	"slices"

	"github.com/go-chi/chi/v5"

	"yakt/controller/access"
	"yakt/httpapi/internal/rest"
	"yakt/wire/minrate"
)

// A readFunc is the code of a route that changes nothing. It either writes the response or returns an error.
type readFunc func(http.ResponseWriter, *http.Request) error

// readHandler returns the handler of a route that changes nothing. The route accepts the named query
// parameters and no body.
func (s *Server) readHandler(serve readFunc, queryNames ...string) http.HandlerFunc {
	checkAndServe := func(w http.ResponseWriter, r *http.Request) error {
		if r.ContentLength != 0 {
			if p := s.checkNoBody(w, r); p != nil {
				return p
			}
		}

		if readsFromLeader(r) && s.config.Shadow == nil {
			ctx, cancel := minrate.WithTimeout(r.Context(), s.config.CommitTimeout)
			defer cancel()
			if answered := s.forwardUnlessActive(w, r.WithContext(ctx), nil); answered {
				return nil
			}
		}

		if asksBrokers(r) && s.tryActiveController(w, r) {
			return nil
		}

		// An answer from an empty image would look like an empty cluster.
		if s.config.Controller.Image().EndOffset() == 0 {
			return s.noMetadata()
		}
		return serve(w, r)
	}
	return s.readHandlerWithoutMetadata(checkAndServe, queryNames...)
}

// readHandlerWithoutMetadata is readHandler for a route that also answers on a node without metadata. A node that
// has restarted without a majority may have none. The handler checks only the query string, and ignores a body.
func (s *Server) readHandlerWithoutMetadata(serve readFunc, queryNames ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if p := checkQuery(r, queryNames); p != nil {
			rest.WriteProblem(w, p)
			return
		}
		if err := serve(w, r); err != nil {
			s.writeError(w, r, err, unreadable())
		}
	}
}

// checkNoBody reads the body of a request, and returns a problem unless it is empty or an object without fields.
func (s *Server) checkNoBody(w http.ResponseWriter, r *http.Request) *rest.Problem {
	body, release, p := s.readBody(w, r, maxBodyBytes)
	if p != nil {
		return p
	}
	defer release()
	return rest.ParseBody(body, &noBody{})
}

// changeRequest is a request to change metadata, whose body has been read.
type changeRequest struct {
	*http.Request
	// ctx is the context for calls of the controller. It ends with the request, or after Config.CommitTimeout.
	ctx context.Context
	// body is the whole body, not yet parsed.
	body []byte
	// caller is the client that asks for the change, even if another node has forwarded the request.
	caller access.Caller
	// validateOnly says that the change must be checked, but not made. See risk_validation.go.
	validateOnly bool
}

// typedChange is the code of a route that changes metadata, together with the Go types that describe it in
// /openapi.json.
type typedChange struct {
	// body is the struct that the body of a request is parsed into.
	body reflect.Type
	// result is the type of the response to a success.
	result reflect.Type
	// serve parses the body and makes the change.
	serve func(*changeRequest) (result any, err error)
	// isPreview reports whether a body only asks what would happen. It is nil if the route has no such form.
	isPreview func(body []byte) bool
	// prepare runs on the node that the client has reached, and returns the body to forward or serve. It is optional.
	prepare func(r *http.Request, body []byte) ([]byte, *rest.Problem)
	// maxBytes limits the body. Zero means maxBodyBytes.
	maxBytes int64
}

// noBody is the body of a request that needs none.
type noBody struct{}

// isBodyOptional reports whether the requests with a method may leave out their body. Many clients cannot send one with DELETE.
func isBodyOptional(method string) bool { return method == http.MethodDelete }

// changeBy returns a change that parses the body of a request and passes it to serve. If serve returns an error,
// its result is ignored.
func changeBy[Body, Result any](serve func(*changeRequest, Body) (Result, error)) typedChange {
	return typedChange{
		body:   reflect.TypeFor[Body](),
		result: reflect.TypeFor[Result](),
		serve: func(r *changeRequest) (any, error) {
			var body Body
			if isBodyOptional(r.Method) && len(bytes.TrimSpace(r.body)) == 0 {
				return serve(r, body)
			}
			if p := rest.ParseBody(r.body, &body); p != nil {
				return nil, p
			}
			return serve(r, body)
		},
	}
}

// largeChangeBy is changeBy for a route whose body may have more than maxBodyBytes.
func largeChangeBy[Body, Result any](serve func(*changeRequest, Body) (Result, error), maxBytes int64) typedChange {
	change := changeBy(serve)
	change.maxBytes = maxBytes
	change.serve = func(r *changeRequest) (any, error) {
		var body Body
		var p *rest.Problem
		runInTurn(func() { p = rest.ParseLargeBody(r.body, &body) })
		if p != nil {
			return nil, p
		}
		return serve(r, body)
	}
	return change
}

// alwaysPreview declares that a route changes nothing, so that a read-only node serves it too.
func (c typedChange) alwaysPreview() typedChange {
	c.isPreview = func([]byte) bool { return true }
	return c
}

// previewable is the body of a change that can also be a dry run.
type previewable interface {
	IsPreview() bool
}

// changeOrPreviewBy is changeBy for a route with dry runs, which a read-only node serves too.
func changeOrPreviewBy[Body previewable, Result any](serve func(*changeRequest, Body) (Result, error)) typedChange {
	change := changeBy(serve)
	change.isPreview = func(text []byte) bool {
		var body Body
		return rest.ParseBody(text, &body) == nil && body.IsPreview()
	}
	return change
}

// changeHandler returns the handler of a route that changes metadata. The active controller serves it; any
// other node forwards the request.
func (s *Server) changeHandler(row route) http.HandlerFunc {
	queryNames := row.queryNames()
	return func(w http.ResponseWriter, r *http.Request) {
		validateOnly, p := s.checkChange(r, row.change, queryNames)
		if p != nil {
			rest.WriteProblem(w, p)
			return
		}

		body, release, p := s.readBody(w, r, cmp.Or(row.change.maxBytes, maxBodyBytes))
		if p != nil {
			rest.WriteProblem(w, p)
			return
		}
		defer release()
		if s.config.ReadOnly && !validateOnly && !row.change.isPreview(body) {
			rest.WriteProblem(w, s.readOnly(r))
			return
		}
		if row.change.prepare != nil {
			if body, p = row.change.prepare(r, body); p != nil {
				rest.WriteProblem(w, p)
				return
			}
		}

		// The time in which a forwarded request and its response are on their way does not count.
		ctx, cancel := minrate.WithTimeout(r.Context(), s.config.CommitTimeout)
		defer cancel()
		if answered := s.forwardUnlessActive(w, r.WithContext(ctx), body); answered {
			return
		}

		request := &changeRequest{Request: r, ctx: ctx, body: body, caller: s.callerOf(r), validateOnly: validateOnly}
		result, err := row.change.serve(request)
		if err != nil {
			// If the controller has not answered, the change may still be committed.
			s.writeError(w, r, err, unknownOutcome())
			return
		}
		rest.WriteJSON(w, row.successStatus(), result)
	}
}

// checkChange returns a problem if this node refuses a change before it reads the body. Otherwise it reports whether the
// change is only to be validated.
func (s *Server) checkChange(r *http.Request, change typedChange, queryNames []string) (validateOnly bool, p *rest.Problem) {
	if s.config.Shadow != nil {
		return false, refusedByShadow("changes nothing")
	}

	// A page of another site could otherwise change the cluster through an operator's browser.
	if err := s.crossOrigin.Check(r); err != nil {
		return false, rest.NewProblem(http.StatusForbidden,
			"A web page on another site sent this request: %v. Use a tool such as curl instead.", err)
	}

	// This refuses validateOnly on a route that would ignore it, and so make the change.
	if p := checkQuery(r, queryNames); p != nil {
		return false, p
	}
	validateOnly, p = booleanParameter(r.URL.Query(), validateOnlyName, false)
	if p != nil {
		return false, p
	}

	if s.config.ReadOnly && !validateOnly && change.isPreview == nil {
		return false, s.readOnly(r)
	}
	return validateOnly, nil
}

// unknownParameter begins the refusal of a parameter that a route lacks. All releases use these words.
const unknownParameter = "Unknown parameter "

// checkQuery returns a problem if the query string is invalid, or has an unknown or repeated parameter.
func checkQuery(r *http.Request, known []string) *rest.Problem {
	_, p := parseQuery(r.URL.RawQuery, known)
	return p
}

// parseQuery returns the parameters of a query string, or the problem of checkQuery.
func parseQuery(text string, known []string) (url.Values, *rest.Problem) {
	query, err := url.ParseQuery(text)
	if err != nil {
		return nil, rest.BadRequest("The query string is invalid: %v. Escape its special characters.", err)
	}

	for name, values := range query {
		if !slices.Contains(known, name) {
			return nil, rest.BadRequest(unknownParameter+"%s; %s.", rest.Quoted(name), rest.AcceptedNames("parameter", known))
		}
		if len(values) > 1 {
			return nil, rest.BadRequest("The parameter %s occurs twice; give it once.", name)
		}
	}
	return query, nil
}

// pathParameter returns a parameter of the path, unescaped.
func pathParameter(r *http.Request, name string) string {
	text := chi.URLParam(r, name)

	// The router, chi, takes the text from RawPath if that is set, and leaves its escapes in place. Otherwise it
	// takes it from Path, which is unescaped already.
	if r.URL.RawPath == "" {
		return text
	}
	unescaped, err := url.PathUnescape(text)
	if err != nil {
		return text
	}
	return unescaped
}

// booleanParameter returns a parameter of the query string that is true or false, or the fallback if it is missing.
func booleanParameter(query url.Values, name string, fallback bool) (bool, *rest.Problem) {
	if !query.Has(name) {
		return fallback, nil
	}

	text := query.Get(name)
	if text != "true" && text != "false" {
		return false, rest.BadRequest("The parameter %s must be true or false, not %s.", name, rest.Quoted(text))
	}
	return text == "true", nil
}

// nameParameter returns a parameter of the query string that selects something by its name, or nil if it is missing.
// An empty one is refused. It comes from an unset variable of a script, which must not then act on other things.
func nameParameter(query url.Values, name string) (*string, *rest.Problem) {
	if !query.Has(name) {
		return nil, nil
	}

	text := query.Get(name)
	if text == "" {
		return nil, rest.BadRequest("The parameter %s is empty; give it a value.", name)
	}
	return &text, nil
}

// changeOrEnvelopeBy is changeBy for a route that also accepts an envelope, whose fields go to serveFields. ignored
// names the fields that the envelope may have besides those of Fields.
func changeOrEnvelopeBy[Body, Fields, Result any](
	serve func(*changeRequest, Body) (Result, error),
	serveFields func(*changeRequest, Fields) (Result, error),
	ignored ...string,
) typedChange {
	change := changeBy(serve)
	serveFlat := change.serve
	change.serve = func(r *changeRequest) (any, error) {
		if !rest.IsEnvelope(r.body) {
			return serveFlat(r)
		}

		var fields Fields
		if p := rest.ParseEnvelope(r.body, &fields, ignored); p != nil {
			return nil, p
		}
		return serveFields(r, fields)
	}
	return change
}

// valueOr returns the value of an optional field, or the fallback if the field is nil.
func valueOr[T any](optional *T, fallback T) T {
	if optional == nil {
		return fallback
	}
	return *optional
}

// isTrue reports whether an optional flag is given and true.
func isTrue(flag *bool) bool { return flag != nil && *flag }

// orEmpty returns an empty list instead of nil, which would become null in JSON.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
