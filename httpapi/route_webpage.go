package httpapi

// This file serves the web page, whose files are built into the program. They hold no data of the cluster: the page
// asks the other routes for that. So any authenticated caller gets them, even from a node that is starting or whose
// ACLs are outdated. The page then shows why its requests are refused.

import (
	"net/http"
	"strings"

	"yakt/httpapi/internal/page"
	"yakt/httpapi/internal/rest"
)

// pageFolder is the path below which the page has its scripts and its style sheet.
const pageFolder = "/page/"

// pageRoutes returns the routes of the web page and its files.
func (s *Server) pageRoutes() []route {
	return []route{{
		method:    "GET",
		pattern:   "/",
		summary:   "Open the web page",
		serve:     servePage,
		responses: textOf("text/html"),
	}, {
		method:     "GET",
		pattern:    pageFolder + "{file}",
		summary:    "Read a script or the style sheet of the web page",
		parameters: []param{{name: "file", description: "The file names may change in any release.", schema: rest.StringSchema()}},
		serve:      servePage,
		responses:  textOf("text/javascript", "text/css"),
	}}
}

// isPage reports whether a path is that of the web page or of one of its files.
func isPage(path string) bool { return path == "/" || strings.HasPrefix(path, pageFolder) }

// servePage answers with the file that the path names, or with the HTML if it names none.
func servePage(w http.ResponseWriter, r *http.Request) {
	name := pathParameter(r, "file")
	if name == page.Index {
		notFound(w, r) // The relative addresses in the HTML only work at /.
		return
	}
	if name == "" {
		name = page.Index
	}

	text, contentType, ok := page.File(name)
	if !ok {
		notFound(w, r)
		return
	}

	rest.SetCommonHeaders(w, contentType)
	w.Header().Set("Content-Security-Policy", page.Policy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Write(text) // An error means that the client has left.
}
