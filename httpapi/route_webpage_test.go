package httpapi

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// TestPageIsWholeOnAStartingNode follows all references from /, as a browser would.
func TestPageIsWholeOnAStartingNode(t *testing.T) {
	s := testServer(func(c *Config) {
		c.Starting = func() error { return errors.New("it waits for its peers") }
		c.Outdated = func() bool { return true }
	})
	reference := regexp.MustCompile(`(?:src=|stylesheet" href=|} from )["']([^"']+)["']`)
	mediaTypes := map[string]int{}
	seen := map[string]bool{}
	for todo := []*url.URL{{Path: "/", RawQuery: "search=a"}}; len(todo) > 0; todo = todo[1:] {
		at := todo[0]
		w := get(s, at.String())
		policy := w.Header().Get("Content-Security-Policy")
		if w.Code != http.StatusOK || !strings.HasPrefix(policy, "default-src 'none';") {
			t.Fatalf("%s: status %d with the policy %q: %s", at, w.Code, policy, w.Body)
		}
		mediaTypes[strings.TrimSuffix(w.Header().Get("Content-Type"), "; charset=utf-8")]++
		for _, match := range reference.FindAllStringSubmatch(w.Body.String(), -1) {
			next, err := at.Parse(match[1])
			if err != nil || next.Host != "" || match[1][0] == '/' {
				t.Fatalf("%s refers to %s, which is not relative", at, match[1])
			}
			if !seen[next.Path] {
				seen[next.Path], todo = true, append(todo, next)
			}
		}
	}
	if len(mediaTypes) != 3 || mediaTypes["text/html"] != 1 || mediaTypes["text/css"] != 1 ||
		mediaTypes["text/javascript"] < 5 {
		t.Errorf("the page consists of %v", mediaTypes)
	}
}

func TestPageHasNoOtherFiles(t *testing.T) {
	s := testServer(func(*Config) {})
	for _, path := range []string{"/page/", "/page/none.js", "/page/index.html", "/page/..%2Fpage.go", "/page/%2E"} {
		if w := get(s, path); w.Code != http.StatusNotFound {
			t.Errorf("%s: status %d", path, w.Code)
		}
	}
}

func TestStartingShadowNamesNoOtherNodeToAsk(t *testing.T) {
	s := testServer(func(c *Config) {
		c.Starting = func() error { return errors.New("no controller answers") }
		c.Shadow = new(Shadow)
	})
	w := get(s, "/v1/status")
	body := w.Body.String()
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(body, "no controller answers") || strings.Contains(body, "another node") {
		t.Errorf("status %d: %s", w.Code, body)
	}
}
