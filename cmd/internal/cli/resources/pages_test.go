package resources

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/connect/client"
)

// readPages reads a list from a server that has a page for each cursor.
func readPages(t *testing.T, pages map[string]string) (list[struct{ Name string }], error) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, pages[r.URL.Query().Get("after")])
	}))
	defer server.Close()
	cluster := &client.Client{Servers: []string{server.Listener.Addr().String()}, Timeout: time.Minute}
	return readList[struct{ Name string }](t.Context(), cluster, "/v1/topics", "topics", nil)
}

func TestListKeepsTheOrderAndTheUnknownFieldsOfItsPages(t *testing.T) {
	all, err := readPages(t, map[string]string{
		"":  `{"next":"b","topics":[{"name":"a","new":[1,{}]},{"name":"b"}]}`,
		"b": "{\"topics\": [\n  {\"name\": \"c\"} ,\n  {\"name\": \"d\"}\n], \"next\": \"d\"}",
		"d": `{"next":null,"topics":[]}`,
	})
	if err != nil {
		t.Fatal(err)
	}

	const want = `{"topics":[{"name":"a","new":[1,{}]},{"name":"b"},{"name":"c"},{"name":"d"}]}`
	if got, err := json.Marshal(all); err != nil || string(got) != want || all.fields()[2].Name != "c" {
		t.Errorf("got %s, %v and %v, want %s", got, all.fields(), err, want)
	}
}

func TestBrokenPageFailsTheWholeList(t *testing.T) {
	for page, want := range map[string]string{
		`{"next":null,"topics":[{"name":"b"}`:  "not a list of topics",
		`{"next":null,"topics":[]`:             "not a list of topics",
		`{"next":null,"topics":[{"name":1}]}`:  "not a list of topics",
		`{"next":null,"brokers":[]}`:           "not a list of topics",
		`{"topics":[{"name":"b"}]}`:            "may be incomplete",
		`<html>This is another server.</html>`: "read the response",
	} {
		all, err := readPages(t, map[string]string{"": `{"next":"a","topics":[{"name":"a"}]}`, "a": page})
		if err == nil || !strings.Contains(err.Error(), want) || len(all.entries) > 0 {
			t.Errorf("%s: got %d entries and the error %v, want %q", page, len(all.entries), err, want)
		}
	}
}
