package httpapi

import (
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
)

// routeTable returns all routes. The router and /openapi.json are both made from it. Each file has the
// rows of its resource. A new route also needs a request in integration/http/access_test.go.
func (s *Server) routeTable() []route {
	return slices.Concat(
		s.topicRoutes(),
		s.brokerRoutes(),
		s.electionRoutes(),
		s.goalRoutes(),
		s.policyRoutes(),
		s.classicRoutes(),
		s.eventRoutes(),
		s.statusRoutes(),
		s.probeRoutes(),
		s.profileRoutes(),
		s.openAPIRoutes(),
		s.pageRoutes(),
	)
}

// route is one row of the table.
type route struct {
	method, pattern string // as chi reads them
	summary         string // a few words
	description     string // optional: what a caller must know beyond the summary and the types
	// parameters has those of the path and of the query string. read and change refuse any other.
	parameters []param
	// responses has the forms of a success. A route with change gets them from its handler.
	responses         []content
	status            int   // of a success; 0 means 200
	problemStatuses   []int // statuses of errors beyond those that all routes of its kind have
	textErrorStatuses []int // statuses of errors that are plain text instead of problems
	needsDescribe     bool  // the caller needs permission to describe the cluster

	// A route has one of three kinds of handlers.
	read   func(http.ResponseWriter, *http.Request) error // needs metadata; may return a *problem
	change typedChange                                    // runs on the active controller
	serve  http.HandlerFunc                               // gets the request without further checks
}

// param is a parameter of a route. It is part of the path if the pattern has its name.
type param struct {
	name, description string
	schema            schema
	inHeader          bool // it is a header of the request
	required          bool // although it is not part of the path
}

// content is one form of a response.
type content struct {
	mediaType string
	goType    reflect.Type // the Go type of JSON; nil for anything else
}

// jsonOf returns the responses of a route that writes a T as JSON.
func jsonOf[T any]() []content { return []content{{"application/json", reflect.TypeFor[T]()}} }

// textOf returns the responses of a route that writes something other than JSON.
func textOf(mediaTypes ...string) (all []content) {
	for _, mediaType := range mediaTypes {
		all = append(all, content{mediaType: mediaType})
	}
	return all
}

// typedChange is the handler of a change, with the types of its body and its result.
type typedChange struct {
	body, result reflect.Type
	serve        func(*changeRequest) (result any, err error)
}

// noBody is the body of a change that needs none.
type noBody struct{}

// changeBy returns a handler that parses the body of a request and passes it to serve.
func changeBy[Body, Result any](serve func(*changeRequest, Body) (Result, error)) typedChange {
	return typedChange{reflect.TypeFor[Body](), reflect.TypeFor[Result](), func(r *changeRequest) (any, error) {
		var body Body
		if p := parseBody(r.body, &body); p != nil {
			return nil, p
		}
		return serve(r, body)
	}}
}

// locationOf returns where a request has a parameter, in OpenAPI's words.
func (r route) locationOf(p param) string {
	switch {
	case p.inHeader:
		return "header"
	case strings.Contains(r.path(), "{"+p.name+"}"):
		return "path"
	}
	return "query"
}

// path returns the pattern as OpenAPI writes it. chi's * is the parameter name there.
func (r route) path() string { return strings.Replace(r.pattern, "*", "{name}", 1) }

// queryNames returns the names that the query string may have.
func (r route) queryNames() (names []string) {
	for _, p := range r.parameters {
		if r.locationOf(p) == "query" {
			names = append(names, p.name)
		}
	}
	return names
}

// handler returns the handler of a row, with the checks of its kind.
func (s *Server) handler(row route) http.HandlerFunc {
	serve := row.serve
	switch {
	case row.read != nil:
		serve = s.readHandler(row.read, row.queryNames()...)
	case row.change.serve != nil:
		serve = s.changeHandler(row)
	}
	if row.needsDescribe {
		return s.requireDescribe(serve)
	}
	return serve
}

func (s *Server) router() chi.Router {
	r := chi.NewRouter()
	r.Use(s.counters.countResponses, s.recoverPanics)
	r.Use(s.checkBrowserHost, s.requireStarted, s.requireAuthentication, withoutTrailingSlash, middleware.GetHead)
	r.NotFound(notFound)
	r.MethodNotAllowed(methodNotAllowed)
	for _, row := range s.routeTable() {
		r.Method(row.method, row.pattern, s.handler(row))
	}
	return r
}

// withoutTrailingSlash lets a path below /v1 end with a slash. A redirect would not do, because
// curl does not follow it.
func withoutTrailingSlash(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/") && strings.HasSuffix(r.URL.EscapedPath(), "/") {
			r = r.Clone(r.Context())
			r.URL.Path = strings.TrimSuffix(r.URL.Path, "/")
			r.URL.RawPath = strings.TrimSuffix(r.URL.RawPath, "/")
		}
		next.ServeHTTP(w, r)
	})
}

// Routes returns the method and the pattern of each route, such as "GET /livez".
func (s *Server) Routes() (all []string) {
	for _, row := range s.routeTable() {
		all = append(all, row.method+" "+row.pattern)
	}
	return all
}
