package httpapi

import (
	"cmp"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
)

var (
	// routesOnPage matches the table of routes on the page.
	routesOnPage = regexp.MustCompile(`(?m)^\| route \| purpose \|.*\n(\|.*\n)+`)
	// originalRoute matches a path such as /get_topic. Those routes have a table of their own, which integration/http tests.
	originalRoute = regexp.MustCompile(`^/[a-z]+_`)
	// routeOnPage matches a row of that table, and captures the route and the permission.
	routeOnPage = regexp.MustCompile(`(?m)^\| (.+?) \|.*\| (.+?) \|$`)
)

// The table of routes comes from the code, except for its last column, which is edited on the page.
func TestHTTPReferencePageIsCurrent(t *testing.T) {
	const file = "../docs/reference/http.md"
	stored, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := routesOnPage.Split(string(stored), -1)
	if len(text) != 2 {
		t.Fatalf("%s has %d tables of routes, want one", file, len(text)-1)
	}
	permissions := map[string]string{}
	for _, cells := range routeOnPage.FindAllStringSubmatch(routesOnPage.FindString(string(stored)), -1) {
		permissions[cells[1]] = cells[2]
	}

	routes := testServer(func(c *Config) { c.Metrics = http.NotFoundHandler() }).routeTable()
	slices.SortStableFunc(routes, func(a, b route) int { return cmp.Compare(a.path(), b.path()) })

	var table strings.Builder
	harness.WriteRow(&table, "route", "purpose", "permission")
	harness.WriteRow(&table, "---", "---", "---")
	for _, r := range routes {
		if originalRoute.MatchString(r.path()) {
			continue
		}
		name := "`" + r.method + " " + r.path() + "`"
		if permissions[name] == "" {
			t.Errorf("%s has no permission for %s; add it to the route's row", file, name)
		}
		harness.WriteRow(&table, name, r.summary, permissions[name])
	}
	harness.CheckGenerated(t, file, text[0]+table.String()+text[1], *rewrite)
}
