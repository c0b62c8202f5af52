package httpapi

import (
	"cmp"
	"net/http"
	"strings"

	"yakt/httpapi/internal/page"
)

// The page's files hold no data of the cluster. So any authenticated caller gets them, even from a
// node that is starting or outdated. The page then shows why its requests are refused.

const pageFolder = "/page/"

func (s *Server) pageRoutes() []route {
	return []route{{
		method: "GET", pattern: "/", summary: "Open the web page",
		serve: servePage, responses: textOf("text/html"),
	}, {
		method: "GET", pattern: pageFolder + "{file}", summary: "Read a script or the style sheet of the web page",
		parameters: []param{{name: "file", description: "The names may change in any release.", schema: stringSchema()}},
		serve:      servePage, responses: textOf("text/javascript", "text/css"),
	}}
}

func isPage(path string) bool { return path == "/" || strings.HasPrefix(path, pageFolder) }

func servePage(w http.ResponseWriter, r *http.Request) {
	name := pathParameter(r, "file")
	text, contentType, ok := page.File(cmp.Or(name, page.Index))
	if !ok || name == page.Index { // its relative addresses only work at /
		notFound(w, r)
		return
	}
	setCommonHeaders(w, contentType)
	w.Header().Set("Content-Security-Policy", page.Policy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Write(text) // an error means that the client has left
}
