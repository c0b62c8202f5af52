package httpapi

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"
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
			if op.Summary == "" || ids[op.OperationID] || len(op.Responses["200"].Content)+len(op.Responses["201"].Content) == 0 {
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
