package httpapi

// This file has the table of routes. Each row names a method, a path and a handler, and says what the route accepts
// and answers. The router and /openapi.json are both made from the table, so they have the same routes.

import (
	"cmp"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"

	"yakt/httpapi/internal/rest"
)

// routeTable returns all routes. Each file has the rows of its resource. A new route also needs a request in
// integration/http/access_test.go, and one in examples.json.
func (s *Server) routeTable() []route {
	return slices.Concat(
		s.topicRoutes(),
		s.brokerRoutes(),
		s.diskRoutes(),
		s.configRoutes(),
		s.aclRoutes(),
		s.quotaRoutes(),
		s.userRoutes(),
		s.applyRoutes(),
		s.manifestRoutes(),
		s.callerRoutes(),
		s.featureRoutes(),
		s.reassignmentRoutes(),
		s.electionRoutes(),
		s.lossRoutes(),
		s.goalRoutes(),
		s.policyRoutes(),
		s.classicRoutes(),
		s.eventRoutes(),
		s.statusRoutes(),
		s.shadowRoutes(),
		s.probeRoutes(),
		s.profileRoutes(),
		s.openAPIRoutes(),
		s.pageRoutes(),
	)
}

// Routes returns the method and the pattern of each route, such as "GET /livez".
func (s *Server) Routes() (all []string) {
	for _, row := range s.routeTable() {
		all = append(all, row.method+" "+row.pattern)
	}
	return all
}

// route is one row of the table.
type route struct {
	// method is the HTTP method, such as GET.
	method string
	// pattern is the path in the syntax of the router, chi, such as /v1/topics/{name}.
	pattern string
	// summary says in a few words what the route does.
	summary string
	// description says what a caller must know beyond the summary and the types. It is optional.
	description string
	// parameters has those of the path, the query string and the header. A read or a change refuses a query string
	// with any other.
	parameters []param
	// needsDescribe says that the caller needs permission to describe the cluster.
	needsDescribe bool

	// responses has the forms of a success. A change leaves it empty, since its handler has the type of its result.
	responses []content
	// status is the status of a success. Zero means 200.
	status int
	// problemStatuses has the statuses of errors beyond those that all routes of this kind have.
	problemStatuses []int
	// textErrorStatuses has the statuses of errors whose body is plain text instead of a problem in JSON.
	textErrorStatuses []int

	// A route sets exactly one of the following three handlers.

	// read answers from this node's metadata. It does not run while the node has none.
	read readFunc
	// change changes metadata. It runs only on the active controller.
	change typedChange
	// serve gets the request without the checks of a read or a change.
	serve http.HandlerFunc
}

// param is a parameter of a route. It is part of the path if the pattern has its name.
type param struct {
	name        string
	description string
	schema      rest.Schema
	// inHeader says that the parameter is a header of the request.
	inHeader bool
	// required says that a request must have the parameter, although it is not part of the path.
	required bool
}

// content is one form of a response.
type content struct {
	mediaType string
	// goType is the Go type that describes a response in JSON. It is nil for any other response.
	goType reflect.Type
}

// jsonOf returns the responses of a route that writes a T as JSON.
func jsonOf[T any]() []content {
	return []content{{mediaType: "application/json", goType: reflect.TypeFor[T]()}}
}

// textOf returns the responses of a route whose output no Go type describes.
func textOf(mediaTypes ...string) []content {
	var all []content
	for _, mediaType := range mediaTypes {
		all = append(all, content{mediaType: mediaType})
	}
	return all
}

// isChange reports whether the route changes metadata.
func (r route) isChange() bool { return r.change.serve != nil }

// successStatus returns the status of a success.
func (r route) successStatus() int { return cmp.Or(r.status, http.StatusOK) }

// path returns the pattern as OpenAPI writes it. The wildcard * of chi becomes a parameter called "name".
func (r route) path() string { return strings.Replace(r.pattern, "*", "{name}", 1) }

// locationOf returns where a request has a parameter, in OpenAPI's words.
func (r route) locationOf(p param) string {
	switch {
	case p.inHeader:
		return "header"
	case strings.Contains(r.path(), "{"+p.name+"}"):
		return "path"
	default:
		return "query"
	}
}

// queryNames returns the names that the query string may have.
func (r route) queryNames() []string {
	var names []string
	for _, p := range r.parameters {
		if r.locationOf(p) == "query" {
			names = append(names, p.name)
		}
	}
	return names
}

// router returns the handler of all routes.
func (s *Server) router() chi.Router {
	router := chi.NewRouter()

	// Each request passes these steps in this order, even if it has no route.
	router.Use(
		s.counters.countResponses,
		s.recoverPanics,
		s.checkBrowserHost,
		s.requireShadowToken,
		s.requireStarted,
		s.requireAuthentication,
		refuseConditions,
		withoutTrailingSlash,
		middleware.GetHead, // It lets each GET route answer HEAD too.
	)

	router.NotFound(notFound)
	router.MethodNotAllowed(methodNotAllowed)
	for _, row := range s.routeTable() {
		router.Method(row.method, row.pattern, s.handler(row))
	}
	return router
}

// handler returns the handler of a row, with the checks of its kind.
func (s *Server) handler(row route) http.HandlerFunc {
	var serve http.HandlerFunc
	switch {
	case row.read != nil:
		serve = s.readHandler(row.read, row.queryNames()...)
	case row.isChange():
		serve = s.changeHandler(row)
	default:
		serve = row.serve
	}

	if row.needsDescribe {
		return s.requireDescribe(serve)
	}
	return serve
}

// withoutTrailingSlash lets a path below /v1 end with a slash, by removing the slash before the request is routed.
// A redirect would not do, because curl does not follow it.
func withoutTrailingSlash(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The escaped path tells a real slash from a %2F, which is part of a name.
		if strings.HasPrefix(r.URL.Path, "/v1/") && strings.HasSuffix(r.URL.EscapedPath(), "/") {
			r = r.Clone(r.Context())
			r.URL.Path = strings.TrimSuffix(r.URL.Path, "/")
			r.URL.RawPath = strings.TrimSuffix(r.URL.RawPath, "/")
		}
		next.ServeHTTP(w, r)
	})
}
